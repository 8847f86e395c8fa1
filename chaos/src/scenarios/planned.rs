//! Row 24: nodes are restarted gracefully one after another, as in a rolling upgrade.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    scenario::{Fault, Scenario},
    testbed::Testbed,
};

pub(super) const PLANNED: Scenario = Scenario {
    row: 24,
    name: "planned",
    fault: "the busiest leader is restarted gracefully; leadership moves twice",
    invariants: "AEPLGCMU",
    nodes: 3,
    gap: 2_000,
    planned: true,
    begin: |_| Ok(Box::new(Planned)),
    ..Scenario::DEFAULTS
};

struct Planned;

impl Fault for Planned {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        restart_gracefully(testbed).boxed()
    }
}

/// Gracefully restarts the node that leads the most shards.
pub(super) async fn restart_gracefully(testbed: &mut Testbed) -> Result<()> {
    let moment = testbed.random().random_range(100..2_000);
    testbed.run(Duration::from_millis(moment)).await?;
    let leader = *testbed.nodes_by_leader_count().await?.first().context("no node is running")?;
    testbed.record_fault(format!("{} is stopped gracefully", name(leader)));
    testbed.stop_at(leader).await?;
    let downtime = testbed.random().random_range(0..2_000);
    testbed.run(Duration::from_millis(downtime)).await?;
    testbed.start_at(leader).await?;
    // The node gets leaderships back, also by graceful transfer.
    testbed.wait_until_formed().await
}
