//! Benchmark 28: the cost of one node with 100,000 HTTP checks, and how fast it responds under that load.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::{
    Node, Wait,
    history::{Api, now, seconds},
    oracle::Ledger,
    targets::{Protocol, Targets},
};
use series::DAY;

use super::{
    Bench,
    small::{Cost, METRICS, measure, start_and_check},
};
use crate::{
    load::milliseconds,
    plan::{Plan, Side},
    report::{Outcome, Row, Target},
};

pub(in crate::bench) const BENCH: Bench = Bench {
    number: 28,
    name: "large",
    description: "one node with 100,000 HTTP checks every 60 s; vs. 10,000",
    run: |plan| run(plan).boxed_local(),
};

const CHECKS: usize = 100_000;
const INTERVAL: Duration = Duration::from_secs(60);
const WORKLOAD: &str = "100,000 vs. 10,000";

const TENFOLD: Option<Target> = Some(Target::RatioAtMost(10.0));
/// The target for each of [`METRICS`].
const COST_TARGETS: [Option<Target>; 5] = [TENFOLD, None, TENFOLD, None, None];

/// The metrics of [`time_requests`], in its order.
const REQUESTS: [&str; 4] = [
    "/coverage, ms",
    "overview page: situation, ms",
    "overview page: chart of the last day, ms",
    "/dashboard/overview, ms",
];
const MAX_REQUEST_MS: f64 = 1_000.0;
/// The time limit of the client. A failed request counts as this long, so that a quick error misses the target.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);
/// The query of `ui/src/pages/overview/LastDay.tsx`.
const LAST_DAY: &str = "count(count by (resource_id) (last_over_time(\
    bellwether_resource_health{health_status=~\"WARNING|CRITICAL\"}[30m])))";
const COVERAGE: Wait = Wait::up_to(REQUEST_TIMEOUT).every(Duration::from_secs(1));

/// The results of one node.
struct Results {
    cost: Cost,
    /// Checks that were missed until every resource had its first result.
    missed_at_start: u64,
    missed_later: u64,
    /// One value for each of [`REQUESTS`].
    request_ms: Vec<f64>,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let targets = Targets::start(Protocol::Http, CHECKS).await?;
    let urls: Vec<_> = (0..CHECKS).map(|n| targets.url(n)).collect();
    let (mut large, mut usual) = (Vec::new(), Vec::new());
    let mut notes = vec![
        "each request is sent once, while the checks run and before anything has cached its response"
            .to_owned(),
    ];
    for side in plan.pairs().flat_map(|(_, order)| order) {
        let (count, results) = match side {
            Side::Ours => (CHECKS, &mut large),
            Side::Peer => (CHECKS / 10, &mut usual),
        };
        plan.progress(&format!("28 large: {count} checks"));
        results.push(measure_node(plan, &urls[..count], &mut notes).await?);
    }
    Ok(Outcome { rows: rows(&large, &usual), notes, ..Outcome::default() })
}

async fn measure_node(plan: &Plan, urls: &[String], notes: &mut Vec<String>) -> Result<Results> {
    let node = start_and_check(plan, urls, INTERVAL).await?;
    let missed_at_start = ledger(&node, urls.len()).await?.missed_total();
    let cost = measure(&[node.process()?], &node.data_dir(), INTERVAL).await?;
    let request_ms = time_requests(&node, notes).await;
    let at_end = ledger(&node, urls.len()).await?;
    ensure!(at_end.failed == 0, "checks failed: {at_end:?}");
    let missed_later = at_end.missed_total().saturating_sub(missed_at_start);
    Ok(Results { cost, missed_at_start, missed_later, request_ms })
}

/// Returns the coverage ledger, once it includes the first `count` checks.
async fn ledger(node: &Node, count: usize) -> Result<Ledger> {
    let client = node.client().with_timeout(REQUEST_TIMEOUT);
    let complete = async || {
        let ledger = client.ledger().await?;
        ensure!(ledger.expected >= count as u64, "{ledger:?}");
        Ok(ledger)
    };
    COVERAGE.until("coverage includes the first checks", complete).await
}

/// Returns the latency of each of [`REQUESTS`] in milliseconds, and adds a note for each that failed.
async fn time_requests(node: &Node, notes: &mut Vec<String>) -> Vec<f64> {
    let api = Api::at(&node.address());
    let [start, end] = [now() - DAY, now()].map(seconds);
    let last_day = [("query", LAST_DAY), ("start", &*start), ("end", &*end), ("step", "1800")];
    let requests: [(&str, &[(&str, &str)]); 4] = [
        ("coverage", &[("since", "1h")]),
        // The page's stream begins with the same response.
        ("dashboard/situation", &[]),
        ("query_range", &last_day),
        ("dashboard/overview", &[]),
    ];
    let mut latencies = Vec::new();
    for (path, query) in requests {
        let started_at = Instant::now();
        let took = match api.get(path, query).await.and_then(harness::HttpResponse::success) {
            Ok(_) => started_at.elapsed(),
            Err(error) => {
                notes.push(format!("/{path} failed, and counts as {REQUEST_TIMEOUT:?}: {error:#}"));
                REQUEST_TIMEOUT
            }
        };
        latencies.push(milliseconds(took));
    }
    latencies
}

fn rows(large: &[Results], usual: &[Results]) -> Vec<Row> {
    let row = |metric: &str, of: &dyn Fn(&Results) -> f64| {
        Row::new(WORKLOAD, metric)
            .samples(large.iter().map(of).collect(), usual.iter().map(of).collect())
    };
    let mut rows = Vec::new();
    for (n, (metric, target)) in METRICS.into_iter().zip(COST_TARGETS).enumerate() {
        rows.push(Row { target, ..row(metric, &|results: &Results| results.cost[n]) });
    }
    let at_start =
        row("checks missed at the start", &|results: &Results| results.missed_at_start as f64);
    rows.push(at_start.target(Target::AtMost(0.0)));
    rows.push(row("checks missed later", &|results: &Results| results.missed_later as f64));
    for (n, metric) in REQUESTS.into_iter().enumerate() {
        let latency = row(metric, &|results: &Results| results.request_ms[n]);
        rows.push(latency.target(Target::AtMost(MAX_REQUEST_MS)));
    }
    rows
}
