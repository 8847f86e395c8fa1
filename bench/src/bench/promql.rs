//! Benchmarks 3 and 7: disk usage of one day of 20,000 series, and the latency of twelve queries over it during
//! ingestion, compared with Prometheus and VictoriaMetrics. They run together because loading the data takes most of
//! the time.

use std::{fs, time::Instant};

use anyhow::{Context, Result};
use futures_util::{FutureExt, future::try_join_all};
use harness::{
    Config,
    history::{Api, Prometheus, SyntheticHosts, now, same, seconds},
};
use serde_json::Value;

use super::{
    Bench,
    ingest::{SAMPLES_PER_REQUEST, flood, send_at_rate},
    ours,
};
use crate::{
    peer::stores::{self, Victoria, directory_size},
    plan::Plan,
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 3,
    name: "promql",
    description: "with 7: bytes per sample for a day of 20,000 series, and 12 queries during ingestion; vs. Prometheus and \
     VictoriaMetrics",
    run: |plan| run(plan).boxed_local(),
};

pub(super) const HOUR: i64 = 3_600_000;
/// Samples per second ingested while the queries run.
const BACKGROUND_RATE: usize = 20_000;

/// The name of each query, its text, and its range in hours; 0 for an instant query.
const QUERIES: [(&str, (&str, i64)); 12] = [
    ("one metric", ("node_load1", 0)),
    ("count by job", ("count by (job) (node_cpu_seconds_total)", 0)),
    ("topk of rates", ("topk(5, rate(node_network_receive_bytes_total[5m]))", 0)),
    ("12-hour quantile", ("max by (zone) (quantile_over_time(0.95, node_load5[12h]))", 0)),
    ("linear prediction", ("predict_linear(node_filesystem_avail_bytes[6h], 86400) < 1e7", 0)),
    (
        "rates of one host",
        (r#"rate(node_cpu_seconds_total{instance="host-00007.example.net:9100"}[5m])"#, 1),
    ),
    ("sum of rates", ("sum by (job) (rate(http_requests_total[5m]))", 1)),
    ("ratio of two metrics", ("node_filesystem_avail_bytes / node_filesystem_size_bytes", 1)),
    (
        "histogram quantile",
        (
            "histogram_quantile(0.99, sum by (le, job) (rate(http_request_duration_seconds_bucket[5m])))",
            6,
        ),
    ),
    (
        "error ratio",
        (
            r#"sum by (job) (rate(http_requests_total{code=~"5.."}[5m])) / sum by (job) (rate(http_requests_total[5m]))"#,
            6,
        ),
    ),
    ("CPU by host", (r#"avg by (instance) (rate(node_cpu_seconds_total{mode!="idle"}[5m]))"#, 24)),
    (
        "subquery",
        ("max_over_time(sum by (zone) (rate(node_network_transmit_bytes_total[5m]))[1h:1m])", 24),
    ),
];

/// Runs a query. Returns the milliseconds until the complete response was read, and the response.
pub(super) async fn timed_query(
    api: &Api,
    (query, hours): (&str, i64),
    end: i64,
) -> Result<(f64, String)> {
    let [start, end, step] = [end - hours * HOUR, end, hours * HOUR / 240].map(seconds);
    let started_at = Instant::now();
    let response = match hours {
        0 => api.post_form("query", &[("query", query), ("time", &end)]).await?,
        _ => {
            api.post_form(
                "query_range",
                &[("query", query), ("start", &start), ("end", &end), ("step", &step)],
            )
            .await?
        }
    };
    Ok((started_at.elapsed().as_secs_f64() * 1_000.0, response.success()?.text))
}

/// Returns the median latency of three runs of each query.
async fn median_latencies(api: &Api, end: i64) -> Result<Vec<f64>> {
    let mut medians = Vec::new();
    for (_, query) in QUERIES {
        let mut took = [0.0; 3];
        for one in &mut took {
            *one = timed_query(api, query, end).await?.0;
        }
        took.sort_by(f64::total_cmp);
        medians.push(took[1]);
    }
    Ok(medians)
}

/// Returns the bytes per sample in Prometheus's blocks. The head is not counted.
fn bytes_per_sample(prometheus: &Prometheus) -> Result<f64> {
    let (mut bytes, mut samples) = (0, 0.0);
    for block in fs::read_dir(prometheus.data())?.flatten().map(|entry| entry.path()) {
        if let Ok(about) = fs::read(block.join("meta.json")) {
            samples += serde_json::from_slice::<Value>(&about)?["stats"]["numSamples"]
                .as_f64()
                .context("meta.json has no numSamples")?;
            bytes += directory_size(&block);
        }
    }
    Ok(bytes as f64 / samples)
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let config = Config::new().extra("history: {late: 2d, cache: {enabled: false}}");
    let node = ours::start(plan, &config).await?;
    let (prometheus, victoria) = (stores::prometheus().await?, Victoria::start(plan).await?);
    let apis = [Api::at(&node.address()), prometheus.api.clone(), victoria.api.clone()];
    let hosts = if plan.quick { 20 } else { 200 };
    // Start early enough that the samples sent during the queries are still in the past.
    let mut synthetic_hosts = SyntheticHosts::new(hosts, now() - 30 * HOUR);
    for half_hour in 0..48 {
        plan.progress(&format!("3 promql: loading hour {} of 24", half_hour / 2 + 1));
        let bodies = [synthetic_hosts.next(120, 10 * SAMPLES_PER_REQUEST)];
        try_join_all(apis.iter().map(|api| flood(std::slice::from_ref(api), &bodies))).await?;
    }
    let (end, samples) = (synthetic_hosts.time, (hosts * 100 * 5_760) as f64);
    apis[0].post_form("admin/tsdb/compact", &[]).await?.success()?;
    let stored = apis[0].get("status/tsdb", &[]).await?.json()["data"]["storage"]["diskBytes"]
        .as_f64()
        .context("the TSDB status has no diskBytes")?;
    let sizes = [
        stored / samples,
        victoria.merged_bytes().await? as f64 / samples,
        bytes_per_sample(&prometheus)?,
    ];
    for (_, query) in QUERIES {
        let [ours, theirs] = [
            timed_query(&apis[0], query, end).await?.1,
            timed_query(&apis[1], query, end).await?.1,
        ]
        .map(|text| serde_json::from_str::<Value>(&text));
        same(&ours?["data"], &theirs?["data"], 1e-9).context(query.0)?;
    }
    let mut took = [Vec::new(), Vec::new(), Vec::new()];
    for (pair, _) in plan.pairs() {
        let bodies: Vec<_> = (0..20 * BACKGROUND_RATE / (hosts * 100))
            .flat_map(|_| synthetic_hosts.next(1, SAMPLES_PER_REQUEST))
            .collect();
        for side in (0..3).map(|turn| (turn + pair) % 3) {
            plan.progress(&format!("3 promql: pair {}, server {}", pair + 1, side + 1));
            let queries = median_latencies(&apis[side], end);
            tokio::pin!(queries);
            took[side].push(tokio::select! {
                medians = &mut queries => medians?,
                sent = send_at_rate(&apis[side..=side], bodies.iter(), BACKGROUND_RATE) => sent.and(queries.await)?,
            });
        }
    }
    Ok(outcome(sizes, &took))
}

fn outcome([ours, victoria, prometheus]: [f64; 3], took: &[Vec<Vec<f64>>; 3]) -> Outcome {
    let mean =
        |all: &Vec<f64>| (all.iter().map(|one| one.ln()).sum::<f64>() / all.len() as f64).exp();
    let means = |side: &[Vec<f64>]| side.iter().map(mean).collect::<Vec<_>>();
    let best: Vec<Vec<f64>> = took[1]
        .iter()
        .zip(&took[2])
        .map(|(one, other)| one.iter().zip(other).map(|(one, other)| one.min(*other)).collect())
        .collect();
    let size = |peer: &str, theirs: f64| {
        Row::new(format!("one day, vs. {peer}"), "bytes per sample")
            .samples(vec![ours], vec![theirs])
    };
    let time = |peer: &str, theirs: &[Vec<f64>]| {
        Row::new(format!("12 queries, vs. {peer}"), "geometric mean, ms")
            .samples(means(&took[0]), means(theirs))
    };
    let mut rows = vec![
        size("VictoriaMetrics", victoria).target(Target::RatioAtMost(0.9)),
        size("Prometheus", prometheus),
        time("the faster peer per query", &best).target(Target::RatioAtMost(0.7)),
        time("Prometheus", &took[1]),
        time("VictoriaMetrics", &took[2]),
    ];
    rows.extend(QUERIES.iter().enumerate().map(|(index, (name, (_, hours)))| {
        let of = |side: &[Vec<f64>]| side.iter().map(|medians| medians[index]).collect();
        let range = if *hours == 0 { "instant".to_owned() } else { format!("{hours} h") };
        Row::new(format!("{name}, {range}, vs. the faster peer"), "ms")
            .samples(of(&took[0]), of(&best))
    }));
    let notes = vec![
        "synthetic hosts: 46 of their 100 series are constant; sizes include the index and are measured once, \
         after compaction".to_owned(),
        "the twelve results equal those of Prometheus; VictoriaMetrics computes rates differently; its result cache \
         and ours are disabled".to_owned(),
    ];
    Outcome { rows, notes, ..Outcome::default() }
}
