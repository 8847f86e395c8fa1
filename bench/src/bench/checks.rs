//! Benchmarks 4 and 29: HTTP, TCP and HTTPS checks, compared with the blackbox exporter on the same targets.
//!
//! Bellwether schedules, probes, evaluates and stores; the exporter only probes on request. A small open-loop prober
//! sends those requests, spread evenly over the interval. The CPU time that Prometheus would spend on scheduling,
//! parsing and storage is not counted, which favours the exporter.

mod blackbox;
mod https;
pub(super) mod large;
pub(super) mod nodes;
mod prober;
pub(super) mod small;

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::{
    Config, Node,
    metrics::Metrics,
    process::ResourceUsage,
    targets::{Protocol, Targets},
};
use serde_json::json;

use super::{Bench, ours};
use crate::{
    plan::{Plan, Side},
    report::{Outcome, Row, Target},
};
use blackbox::Blackbox;
use https::HttpsTarget;

pub(super) const BENCH: Bench = Bench {
    number: 4,
    name: "checks",
    description: "10,000 HTTP and TCP checks every 10 s on loopback; vs. the blackbox exporter",
    run: |plan| async { run(plan, ProbeTargets::plain().await?).await }.boxed_local(),
};

pub(super) const HTTPS: Bench = Bench {
    number: 29,
    name: "https",
    description: "4,000 HTTPS checks every 10 s, each with a full handshake; vs. the blackbox exporter",
    run: |plan| {
        async { run(plan, ProbeTargets::Https(HttpsTarget::start().await?)).await }.boxed_local()
    },
};

const CHECKS: usize = 10_000;
/// Few enough that the exporter and the target fit on two cores.
const HTTPS_CHECKS: usize = 4_000;
const INTERVAL: Duration = Duration::from_secs(10);
/// Number of TCP targets. Each needs its own port, so the TCP checks share them.
const PORTS: usize = 64;
/// Warm-up, long enough for every resource to be probed once.
const WARM_UP: Duration = Duration::from_secs(11);
const WINDOW: Duration = Duration::from_secs(20);

async fn run(plan: &Plan, targets: ProbeTargets) -> Result<Outcome> {
    let program = blackbox::available().await;
    let (mut ours, mut peers) = (Vec::new(), Vec::new());
    for (pair, order) in plan.pairs() {
        for side in order {
            plan.progress(&format!("checks: pair {} of {}, {side:?}", pair + 1, plan.pair_count));
            match (side, &program) {
                (Side::Ours, _) => ours.push(measure_ours(plan, &targets).await?),
                (Side::Peer, Ok(program)) => {
                    peers.push(measure_peer(plan, program, &targets).await?);
                }
                (Side::Peer, Err(_)) => {}
            }
        }
    }
    Ok(outcome(&targets, &ours, &peers, program.err().map(|reason| reason.to_string())))
}

/// The targets, which are the same for both sides.
enum ProbeTargets {
    Plain { http: Targets, tcp: Targets },
    Https(HttpsTarget),
}

/// One target.
enum ProbeTarget {
    Http(String),
    Tcp(String),
}

impl ProbeTargets {
    async fn plain() -> Result<Self> {
        let http = Targets::start(Protocol::Http, CHECKS / 2).await?;
        Ok(Self::Plain { http, tcp: Targets::start(Protocol::Tcp, PORTS).await? })
    }

    fn get(&self, n: usize) -> ProbeTarget {
        match self {
            Self::Plain { http, .. } if n.is_multiple_of(2) => ProbeTarget::Http(http.url(n / 2)),
            Self::Plain { tcp, .. } => ProbeTarget::Tcp(tcp.address(n % PORTS).to_string()),
            Self::Https(target) => ProbeTarget::Http(target.url(n)),
        }
    }

    fn count(&self) -> usize {
        match self {
            Self::Plain { .. } => CHECKS,
            Self::Https(_) => HTTPS_CHECKS,
        }
    }

