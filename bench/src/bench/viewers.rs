//! Benchmark 27: 100 and 1,000 viewers of one dashboard over 24 hours.
//!
//! `BELLWETHER_DASHBOARD` names a Grafana dashboard (`.json` or `.json.gz`) to use instead of the built-in one, and
//! `BELLWETHER_VIEWERS` changes the larger number of viewers.
//!
//! Refreshes start on schedule, however slow the earlier ones are. Halfway through a run, a scrape moves the range by a
//! step, so that every cached result has to be extended.

mod dashboard;

use std::{
    cell::Cell,
    collections::{BTreeSet, HashMap},
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher},
    time::Duration,
};

use anyhow::{Result, ensure};
use futures_util::{FutureExt, StreamExt, TryStreamExt, future::try_join_all, stream};
use harness::{
    Config, Node,
    history::{Api, INTERVAL, now, seconds},
};
use series::DAY;
use tokio::time::{Instant, sleep_until};

use super::{Bench, ours};
use crate::{
    load::{Histogram, milliseconds},
    plan::{Plan, Side, size},
    report::{Outcome, Row},
};
use dashboard::{Host, PanelQuery, STEP};

pub(super) const BENCH: Bench = Bench {
    number: 27,
    name: "viewers",
    description: "100 and 1,000 viewers of a dashboard over 24 hours; vs. no query cache",
    run: |plan| run(plan).boxed_local(),
};

/// Few enough viewers that the node also keeps up without its cache.
const FEW: u32 = 100;
const MANY: usize = 1_000;
/// Few viewers with and without the cache, and many with it.
const RUNS_PER_PAIR: i64 = 3;
const REFRESH: Duration = Duration::from_secs(30);
/// The limit of a browser.
const CONNECTIONS: usize = 6;
const METRICS: [&str; 5] =
    ["query p50, ms", "query p99, ms", "dashboard p50, ms", "dashboard p99, ms", "% of a core"];

struct Viewer {
    api: Api,
    queries: Vec<PanelQuery>,
}

impl Viewer {
    /// Loads all panels. Returns the latency and the hash of each response.
    async fn load(&self, end: i64, side: Side) -> Result<Vec<(Duration, u64)>> {
        let [start, end, step] = &[end - DAY, end, STEP].map(seconds);
        let nocache = if side == Side::Ours { "0" } else { "1" };
        let range = [("start", &**start), ("end", end), ("step", step), ("nocache", nocache)];
        let requests = self.queries.iter().map(async |query| {
            let (path, times) = if query.is_instant {
                ("query", &[("time", &**end)][..])
            } else {
                ("query_range", &range[..])
            };
            let (form, started) = ([&[("query", &*query.expr)], times].concat(), Instant::now());
            let text = self.api.post_form(path, &form).await?.success()?.text;
            Ok((started.elapsed(), BuildHasherDefault::<DefaultHasher>::default().hash_one(text)))
        });
        stream::iter(requests).buffered(CONNECTIONS).try_collect().await
    }

    /// Fails unless each load returned the same bytes as one without the cache.
    async fn verify(&self, loads: &[Load]) -> Result<()> {
        let mut expected = HashMap::new();
        for end in BTreeSet::from_iter(loads.iter().map(|load| load.end)) {
            expected.insert(end, self.load(end, Side::Peer).await?);
        }
        for load in loads {
            for ((ours, theirs), query) in
                load.responses.iter().zip(&expected[&load.end]).zip(&self.queries)
            {
                ensure!(ours.1 == theirs.1, "the cached result differs: {}", query.expr);
            }
        }
        Ok(())
    }
}

/// One refresh of the dashboard.
struct Load {
    end: i64,
    /// From the time at which it was due.
    took: Duration,
    responses: Vec<(Duration, u64)>,
}

/// The load of one run.
#[derive(Clone, Copy)]
struct Audience {
    viewers: u32,
    /// Refreshes by each viewer.
    rounds: u32,
}

