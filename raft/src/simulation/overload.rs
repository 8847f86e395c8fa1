//! Tests that clusters of slow nodes retain their leaders and eventually start.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering::Relaxed},
    },
    time::Duration,
};

use model::ShardId;
use tokio::time::{Instant, advance, sleep};

use super::{
    Cluster, apply,
    history::{NODES, SHARDS},
    links::LinkFaults,
    run,
};
use crate::{
    fixture::{registration, spec},
    group::{PurgePolicy, Role, workers::Simulated},
    groups::{Options, query::Consistency},
    shards::Shards,
};

const SECOND: Duration = Duration::from_secs(1);

fn leaders(cluster: &Cluster) -> Vec<Role> {
    let role = |shard| *cluster.leader(shard).expect("it has a leader").role(shard).borrow();
    (0..SHARDS).map(ShardId).map(role).collect()
}

/// Writes and reads through a follower without a retry, and checks that no leader changes meanwhile.
async fn serves(cluster: &Cluster, prefix: &str) {
    let (before, node) = (leaders(cluster), cluster.node(NODES[1]));
    for id in (0..10).map(|number| format!("{prefix}{number}")) {
        node.declare(registration(spec(&id)), None).await.unwrap();
        let read = node.get(&id.parse().unwrap(), Consistency::Linearizable).await;
        assert!(read.unwrap().value.is_some(), "{id}");
        sleep(SECOND).await;
    }
    assert_eq!(leaders(cluster), before);
}

/// Kills the first node, and returns the time until the others lead.
async fn failover(cluster: &Cluster) -> Duration {
    let began = Instant::now();
    cluster.kill(NODES[0]).await;
    cluster.wait_for_other_leaders(NODES[0]).await;
    began.elapsed()
}

#[test]
fn semantics_25_a_cluster_whose_responses_take_longer_than_a_lease_keeps_and_elects_leaders() {
    for seed in 1..=5 {
        run(seed, async {
            let cluster = Cluster::of(&NODES, SHARDS).await;
            cluster.set_link_faults(LinkFaults { delay: SECOND * 6 / 10, ..LinkFaults::NONE });
            sleep(20 * SECOND).await;
            serves(&cluster, "before").await;
            let took = failover(&cluster).await;
            assert!(took < 30 * SECOND, "seed {seed}: {took:?}");
            sleep(10 * SECOND).await;
            serves(&cluster, "after").await;
            cluster.close().await;
        });
    }
}

#[test]
fn semantics_25_stalling_nodes_keep_their_leaders_and_fail_over_fast_once_they_recover() {
    run(1, async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        // Like a CPU quota: all nodes run for a moment, then stand still for longer than a lease.
        let throttle = tokio::spawn(async {
            loop {
                sleep(SECOND / 10).await;
                advance(SECOND * 7 / 10).await;
            }
        });
        sleep(10 * SECOND).await;
        assert!(cluster.node(NODES[0]).cpu_slowdown() > 4.0);
        serves(&cluster, "stalled").await;
        throttle.abort();
        sleep(20 * SECOND).await;
        cluster.settle().await;
        for group in 1..=u64::from(SHARDS) {
            for node in &NODES[1..] {
                // Rejected unless that node came to lead when the stalls began.
                let _ = cluster.node(*node).transfer(group, NODES[0]).await;
            }
        }
        sleep(SECOND).await;
        let took = failover(&cluster).await;
        assert!((SECOND / 4..SECOND).contains(&took), "{took:?}");
        cluster.close().await;
    });
}

#[test]
fn a_start_outlasts_a_stall_at_any_of_its_writes() {
    for stalled in 0..12 {
        run(1, async {
            let count = AtomicU32::new(0);
            let fsync = Arc::new(move || {
                if count.fetch_add(1, Relaxed) == stalled { 200 * SECOND } else { SECOND / 1_000 }
            });
            let simulated = Some(Simulated { fsync, apply, purge_policy: PurgePolicy::DEFAULT });
            let opened = Shards::open(Options { simulated, ..Options::in_memory("home", 1) }).await;
            opened.unwrap_or_else(|error| panic!("fsync {stalled}: {error}")).close().await;
        });
    }
}
