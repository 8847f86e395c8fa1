//! Row 4: one of three nodes is partitioned from the others, or one link between them is cut. All nodes can still reach
//! the targets.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    mechanism::Network,
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const PARTITION: Scenario = Scenario {
    row: 4,
    name: "partition",
    fault: "one of three nodes is partitioned from the others for 1 to 8 s",
    nodes: 3,
    network: true,
    begin: |_| Ok(Box::new(Partition)),
    ..Scenario::DEFAULTS
};

pub(super) const RING: Scenario = Scenario {
    name: "ring",
    fault: "two of three nodes cannot reach each other for 1 to 8 s, while the third reaches both",
    begin: |_| Ok(Box::new(Ring)),
    ..PARTITION
};

/// Run time after healing, before the invariants are checked.
const RECOVERY_TIME: Duration = Duration::from_secs(2);

pub(super) struct Partition;

impl Fault for Partition {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let alone = testbed.victim().await?;
            let others: Vec<usize> = (0..3).filter(|n| *n != alone).collect();
            let span = Duration::from_millis(testbed.random().random_range(1_000..8_000));
            testbed.record_fault(format!("{} is partitioned for {span:?}", name(alone)));
            drop_packets_for(testbed, span, |network| network.partition(alone, &others)).await
        }
        .boxed()
    }
}

pub(super) struct Ring;

impl Fault for Ring {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let one = testbed.victim().await?;
            let other = testbed.any_but(&[one])?;
            let span = Duration::from_millis(testbed.random().random_range(1_000..8_000));
            let (who, whom) = (name(one), name(other));
            testbed.record_fault(format!("{who} and {whom} cannot reach each other for {span:?}"));
            drop_packets_for(testbed, span, |network| network.partition(one, &[other])).await
        }
        .boxed()
    }
}

/// Applies drop rules for `span` and then removes them. Fails if they dropped no packet.
pub(super) async fn drop_packets_for(
    testbed: &mut Testbed,
    span: Duration,
    rules: impl FnOnce(&Network) -> Result<()>,
) -> Result<()> {
    drop_packets_during(testbed, rules, async |testbed| testbed.run(span).await).await
}

/// Like [`drop_packets_for`], but runs `meanwhile` while the rules are active.
pub(super) async fn drop_packets_during(
    testbed: &mut Testbed,
    rules: impl FnOnce(&Network) -> Result<()>,
    meanwhile: impl AsyncFnOnce(&mut Testbed) -> Result<()>,
) -> Result<()> {
    let before = dropped(testbed)?;
    testbed.record_leader_change();
    rules(network(testbed)?)?;
    let ran = meanwhile(testbed).await;
    // Delayed probes arrive as soon as the first node is healed.
    testbed.record_leader_change();
    network(testbed)?.heal()?;
    ran?;
    testbed.record_leader_change();
    testbed.record_fault("all links are healed");
    ensure!(dropped(testbed)? > before, "no packet was dropped");
    testbed.run(RECOVERY_TIME).await?;
    testbed.wait_until_formed().await
}

pub(super) fn network(testbed: &Testbed) -> Result<&Network> {
    testbed.network.as_ref().context("there is no network")
}

pub(super) fn dropped(testbed: &Testbed) -> Result<u64> {
    let network = network(testbed)?;
    (0..testbed.nodes().len()).map(|n| network.dropped(n)).sum()
}
