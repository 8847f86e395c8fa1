//! Benchmark 43: latency from a target's first changed reply to a Pulsar consumer, when every target fails at once.
//!
//! Targets fail with HTTP 503, because other nodes would first confirm a connection failure. The peer is Pulsar's Java
//! client, which sends one of the same events at the same rate to the same broker.

mod arrivals;
mod java_client;

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures_util::FutureExt;
use harness::{
    Config, Wait,
    broker::Broker,
    process::CpuTime,
    targets::{Protocol, Targets},
};
use serde_json::json;

use super::{
    Bench,
    ours::cluster::Cluster,
    topic::{self, Topic},
};
use crate::{
    load::{Histogram, milliseconds},
    peer::pulsar::{self, Sample},
    plan::{Plan, Side},
    report::{Durability, Outcome, Row, Target},
};
use arrivals::Arrivals;

pub(super) const BENCH: Bench = Bench {
    number: 43,
    name: "mass-failure",
    description: "10,000 HTTP targets of three nodes fail at once: reply to Pulsar consumer; vs. Pulsar's Java client",
    run: |plan| run(plan).boxed_local(),
};

const CHECKS: usize = 10_000;
/// The number of targets in an ordinary failure.
const FEW: usize = 100;
const INTERVAL: Duration = Duration::from_secs(10);
/// An event that has not arrived within this limit is missing. Polls are rare, because they share the nodes' CPUs.
const DELIVERY: Wait = Wait::up_to(Duration::from_secs(60)).every(Duration::from_millis(100));
/// The broker's JIT compiler is busy for about its first 100,000 messages.
const WARM_UP_ROUNDS: usize = 4;
const MAX_P99_MS: f64 = 50.0;

const FEW_FAIL: &str = "100 of 10,000 targets fail";
const ALL_FAIL: &str = "all 10,000 targets fail";
const ALL_RECOVER: &str = "all 10,000 targets recover";
const P99: &str = "reply → consumer p99 ms";

/// The measurements of one change of some targets.
struct Phase {
    latencies: Histogram,
    idle_percent: f64,
    /// The sum over the nodes.
    cpu_seconds: f64,
    took: Duration,
}

/// Bellwether's results, one for each pair.
#[derive(Default)]
struct Phases {
    few_fail: Vec<Phase>,
    all_fail: Vec<Phase>,
    all_recover: Vec<Phase>,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let program = match Broker::available().await {
        Ok(program) => program,
        Err(reason) => {
            let rows = vec![Row::new(ALL_FAIL, P99).not_run(reason.to_string())];
            return Ok(Outcome { rows, ..Outcome::default() });
        }
    };
    let broker = Broker::start_in(program.clone(), plan.directory("pulsar-")?).await?;
    let missing = pulsar::available().err().map(|reason| format!("{reason:#}"));
    let mut ours = Phases::default();
    let mut peers = Vec::new();
    let mut sample = None;
    for (pair, order) in plan.pairs() {
        for side in order {
            let of = format!("pair {} of {}, {side:?}", pair + 1, plan.pair_count);
            plan.progress(&format!("43 mass-failure: {of}"));
            match side {
                Side::Ours => sample = Some(measure_ours(plan, &broker, pair, &mut ours).await?),
                Side::Peer if missing.is_some() => {}
                Side::Peer => {
                    let sample = sample.as_ref().context("Bellwether must run first")?;
                    peers.push(java_client::measure(&program, &broker, pair, sample).await?);
                }
            }
        }
    }
    Ok(outcome(&ours, &peers, missing.as_deref()))
}

/// Adds the results of a fresh cluster to `phases`, and returns one of its events.
async fn measure_ours(
    plan: &Plan,
    broker: &Broker,
    pair: usize,
    phases: &mut Phases,
) -> Result<Sample> {
    let running = Running::start(plan, broker, &format!("mass-failure-{pair}")).await?;
    if pair == 0 {
        // The broker's JIT compiler would otherwise compete with the nodes for the CPUs.
        for _ in 0..WARM_UP_ROUNDS {
            running.switch(CHECKS, false).await?;
            running.switch(CHECKS, true).await?;
        }
    }
    phases.few_fail.push(running.switch(FEW, false).await?);
    running.switch(FEW, true).await?;
    phases.all_fail.push(running.switch(CHECKS, false).await?);
    phases.all_recover.push(running.switch(CHECKS, true).await?);
    running.arrivals.sample()
}

/// Three nodes that check the targets, and the consumer of their topic.
struct Running {
    cluster: Cluster,
    targets: Targets,
    topic: Topic,
    arrivals: Arrivals,
}

