//! Benchmarks 24, 28 and 31: the whole cost of one node with HTTP checks.
//!
//! `BELLWETHER_MAX_CHECKS` leaves out the larger sizes of benchmark 24.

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

pub(in crate::bench) const LARGE: Bench = Bench {
    number: 28,
    name: "large",
    description: "one node with 100,000 HTTP checks every 60 s; vs. 10,000",
    run: |plan| run_large(plan).boxed_local(),
};

pub(in crate::bench) const BURST: Bench = Bench {
    number: 31,
    name: "burst",
    description: "only the start of `large`: 100,000 HTTP checks are declared at once",
    run: |plan| run_burst(plan).boxed_local(),
};

const LARGE_COUNT: usize = 100_000;
const LARGE_INTERVAL: Duration = Duration::from_secs(60);

pub(super) const METRICS: [&str; 5] =
    ["% of a core", "wake-ups/s", "KiB/s written", "resident MiB", "MB on disk"];
/// The numbers of checks, with the target of each metric.
const SIZES: [(usize, [Option<f64>; 5]); 3] = [
    (5, [Some(0.5), None, None, Some(60.0), Some(10.0)]),
    (1_000, [Some(4.0), None, Some(40.0), None, None]),
    (10_000, [Some(25.0), None, Some(200.0), None, None]),
];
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
        for side in plan.pairs().flat_map(|(_, order)| order) {
            plan.progress(&format!("24 small: {count} checks, {side:?}"));
            match side {
                Side::Ours => {
                    let (cost, missed) = measure_ours(plan, &urls, INTERVAL).await?;
                    ensure!(missed == [0, 0], "checks were missed: {missed:?}");
                    ours.push(cost);
                }
                Side::Peer if count <= MAX_PEER_CHECKS => {
                    peers.push(measure_peer(plan, &urls).await?);
                }
                Side::Peer => {}
            }
        }
        rows.extend(METRICS.into_iter().enumerate().map(|(n, metric)| {
            let column = |costs: &[Cost]| costs.iter().map(|cost| cost[n]).collect();
            let row =
                Row::new(format!("{count} checks"), metric).samples(column(&ours), column(&peers));
            Row { target: goals[n].map(Target::AtMost), ..row }
        }));
    }
    let notes = [
        "the peer is the sum of both processes; Prometheus does not sync its samples",
        "the window is 20 s, soon after the start, so it includes no flush or compaction of either side",
    ];
    Ok(Outcome { rows, notes: notes.map(str::to_owned).to_vec(), ..Outcome::default() })
}

async fn run_large(plan: &Plan) -> Result<Outcome> {
    let targets = Targets::start(Protocol::Http, LARGE_COUNT).await?;
    let urls: Vec<_> = (0..LARGE_COUNT).map(|n| targets.url(n)).collect();
    let (mut large, mut usual, mut notes) = (Vec::new(), Vec::new(), Vec::new());
    for side in plan.pairs().flat_map(|(_, order)| order) {
        let (count, costs) = if side == Side::Ours {
            (LARGE_COUNT, &mut large)
        } else {
            (LARGE_COUNT / 10, &mut usual)
        };
        plan.progress(&format!("28 large: {count} checks"));
        let (cost, [first, later]) = measure_ours(plan, &urls[..count], LARGE_INTERVAL).await?;
        costs.push(cost);
        notes.push(format!("{count} resources: {first} checks missed at the start, {later} later"));
    }
    let rows = METRICS.into_iter().enumerate().map(|(n, metric)| {
        let column = |costs: &[Cost]| costs.iter().map(|cost| cost[n]).collect();
        let row = Row::new("100,000 vs. 10,000", metric).samples(column(&large), column(&usual));
        Row { target: Some(Target::RatioAtMost(10.0)), ..row }
    });
    Ok(Outcome { rows: rows.collect(), notes, ..Outcome::default() })
}

async fn run_burst(plan: &Plan) -> Result<Outcome> {
    let targets = Targets::start(Protocol::Http, LARGE_COUNT).await?;
    let urls: Vec<_> = (0..LARGE_COUNT).map(|n| targets.url(n)).collect();
    let mut missed = Vec::new();
    for run in 1..=plan.pair_count {
        plan.progress(&format!("31 burst: run {run} of {}", plan.pair_count));
        let node = start_and_check(plan, &urls, LARGE_INTERVAL).await?;
        let ledger =
            harness::eventually("coverage includes the first checks", LARGE_INTERVAL, async || {
                let ledger = node.client().ledger().await?;
                ensure!(ledger.ok + ledger.missed_total() >= LARGE_COUNT as u64, "{ledger:?}");
                Ok(ledger)
            })
            .await?;
        ensure!(ledger.failed == 0, "checks failed: {ledger:?}");
        missed.push(f64::from(u32::try_from(ledger.missed_total())?));
    }
    let row = Row::new("100,000 checks", "missed until each has a result");
    let rows = vec![row.target(Target::AtMost(0.0)).samples(missed, Vec::new())];
    Ok(Outcome { rows, ..Outcome::default() })
}

/// Starts a node, and waits until each URL has a result.
async fn start_and_check(plan: &Plan, urls: &[String], interval: Duration) -> Result<Node> {
    let config = Config::new().timing(&format!("{}s", interval.as_secs()), "3s");
    let config = urls.iter().enumerate().fold(config, |config, (n, url)| {
        config.resource(json!({ "type": "ENDPOINT", "name": n.to_string(), "check": { "http": { "url": url } } }))
    });
    let node = ours::start(plan, &config).await?;
    ours::wait_until_checked(&node, urls.len()).await?;
    Ok(node)
}

/// Returns the cost, and the checks that were missed before and after every resource had its first result.
async fn measure_ours(
    plan: &Plan,
    urls: &[String],
    interval: Duration,
) -> Result<(Cost, [u64; 2])> {
    let node = start_and_check(plan, urls, interval).await?;
    let at_start = node.client().ledger().await?.missed_total();
    let cost = measure(&[node.process()?], &node.data_dir(), interval).await?;
    let ledger = node.client().ledger().await?;
    ensure!(ledger.failed == 0, "checks failed: {ledger:?}");
    Ok((cost, [at_start, ledger.missed_total().saturating_sub(at_start)]))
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
