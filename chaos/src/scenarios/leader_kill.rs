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
    arena::{Arena, groups},
    scenario::{Fault, Scenario},
};

pub(super) const LEADER: Scenario = Scenario {
    row: 1,
    name: "leader-kill",
    fault: "the node that leads the most shards, of three, is killed and restarted 0 to 3 s later",
    invariants: "AEPLGCMU",
    nodes: 3,
    gap: 2_000,
    begin: |_| Ok(Box::new(LeaderKill)),
    ..Scenario::USUAL
};

struct LeaderKill;

impl Fault for LeaderKill {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            let moment = arena.random().random_range(100..2_000);
            arena.run(Duration::from_millis(moment)).await?;
            let leader = arena.by_leads().await?[0];
            kill_for_a_while(arena, leader).await
        }
        .boxed()
    }
}

/// Kills a node and starts it again 0 to 3 s later.
pub(super) async fn kill_for_a_while(arena: &mut Arena, n: usize) -> Result<()> {
    let away = Duration::from_millis(arena.random().random_range(0..3_000));
    arena.fault(format!("kill -9 of {} for {away:?}", name(n)));
    arena.kill_at(n)?;
    arena.run(away).await?;
    arena.start_at(n).await?;
    arena.whole().await
}

/// Returns the node that leads a source's shard.
pub(super) async fn watcher(arena: &mut Arena, source: &str) -> Result<usize> {
    let (client, id) = (arena.node().client(), format!("source:{source}"));
    let count = arena.nodes().len();
    // A shard may be briefly without a leader.
    eventually("a node leads the source's shard", Duration::from_secs(60), async || {
        let (source, shown) = (client.resource(&id).await?, status(&client).await?);
        let shard = format!("shard {}", source["shard"]);
        let group = groups(&shown).find(|(name, _)| *name == shard);
        let leader = group.map(|(_, group)| &group["leader"]).context("the shard is not in the cluster status")?;
        let mut nodes = shown["nodes"].as_array().into_iter().flatten();
        let node = nodes.find(|node| node["node_id"] == *leader).context("the shard has no leader")?;
        (0..count)
            .find(|n| node["name"] == name(*n))
            .with_context(|| format!("an unknown node: {node}"))
    })
    .await
}
