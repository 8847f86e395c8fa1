//! Row 16: one of three nodes loses its disk, is removed, and joins as a new node.

use std::time::Duration;

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    scenario::{Fault, Scenario},
    testbed::{Change, Testbed},
};

pub(super) const LOST: Scenario = Scenario {
    row: 16,
    name: "disk-lost",
    fault: "one of three nodes loses its disk, is removed, and joins as a new one",
    nodes: 3,
    begin: |_| Ok(Box::new(DiskLost)),
    ..Scenario::DEFAULTS
};

struct DiskLost;

impl Fault for DiskLost {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let victim = testbed.any_but(&[])?;
            testbed.record_fault(format!("{} loses its disk", name(victim)));
            testbed.kill_at(victim)?;
            replace(testbed, victim).await
        }
        .boxed()
    }
}

/// Wipes the disk of a stopped node, and rejoins it as a new node.
pub(super) async fn replace(testbed: &mut Testbed, n: usize) -> Result<()> {
    let before = testbed.id_of(n).await?;
    testbed.lose_disk(n)?;
    let downtime = testbed.random().random_range(0..2_000);
    testbed.run(Duration::from_millis(downtime)).await?;
    testbed.change_member(n, Change::Remove).await?;
    testbed.change_member(n, Change::Allow).await?;
    testbed.start_at(n).await?;
    testbed.wait_until_formed().await?;
    let after = testbed.id_of(n).await?;
    testbed.record_fault(format!("{} was node {before} and is node {after}", name(n)));
    ensure!(after > before, "{} reused a node id: {after}", name(n));
    Ok(())
}
