//! Row 1: the node that leads the most shards, of three, is killed and restarted.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::future::{BoxFuture, FutureExt};
use harness::{
    cluster::{name, status},
    eventually,
};
use rand::RngExt;

use crate::{
    scenario::{Fault, Scenario},
    testbed::{Testbed, groups},
};

pub(super) const LEADER: Scenario = Scenario {
    row: 1,
    name: "leader-kill",
    fault: "the node that leads the most shards, of three, is killed and restarted 0 to 3 s later",
    invariants: "AEPLGCMU",
    nodes: 3,
    gap: 2_000,
    begin: |_| Ok(Box::new(LeaderKill)),
    ..Scenario::DEFAULTS
};

struct LeaderKill;

impl Fault for LeaderKill {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let leader = testbed.nodes_by_leader_count().await?[0];
            kill_and_restart(testbed, leader).await
        }
        .boxed()
    }
}

/// Kills a node and starts it again 0 to 3 s later.
pub(super) async fn kill_and_restart(testbed: &mut Testbed, n: usize) -> Result<()> {
    let downtime = Duration::from_millis(testbed.random().random_range(0..3_000));
    testbed.record_fault(format!("kill -9 of {} for {downtime:?}", name(n)));
    testbed.kill_at(n)?;
    testbed.run(downtime).await?;
    testbed.start_at(n).await?;
    testbed.wait_until_formed().await
}

/// Returns the node that leads a source's shard.
pub(super) async fn source_leader(testbed: &mut Testbed, source: &str) -> Result<usize> {
    let (client, id) = (testbed.node().client(), format!("source:{source}"));
    let count = testbed.nodes().len();
    // A shard may be briefly without a leader.
    eventually("a node leads the source's shard", Duration::from_secs(60), async || {
        let (source, cluster_status) = (client.resource(&id).await?, status(&client).await?);
        let shard = format!("shard {}", source["shard"]);
        let group = groups(&cluster_status).find(|(name, _)| *name == shard);
        let leader = group
            .map(|(_, group)| &group["leader"])
            .context("the shard is not in the cluster status")?;
        let mut nodes = cluster_status["nodes"].as_array().into_iter().flatten();
        let node =
            nodes.find(|node| node["node_id"] == *leader).context("the shard has no leader")?;
        (0..count)
            .find(|n| node["name"] == name(*n))
            .with_context(|| format!("an unknown node: {node}"))
    })
    .await
}
