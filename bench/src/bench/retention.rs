//! Benchmark 26: the cost of a year of history, and how it grows with its length.
//!
//! `BELLWETHER_DAYS`, `BELLWETHER_SERIES` and `BELLWETHER_STEP_SECONDS` change the size.

use std::time::Instant;

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::{
    Config,
    history::{Api, INTERVAL, SyntheticHosts, now, seconds},
};
use series::DAY;

use super::{
    Bench,
    ingest::{SAMPLES_PER_REQUEST, flood},
    ours,
};
use crate::{
    load::milliseconds,
    peer::stores::directory_size,
    plan::{Plan, size},
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 26,
    name: "retention",
    description: "a year of 10,000 series: disk, memory, restart and queries; vs. a tenth of the time",
    run: |plan| run(plan).boxed_local(),
};

const METRICS: [&str; 6] = [
    "MB on disk",
    "bytes per sample",
    "restart ms",
    "resident MiB",
    "query of a day, ms",
    "query of all, ms",
];
const SERIES_PER_HOST: usize = 100;
/// One day less than the maximum of `history.late`.
const MAX_DAYS: i64 = 365;
/// Steps of a range query.
const POINTS: i64 = 240;

/// The samples to load.
#[derive(Clone, Copy)]
struct History {
    days: i64,
    hosts: usize,
    /// Milliseconds between two samples of a series.
    step: i64,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let long = History::from_environment(plan)?;
    // Rounded up, so that linear growth meets the target.
    let short = History { days: (long.days + 9) / 10, ..long };
    let series = long.hosts * SERIES_PER_HOST;
    let workload = format!("{} days of {series} series, vs. {} days", long.days, short.days);
    let row = |metric| Row::new(workload.as_str(), metric).target(Target::RatioAtMost(10.0));
    let mut rows = Vec::from(METRICS.map(row));
    for _ in plan.pairs() {
        let of_short = measure(plan, short).await?;
        let of_long = measure(plan, long).await?;
        for (row, (ours, peer)) in rows.iter_mut().zip(of_long.into_iter().zip(of_short)) {
            row.ours.push(ours);
            row.peer.push(peer);
        }
    }
    let notes = vec![
        format!(
            "each series has one sample every {} s, so that loading takes minutes; a scrape every 15 s stores {} \
             times as many samples",
            long.step / 1_000,
            long.step / INTERVAL
        ),
        "the queries read every sample in their range of 16 % of the series, after a restart and without the cache"
            .to_owned(),
    ];
    Ok(Outcome { rows, notes, ..Outcome::default() })
}

impl History {
    fn from_environment(plan: &Plan) -> Result<Self> {
        let days = i64::try_from(size("BELLWETHER_DAYS", if plan.quick { 30 } else { 365 })?)?;
        let hosts = size("BELLWETHER_SERIES", 10_000)?.div_ceil(SERIES_PER_HOST);
        let step = i64::try_from(size("BELLWETHER_STEP_SECONDS", 3_600)?)? * 1_000;
        ensure!((1..=MAX_DAYS).contains(&days), "BELLWETHER_DAYS must be from 1 to {MAX_DAYS}");
        ensure!(
            step >= INTERVAL && DAY % step == 0,
            "BELLWETHER_STEP_SECONDS must be at least 15 and divide a day"
        );
        Ok(Self { days, hosts, step })
    }

    /// Writes the samples, which end at `end`.
    async fn load(self, plan: &Plan, api: &Api, end: i64) -> Result<()> {
        let start = end - self.days * DAY;
        let mut hosts = SyntheticHosts::new(self.hosts, start);
        for day in 0..self.days {
            if day % 30 == 0 {
                plan.progress(&format!("26 retention: loading day {} of {}", day + 1, self.days));
            }
            let scrape = |round: i64| {
                hosts.time = start + day * DAY + round * self.step;
                hosts.next(1, SAMPLES_PER_REQUEST)
            };
            let rounds: Vec<_> = (0..DAY / self.step).map(scrape).collect();
            flood(std::slice::from_ref(api), &rounds).await?;
        }
        Ok(())
    }

    /// Returns the latency in milliseconds of a range query over the `days` before `end`.
    async fn time_query(self, api: &Api, days: i64, end: i64) -> Result<f64> {
        let step = days * DAY / POINTS;
        // The windows leave no sample out, and each has enough samples for a rate.
        let window = step.max(3 * self.step);
        let query = format!("sum by (mode) (rate(node_cpu_seconds_total[{window}ms]))");
        let [start, end, step] = [end - days * DAY, end, step].map(seconds);
        let form = [("query", &*query), ("start", &*start), ("end", &*end), ("step", &*step)];
        let started_at = Instant::now();
        let response = api.post_form("query_range", &form).await?.success()?;
        let took = started_at.elapsed();
        ensure!(response.json()["data"]["result"][0].is_object(), "{query} returned no series");
        Ok(milliseconds(took))
    }
}

/// Returns one value for each of [`METRICS`].
async fn measure(plan: &Plan, history: History) -> Result<[f64; 6]> {
    let config = "history: {late: 366d, retention: 400d, cache: {enabled: false}}";
    let mut node = ours::start(plan, &Config::new().extra(config)).await?;
    let api = Api::at(&node.address());
    let end = now();
    history.load(plan, &api, end).await?;
    api.post_form("admin/tsdb/compact", &[]).await?.success()?;
    let bytes = directory_size(&node.data_dir().join("history")) as f64;

    let killed = ours::kill_and_restart(&mut node)?;
    node.ready(ours::START_TIMEOUT).await?;
    let restart = milliseconds(killed.elapsed());
    let resident = node.process()?.resource_usage()?.resident_bytes as f64 / f64::from(1 << 20);

    let api = Api::at(&node.address());
    let per_series = (history.days * DAY / history.step) as f64;
    let stored = api.value("min(count_over_time(node_load1[366d]))").await?;
    ensure!(stored == per_series, "a series has {stored} of {per_series} samples");
    let samples = per_series * (history.hosts * SERIES_PER_HOST) as f64;
    let day = history.time_query(&api, 1, end).await?;
    let all = history.time_query(&api, history.days, end).await?;
    Ok([bytes / 1e6, bytes / samples, restart, resident, day, all])
}
