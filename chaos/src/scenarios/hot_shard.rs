//! Row 26: one shard gets most of the load, or shards move from one node to others. The write latency of other shards
//! is measured before, during and after. The baseline for a hot shard is the same load spread over all shards, so that
//! only its distribution differs.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::{Client, cluster::name};
use model::{ResourceId, ShardId};
use rand::seq::IteratorRandom;
use serde_json::Value;

use super::membership::wait_until_drained;
use crate::{
    history::IsolationSamples,
    scenario::{Fault, Scenario},
    testbed::{Change, Testbed, groups, member},
    workload::{TimedWriters, Workload, write},
};

pub(super) const HOT: Scenario = Scenario {
    row: 26,
    name: "hot-shard",
    fault: "one shard gets most of all writes",
    invariants: "AEPLCMUS",
    nodes: 3,
    // A light background workload leaves CPU for the hot shard.
    workload: Workload::LIGHT,
    begin: |_| Ok(Box::new(Hot)),
    ..Scenario::DEFAULTS
};

pub(super) const MOVING: Scenario = Scenario {
    name: "moving-shard",
    fault: "one of four nodes is drained: its shards move to the others, and back",
    nodes: 4,
    begin: |_| Ok(Box::new(Moving)),
    ..HOT
};

const SHARDS: u32 = 16;
/// Number of writers that measure latency, each on its own resource.
const MEASURING_WRITERS: usize = 4;
const PAUSE: Duration = Duration::from_millis(80);
/// Number of writers to the hot shard, and their pause. They send most of the writes.
const HOT_WRITERS: usize = 20;
const HOT_PAUSE: Duration = Duration::from_millis(60);
/// Minimum number of measured writes, and minimum and maximum duration of a measurement.
const MIN_SAMPLES: usize = 250;
const MIN_WINDOW: Duration = Duration::from_secs(6);
const MAX_WINDOW_MS: u64 = 35_000;
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Latency in microseconds that extra load alone may add on a machine with few CPUs.
const NOISE_FLOOR_US: u64 = 75_000;

struct Hot;

impl Fault for Hot {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let hot = ShardId(testbed.round() % SHARDS);
            let heat = resources("hot", HOT_WRITERS, |shard| shard == hot)?;
            let even = resources("even", HOT_WRITERS, |_| true)?;
            let others = resources("beside", MEASURING_WRITERS, |shard| shard != hot)?;
            let clients = declared(testbed, &[&heat[..], &even, &others].concat()).await?;
            let (before, _) = under_load(testbed, &clients, &even, &others).await?;
            testbed.record_fault(format!("shard {hot} is hot"));
            let (meanwhile, load) = under_load(testbed, &clients, &heat, &others).await?;
            let other_writes = meanwhile.len();
            testbed.record_fault(format!("{load} writes to shard {hot}, {other_writes} to others"));
            ensure!(
                load > 4 * other_writes,
                "the shard is not hot: {load} writes to it, {other_writes} to others"
            );
            let (after, _) = under_load(testbed, &clients, &even, &others).await?;
            let under = format!("shard {hot} is hot");
            testbed.history.spared.push(IsolationSamples {
                under,
                floor: NOISE_FLOOR_US,
                before,
                meanwhile,
                after,
            });
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

struct Moving;

impl Fault for Moving {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let n = partial_voter(testbed).await?;
            let still = shards_without(&testbed.cluster_status().await?, n);
            let others = resources("beside", MEASURING_WRITERS, |shard| still.contains(&shard))?;
            let clients = declared(testbed, &others).await?;
            let before = measure(testbed, &clients, &others).await?;
            let watch = TimedWriters::start(&clients, &others, PAUSE);
            testbed.record_leader_change();
            testbed.change_member(n, Change::Drain).await?;
            wait_until_drained(testbed, n).await?;
            testbed.record_fault(format!("{} holds no replicas", name(n)));
            testbed.change_member(n, Change::Resume).await?;
            testbed.wait_until_formed().await?;
            // A short move yields too few samples.
            while watch.latencies().len() < MIN_SAMPLES {
                testbed.run(PAUSE).await?;
            }
            let meanwhile = watch.latencies();
            drop(watch);
            testbed.record_leader_change();
            testbed.record_fault("all replicas are placed again");
            let after = measure(testbed, &clients, &others).await?;
            let under = format!("the shards of {} move", name(n));
            testbed.history.spared.push(IsolationSamples {
                under,
                floor: NOISE_FLOOR_US,
                before,
                meanwhile,
                after,
            });
            Ok(())
        }
        .boxed()
    }
}