impl Running {
    /// Starts the nodes, and waits until the consumer has seen every target healthy.
    async fn start(plan: &Plan, broker: &Broker, name: &str) -> Result<Self> {
        let targets = Targets::start(Protocol::Http, CHECKS).await?;
        let mut config = Config::new()
            .timing(&format!("{}s", INTERVAL.as_secs()), "3s")
            .without_file()
            .sink(&topic::sink(broker, name, false));
        for n in 0..CHECKS {
            let check = targets.check(n);
            config = config
                .resource(json!({ "type": "ENDPOINT", "name": n.to_string(), "check": check }));
        }
        let cluster = Cluster::start(plan, &config).await?;
        topic::wait_until_created(broker, name).await?;
        let arrivals = Arrivals::new(CHECKS);
        let recorder = arrivals.clone();
        let topic = Topic::follow(broker, name, move |arrival| recorder.record(arrival)).await?;
        let running = Self { cluster, targets, topic, arrivals };
        running.wait_for_events(CHECKS, true).await?;
        Ok(running)
    }

    /// Switches the first `count` targets up or down, and measures until the consumer has an event for each.
    async fn switch(&self, count: usize, up: bool) -> Result<Phase> {
        let machine_before = CpuTime::now()?;
        let cpu_before = self.cluster.cpu_seconds()?;
        let started_at = Instant::now();
        (0..count).for_each(|n| self.targets.target(n).set_up(up));
        let arrival_times = self.wait_for_events(count, up).await?;
        let took = started_at.elapsed();
        let cpu_seconds = self.cluster.cpu_seconds()? - cpu_before;
        let idle_percent = 100.0 - CpuTime::now()?.percent_since(machine_before);

        let mut latencies = Histogram::new();
        for (n, arrived_at) in arrival_times.into_iter().enumerate() {
            let probes = self.targets.target(n).log();
            let first_changed =
                probes.iter().find(|probe| probe.at >= started_at && probe.up == up);
            let latency = first_changed
                .and_then(|probe| arrived_at.checked_duration_since(probe.at))
                .with_context(|| format!("the health of target {n} changed before its reply"))?;
            latencies.record(latency);
        }
        Ok(Phase { latencies, idle_percent, cpu_seconds, took })
    }

    /// Returns the time at which the consumer learned that each of the first `count` targets is up or down.
    async fn wait_for_events(&self, count: usize, up: bool) -> Result<Vec<Instant>> {
        let poll = || std::future::ready(self.arrivals.times(count, up));
        let times = DELIVERY.until("every event has arrived", poll).await;
        // An error of the consumer explains missing events, so it comes first.
        self.topic.check()?;
        times
    }
}

fn outcome(ours: &Phases, peers: &[Histogram], missing: Option<&str>) -> Outcome {
    let mut rows = phase_rows(FEW_FAIL, &ours.few_fail, &[]);
    for (workload, phases) in [(ALL_FAIL, &ours.all_fail), (ALL_RECOVER, &ours.all_recover)] {
        rows.extend(phase_rows(workload, phases, peers));
        let micros = phases.iter().map(|phase| phase.cpu_seconds * 1e6 / CHECKS as f64).collect();
        let row = Row::new(workload, "nodes' CPU per changed result, µs");
        rows.push(row.samples(micros, Vec::new()));
    }
    if let Some(reason) = missing {
        rows.push(Row::new("the Java client", "due → consumer p99 ms").not_run(reason));
    }
    let broker = "the broker acknowledges after its bookie's journal is synced, one replica";
    let durability = Durability {
        ours: format!("an event is sent after an fsync on two of three nodes; {broker}"),
        peer: broker.to_owned(),
    };
    let notes = [
        "three nodes check 10,000 HTTP targets every 10 s with `failures: 1`; a target fails with status 503",
        "the peer is the Java client at 1,000 messages/s with no node running, from the scheduled time to the consumer",
        "the nodes, the broker, the targets and the consumer share the CPUs; unmeasured failures and recoveries of all \
         targets warm up the broker",
        "CPU time is the sum over the nodes, and includes the checks themselves",
        "the run fails unless the consumer receives an event for every changed target",
    ];
    let notes = notes.map(str::to_owned).to_vec();
    Outcome { rows, durability: Some(durability), notes, ..Outcome::default() }
}

fn phase_rows(workload: &str, phases: &[Phase], peers: &[Histogram]) -> Vec<Row> {
    let latency = |metric: &str, quantile: f64| {
        let of = |latencies: &Histogram| milliseconds(latencies.quantile(quantile));
        let ours = phases.iter().map(|phase| of(&phase.latencies)).collect();
        Row::new(workload, metric).samples(ours, peers.iter().map(of).collect())
    };
    let cost = |metric: &str, of: fn(&Phase) -> f64| {
        Row::new(workload, metric).samples(phases.iter().map(of).collect(), Vec::new())
    };
    vec![
        latency("reply → consumer p50 ms", 0.5),
        latency(P99, 0.99).target(Target::AtMost(MAX_P99_MS)),
        cost("machine idle, %", |phase| phase.idle_percent),
        cost("nodes' CPU, % of a core", |phase| {
            100.0 * phase.cpu_seconds / phase.took.as_secs_f64()
        }),
    ]
}
