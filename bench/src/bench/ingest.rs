//! Benchmark 2: remote write of 100,000 series to three voters and to one node, compared with one Prometheus and one
//! VictoriaMetrics, and its effect on health evaluation latency.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};
use futures_util::{FutureExt, TryStreamExt, future::try_join_all, stream};
use harness::{
    Client, Config,
    history::{Api, INTERVAL, SyntheticHosts, now},
};
use serde_json::json;
use tokio::time::{Instant as Moment, sleep_until};

use super::{
    Bench,
    ours::{self, cluster::Cluster},
};
use crate::{
    component,
    peer::stores::{self, Victoria},
    plan::{Plan, Side},
    report::{Durability, Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 2,
    name: "ingest",
    description: "remote write to three voters and to one node: samples/s, CPU, health evaluation latency under load; \
     vs. Prometheus and VictoriaMetrics",
    run: |plan| run(plan).boxed_local(),
};

/// Samples per request, as Prometheus sends them.
pub(super) const SAMPLES_PER_REQUEST: usize = 2_000;
const CONNECTIONS: usize = 8;
const ROUNDS: usize = 20;
/// Samples per second while health evaluation latency is measured.
const STEADY_RATE: usize = 100_000;
const OBSERVATION_INTERVAL: Duration = Duration::from_millis(20);

/// Samples per second, and CPU seconds per million samples.
type IngestResults = [f64; 2];

/// Sends request bodies as fast as they are accepted, preserving the order within each series.
pub(super) async fn flood(to: &[Api], rounds: &[Vec<Vec<u8>>]) -> Result<()> {
    let lane = async |lane: usize| {
        for body in rounds.iter().flat_map(|round| round.iter().skip(lane).step_by(CONNECTIONS)) {
            to[lane % to.len()].write(body).await?;
        }
        anyhow::Ok(())
    };
    try_join_all((0..CONNECTIONS).map(lane)).await.map(drop)
}

/// Measures ingestion. The first round creates the series and is not timed. Timing ends when every sample can be
/// queried on every server.
async fn measure(
    to: &[Api],
    rounds: &[Vec<Vec<u8>>],
    cpu: impl Fn() -> Result<f64>,
    flush: impl AsyncFn() -> Result<()>,
) -> Result<IngestResults> {
    flood(to, &rounds[..1]).await?;
    flush().await?;
    let (started_at, before, samples) =
        (Instant::now(), cpu()?, (rounds[0].len() * SAMPLES_PER_REQUEST * ROUNDS) as f64);
    flood(to, &rounds[1..=ROUNDS]).await?;
    flush().await?;
    for api in to {
        let counted = api.value("sum(count_over_time(node_setting_40[3h]))").await?;
        ensure!(
            counted * 100.0 == (rounds[0].len() * SAMPLES_PER_REQUEST * (ROUNDS + 1)) as f64,
            "{} returned an unexpected sample count: {counted}",
            api.url
        );
    }
    Ok([samples / started_at.elapsed().as_secs_f64(), (cpu()? - before) / samples * 1e6])
}

/// Returns the p99 latency in milliseconds from an observation's scheduled time until it is evaluated and durable.
pub(super) async fn evaluation_p99_ms(clients: &[Client], span: Duration) -> Result<f64> {
    let started_at = Moment::now();
    let decide = async |turn: u32| {
        let due = started_at + OBSERVATION_INTERVAL * turn;
        sleep_until(due).await;
        let observation =
            json!({"outcome": if (turn / 50).is_multiple_of(2) { "critical" } else { "ok" }});
        clients[turn as usize % clients.len()]
            .observe(&format!("r{}", turn % 50), &observation)
            .await?
            .success()?;
        anyhow::Ok(due.elapsed().as_secs_f64() * 1_000.0)
    };
    let mut took =
        try_join_all((0..span.div_duration_f64(OBSERVATION_INTERVAL) as u32).map(decide)).await?;
    took.sort_by(f64::total_cmp);
    Ok(took[took.len() * 99 / 100])
}

/// Sends request bodies at a fixed rate, without waiting for earlier responses.
pub(super) async fn send_at_rate(
    to: &[Api],
    bodies: impl Iterator<Item = &Vec<u8>>,
    rate: usize,
) -> Result<()> {
    let (started_at, pause) =
        (Moment::now(), Duration::from_secs_f64(SAMPLES_PER_REQUEST as f64 / rate as f64));
    let send = |(turn, body): (u32, _)| async move {
        sleep_until(started_at + pause * turn).await;
        to[turn as usize % to.len()].write(Vec::as_slice(body)).await
    };
    stream::iter((0..).zip(bodies).map(Ok)).try_for_each_concurrent(32, send).await
}

async fn three_nodes(plan: &Plan, rounds: &[Vec<Vec<u8>>]) -> Result<(IngestResults, [f64; 2])> {
    let cluster = Cluster::start(plan, &Config::new()).await?;
    let apis: Vec<Api> = cluster.nodes.iter().map(|node| Api::at(&node.address())).collect();
    let results = measure(&apis, rounds, || cluster.cpu_seconds(), async || Ok(())).await?;
    let resource = |n: usize| {
        (
            format!("r{n}"),
            json!({"type": "SERVICE", "name": format!("r{n}"), "check": {"push": {"ttl": "1h"}}, "failures": 1, "successes": 1}),
        )
    };
    cluster.declare((0..50).map(resource).collect()).await?;
    let (rest, clients) = (&rounds[ROUNDS + 1..], cluster.clients());
    let span = Duration::from_secs_f64(
        (rest.len() * rest[0].len() * SAMPLES_PER_REQUEST) as f64 / STEADY_RATE as f64,
    );
    let idle = evaluation_p99_ms(&clients, span).await?;
    let (busy, ()) = tokio::try_join!(
        evaluation_p99_ms(&clients, span),
        send_at_rate(&apis, rest.iter().flatten(), STEADY_RATE)
    )?;
    Ok((results, [busy, idle]))
}

async fn one_node(plan: &Plan, rounds: &[Vec<Vec<u8>>]) -> Result<IngestResults> {
    let node = ours::start(plan, &Config::new()).await?;
    let cpu = || Ok(node.process()?.resource_usage()?.cpu_seconds);
    measure(&[Api::at(&node.address())], rounds, cpu, async || Ok(())).await
}

async fn prometheus(rounds: &[Vec<Vec<u8>>]) -> Result<IngestResults> {
    let server = stores::prometheus().await?;
    let cpu = || Ok(server.process.resource_usage()?.cpu_seconds);
    measure(std::slice::from_ref(&server.api), rounds, cpu, async || Ok(())).await
}

async fn victoria_metrics(plan: &Plan, rounds: &[Vec<Vec<u8>>]) -> Result<IngestResults> {
    let server = Victoria::start(plan).await?;
    let cpu = || Ok(server.process.resource_usage()?.cpu_seconds);
    measure(std::slice::from_ref(&server.api), rounds, cpu, async || server.flush().await).await
}

/// A peer, with its results in each pair.
struct Peer {
    name: &'static str,
    /// The reason it cannot be run, if any.
    missing: Option<String>,
    results: Vec<IngestResults>,
}

impl Peer {
    async fn find(name: &'static str, program: &str) -> Self {
        let missing = component::find(program).await.err().map(|reason| reason.to_string());
        Self { name, missing, results: Vec::new() }
    }

    /// Returns the rows for throughput and for CPU time.
    fn compare(&self, workload: &str, ours: &[IngestResults]) -> [Row; 2] {
        [(0, "samples/s"), (1, "CPU s per million samples, all nodes")].map(|(n, metric)| {
            let column = |all: &[IngestResults]| all.iter().map(|results| results[n]).collect();
            let row = Row::new(format!("{workload}, vs. {}", self.name), metric)
                .samples(column(ours), column(&self.results));
            Row { not_run: self.missing.clone(), ..row }
        })
    }
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let hosts = if plan.quick { 160 } else { 1_000 };
    let mut synthetic_hosts = SyntheticHosts::new(hosts, now() - 40 * INTERVAL);
    let rounds: Vec<_> =
        (0..=ROUNDS + 10).map(|_| synthetic_hosts.next(1, SAMPLES_PER_REQUEST)).collect();
    let mut prometheus_peer = Peer::find("Prometheus", "prometheus").await;
    let mut victoria_peer = Peer::find("VictoriaMetrics", "victoria-metrics").await;
    let (mut three, mut one) = (Vec::new(), Vec::new());
    let (mut busy, mut idle) = (Vec::new(), Vec::new());
    for (pair, order) in plan.pairs() {
        for side in order {
            plan.progress(&format!("2 ingest: pair {}, {side:?}", pair + 1));
            match side {
                Side::Ours => {
                    let (results, [busy_ms, idle_ms]) = three_nodes(plan, &rounds).await?;
                    three.push(results);
                    busy.push(busy_ms);
                    idle.push(idle_ms);
                    one.push(one_node(plan, &rounds).await?);
                }
                Side::Peer => {
                    if prometheus_peer.missing.is_none() {
                        prometheus_peer.results.push(prometheus(&rounds).await?);
                    }
                    if victoria_peer.missing.is_none() {
                        victoria_peer.results.push(victoria_metrics(plan, &rounds).await?);
                    }
                }
            }
        }
    }
    let on_three = format!("{} series, three nodes", hosts * 100);
    let on_one = format!("{} series, one node", hosts * 100);
    let [prometheus_rate, prometheus_cpu] = prometheus_peer.compare(&on_three, &three);
    let [victoria_rate, victoria_cpu] = victoria_peer.compare(&on_three, &three);
    let [one_node_rate, one_node_cpu] = victoria_peer.compare(&on_one, &one);
    let rows = vec![
        prometheus_rate.target(Target::AtLeast(100_000.0)),
        victoria_rate,
        one_node_rate.target(Target::RatioAtLeast(1.0)),
        prometheus_cpu.target(Target::RatioAtMost(1.0)),
        victoria_cpu,
        one_node_cpu,
        Row::new("at 100,000 samples/s, vs. idle", "health evaluation p99 ms")
            .samples(busy, idle)
            .target(Target::AtMost(50.0)),
    ];
    let durability = Durability {
        ours: "an fsync on two of three nodes, or on the only node, before each response"
            .to_owned(),
        peer: "one replica, and no fsync before the response".to_owned(),
    };
    let notes = vec![
        "eight connections, 2,000 samples per request; all nodes share the machine with the sender"
            .to_owned(),
    ];
    Ok(Outcome { rows, notes, durability: Some(durability), ..Outcome::default() })
}