    /// The environment of both sides.
    fn variables(&self) -> Vec<(&'static str, String)> {
        match self {
            Self::Plain { .. } => Vec::new(),
            Self::Https(target) => vec![target.trust()],
        }
    }

    fn config(&self) -> Config {
        let interval = format!("{}s", INTERVAL.as_secs());
        (0..self.count()).fold(Config::new().timing(&interval, "3s"), |config, n| {
            let (kind, check) = match self.get(n) {
                ProbeTarget::Http(url) => ("ENDPOINT", json!({ "http": { "url": url } })),
                ProbeTarget::Tcp(address) => {
                    ("SERVICE", json!({ "tcp": { "address": address, "expect": "ok" } }))
                }
            };
            config.resource(json!({ "type": kind, "name": n.to_string(), "check": check }))
        })
    }
}

/// Bellwether's results for the measurement window.
struct OurResults {
    per_cpu_second: f64,
    lateness_p99_ms: f64,
    missed: f64,
    cores: f64,
}

async fn measure_ours(plan: &Plan, targets: &ProbeTargets) -> Result<OurResults> {
    let node = ours::start_with(plan, &targets.config(), &targets.variables()).await?;
    tokio::time::sleep(WARM_UP).await;
    let (before, started_at) = (NodeSnapshot::of(&node).await?, std::time::Instant::now());
    tokio::time::sleep(plan.span(WINDOW)).await;
    let (after, took) = (NodeSnapshot::of(&node).await?, started_at.elapsed());
    let ledger = node.client().ledger().await?;
    ensure!(ledger.failed == 0, "checks failed: {ledger:?}");
    let cpu = after.cost.cpu_seconds - before.cost.cpu_seconds;
    let checks = after.checks() - before.checks();
    ensure_enough_checks(targets, checks, took)?;
    #[expect(clippy::cast_precision_loss, reason = "slots are far below 2^53")]
    Ok(OurResults {
        per_cpu_second: checks / cpu,
        lateness_p99_ms: quantile(&before.lateness(), &after.lateness(), 0.99) * 1e3,
        missed: ledger.missed_total() as f64,
        cores: cpu / took.as_secs_f64(),
    })
}

/// Fails unless more than 90% of the scheduled checks ran, because the measurement would be invalid.
fn ensure_enough_checks(targets: &ProbeTargets, checks: f64, took: Duration) -> Result<()> {
    #[expect(clippy::cast_precision_loss, reason = "checks are few")]
    let scheduled = targets.count() as f64 * took.as_secs_f64() / INTERVAL.as_secs_f64();
    ensure!(checks > 0.9 * scheduled, "only {checks} of {scheduled:.0} scheduled checks ran");
    Ok(())
}

struct NodeSnapshot {
    cost: ResourceUsage,
    metrics: Metrics,
}

impl NodeSnapshot {
    async fn of(node: &Node) -> Result<Self> {
        Ok(Self {
            metrics: node.client().metrics().await?,
            cost: node.process()?.resource_usage()?,
        })
    }

    fn checks(&self) -> f64 {
        self.metrics.sum("bellwether_checks_total", "outcome=\"ok\"")
    }

    fn lateness(&self) -> Vec<(f64, f64)> {
        self.metrics.buckets("bellwether_check_lateness_seconds")
    }
}

/// Computes a quantile of the histogram's increase between two scrapes, interpolating linearly within the bucket like
/// Prometheus's `histogram_quantile`.
fn quantile(before: &[(f64, f64)], after: &[(f64, f64)], quantile: f64) -> f64 {
    let counted: Vec<(f64, f64)> =
        before.iter().zip(after).map(|((bound, b), (_, a))| (*bound, a - b)).collect();
    let rank = quantile * counted.last().map_or(0.0, |(_, all)| *all);
    let (mut low, mut below) = (0.0, 0.0);
    for (bound, upto) in counted {
        if upto >= rank && bound.is_finite() {
            let within = if upto > below { (rank - below) / (upto - below) } else { 1.0 };
            return low + (bound - low) * within;
        }
        (low, below) = (if bound.is_finite() { bound } else { low }, upto);
    }
    low
}

