//! Benchmark 23: the Kafka, PostgreSQL and Elasticsearch sinks, at a steady rate and at full speed.
//!
//! A node first publishes live transitions. It is then restarted with an empty destination, which it fills from its
//! retained events as fast as it can. The peer is a plain client that writes as many copies of those events to the same
//! server. The run fails unless the server has each event once.

mod kafka;
mod opensearch;
mod postgres;

use std::{
    process::{Command, Stdio},
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::{Config, Node, Wait};
use tokio::time::sleep;

use super::{
    Bench,
    events::load::{self, Pushes},
    ours,
};
use crate::{
    plan::{Plan, Side},
    ports::free_port,
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 23,
    name: "sinks",
    description: "Events into Kafka, PostgreSQL and OpenSearch; vs. Kafka's Java client, pgbench and the bulk API",
    run: |plan| run(plan).boxed_local(),
};

const RATE: usize = 5_000;
const WARM_UP: Duration = Duration::from_secs(5);
const WINDOW: Duration = Duration::from_secs(20);
/// Rendering and reading the node's metrics takes CPU time from the sink, but not from the peer.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const TIMEOUT: Duration = Duration::from_secs(600);

/// The server of a sink. A destination is a topic, a schema or an index prefix.
trait Server {
    const NAME: &'static str;

    /// Prepares an empty destination, and returns the sink for it, in the form that [`Config::sink`] takes.
    async fn sink(&self, destination: &str) -> Result<String>;

    /// Counts the events in a destination, without the node's help.
    async fn count(&self, destination: &str) -> Result<usize>;

    /// Writes `count` copies of the events in `source` to a new destination, and returns the events per second.
    async fn plain_client(&self, source: &str, destination: &str, count: usize) -> Result<f64>;
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let mut rows = Vec::new();
    // One server runs at a time.
    rows.extend(measure(plan, kafka::start().await).await?);
    rows.extend(measure(plan, postgres::start().await).await?);
    rows.extend(measure(plan, opensearch::start().await).await?);
    let notes = [kafka::NOTE, postgres::NOTE, opensearch::NOTE].map(str::to_owned).into();
    Ok(Outcome { rows, notes, ..Outcome::default() })
}

async fn measure<S: Server>(plan: &Plan, server: Result<S>) -> Result<[Row; 2]> {
    let mut steady = Row::new(format!("{}, {RATE} offered", S::NAME), "events/s")
        .target(Target::AtLeast(0.98 * RATE as f64));
    let mut fastest =
        Row::new(format!("{}, full speed", S::NAME), "events/s").target(Target::RatioAtLeast(0.8));
    let server = match server {
        Ok(server) => server,
        Err(error) => return Ok([steady, fastest].map(|row| row.not_run(format!("{error:#}")))),
    };
    for (pair, order) in plan.pairs() {
        plan.progress(&format!("23 sinks: {}, pair {}", S::NAME, pair + 1));
        let [live, ours, peer] = ["live", "ours", "peer"].map(|name| format!("{name}{pair}"));
        let port = free_port()?;
        let mut node = ours::start(plan, &config(&server.sink(&live).await?, port)).await?;
        let (rate, count) = publish_live(plan, &node, port).await?;
        steady.ours.push(rate);
        for side in order {
            match side {
                Side::Ours => {
                    node.configure(&config(&server.sink(&ours).await?, port))?;
                    ours::kill_and_restart(&mut node)?;
                    node.ready(ours::START_TIMEOUT).await?;
                    fastest.ours.push(catch_up(&node, count).await?);
                }
                Side::Peer => fastest.peer.push(server.plain_client(&live, &peer, count).await?),
            }
        }
        for destination in [live, ours] {
            let stored = server.count(&destination).await?;
            ensure!(stored == count, "{} has {stored} of {count} events in {destination}", S::NAME);
        }
    }
    Ok([steady, fastest])
}

fn config(sink: &str, grpc: u16) -> Config {
    let config = Config::new().timing("1h", "3s").without_file().sink(sink).grpc(grpc);
    load::declarations().fold(config, Config::resource)
}

/// Returns the events that the server acknowledged per second, and the number of all events.
async fn publish_live(plan: &Plan, node: &Node, grpc: u16) -> Result<(f64, usize)> {
    published(node, load::RESOURCES).await?;
    let mut pushes = Pushes::begin(&format!("http://127.0.0.1:{grpc}"), RATE).await?;
    sleep(WARM_UP).await;
    let first = published(node, 0).await?;
    sleep(plan.span(WINDOW)).await;
    let last = published(node, 0).await?;
    pushes.check()?;
    let count = pushes.end().await?.len() + load::RESOURCES;
    published(node, count).await?;
    Ok((rate_between(first, last), count))
}

/// Returns the events per second between the first and the last poll that find the sink at work.
async fn catch_up(node: &Node, count: usize) -> Result<f64> {
    let first = published(node, 1).await?;
    ensure!(first.1 < count as f64, "the sink caught up between two polls; run without --quick");
    let mut last = published(node, first.1 as usize + 1).await?;
    while last.1 < count as f64 {
        let next = published(node, last.1 as usize + 1).await?;
        if next.1 >= count as f64 {
            break;
        }
        last = next;
    }
    Ok(rate_between(first, last))
}

/// Waits until the server has acknowledged at least `count` events. Returns the time and their number.
async fn published(node: &Node, count: usize) -> Result<(Instant, f64)> {
    Wait::up_to(TIMEOUT)
        .every(POLL_INTERVAL)
        .until(&format!("{count} events are published"), async || {
            let published =
                node.client().metrics().await?.sum("bellwether_outbox_published_total", "");
            ensure!(published >= count as f64, "{published} are");
            Ok((Instant::now(), published))
        })
        .await
}

fn rate_between(first: (Instant, f64), last: (Instant, f64)) -> f64 {
    (last.1 - first.1) / (last.0 - first.0).as_secs_f64()
}

/// Runs a program and returns its output.
fn output(command: &mut Command) -> Result<String> {
    let output = command.stdin(Stdio::null()).output()?;
    let errors = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success(), "{}: {errors}", command.get_program().display());
    Ok(String::from_utf8(output.stdout)?)
}
