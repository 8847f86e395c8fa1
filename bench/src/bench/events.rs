//! Benchmark 14: publishing one node's transitions to an Apache Pulsar topic, with the broker up and during a broker
//! outage.
//!
//! Bellwether and the peer publish to the same broker, and the same consumer reads both. The run fails unless every
//! transition acknowledged to the client is in the topic.

mod arrivals;
pub(super) mod load;
mod outage;
pub(super) mod publish;
mod raw;
mod table;

use std::{
    path::PathBuf,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::{Config, Node, broker::Broker};

use super::{
    Bench, ours,
    topic::{self, Topic},
};
use crate::{
    load::{Histogram, milliseconds},
    peer::pulsar::{self, Sample},
    plan::{Plan, Side},
    ports::free_port,
    report::{Outcome, Row},
};
use arrivals::Arrivals;
use load::{AckedTransition, Pushes};

pub(super) const BENCH: Bench = Bench {
    number: 14,
    name: "events",
    description: "5,000 transitions/s into Apache Pulsar, and a broker outage; vs. Pulsar's Java client",
    run: |plan| run(plan).boxed_local(),
};

/// Transitions (for the peer, messages) per second. The target rate comes last. Broker, node, load generator and
/// consumer share the CPUs, and two CPUs are enough for the lower rate.
const RATES: [usize; 2] = [2_000, 5_000];
/// Warm-up for the JVM's JIT compiler.
const WARM_UP: Duration = Duration::from_secs(5);
const WINDOW: Duration = Duration::from_secs(20);
/// Outstanding events count as lost when nothing has arrived for this long.
const LOSS_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Results of one side in one pair.
#[derive(Debug, Clone, Copy)]
struct PublishResults {
    /// Acknowledged to the client, or sent.
    offered_per_second: f64,
    /// Read from the topic.
    published_per_second: f64,
    /// Latency from the scheduled time to the consumer.
    due: Percentiles,
    /// Bellwether: latency from acknowledgement to the consumer. Peer: from the scheduled time to the broker's receipt.
    ack_latency: Percentiles,
    /// CPU time of the node per event; 0 for the peer.
    cpu_micros: f64,
    duplicates: usize,
}

#[derive(Debug, Clone, Copy)]
struct Percentiles {
    p50_ms: f64,
    p99_ms: f64,
}

impl Percentiles {
    fn of(percentiles: impl Iterator<Item = Duration>) -> Self {
        let mut all = Histogram::new();
        percentiles.for_each(|time| all.record(time));
        let quantile = |share| milliseconds(all.quantile(share));
        Self { p50_ms: quantile(0.5), p99_ms: quantile(0.99) }
    }
}

/// Results at one rate, for each pair.
struct RateResults {
    rate: usize,
    ours: Vec<PublishResults>,
    peers: Vec<PublishResults>,
}

/// The broker that both sides publish to.
struct BrokerSetup {
    program: PathBuf,
    broker: Broker,
    /// The reason the peer cannot be run, if any.
    missing: Option<String>,
}

impl BrokerSetup {
    async fn start(plan: &Plan, program: PathBuf) -> Result<Self> {
        let broker = Broker::start_in(program.clone(), plan.directory("pulsar-")?).await?;
        let missing = pulsar::available().err().map(|reason| format!("{reason:#}"));
        Ok(Self { program, broker, missing })
    }
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let program = match Broker::available().await {
        Ok(program) => program,
        Err(reason) => return Ok(not_run(&reason.to_string())),
    };
    let mut setup = BrokerSetup::start(plan, program).await?;
    let load = |rate| RateResults { rate, ours: Vec::new(), peers: Vec::new() };
    let (mut loads, mut sample) = (RATES.map(load), None);
    for (pair, order) in plan.pairs() {
        for load in &mut loads {
            for side in order {
                let of = format!("pair {} of {}, {side:?}", pair + 1, plan.pair_count);
                plan.progress(&format!("14 events: {}/s, {of}", load.rate));
                load.measure(plan, &setup, (pair, side), &mut sample).await?;
            }
        }
    }
    let sample = sample.context("no pair was run")?;
    let fastest = raw::at_full_speed(plan, &setup, &sample).await?;
    let outage = outage::measure(plan, &mut setup.broker).await?;
    let missing = setup.missing;
    Ok(table::outcome(&table::Measured { loads, fastest, outage, sample, missing }))
}

impl RateResults {
    async fn measure(
        &mut self,
        plan: &Plan,
        setup: &BrokerSetup,
        (pair, side): (usize, Side),
        sample: &mut Option<Sample>,
    ) -> Result<()> {
        match (side, &sample) {
            (Side::Ours, _) => {
                let name = format!("events-{}-{pair}", self.rate);
                let (values, seen) =
                    measure_ours(plan, &setup.broker, &name, self.rate, false).await?;
                self.ours.push(values);
                sample.get_or_insert(seen);
            }
            (Side::Peer, Some(sample)) if setup.missing.is_none() => {
                let name = format!("raw-{}-{pair}", self.rate);
                self.peers.push(raw::at_rate(plan, setup, sample, (&name, self.rate)).await?);
            }
            (Side::Peer, _) => {}
        }
        Ok(())
    }
}

fn not_run(reason: &str) -> Outcome {
    let row = Row::new(table::workload(RATES[1]), "published, events/s").not_run(reason);
    Outcome { rows: vec![row], ..Outcome::default() }
}

/// A node whose only sink is a dedicated topic, and the events received from that topic.
struct Running {
    node: Node,
    grpc: String,
    arrivals: Arrivals,
    topic: Topic,
}

impl Running {
    async fn start(plan: &Plan, broker: &Broker, name: &str, batching: bool) -> Result<Self> {
        let port = free_port()?;
        let node =
            ours::start(plan, &config(&topic::sink(broker, name, batching)).grpc(port)).await?;
        topic::wait_until_created(broker, name).await?;
        let arrivals = Arrivals::default();
        let topic = follow(broker, name, &arrivals).await?;
        Ok(Self { node, grpc: format!("http://127.0.0.1:{port}"), arrivals, topic })
    }

    /// Waits until all expected events have arrived.
    async fn wait_for_events(&self, acked: usize) -> Result<()> {
        let (mut started_at, expected, mut before) = (Instant::now(), acked + load::RESOURCES, 0);
        loop {
            self.topic.check()?;
            let (received, _) = self.arrivals.counts();
            if received >= expected {
                return Ok(());
            }
            if received > before {
                (started_at, before) = (Instant::now(), received);
            }
            ensure!(
                started_at.elapsed() < LOSS_TIMEOUT,
                "only {received} of {expected} events arrived"
            );
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

async fn follow(broker: &Broker, name: &str, arrivals: &Arrivals) -> Result<Topic> {
    let arrivals = arrivals.clone();
    Topic::follow(broker, name, move |arrival| arrivals.record(arrival)).await
}

fn config(sink: &str) -> Config {
    let config = Config::new().timing("1h", "3s").without_file().sink(sink);
    load::declarations().fold(config, Config::resource)
}

async fn measure_ours(
    plan: &Plan,
    broker: &Broker,
    name: &str,
    rate: usize,
    batching: bool,
) -> Result<(PublishResults, Sample)> {
    let running = Running::start(plan, broker, name, batching).await?;
    let mut rate_results = Pushes::begin(&running.grpc, rate).await?;
    tokio::time::sleep(WARM_UP).await;
    let (begin, used) = (Instant::now(), running.node.process()?.resource_usage()?.cpu_seconds);
    tokio::time::sleep(plan.span(WINDOW)).await;
    let (end, used) =
        (Instant::now(), running.node.process()?.resource_usage()?.cpu_seconds - used);
    rate_results.check()?;
    let acked = rate_results.end().await?;
    running.wait_for_events(acked.len()).await?;
    running.arrivals.check(&acked)?;
    let results = compute_results(&acked, &running.arrivals, (begin, end), used);
    Ok((results, running.arrivals.sample()?))
}

fn compute_results(
    acked: &[AckedTransition],
    arrivals: &Arrivals,
    (begin, end): (Instant, Instant),
    cpu_seconds: f64,
) -> PublishResults {
    let within = |moment: &Instant| (begin..end).contains(moment);
    let seconds = (end - begin).as_secs_f64();
    let published = to_f64(arrivals.arrival_times().iter().filter(|at| within(at)).count());
    let acked: Vec<&AckedTransition> =
        acked.iter().filter(|acked| within(&acked.acknowledged)).collect();
    let since = |from: fn(&AckedTransition) -> Instant| {
        let late = |acked: &&AckedTransition| {
            Some(arrivals.arrival_time(acked)?.saturating_duration_since(from(acked)))
        };
        Percentiles::of(acked.iter().filter_map(late))
    };
    PublishResults {
        offered_per_second: to_f64(acked.len()) / seconds,
        published_per_second: published / seconds,
        due: since(|acked| acked.due),
        ack_latency: since(|acked| acked.acknowledged),
        cpu_micros: cpu_seconds * 1e6 / published,
        duplicates: arrivals.counts().1,
    }
}

#[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
fn to_f64(count: usize) -> f64 {
    count as f64
}
