//! Kills nodes of a three-node cluster at random times, usually one and sometimes two, while 200 targets flap. The
//! single-node guarantees must hold across the event files of all nodes.

use std::time::Duration;

use anyhow::Result;
use bellwether_tests::{
    Cluster, Config, Storm,
    control::{note, rounds, seeded},
};
use rand::RngExt;

/// How long a killed node stays down, in milliseconds.
const DOWNTIME_MILLIS: std::ops::Range<u64> = 0..4_000;

#[tokio::test(flavor = "multi_thread")]
async fn semantics_6_to_11_17_and_22_hold_when_nodes_of_a_cluster_are_killed() -> Result<()> {
    let _serial = crate::serial_lock().await;
    let (seed, mut random) = seeded("cluster_kill");
    let mut cluster = Cluster::start(3, &Config::new().timing("1s", "900ms")).await?;
    let mut storm = Storm::start(std::mem::take(&mut cluster.nodes), seed).await?;
    let rounds = rounds(6);
    for _ in 0..rounds {
        let victim = random.random_range(0..3);
        storm.kill_after(victim, Duration::from_millis(random.random_range(100..2_500))).await?;
        tokio::time::sleep(Duration::from_millis(random.random_range(DOWNTIME_MILLIS))).await;
        if random.random_bool(0.3) {
            let another = (victim + 1) % 3;
            storm.kill_after(another, Duration::from_millis(random.random_range(0..500))).await?;
            storm.nodes[another].start_process()?;
        }
        storm.launch(victim).await?;
    }
    let (acknowledged, duplicates) = storm.verify().await?;
    note(&format!(
        "cluster_kill: {rounds} rounds, {acknowledged} acknowledged writes, slowest restart {:?}, \
         {duplicates} events in the files of two nodes",
        storm.slowest_restart()
    ));
    Ok(())
}
