//! Benchmark 24: the whole cost of one node with HTTP checks.
//!
//! `BELLWETHER_MAX_CHECKS` leaves out the larger sizes.

use std::{
    fs,
    os::unix::fs::MetadataExt,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::{
    Config, Node,
    history::Prometheus,
    targets::{Protocol, Targets},
};
use serde_json::json;
use tokio::time::sleep;

use super::{Bench, Blackbox, INTERVAL, WARM_UP, blackbox, ours};
use crate::{
    component,
    plan::{Plan, Side, size},
    ports::free_port,
    process::Process,
    report::{Outcome, Row, Target},
};

pub(in crate::bench) const BENCH: Bench = Bench {
    number: 24,
    name: "small",
    description: "one node with 5 to 10,000 HTTP checks every 10 s; vs. Prometheus with the blackbox exporter",
    run: |plan| run(plan).boxed_local(),
};

pub(super) const METRICS: [&str; 5] =
    ["% of a core", "wake-ups/s", "KiB/s written", "resident MiB", "MB on disk"];
/// The numbers of checks, with the target of each metric.
const SIZES: [(usize, [Option<f64>; 5]); 3] = [
    (5, [Some(0.5), None, None, Some(60.0), Some(10.0)]),
    (1_000, [Some(4.0), None, Some(40.0), None, None]),
    (10_000, [Some(25.0), None, Some(200.0), None, None]),
];
/// The parts of the resident memory, with their fields in `/proc/PID/status`.
const MEMORY_PARTS: [(&str, &str); 2] =
    [("resident MiB, anonymous", "RssAnon:"), ("resident MiB, mapped from files", "RssFile:")];
/// The benchmark `checks` has the comparison for more checks than this.
const MAX_PEER_CHECKS: usize = 1_000;
/// The time that Prometheus takes to pick up its targets.
const DISCOVERY_DELAY: Duration = Duration::from_secs(5);

/// One value for each of [`METRICS`].
pub(super) type Cost = [f64; 5];

async fn run(plan: &Plan) -> Result<Outcome> {
    let mut rows = Vec::new();
    let max_checks = size("BELLWETHER_MAX_CHECKS", usize::MAX)?;
    for (count, goals) in SIZES.into_iter().filter(|(count, _)| *count <= max_checks) {
        let targets = Targets::start(Protocol::Http, count).await?;
        let urls: Vec<_> = (0..count).map(|n| targets.url(n)).collect();
        let (mut ours, mut peers) = (Vec::new(), Vec::new());
        let workload = format!("{count} checks");
        let mut memory_rows = MEMORY_PARTS.map(|(metric, _)| Row::new(workload.as_str(), metric));
        for side in plan.pairs().flat_map(|(_, order)| order) {
            plan.progress(&format!("24 small: {count} checks, {side:?}"));
            match side {
                Side::Ours => {
                    let node = start_and_check(plan, &urls, INTERVAL).await?;
                    ours.push(measure_ours(&node).await?);
                    for (row, (_, field)) in memory_rows.iter_mut().zip(MEMORY_PARTS) {
                        row.ours.push(status_mib(node.process()?, field)?);
                    }
                }
                Side::Peer if count <= MAX_PEER_CHECKS => {
                    peers.push(measure_peer(plan, &urls).await?);
                }
                Side::Peer => {}
            }
        }
        rows.extend(METRICS.into_iter().enumerate().map(|(n, metric)| {
            let column = |costs: &[Cost]| costs.iter().map(|cost| cost[n]).collect();
            let row = Row::new(workload.as_str(), metric).samples(column(&ours), column(&peers));
            Row { target: goals[n].map(Target::AtMost), ..row }
        }));
        rows.extend(memory_rows);
    }
    let notes = [
        "the peer is the sum of both processes; Prometheus does not sync its samples",
        "the window is 20 s, soon after the start, so it includes no flush or compaction of either side",
    ];
    Ok(Outcome { rows, notes: notes.map(str::to_owned).to_vec(), ..Outcome::default() })
}

/// Starts a node, and waits until each URL has a result.
pub(super) async fn start_and_check(
    plan: &Plan,
    urls: &[String],
    interval: Duration,
) -> Result<Node> {
    let config = Config::new().timing(&format!("{}s", interval.as_secs()), "3s");
    let config = urls.iter().enumerate().fold(config, |config, (n, url)| {
        config.resource(json!({ "type": "ENDPOINT", "name": n.to_string(), "check": { "http": { "url": url } } }))
    });
    let node = ours::start(plan, &config).await?;
    ours::wait_until_checked(&node, urls.len()).await?;
    Ok(node)
}

async fn measure_ours(node: &Node) -> Result<Cost> {
    let cost = measure(&[node.process()?], &node.data_dir(), INTERVAL).await?;
    let ledger = node.client().ledger().await?;
    ensure!(ledger.failed + ledger.missed_total() == 0, "checks failed or were missed: {ledger:?}");
    Ok(cost)
}

/// Reads a memory size from `/proc/PID/status`, in MiB.
fn status_mib(process: &Process, field: &str) -> Result<f64> {
    let status = fs::read_to_string(format!("/proc/{}/status", process.pid()))?;
    let value = status.lines().find_map(|line| line.strip_prefix(field)?.split_whitespace().next());
    let kib: f64 = value.with_context(|| format!("the process status has no {field}"))?.parse()?;
    Ok(kib / 1_024.0)
}

async fn measure_peer(plan: &Plan, urls: &[String]) -> Result<Cost> {
    let exporter = Blackbox::start(plan, &blackbox::available().await?, &[]).await?;
    let config = json!({ "scrape_configs": [{
        "job_name": "probes", "scrape_interval": "10s", "metrics_path": "/probe",
        "params": { "module": ["http"] }, "static_configs": [{ "targets": urls }],
        "relabel_configs": [
            { "source_labels": ["__address__"], "target_label": "__param_target" },
            { "source_labels": ["__address__"], "target_label": "instance" },
            { "replacement": exporter.address(), "target_label": "__address__" },
        ],
    }] });
    let server =
        Prometheus::start(&component::find("prometheus").await?, free_port()?, &config).await?;
    sleep(DISCOVERY_DELAY).await;
    let cost = measure(&[&exporter.process, &server.process], &server.data(), INTERVAL).await?;
    let passed = server.api.value("sum(probe_success)").await?;
    ensure!(passed >= f64::from(u32::try_from(urls.len())?), "only {passed} probes passed");
    Ok(cost)
}

#[expect(clippy::cast_precision_loss, reason = "the counts are far below 2^53")]
pub(super) async fn measure(
    processes: &[&Process],
    data: &Path,
    interval: Duration,
) -> Result<Cost> {
    sleep(WARM_UP).await;
    let (before, began) = (counters(processes)?, Instant::now());
    sleep(2 * interval).await;
    let (after, seconds) = (counters(processes)?, began.elapsed().as_secs_f64());
    let rate = |n: usize| after[n].saturating_sub(before[n]) as f64 / seconds;
    let resident = after[3] as f64 / f64::from(1 << 20);
    Ok([rate(0) / 1e7, rate(1), rate(2) / 1_024.0, resident, allocated_bytes(data)? as f64 / 1e6])
}

/// Sums CPU nanoseconds, time slices, bytes written and resident bytes. The CPU time in `stat` is too coarse here.
fn counters(processes: &[&Process]) -> Result<[u64; 4]> {
    let mut sums = [0; 4];
    for process in processes {
        let directory = Path::new("/proc").join(process.pid().to_string());
        for thread in fs::read_dir(directory.join("task"))? {
            let text = fs::read_to_string(thread?.path().join("schedstat"))?;
            for (sum, field) in sums.iter_mut().zip(text.split_whitespace().step_by(2)) {
                *sum += field.parse::<u64>()?;
            }
        }
        let io = fs::read_to_string(directory.join("io"))?;
        let written = io.lines().find_map(|line| line.strip_prefix("write_bytes: "));
        sums[2] += written.context("no write_bytes")?.parse::<u64>()?;
        sums[3] += process.resource_usage()?.resident_bytes;
    }
    Ok(sums)
}

/// Returns the space of the files under a path, including what is preallocated.
fn allocated_bytes(path: &Path) -> Result<u64> {
    match fs::read_dir(path) {
        Ok(entries) => entries.map(|entry| allocated_bytes(&entry?.path())).sum(),
        Err(_) => Ok(path.metadata()?.blocks() * 512),
    }
}
