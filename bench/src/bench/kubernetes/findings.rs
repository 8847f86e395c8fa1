//! Benchmark 42: the cost of security findings for the cluster of benchmark 11. The peer is a node without them.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::{
    Wait,
    kubernetes::{ControlPlane, Part},
};

use super::{
    NODES, SETTLE, SYNC_TIMEOUT,
    cluster::Cluster,
    known_objects,
    updates::{self, Change},
};
use crate::{
    bench::{Bench, ours},
    plan::{Plan, Side, size},
    report::{Outcome, Row, Target},
};

pub(in crate::bench) const BENCH: Bench = Bench {
    number: 42,
    name: "findings",
    description: "security findings for 10,000 pods: memory and CPU; vs. the same node without findings",
    run: |plan| run(plan).boxed_local(),
};

/// Pods per Deployment. Findings are per workload, so `BELLWETHER_REPLICAS=1` is the worst case.
const REPLICAS: usize = 10;
/// The source's interval between assessments, so that each window contains one.
const WINDOW: Duration = Duration::from_secs(20);
/// A quarter of benchmark 11, so that a development build also keeps up on one core.
const UPDATES_PER_SECOND: f64 = 50.0;
/// These pods get results for the baseline level, ingress and egress. The last two fail.
const FAILURES_PER_WORKLOAD: usize = 2;

struct Cost {
    start_cpu_ms: f64,
    busy_cpu_ms: f64,
    idle_cpu_ms: f64,
    mib: f64,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let nodes = size("BELLWETHER_NODES", if plan.quick { NODES / 10 } else { NODES })?;
    let replicas = size("BELLWETHER_REPLICAS", REPLICAS)?.max(1);
    let programs = match ControlPlane::available().await {
        Ok(programs) => programs,
        Err(missing) => {
            let rows = vec![Row::new("findings", "anonymous MiB").not_run(missing.to_string())];
            return Ok(Outcome { rows, ..Outcome::default() });
        }
    };
    let mut cluster =
        Cluster::new(ControlPlane::start(programs, &[Part::Store, Part::Server]).await?, nodes);
    cluster.replicas = Some(replicas);
    plan.progress(&format!("42 findings: creating {} pods", cluster.pods));
    cluster.fill().await?;
    let mut enabled = Vec::new();
    let mut disabled = Vec::new();
    for (pair, order) in plan.pairs() {
        for side in order {
            plan.progress(&format!(
                "42 findings: pair {} of {}, {side:?}",
                pair + 1,
                plan.pair_count
            ));
            match side {
                Side::Ours => enabled.push(measure(plan, &cluster, true).await?),
                Side::Peer => disabled.push(measure(plan, &cluster, false).await?),
            }
        }
    }
    let workload =
        format!("{} pods of {} Deployments", cluster.pods, cluster.deployments().count());
    let row = |metric: &str, of: fn(&Cost) -> f64| {
        Row::new(workload.as_str(), metric)
            .samples(enabled.iter().map(of).collect(), disabled.iter().map(of).collect())
            .target(Target::RatioAtMost(1.1))
    };
    let rows = vec![
        row("CPU ms for the initial sync", |cost| cost.start_cpu_ms),
        row("CPU ms for 20 s with 500 pod updates", |cost| cost.busy_cpu_ms),
        row("CPU ms for 20 s without updates", |cost| cost.idle_cpu_ms),
        row("anonymous MiB", |cost| cost.mib),
    ];
    let notes = vec![
        "both sides decode the security settings of pods; benchmark 11 includes that cost"
            .to_owned(),
    ];
    Ok(Outcome { rows, notes, ..Outcome::default() })
}

async fn measure(plan: &Plan, cluster: &Cluster, is_enabled: bool) -> Result<Cost> {
    let config = cluster.config_with(&format!("findings: {{ enabled: {is_enabled} }}"))?;
    let node = ours::start(plan, &config).await?;
    let process = node.process()?;
    let cpu_ms = || process.resource_usage().map(|usage| usage.cpu_seconds * 1e3);
    let wait = Wait::up_to(SYNC_TIMEOUT).every(Duration::from_secs(1));
    wait.until("all objects are synced", async || {
        let known = known_objects(&node).await?;
        ensure!(known >= (cluster.nodes + cluster.pods) as f64, "only {known} are");
        Ok::<_, anyhow::Error>(())
    })
    .await?;
    tokio::time::sleep(SETTLE).await;
    let synced = cpu_ms()?;
    let started_at = Instant::now();
    updates::make(plan, cluster, Change::Readiness, UPDATES_PER_SECOND).await?;
    tokio::time::sleep(WINDOW.saturating_sub(started_at.elapsed())).await;
    let updated = cpu_ms()?;
    tokio::time::sleep(WINDOW).await;
    let cost = Cost {
        start_cpu_ms: synced,
        busy_cpu_ms: updated - synced,
        idle_cpu_ms: cpu_ms()? - updated,
        mib: process.anonymous_bytes()? as f64 / f64::from(1 << 20),
    };
    let list = node.client().get("/api/v1/findings?limit=1").await?.success()?.json();
    let expected = usize::from(is_enabled) * FAILURES_PER_WORKLOAD * cluster.deployments().count();
    ensure!(list["counts"]["fail"] == expected, "expected {expected} failures: {}", list["counts"]);
    Ok(cost)
}
