//! Row 24: nodes join, drain and leave while others are killed.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;

use crate::{
    scenario::{Fault, Scenario},
    testbed::{Change, Testbed},
};

pub(super) const MEMBERSHIP: Scenario = Scenario {
    row: 24,
    name: "membership",
    fault: "a fourth node joins, one drains, one is removed, and others are killed meanwhile",
    nodes: 3,
    begin: |_| Ok(Box::new(Membership { out: None, checks_four_nodes: false })),
    ..Scenario::DEFAULTS
};

pub(super) const FOUR: Scenario = Scenario {
    name: "four-nodes",
    fault: "the membership scenario, with the invariants also checked on four nodes",
    begin: |_| Ok(Box::new(Membership { out: None, checks_four_nodes: true })),
    ..MEMBERSHIP
};

/// Time limit for a node to drain, in milliseconds.
const DRAIN_TIMEOUT_MS: u64 = 60_000;
const PAUSE: Duration = Duration::from_millis(200);

struct Membership {
    /// The node that is currently not a member, once four exist.
    out: Option<usize>,
    /// True if every other round ends with four nodes.
    checks_four_nodes: bool,
}

impl Fault for Membership {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            if testbed.running().len() == 3 {
                let new = self.out.take().map_or_else(|| testbed.add_node(), Ok)?;
                join(testbed, new).await?;
                testbed.wait_until_formed().await?;
                if self.checks_four_nodes {
                    return Ok(());
                }
            }
            self.out = Some(leave(testbed).await?);
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

/// Grows the cluster from three nodes to four.
async fn join(testbed: &mut Testbed, new: usize) -> Result<()> {
    testbed.record_fault(format!("{} joins", name(new)));
    testbed.begin_start_at(new)?;
    kill_another(testbed, &[new]).await
}

/// Shrinks the cluster from four nodes to three: drains one, and removes it or another. Returns the removed node.
async fn leave(testbed: &mut Testbed) -> Result<usize> {
    let drained = testbed.any_but(&[])?;
    testbed.change_member(drained, Change::Drain).await?;
    kill_another(testbed, &[drained]).await?;
    wait_until_drained(testbed, drained).await?;
    let leaves = if testbed.random().random_bool(0.5) {
        drained
    } else {
        testbed.change_member(drained, Change::Resume).await?;
        testbed.any_but(&[drained])?
    };
    testbed.record_fault(format!("kill -9 of {}, which leaves", name(leaves)));
    testbed.kill_at(leaves)?;
    testbed.change_member(leaves, Change::Remove).await?;
    testbed.change_member(leaves, Change::Allow).await?;
    testbed.lose_disk(leaves)?;
    Ok(leaves)
}

async fn kill_another(testbed: &mut Testbed, but: &[usize]) -> Result<()> {
    let moment = testbed.random().random_range(0..2_000);
    testbed.run(Duration::from_millis(moment)).await?;
    let victim = testbed.any_but(but)?;
    let downtime = testbed.random().random_range(0..2_000);
    testbed.record_fault(format!("kill -9 of {} for {downtime} ms", name(victim)));
    testbed.kill_at(victim)?;
    testbed.run(Duration::from_millis(downtime)).await?;
    testbed.start_at(victim).await
}

pub(super) async fn wait_until_drained(testbed: &mut Testbed, n: usize) -> Result<()> {
    let until = testbed.now() + DRAIN_TIMEOUT_MS;
    loop {
        let cluster_status = testbed.cluster_status().await?;
        let node = crate::testbed::member(&cluster_status, &name(n))
            .context("the node is not a member")?;
        let id = &node["node_id"];
        let groups = cluster_status["shards"]
            .as_array()
            .into_iter()
            .flatten()
            .chain([&cluster_status["meta"]]);
        let votes = |group: &serde_json::Value| {
            group["leader"] == *id || group["voters"].as_array().is_some_and(|v| v.contains(id))
        };
        let held = groups.filter(|group| votes(group)).count();
        if held == 0 && node["standing"] == "draining" {
            return Ok(());
        }
        ensure!(testbed.now() < until, "{} still holds {held} groups: {cluster_status}", name(n));
        testbed.run(PAUSE).await?;
    }
}
