//! Benchmark 11: the cost of watching a Kubernetes cluster of 1,000 nodes and 10,000 pods, compared with
//! kube-state-metrics on the same API server.
//!
//! The peer turns the objects into metrics. Bellwether evaluates their health and stores it durably.

mod cluster;
mod state_metrics;
mod table;
mod updates;

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::kubernetes::{ControlPlane, Part};

use self::{cluster::Cluster, state_metrics::StateMetrics, updates::Change};
use super::{Bench, ours};
use crate::{
    load::Load,
    plan::{Plan, Side, size},
    process::Process,
    report::Outcome,
};

pub(super) const BENCH: Bench = Bench {
    number: 11,
    name: "kubernetes",
    description: "a cluster of 1,000 nodes and 10,000 pods: memory, CPU, delay; vs. kube-state-metrics",
    run: |plan| run(plan).boxed_local(),
};

const NODES: usize = 1_000;
/// Time limit for the initial sync of all nodes and pods.
const SYNC_TIMEOUT: Duration = Duration::from_secs(180);
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Wait for a side to finish its startup work or to process the last update.
const SETTLE: Duration = Duration::from_secs(5);

/// Results of one side in one pair.
struct WatchResults {
    /// Seconds from process start until all nodes and pods were synced.
    synced: f64,
    /// CPU time per 1,000 updates of each kind, in milliseconds.
    cpu_ms: [f64; Change::ALL.len()],
    /// Memory after the updates.
    bytes: u64,
}

/// Latencies until an update is visible.
struct Delay {
    alone: Load,
    /// While other pods change at the rate at which CPU is measured, so that the node batches its writes.
    under_churn: Load,
}

/// Results of both sides.
#[derive(Default)]
struct Measured {
    nodes: usize,
    /// Baseline memory of Bellwether and of the peer, with no nodes or pods in the API server.
    empty: [u64; 2],
    ours: Vec<WatchResults>,
    delays: Vec<Delay>,
    peers: Vec<WatchResults>,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let nodes = size("BELLWETHER_NODES", if plan.quick { NODES / 10 } else { NODES })?;
    let mut measured = Measured { nodes, ..Measured::default() };
    let programs = match ControlPlane::available().await {
        Ok(programs) => programs,
        Err(missing) => return Ok(table::outcome(&measured, Some(&missing))),
    };
    let peer = state_metrics::available().await;
    let program = peer.as_deref().ok();
    let plane = ControlPlane::start(programs, &[Part::Store, Part::Server]).await?;
    let mut cluster = Cluster::new(plane, nodes);
    plan.progress("11 kubernetes: both sides without nodes and pods");
    let node = ours::start(plan, &cluster.config()?).await?;
    measured.empty[0] = idle_memory(node.process()?).await?;
    drop(node);
    if let Some(program) = program {
        let peer = StateMetrics::start(plan, program, &cluster).await?;
        measured.empty[1] = idle_memory(&peer.process).await?;
    }
    plan.progress(&format!(
        "11 kubernetes: creating {} nodes, {} pods",
        cluster.nodes, cluster.pods
    ));
    cluster.fill().await?;
    for (pair, order) in plan.pairs() {
        for side in order {
            let of = format!("pair {} of {}, {side:?}", pair + 1, plan.pair_count);
            plan.progress(&format!("11 kubernetes: {of}"));
            match (side, program) {
                (Side::Ours, _) => {
                    let (results, delay) = ours(plan, &cluster).await.context("ours")?;
                    measured.ours.push(results);
                    measured.delays.push(delay);
                }
                (Side::Peer, Some(program)) => {
                    let results = measure_peer(plan, program, &cluster).await;
                    measured.peers.push(results.context("kube-state-metrics")?);
                }
                (Side::Peer, None) => {}
            }
        }
    }
    Ok(table::outcome(&measured, peer.as_ref().err()))
}

async fn idle_memory(process: &Process) -> Result<u64> {
    tokio::time::sleep(SETTLE).await;
    process.proportional_bytes()
}

async fn ours(plan: &Plan, cluster: &Cluster) -> Result<(WatchResults, Delay)> {
    let started_at = Instant::now();
    let node = ours::start(plan, &cluster.config()?).await?;
    let known = async || known_objects(&node).await;
    let results = measure(plan, cluster, node.process()?, started_at, known).await?;
    let delay = updates::visibility_delay(plan, cluster, &node.address()).await?;
    Ok((results, delay))
}

/// Returns the number of nodes and pods whose health is known.
async fn known_objects(node: &harness::Node) -> Result<f64> {
    let metrics = node.client().metrics().await?;
    let of = |labels: &str| metrics.sum("bellwether_resources", labels);
    let known = ["KUBERNETES_NODE", "KUBERNETES_POD"].map(|of_type| {
        let labels = format!("resource_type=\"{of_type}\"");
        of(&labels) - of(&format!("{labels},health_status=\"UNKNOWN\""))
    });
    Ok(known.iter().sum::<f64>())
}

async fn measure_peer(
    plan: &Plan,
    program: &std::path::Path,
    cluster: &Cluster,
) -> Result<WatchResults> {
    let started_at = Instant::now();
    let peer = StateMetrics::start(plan, program, cluster).await?;
    measure(plan, cluster, &peer.process, started_at, async || peer.known().await).await
}

/// Waits for the initial sync, updates pods, and measures the cost.
async fn measure(
    plan: &Plan,
    cluster: &Cluster,
    process: &Process,
    started_at: Instant,
    known: impl AsyncFn() -> Result<f64>,
) -> Result<WatchResults> {
    #[expect(clippy::cast_precision_loss, reason = "objects are far below 2^53")]
    let all = (cluster.nodes + cluster.pods) as f64;
    loop {
        let known = known().await?;
        if known >= all {
            break;
        }
        ensure!(
            started_at.elapsed() < SYNC_TIMEOUT,
            "only {known} of {all} objects are synced after {SYNC_TIMEOUT:?}"
        );
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    let synced = started_at.elapsed().as_secs_f64();
    let mut cpu_ms = [0.0; Change::ALL.len()];
    tokio::time::sleep(SETTLE).await;
    for (change, cost) in Change::ALL.into_iter().zip(&mut cpu_ms) {
        let before = process.resource_usage()?.cpu_seconds;
        let updates = updates::make(plan, cluster, change, updates::UPDATES_PER_SECOND).await?;
        tokio::time::sleep(SETTLE).await;
        // Convert to milliseconds per 1,000 updates: two factors of 1,000.
        *cost = (process.resource_usage()?.cpu_seconds - before) * 1e6 / updates;
    }
    Ok(WatchResults { synced, cpu_ms, bytes: process.proportional_bytes()? })
}
