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
    history::MemoryPressure,
    mechanism::cgroup::{Controller, Group, MEMORY},
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
    workload::SlowReaders,
};

pub(super) const LOW_MEMORY: Scenario = Scenario {
    row: 21,
    name: "memory",
    fault: "a memory limit, and many slow readers of long lists",
    invariants: "AEPLCMU",
    memory: 1_024,
    needs: &[MEMORY],
    begin,
    ..Scenario::DEFAULTS
};

pub(super) const LOW_MEMORY_OF_THREE: Scenario = Scenario {
    name: "memory-of-three",
    fault: "a memory limit on one of three nodes, with many slow readers of long lists",
    nodes: 3,
    ..LOW_MEMORY
};

/// Number of resources with the maximum number of labels, which make a full list large.
const LARGE_RESOURCES: usize = 2_000;
const LABELS: usize = 16;
const LABEL: usize = 60;
const DECLARE_CONCURRENCY: usize = 8;
const READERS: usize = 300;
/// Memory allowed beyond the node's usage just after startup, in bytes. Serving the readers takes a quarter of it and
/// the store's buffers fill slowly, so a few dozen pending lists exceed the limit.
const HEADROOM_BYTES: u64 = 128 << 20;
/// Time limit for the readers to reach the memory limit, in milliseconds.
const SHED_TIMEOUT_MS: u64 = 30_000;
const LIST: &str = "/api/v1/infrastructure/resources?limit=5000";

struct MemoryLimit {
    groups: Vec<Group>,
    /// The node that has the limit, once it is set.
    limited: Option<usize>,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    Ok(Box::new(MemoryLimit { groups: setup.confined(Controller::Memory)?, limited: None }))
}

impl Fault for MemoryLimit {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let n = match self.limited {
                Some(n) => n,
                None => self.limit(testbed).await?,
            };
            testbed.run(Duration::from_millis(500)).await?;
            let span = Duration::from_millis(testbed.random().random_range(4_000..7_000));
            testbed.record_fault(format!(
                "{READERS} slow readers of all rows at {} for {span:?}",
                name(n)
            ));
            let readers = SlowReaders::start(&testbed.nodes()[n].address(), LIST, READERS);
            wait_for_shedding(testbed, &readers).await?;
            let from = testbed.now();
            testbed.run_with_leader_changes(span).await?;
            let (responded, rejected) = readers.counts();
            drop(readers);
            testbed.record_fault(format!("{responded} lists were served, {rejected} rejected"));
            let until = testbed.now();
            testbed.history.pressures.push(MemoryPressure {
                from,
                until,
                answered: responded,
                refused: rejected,
            });
            // Let the node release memory, or the final inspection's reads would be shed too.
            testbed.run(Duration::from_secs(2)).await?;
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

impl MemoryLimit {
    /// Declares many resources, and restarts a node with a limit slightly above its usage. The restart is needed
    /// because the node reads its limit at startup.
    async fn limit(&mut self, testbed: &mut Testbed) -> Result<usize> {
        declare_many(&testbed.node().client(), LARGE_RESOURCES).await?;
        let n = testbed.victim().await?;
        testbed.kill_at(n)?;
        testbed.start_at(n).await?;
        testbed.run(Duration::from_secs(3)).await?;
        let node = name(n);
        let sample = testbed.history.memory.iter().rfind(|resident| resident.2 == node);
        let used = sample.context("the node has no memory sample")?.1;
        let limit = used + HEADROOM_BYTES;
        let (used, limit_mib) = (used >> 20, limit >> 20);
        testbed
            .record_fault(format!("{node} uses {used} MiB and is now limited to {limit_mib} MiB"));
        testbed.kill_at(n)?;
        self.groups[n].set("memory.limit_in_bytes", &limit)?;
        self.limited = Some(n);
        testbed.start_at(n).await?;
        testbed.wait_until_formed().await?;
        Ok(n)
    }
}

/// Waits for the first shed read. How fast memory fills depends on the machine.
async fn wait_for_shedding(testbed: &mut Testbed, readers: &SlowReaders) -> Result<()> {
    let until = testbed.now() + SHED_TIMEOUT_MS;
    while readers.counts().1 == 0 {
        ensure!(testbed.now() < until, "the readers do not bring the node near its limit");
        testbed.run(Duration::from_millis(100)).await?;
    }
    Ok(())
}

/// Declares `count` resources of the maximum size.
pub(super) async fn declare_many(client: &Client, count: usize) -> Result<()> {
    let all = stream::iter((0..count).map(|n| declare(client, n)));
    all.buffer_unordered(DECLARE_CONCURRENCY).try_collect().await
}

async fn declare(client: &Client, n: usize) -> Result<()> {
    let label = |l: usize| (format!("label-{l}"), json!("x".repeat(LABEL)));
    let labels: serde_json::Map<_, _> = (0..LABELS).map(label).collect();
    let (id, check) = (format!("fat:{n}"), json!({"push": {"ttl": "1h"}}));
    let body = json!({"type": "SERVICE", "name": id, "labels": labels, "check": check});
    client.put(&id, &body, &id).await?.success()?;
    Ok(())
}
