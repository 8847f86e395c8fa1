//! Kills a node at random times while 200 targets flap. Afterwards, no acknowledged write or event may be missing, and
//! the ledger must agree with the targets' logs.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, Storm,
    control::{note, rounds, seeded},
};
use rand::RngExt;

#[tokio::test(flavor = "multi_thread")]
async fn semantics_7_to_11_and_17_hold_when_the_node_is_killed_at_random_moments() -> Result<()> {
    let _serial = crate::serial_lock().await;
    let (seed, mut random) = seeded("kill");
    let node = Node::start(&Config::new().timing("1s", "900ms")).await?;
    let mut storm = Storm::start(vec![node], seed).await?;
    let rounds = rounds(8);
    for _ in 0..rounds {
        storm.kill_after(0, Duration::from_millis(random.random_range(100..2_500))).await?;
        storm.launch(0).await?;
    }
    let (acknowledged, duplicates) = storm.verify().await?;
    ensure!(duplicates == 0, "a single node has {duplicates} duplicate events");
    let slowest = storm.slowest_restart();
    note(&format!(
        "kill: {rounds} kills, {acknowledged} acknowledged writes, slowest restart {slowest:?}"
    ));
    Ok(())
}