async fn watch(
    viewer: &Viewer,
    host: &mut Host,
    side: Side,
    audience: Audience,
) -> Result<Vec<Load>> {
    let Audience { viewers, rounds } = audience;
    let (end, started) = (Cell::new(host.time), Instant::now());
    let refresh = async |turn| {
        let due = started + REFRESH * turn / viewers;
        sleep_until(due).await;
        let end = end.get();
        viewer.load(end, side).await.map(|responses| Load { end, took: due.elapsed(), responses })
    };
    let scrape = async {
        sleep_until(started + REFRESH * rounds / 2).await;
        viewer.api.write(&host.scrape(STEP / INTERVAL)).await.map(|()| end.set(host.time))
    };
    Ok(tokio::try_join!(try_join_all((0..rounds * viewers).map(refresh)), scrape)?.0)
}

fn median_and_p99(all: impl Iterator<Item = Duration>) -> [f64; 2] {
    let mut histogram = Histogram::new();
    all.for_each(|took| histogram.record(took));
    [0.5, 0.99].map(|quantile| milliseconds(histogram.quantile(quantile)))
}

/// Adds the results of one run to `rows`, which has a row for each of [`METRICS`].
async fn measure(
    node: &Node,
    viewer: &Viewer,
    host: &mut Host,
    side: Side,
    audience: Audience,
    rows: &mut [Row],
) -> Result<()> {
    viewer.load(host.time, side).await?;
    let cpu_before = node.process()?.resource_usage()?.cpu_seconds;
    let loads = watch(viewer, host, side, audience).await?;
    let cpu = node.process()?.resource_usage()?.cpu_seconds - cpu_before;
    let queries = loads.iter().flat_map(|load| &load.responses).map(|(took, _)| *took);
    let [query_p50, query_p99] = median_and_p99(queries);
    let [load_p50, load_p99] = median_and_p99(loads.iter().map(|load| load.took));
    let cpu_percent = 100.0 * cpu / (REFRESH * audience.rounds).as_secs_f64();
    let values = [query_p50, query_p99, load_p50, load_p99, cpu_percent];
    for (row, value) in rows.iter_mut().zip(values) {
        match side {
            Side::Ours => row.ours.push(value),
            Side::Peer => row.peer.push(value),
        }
    }
    if side == Side::Ours {
        viewer.verify(&loads).await?;
    }
    Ok(())
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let few = Audience { viewers: FEW, rounds: if plan.quick { 1 } else { 2 } };
    let many = Audience { viewers: size("BELLWETHER_VIEWERS", MANY)?.try_into()?, rounds: 1 };
    let mut few_rows =
        METRICS.map(|metric| Row::new(format!("{FEW} viewers, vs. no cache"), metric));
    let mut many_rows = METRICS.map(|metric| Row::new(format!("{} viewers", many.viewers), metric));
    let queries = match std::env::var_os("BELLWETHER_DASHBOARD") {
        Some(path) => dashboard::read(path.as_ref())?,
        None => dashboard::built_in(),
    };
    // Start early enough that the scrapes of all runs are in the past.
    let runs = RUNS_PER_PAIR * plan.pair_count as i64;
    let mut host = Host::new(&queries, (now() - DAY) / STEP * STEP - runs * STEP)?;
    let node = ours::start(plan, &Config::new().extra("history: {late: 2d, memory: 2GiB}")).await?;
    let viewer = Viewer { api: Api::at(&node.address()), queries };
    plan.progress("27 viewers: loading 24 hours");
    for _ in 0..144 {
        viewer.api.write(&host.scrape(DAY / 144 / INTERVAL)).await?;
    }
    viewer.api.post_form("admin/tsdb/compact", &[]).await?.success()?;
    for (pair, sides) in plan.pairs() {
        for side in sides {
            plan.progress(&format!("27 viewers: pair {}, {side:?}", pair + 1));
            measure(&node, &viewer, &mut host, side, few, &mut few_rows).await?;
        }
        plan.progress(&format!("27 viewers: pair {}, {} viewers", pair + 1, many.viewers));
        measure(&node, &viewer, &mut host, Side::Ours, many, &mut many_rows).await?;
    }
    let rows = few_rows.into_iter().chain(many_rows).collect();
    let notes = vec![
        format!(
            "{} queries over {} synthetic series; 2-minute steps; each viewer refreshes every 30 s",
            viewer.queries.len(),
            host.series_count()
        ),
        "one unmeasured load precedes each run; every response with the cache equals the one without, byte for byte".to_owned(),
    ];
    Ok(Outcome { rows, notes, ..Outcome::default() })
}
