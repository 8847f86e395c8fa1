//! Kills the broker and restarts it with its data, while transitions continue.

use std::{
    fs,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result};
use harness::{Node, broker::Broker};

use super::{super::topic::Clock, Pushes, RATES, Running, follow, to_f64};
use crate::plan::Plan;

/// Transitions per second during the outage.
const RATE: usize = RATES[1];
const TOPIC: &str = "events-outage";
/// Warm-up before the broker is killed.
const WARM_UP: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Measurements of an outage.
#[derive(Debug, Clone, Copy)]
pub(super) struct Outage {
    /// Time from the kill until the broker serves again.
    pub(super) downtime: Duration,
    /// Number of events not yet in the topic when the broker came back.
    pub(super) backlog: usize,
    /// Time from the broker's return until the first backlog event arrived.
    pub(super) first: Duration,
    /// Time from the broker's return until the last backlog event arrived.
    pub(super) caught_up: Duration,
    pub(super) offered_per_second: f64,
    pub(super) resident_before: u64,
    /// Peak resident memory of the node during the outage.
    pub(super) resident_peak: u64,
    /// Resident memory after the backlog was drained.
    pub(super) resident_caught_up: u64,
    pub(super) disk_before: u64,
    pub(super) disk_after: u64,
    pub(super) duplicates: usize,
}

impl Outage {
    /// Returns the events per second between the first and the last backlog event.
    pub(super) fn drained_per_second(&self) -> f64 {
        to_f64(self.backlog) / (self.caught_up - self.first).as_secs_f64()
    }
}

fn length(plan: &Plan) -> Duration {
    Duration::from_secs(if plan.quick { 30 } else { 600 })
}

pub(super) async fn measure(plan: &Plan, broker: &mut Broker) -> Result<Outage> {
    plan.progress("14 events: before the outage");
    let Running { node, grpc, arrivals, topic } =
        Running::start(plan, broker, TOPIC, false).await?;
    let mut load = Pushes::begin(&grpc, RATE).await?;
    tokio::time::sleep(WARM_UP).await;
    topic.check()?;
    let before = ResourceUsage::of(&node)?;
    let (count, killed) = (load.count(), Instant::now());
    broker.kill()?;
    // A consumer's own reconnect backoff would determine when the first event arrives.
    drop(topic);
    let peak = wait(plan, &node, &mut load).await?;
    plan.progress("14 events: restarting the broker");
    broker.launch().await?;
    let (back, clock) = (Instant::now(), Clock::now()?);
    let (offered, received) = (load.count() - count, arrivals.counts().0);
    let (after, acked) = (ResourceUsage::of(&node)?, load.end());
    arrivals.track_first_since(clock.micros(back) / 1_000);
    let topic = follow(broker, TOPIC, &arrivals).await?;
    let (running, acked) = (Running { node, grpc, arrivals, topic }, acked.await?);
    running.wait_for_events(acked.len()).await?;
    let arrivals = &running.arrivals;
    arrivals.check(&acked)?;
    let since = |at: Option<Instant>| {
        at.map(|at| at.saturating_duration_since(back))
            .context("there was no backlog after the outage")
    };
    let downtime = back - killed;
    Ok(Outage {
        downtime,
        backlog: arrivals.counts().0 - received,
        first: since(arrivals.first())?,
        caught_up: since(arrivals.last())?,
        offered_per_second: to_f64(offered) / downtime.as_secs_f64(),
        resident_before: before.resident,
        resident_peak: peak.max(after.resident),
        resident_caught_up: running.node.process()?.resource_usage()?.resident_bytes,
        disk_before: before.disk,
        disk_after: after.disk,
        duplicates: arrivals.counts().1,
    })
}

/// Waits for the duration of the outage. Returns the node's peak resident memory.
async fn wait(plan: &Plan, node: &Node, load: &mut Pushes) -> Result<u64> {
    let (started_at, length, mut peak) = (Instant::now(), length(plan), 0);
    plan.progress(&format!("14 events: {} s without the broker", length.as_secs()));
    while started_at.elapsed() < length {
        load.check()?;
        peak = peak.max(node.process()?.resource_usage()?.resident_bytes);
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(peak)
}

/// Memory and disk usage of the node.
struct ResourceUsage {
    resident: u64,
    disk: u64,
}

impl ResourceUsage {
    fn of(node: &Node) -> Result<Self> {
        let resident = node.process()?.resource_usage()?.resident_bytes;
        Ok(Self { resident, disk: size(node.dir())? })
    }
}

/// Returns the total size of the files under a directory, ignoring files deleted during the walk.
fn size(directory: &Path) -> Result<u64> {
    let mut bytes = 0;
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let Ok(kind) = entry.metadata() else { continue };
        bytes += if kind.is_dir() { size(&entry.path()).unwrap_or(0) } else { kind.len() };
    }
    Ok(bytes)
}
