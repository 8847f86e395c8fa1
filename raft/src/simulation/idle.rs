//! Idle groups, whose leases are renewed without Raft's heartbeats.

use std::time::Duration;

use model::{NodeId, ShardId};
use tokio::time::{Instant, sleep};

use super::{
    Cluster,
    history::{NODES, declare},
    run,
};
use crate::{group::Role, shards::Shards};

const SHARDS: u32 = 8;
const SECOND: Duration = Duration::from_secs(1);

/// Starts a cluster whose first node leads all groups, and lets them fall asleep.
async fn idle_cluster() -> Cluster {
    let cluster = Cluster::of(&NODES, SHARDS).await;
    cluster.settle().await;
    sleep(2 * SECOND).await;
    cluster
}

fn roles(cluster: &Cluster, node: NodeId) -> Vec<Role> {
    cluster.node(node).groups().all.iter().map(|group| group.role_now()).collect()
}

/// Returns the calls per second over a minute, in which no leadership may change.
async fn calls_per_second(cluster: &Cluster) -> u64 {
    let leaderships = roles(cluster, NODES[0]);
    let before = cluster.net.calls();
    sleep(60 * SECOND).await;
    assert_eq!(roles(cluster, NODES[0]), leaderships);
    for group in &cluster.node(NODES[1]).groups().all {
        assert!(group.age().unwrap() < SECOND / 2, "a follower's reads are fresh");
    }
    (cluster.net.calls() - before) / 60
}

#[test]
fn idle_groups_share_one_message_per_peer_also_while_a_node_is_down() {
    run(1, async {
        let cluster = idle_cluster().await;
        // Heartbeats would be 180 calls.
        let calls = calls_per_second(&cluster).await;
        assert!(calls < 40, "{calls}");
        cluster.kill(NODES[2]).await;
        let calls = calls_per_second(&cluster).await;
        assert!(calls < 20, "{calls}");
        assert!(declare(&cluster, "r1").await);
        cluster.close().await;
    });
}

#[test]
fn peers_that_do_not_know_renewals_get_heartbeats() {
    run(1, async {
        let cluster = idle_cluster().await;
        cluster.net.reject_renewals();
        assert!(calls_per_second(&cluster).await > 180);
        cluster.close().await;
    });
}

#[test]
fn semantics_25_an_isolated_leader_of_idle_groups_steps_down_and_is_replaced_within_a_second() {
    run(1, async {
        let cluster = idle_cluster().await;
        let began = Instant::now();
        cluster.isolate(NODES[0]);
        sleep(Duration::from_millis(610)).await;
        assert!(!roles(&cluster, NODES[0]).iter().any(Role::is_leader));
        cluster.wait_for_other_leaders(NODES[0]).await;
        assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());
        cluster.close().await;
    });
}

#[test]
fn a_failed_transfer_of_an_idle_group_ends_in_an_election() {
    run(1, async {
        let cluster = idle_cluster().await;
        let group = Shards::group_number(ShardId::of(&"r1".parse().unwrap(), SHARDS));
        let began = Instant::now();
        cluster.kill(NODES[2]).await;
        // The target's last renewal is recent, so the transfer starts.
        let _ = cluster.node(NODES[0]).transfer(group, NODES[2]).await;
        while !declare(&cluster, "r1").await {
            assert!(began.elapsed() < 3 * SECOND);
        }
        assert!(began.elapsed() < 3 * SECOND, "{:?}", began.elapsed());
        cluster.close().await;
    });
}
