//! Tests that nodes attribute flapping links to the right node.

use std::time::Duration;

use tokio::time::sleep;

use super::{
    Cluster,
    history::{NODES, SHARDS},
    run,
};
use crate::cluster::{fitness::Handicap, placement::Policy, survey::Survey};

#[test]
fn only_the_node_whose_uplink_flaps_is_unfit() {
    run(1, async {
        let cluster = Cluster::of(&NODES, SHARDS).await;
        let _tasks = NODES.map(|node| cluster.node(node).reconcile(Policy::default));
        sleep(Duration::from_secs(5)).await;
        // The first node leads `meta` at first, so the others also go through an election.
        for _ in 0..3 {
            cluster.isolate(NODES[0]);
            sleep(Duration::from_secs(4)).await;
            cluster.heal();
            sleep(Duration::from_secs(15)).await;
        }
        let reports = NODES.map(|node| (node, cluster.node(node).node_report())).into();
        let fitness = cluster.node(NODES[1]).fitness(&Survey { reports, ..Survey::default() });
        assert_eq!(fitness[&NODES[0]].handicaps, [Handicap::Flapping]);
        assert_eq!(fitness[&NODES[1]].reason(), None);
        assert_eq!(fitness[&NODES[2]].reason(), None);
        cluster.close().await;
    });
}
