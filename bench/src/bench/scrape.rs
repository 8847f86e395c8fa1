//! Benchmark 25: one node scrapes node exporters every 5 s, while Prometheus and VictoriaMetrics scrape the same ones.
//!
//! `BELLWETHER_TARGETS` sets the number of targets: 2,476 have a million series.

mod exporters;

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::{
    Config, eventually,
    history::{Api, Prometheus, now, seconds},
};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{Bench, ours};
use crate::{
    component,
    peer::stores::Victoria,
    plan::{Plan, size},
    ports::free_port,
    process::Process,
    report::{Durability, Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 25,
    name: "scrape",
    description: "200 node exporters every 5 s: CPU, memory, bytes written; vs. Prometheus and VictoriaMetrics",
    run: |plan| run(plan).boxed_local(),
};

const INTERVAL: Duration = Duration::from_secs(5);
/// The limit of `static_configs`.
const TARGETS_PER_JOB: usize = 1_000;
/// With more targets, the servers would compete for the CPU, so they run one after another.
const MAX_SHARED_TARGETS: usize = 500;
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Each metric, with its target relative to Prometheus.
const METRICS: [(&str, Option<f64>); 4] = [
    ("% of a core", Some(0.4)),
    ("peak resident MiB", Some(0.5)),
    ("KiB/s written", Some(1.0)),
    ("% of samples stored", None),
];

/// One value for each of [`METRICS`].
type Cost = [f64; 4];

/// A full run includes one flush of our head.
fn window(plan: &Plan) -> Duration {
    Duration::from_secs(if plan.quick { 60 } else { 300 })
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let targets = size("BELLWETHER_TARGETS", 200)?;
    let (_servers, found) = exporters::start(targets).await?;
    let every = format!("{}s", INTERVAL.as_secs());
    let jobs = found.chunks(TARGETS_PER_JOB).enumerate().map(|(n, targets)| {
        json!({"job_name": format!("node{n}"), "scrape_interval": every, "static_configs": targets})
    });
    let config = json!({"scrape_configs": jobs.collect::<Value>()});
    let (mut runs, mut rows) = (Vec::new(), Vec::new());
    for (pair, _) in plan.pairs() {
        plan.progress(&format!("25 scrape: pair {}", pair + 1));
        runs.push(Box::pin(compare(plan, &config, targets)).await?);
    }
    for (peer, name) in [(1, "Prometheus"), (2, "VictoriaMetrics")] {
        for (n, (metric, goal)) in METRICS.into_iter().enumerate() {
            let column = |side: usize| runs.iter().map(|costs| costs[side][n]).collect();
            let row =
                Row::new(format!("{} series, vs. {name}", targets * exporters::SERIES), metric);
            let target = goal.filter(|_| peer == 1).map(Target::RatioAtMost);
            rows.push(Row { target, ..row.samples(column(0), column(peer)) });
        }
    }
    let durability = Durability {
        ours: "an fsync before a sample is visible".to_owned(),
        peer: "no fsync before a sample is visible".to_owned(),
    };
    let notes = vec![
        format!(
            "generated pages with gzip, in which 30 % of the values change; up to {MAX_SHARED_TARGETS} targets, all three servers run at the same time"
        ),
        format!(
            "the window is {:?}; we write a block every 5 minutes, and Prometheus every 2 hours",
            window(plan)
        ),
    ];
    Ok(Outcome { rows, notes, durability: Some(durability), ..Outcome::default() })
}

async fn compare(plan: &Plan, config: &Value, targets: usize) -> Result<[Cost; 3]> {
    let ours = async {
        let node = ours::start(plan, &Config::new().extra(&format!("history: {config}"))).await?;
        let api = Api::at(&node.address());
        cost(plan, targets, node.process()?, &api, None).await
    };
    let prometheus = async {
        let program = component::find("prometheus").await?;
        let server = Prometheus::start(&program, free_port()?, config).await?;
        cost(plan, targets, &server.process, &server.api, None).await
    };
    let victoria = async {
        let server = Victoria::scraping(plan, config).await?;
        cost(plan, targets, &server.process, &server.api, Some(&server)).await
    };
    let costs = if targets <= MAX_SHARED_TARGETS {
        tokio::try_join!(ours, prometheus, victoria)?.into()
    } else {
        [ours.await?, prometheus.await?, victoria.await?]
    };
    let [[.., stored], ..]: [Cost; 3] = costs;
    ensure!(stored >= 99.0, "only {stored:.1} % of the samples were stored");
    Ok(costs)
}

/// `buffered` is a server whose samples must be flushed before a query sees them.
async fn cost(
    plan: &Plan,
    targets: usize,
    process: &Process,
    api: &Api,
    buffered: Option<&Victoria>,
) -> Result<Cost> {
    eventually("each target was scraped three times", START_TIMEOUT, async || {
        let ready = api.value("count(sum_over_time(up[5m]) >= 3)").await?;
        ensure!(ready == targets as f64, "{} has scraped {ready} targets", api.url);
        Ok(())
    })
    .await?;
    let (mut cost, end) = (measure(process, window(plan)).await?, now());
    sleep(INTERVAL / 2).await;
    if let Some(server) = buffered {
        server.flush().await?;
    }
    cost[3] = 100.0 * stored_share(api, targets, (window(plan), end)).await?;
    Ok(cost)
}

async fn measure(process: &Process, window: Duration) -> Result<Cost> {
    let counters = || {
        let io = fs::read_to_string(format!("/proc/{}/io", process.pid()))?;
        let written = io.lines().find_map(|line| line.strip_prefix("write_bytes: "));
        anyhow::Ok([
            process.resource_usage()?.cpu_seconds,
            written.context("no write_bytes")?.parse()?,
        ])
    };
    let (before, began, mut resident) = (counters()?, Instant::now(), 0);
    while began.elapsed() < window {
        sleep(Duration::from_secs(1)).await;
        resident = process.resource_usage()?.resident_bytes.max(resident);
    }
    let after = counters()?;
    let rate = |n: usize| (after[n] - before[n]) / began.elapsed().as_secs_f64();
    Ok([100.0 * rate(0), resident as f64 / f64::from(1 << 20), rate(1) / 1_024.0, 0.0])
}

/// Checks that a target has all of its series, and counts the samples of one metric of all targets in the window.
async fn stored_share(api: &Api, targets: usize, (window, end): (Duration, i64)) -> Result<f64> {
    let series = api.value("count({instance='host0.example:9100', __name__=~'node_.*'})").await?;
    ensure!(
        series == (exporters::SERIES - 5) as f64,
        "{} has {series} series of a target",
        api.url
    );
    let query = format!(
        "sum(count_over_time(node_memory_active_huge[{}s] @ {}))",
        window.as_secs(),
        seconds(end)
    );
    Ok(api.value(&query).await? / targets as f64 / window.div_duration_f64(INTERVAL))
}
