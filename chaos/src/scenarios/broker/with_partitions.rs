//! Nodes are partitioned from each other, or one receives nothing from the broker, with the broker up or down. A
//! deposed leader keeps publishing until it learns that it is deposed.

use std::time::Duration;

use anyhow::Result;
use futures_util::future::{BoxFuture, FutureExt};
use harness::{broker::Broker, cluster::name};
use rand::RngExt;

use super::{BROKER, begin, with_or_without};
use crate::{
    mechanism::Network,
    scenario::{Fault, Scenario},
    scenarios::{
        leader_kill::kill_and_restart,
        one_way::OneWay,
        partition::{Partition, Ring, drop_packets_during},
        planned::restart_gracefully,
    },
    testbed::Testbed,
};

pub(in super::super) const WITH_PARTITIONS: Scenario = Scenario {
    name: "broker-and-links",
    fault: "a node is partitioned, or receives nothing from another node or the broker; in a third of the rounds the \
     broker is down",
    network: true,
    begin: |site| Ok(Box::new(WithPartitions(begin(site)?))),
    ..BROKER
};

/// Duration for which a node receives nothing from the broker, in milliseconds.
const DROP_DURATION_MS: std::ops::Range<u64> = 500..4_000;

struct WithPartitions(Broker);

impl Fault for WithPartitions {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let kind = testbed.random().random_range(0..4);
            if kind == 3 {
                return no_receipts(&self.0, testbed).await;
            }
            let without = testbed.random().random_ratio(1, 3);
            with_or_without(&mut self.0, testbed, without, async |testbed| match kind {
                0 => Partition.round(testbed).await,
                1 => Ring.round(testbed).await,
                _ => OneWay.round(testbed).await,
            })
            .await
        }
        .boxed()
    }
}

/// The busiest leader's messages reach the broker, but the receipts are dropped. Other nodes then take over and find
/// messages in the topic that it never saw acknowledged.
async fn no_receipts(broker: &Broker, testbed: &mut Testbed) -> Result<()> {
    let leader = testbed.nodes_by_leader_count().await?[0];
    let span = Duration::from_millis(testbed.random().random_range(DROP_DURATION_MS));
    let killed = testbed.random().random_bool(0.5);
    testbed.record_fault(format!("{} receives nothing from the broker for {span:?}", name(leader)));
    let drop_receipts = |network: &Network| network.drop_from_port(leader, broker.port());
    drop_packets_during(testbed, drop_receipts, async |testbed| {
        testbed.run(span).await?;
        if killed {
            kill_and_restart(testbed, leader).await
        } else {
            restart_gracefully(testbed).await
        }
    })
    .await
}