struct PeerResults {
    per_cpu_second: f64,
    cores: f64,
}

async fn measure_peer(
    plan: &Plan,
    program: &std::path::Path,
    targets: &ProbeTargets,
) -> Result<PeerResults> {
    let exporter = Blackbox::start(plan, program, &targets.variables()).await?;
    let paths: Vec<String> =
        (0..targets.count()).map(|n| blackbox::probe_path(&targets.get(n))).collect();
    let prober = prober::Prober::start(exporter.address(), paths, INTERVAL);
    tokio::time::sleep(WARM_UP).await;
    let (resource_usage, done, started_at) =
        (exporter.process.resource_usage()?, prober.done()?, std::time::Instant::now());
    tokio::time::sleep(plan.span(WINDOW)).await;
    let cpu = exporter.process.resource_usage()?.cpu_seconds - resource_usage.cpu_seconds;
    let (checks, took) = (prober.done()? - done, started_at.elapsed());
    #[expect(clippy::cast_precision_loss, reason = "checks are few")]
    let checks = checks as f64;
    ensure_enough_checks(targets, checks, took).context("the blackbox exporter")?;
    Ok(PeerResults { per_cpu_second: checks / cpu, cores: cpu / took.as_secs_f64() })
}

fn outcome(
    targets: &ProbeTargets,
    ours: &[OurResults],
    peers: &[PeerResults],
    missing: Option<String>,
) -> Outcome {
    let each = |of: fn(&OurResults) -> f64| ours.iter().map(of).collect::<Vec<_>>();
    let theirs = |of: fn(&PeerResults) -> f64| peers.iter().map(of).collect::<Vec<_>>();
    let (workload, min_ratio) = match targets {
        ProbeTargets::Plain { .. } => ("5,000 HTTP + 5,000 TCP, every 10 s", 5.0),
        ProbeTargets::Https(_) => ("4,000 HTTPS, every 10 s", 3.0),
    };
    let mut rows = vec![
        Row::new(workload, "checks per CPU-second")
            .target(Target::RatioAtLeast(min_ratio))
            .samples(each(|o| o.per_cpu_second), theirs(|p| p.per_cpu_second)),
        Row::new(workload, "cores in use").samples(each(|o| o.cores), theirs(|p| p.cores)),
        Row::new(workload, "lateness p99 ms")
            .target(Target::AtMost(10.0))
            .samples(each(|o| o.lateness_p99_ms), Vec::new()),
        Row::new(workload, "missed checks")
            .target(Target::AtMost(0.0))
            .samples(each(|o| o.missed), Vec::new()),
    ];
    if let Some(reason) = missing {
        rows = rows.into_iter().map(|row| row.not_run(reason.clone())).collect();
    }
    let notes = [
        "CPU time is user plus system time of the node or the exporter only, from /proc/PID/stat",
        "the scheduler, parser and storage of the exporter's Prometheus are not counted, which favours the \
         exporter; ours includes scheduling, evaluation and durable storage",
        "each probe opens a new connection; HTTP expects a 2xx, TCP the banner `ok`",
        "the measurement window is 20 s (two intervals), after a warm-up of 11 s",
        "lateness is due → started, from the node's histogram, interpolated linearly within the bucket; missed \
         checks are from its coverage ledger since startup",
    ];
    Outcome { rows, notes: notes.map(str::to_owned).to_vec(), ..Outcome::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quantile_is_interpolated_within_its_bucket() {
        let before = [(1.0, 10.0), (2.0, 10.0), (f64::INFINITY, 10.0)];
        let after = [(1.0, 60.0), (2.0, 110.0), (f64::INFINITY, 110.0)];
        assert!((quantile(&before, &after, 0.5) - 1.0).abs() < 1e-9);
        assert!((quantile(&before, &after, 0.75) - 1.5).abs() < 1e-9);
        let beyond = [(1.0, 10.0), (2.0, 10.0), (f64::INFINITY, 20.0)];
        assert!((quantile(&before, &beyond, 0.99) - 2.0).abs() < 1e-9);
    }
}
