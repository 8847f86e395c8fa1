//! Row 21: many clients request large responses from a node with a memory limit, either a single node or one of three.
//! Reads must be shed first, writes must continue, and the node must not be OOM-killed.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::{
    StreamExt, TryStreamExt,
    future::{BoxFuture, FutureExt},
    stream,
};
use harness::{Client, cluster::name};
use rand::RngExt;
use serde_json::json;

use crate::{
    arena::Arena,
    history::Pressure,
    mechanism::cgroup::{Controller, Group, MEMORY},
    scenario::{Fault, Scenario, Site},
    workload::Hungry,
};

pub(super) const SHORT: Scenario = Scenario {
    row: 21,
    name: "memory",
    fault: "a memory limit, and many slow readers of long lists",
    invariants: "AEPLCMU",
    memory: 1_024,
    needs: &[MEMORY],
    begin,
    ..Scenario::USUAL
};

pub(super) const SHORT_OF_THREE: Scenario = Scenario {
    name: "memory-of-three",
    fault: "a memory limit on one of three nodes, with many slow readers of long lists",
    nodes: 3,
    ..SHORT
};

/// Number of resources with the maximum number of labels, which make a full list large.
const FAT: usize = 2_000;
const LABELS: usize = 16;
const LABEL: usize = 60;
const AT_ONCE: usize = 8;
const READERS: usize = 300;
/// Memory allowed beyond the node's usage just after startup, in bytes. Serving the readers takes a quarter of it and
/// the store's buffers fill slowly, so a few dozen pending lists exceed the limit.
const SPARE: u64 = 128 << 20;
/// Time limit for the readers to reach the memory limit, in milliseconds.
const PATIENCE: u64 = 30_000;
const LIST: &str = "/api/v1/infrastructure/resources?limit=5000";

struct Short {
    groups: Vec<Group>,
    /// The node that has the limit, once it is set.
    limited: Option<usize>,
}

fn begin(site: &mut Site<'_>) -> Result<Box<dyn Fault>> {
    Ok(Box::new(Short { groups: site.confined(Controller::Memory)?, limited: None }))
}

impl Fault for Short {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            let n = match self.limited {
                Some(n) => n,
                None => self.limit(arena).await?,
            };
            arena.run(Duration::from_millis(500)).await?;
            let span = Duration::from_millis(arena.random().random_range(4_000..7_000));
            arena.fault(format!("{READERS} slow readers of all rows at {} for {span:?}", name(n)));
            let hungry = Hungry::start(&arena.nodes()[n].address(), LIST, READERS);
            until_refused(arena, &hungry).await?;
            let from = arena.now();
            arena.run_in_turns(span).await?;
            let (answered, refused) = hungry.counted();
            drop(hungry);
            arena.fault(format!("{answered} lists were served, {refused} rejected"));
            let until = arena.now();
            arena.history.pressures.push(Pressure { from, until, answered, refused });
            // Let the node release memory, or the final inspection's reads would be shed too.
            arena.run(Duration::from_secs(2)).await?;
            arena.whole().await
        }
        .boxed()
    }
}

impl Short {
    /// Declares many resources, and restarts a node with a limit slightly above its usage. The restart is needed
    /// because the node reads its limit at startup.
    async fn limit(&mut self, arena: &mut Arena) -> Result<usize> {
        declare_many(&arena.node().client(), FAT).await?;
        let n = arena.victim().await?;
        arena.kill_at(n)?;
        arena.start_at(n).await?;
        arena.run(Duration::from_secs(3)).await?;
        let node = name(n);
        let sample = arena.history.memory.iter().rfind(|resident| resident.2 == node);
        let used = sample.context("the node has no memory sample")?.1;
        let limit = used + SPARE;
        let (used, most) = (used >> 20, limit >> 20);
        arena.fault(format!("{node} uses {used} MiB and is now limited to {most} MiB"));
        arena.kill_at(n)?;
        self.groups[n].set("memory.limit_in_bytes", &limit)?;
        self.limited = Some(n);
        arena.start_at(n).await?;
        arena.whole().await?;
        Ok(n)
    }
}

/// Waits for the first shed read. How fast memory fills depends on the machine.
async fn until_refused(arena: &mut Arena, hungry: &Hungry) -> Result<()> {
    let until = arena.now() + PATIENCE;
    while hungry.counted().1 == 0 {
        ensure!(arena.now() < until, "the readers do not bring the node near its limit");
        arena.run(Duration::from_millis(100)).await?;
    }
    Ok(())
}

/// Declares `count` resources of the maximum size.
pub(super) async fn declare_many(client: &Client, count: usize) -> Result<()> {
    let all = stream::iter((0..count).map(|n| declare(client, n)));
    all.buffer_unordered(AT_ONCE).try_collect().await
}

async fn declare(client: &Client, n: usize) -> Result<()> {
    let label = |l: usize| (format!("label-{l}"), json!("x".repeat(LABEL)));
    let labels: serde_json::Map<_, _> = (0..LABELS).map(label).collect();
    let (id, check) = (format!("fat:{n}"), json!({"push": {"ttl": "1h"}}));
    let body = json!({"type": "SERVICE", "name": id, "labels": labels, "check": check});
    client.put(&id, &body, &id).await?.success()?;
    Ok(())
}