/// Measures the write latency of `ids` while `load` is written to. Also returns the number of writes to `load`.
async fn under_load(
    testbed: &mut Testbed,
    clients: &[Client],
    load: &[String],
    ids: &[String],
) -> Result<(Vec<u64>, usize)> {
    let load = TimedWriters::start(clients, load, HOT_PAUSE);
    let latencies = measure(testbed, clients, ids).await?;
    Ok((latencies, load.latencies().len()))
}

/// Measures the write latency of these resources.
async fn measure(testbed: &mut Testbed, clients: &[Client], ids: &[String]) -> Result<Vec<u64>> {
    let watch = TimedWriters::start(clients, ids, PAUSE);
    let end = testbed.now() + MAX_WINDOW_MS;
    testbed.run(MIN_WINDOW).await?;
    while watch.latencies().len() < MIN_SAMPLES && testbed.now() < end {
        testbed.run(PAUSE).await?;
    }
    Ok(watch.latencies())
}

/// Generates resource ids that map to the selected shards.
fn resources(prefix: &str, count: usize, which: impl Fn(ShardId) -> bool) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for number in 0.. {
        if found.len() == count {
            break;
        }
        let id = format!("push:{prefix}-{number}");
        let parsed = ResourceId::new(&id).ok().context("invalid resource id")?;
        if which(ShardId::of(&parsed, SHARDS)) {
            found.push(id);
        }
    }
    Ok(found)
}

/// Declares the resources up front, because that is slower than an update. Returns clients for the running nodes.
async fn declared(testbed: &mut Testbed, ids: &[String]) -> Result<Vec<Client>> {
    let clients = testbed.running_clients();
    for id in ids {
        write(&clients, id, 0).await?;
    }
    Ok(clients)
}

/// Picks a node that votes in some shards but not all. If there is none, partly drains one.
async fn partial_voter(testbed: &mut Testbed) -> Result<usize> {
    let cluster_status = testbed.cluster_status().await?;
    let missing = |n: usize| shards_without(&cluster_status, n).len();
    let all = testbed.running();
    let some = all.iter().copied().filter(|n| (1..SHARDS as usize).contains(&missing(*n)));
    if let Some(n) = some.choose(testbed.random()) {
        return Ok(n);
    }
    let full = all.into_iter().filter(|n| missing(*n) == 0);
    let n = full.choose(testbed.random()).context("no node votes in every shard")?;
    testbed.change_member(n, Change::Drain).await?;
    let half = SHARDS as usize / 2;
    while shards_without(&testbed.cluster_status().await?, n).len() < half {
        testbed.run(POLL_INTERVAL).await?;
    }
    testbed.change_member(n, Change::Resume).await?;
    testbed.wait_until_formed().await?;
    let missing = shards_without(&testbed.cluster_status().await?, n).len();
    ensure!(missing < SHARDS as usize, "{} no longer votes in any shard", name(n));
    Ok(n)
}

/// Returns the shards in which a node does not vote.
fn shards_without(cluster_status: &Value, n: usize) -> Vec<ShardId> {
    let id = member(cluster_status, &name(n)).map_or(&Value::Null, |node| &node["node_id"]);
    let votes = |group: &Value| group["voters"].as_array().is_some_and(|v| v.contains(id));
    let shards = groups(cluster_status).filter(|(_, group)| !votes(group));
    let number = |(_, group): (String, &Value)| u32::try_from(group["shard"].as_u64()?).ok();
    shards.filter_map(number).map(ShardId).collect()
}
