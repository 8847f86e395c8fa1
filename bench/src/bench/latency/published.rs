//! Benchmark 1, end to end: latency from a target's reply to a consumer of the node's topic.
//!
//! A watch receives the same transitions, so that every stage is measured on the same flips. The peer is the broker
//! alone: a message of the same size from a producer to a consumer.

mod echo;
mod stages;

use std::{
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
};

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use harness::{broker::Broker, metrics::Metrics};

use super::{
    super::{
        Bench, ours,
        topic::{self, Clock, Topic},
    },
    DRAIN, FLIPS_PER_SECOND, Flips, RESOURCES, Reader, WARM_UP, WINDOW, config, flips, latency,
    watcher,
};
use crate::{
    baseline::Latency,
    peer::pulsar::Sample,
    plan::{Plan, Side},
    report::{Durability, Outcome, Row, Target},
};
use echo::Echo;
use stages::{StageTimings, Stages};

pub(in super::super) const BENCH: Bench = Bench {
    number: 1,
    name: "published",
    description: "1,000 resources that flip, Poisson 50/s: reply → Apache Pulsar consumer; vs. the broker alone",
    run: |plan| run(plan).boxed_local(),
};

/// Bellwether's results in one pair.
struct EndToEndResults {
    transitions: u64,
    consumer: Latency,
    watch: Latency,
    stages: Stages,
    /// Mean time from handing a batch to the connection until the broker's receipt.
    receipt_ms: f64,
    /// Mean duration of a log sync.
    sync_ms: f64,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let broker = match Broker::available().await {
        Ok(program) => start(plan, program).await?,
        Err(reason) => {
            let rows =
                vec![Row::new(WORKLOAD, "reply → consumer p99 ms").not_run(reason.to_string())];
            return Ok(Outcome { rows, ..Outcome::default() });
        }
    };
    let (mut ours, mut peers, mut sample) = (Vec::new(), Vec::new(), None);
    for (pair, order) in plan.pairs() {
        for side in order {
            let of = format!("pair {} of {}, {side:?}", pair + 1, plan.pair_count);
            plan.progress(&format!("1 published: {of}"));
            match (side, &sample) {
                (Side::Ours, _) => {
                    let (results, stage_timings) = measure(plan, &broker, pair).await?;
                    ours.push(results);
                    sample.get_or_insert(stage_timings);
                }
                (Side::Peer, Some(sample)) => {
                    peers.push(echo::measure(plan, &broker, sample, pair).await?);
                }
                // Unreachable, because Bellwether runs first in the first pair.
                (Side::Peer, None) => {}
            }
        }
    }
    Ok(outcome(&ours, &peers, sample.as_ref()))
}

async fn start(plan: &Plan, program: PathBuf) -> Result<Broker> {
    Broker::start_in(program, plan.directory("pulsar-")?).await
}

async fn measure(plan: &Plan, broker: &Broker, pair: usize) -> Result<(EndToEndResults, Sample)> {
    let (flips, name) = (Flips::serve(RESOURCES).await?, format!("flips-{pair}"));
    let config = config(&flips).without_file().sink(&topic::sink(broker, &name, false));
    let node = ours::start(plan, &config).await?;
    topic::wait_until_created(broker, &name).await?;
    let stage_timings = Arc::new(Mutex::new(StageTimings::new(Clock::now()?)));
    let (noted, shared_flips) = (Arc::clone(&stage_timings), Arc::clone(&flips));
    let topic = Topic::follow(broker, &name, move |arrival| {
        noted.lock().unwrap_or_else(PoisonError::into_inner).record(arrival, &shared_flips)
    })
    .await?;
    ours::wait_until_checked(&node, RESOURCES).await?;
    let watch = watcher::follow(&node.address(), Arc::clone(&flips)).await?;
    let flipping = tokio::spawn(flips::flip(Arc::clone(&flips), FLIPS_PER_SECOND, pair as u64));
    tokio::time::sleep(WARM_UP).await;
    let before = node.client().metrics().await?;
    flips.measure(true);
    tokio::time::sleep(plan.span(WINDOW)).await;
    flips.measure(false);
    let after = node.client().metrics().await?;
    flipping.abort();
    tokio::time::sleep(DRAIN).await;
    watch.check()?;
    topic.check()?;
    let stage_timings = stage_timings.lock().unwrap_or_else(PoisonError::into_inner);
    let ((consumer, lost), (watched, unseen)) =
        (flips.seen(Reader::Topic), flips.seen(Reader::Watch));
    ensure!(
        lost + unseen == 0,
        "{lost} transitions never reached the topic, and {unseen} never reached the watch"
    );
    ensure!(consumer.count() > 0, "no transition was measured");
    let results = EndToEndResults {
        transitions: consumer.count(),
        consumer: latency(&consumer),
        watch: latency(&watched),
        stages: stage_timings.stages(),
        receipt_ms: mean_ms(&before, &after, "bellwether_publish_duration_seconds"),
        sync_ms: sync_ms(&before, &after),
    };
    Ok((results, stage_timings.sample().context("no event was received")?))
}

/// Returns the mean of a seconds histogram between two scrapes, in milliseconds.
fn mean_ms(before: &Metrics, after: &Metrics, name: &str) -> f64 {
    let grown = |part: &str| {
        let name = format!("{name}_{part}");
        after.sum(&name, "") - before.sum(&name, "")
    };
    grown("sum") * 1e3 / grown("count")
}

fn sync_ms(before: &Metrics, after: &Metrics) -> f64 {
    let grown = |name| after.sum(name, "") - before.sum(name, "");
    let seconds = grown("bellwether_raft_sync_duration_seconds_total");
    seconds * 1e3 / grown("bellwether_raft_syncs_total")
}

const WORKLOAD: &str = "1,000 resources every 2 s, 50 flips/s, into a topic";

fn outcome(ours: &[EndToEndResults], peers: &[Echo], sample: Option<&Sample>) -> Outcome {
    let each = |of: fn(&EndToEndResults) -> f64| ours.iter().map(of).collect::<Vec<_>>();
    let row = |metric: &str, of: fn(&EndToEndResults) -> f64, peer: Option<fn(&Echo) -> f64>| {
        let peer = peer.map(|of| peers.iter().map(of).collect()).unwrap_or_default();
        Row::new(WORKLOAD, metric).samples(each(of), peer)
    };
    #[expect(clippy::cast_precision_loss, reason = "transitions are few")]
    let transitions: fn(&EndToEndResults) -> f64 = |results| results.transitions as f64;
    let rows = vec![
        row("reply → consumer p50 ms", |w| w.consumer.p50_ms, Some(|e| e.read.p50_ms)),
        row("reply → consumer p99 ms", |w| w.consumer.p99_ms, Some(|e| e.read.p99_ms))
            .target(Target::AtMost(50.0)),
        row("reply → decided p50 ms", |w| w.stages.decided.p50_ms, None),
        row("reply → SSE client p50 ms", |w| w.watch.p50_ms, None),
        row("reply → sent p50 ms", |w| w.stages.sent.p50_ms, None),
        row("sent → receipt, mean ms", |w| w.receipt_ms, Some(|e| e.receipt_mean_ms)),
        row("sent → consumer p50 ms", |w| w.stages.read.p50_ms, Some(|e| e.read.p50_ms)),
        row("reply → SSE client p99 ms", |w| w.watch.p99_ms, None),
        row("reply → sent p99 ms", |w| w.stages.sent.p99_ms, None),
        row("sent → consumer p99 ms", |w| w.stages.read.p99_ms, Some(|e| e.read.p99_ms)),
        row("log sync, mean ms", |w| w.sync_ms, None),
        row("transitions", transitions, None),
    ];
    let both = "the broker acknowledges after its bookie's journal is synced, one replica";
    Outcome {
        rows,
        durability: Some(Durability {
            ours: format!("an event is sent after the fsync of its log entry; {both}"),
            peer: format!("{both}; the pulsar crate is producer and consumer"),
        }),
        notes: notes(sample),
        extra: None,
    }
}

fn notes(sample: Option<&Sample>) -> Vec<String> {
    let bytes = sample.map(Sample::bytes).unwrap_or_default();
    vec![
        format!("the peer column is the broker alone: 50 messages/s of {bytes} bytes to 16 partitions, from the \
         scheduled time to the consumer, with no node running"),
        "decided and sent are the node's millisecond timestamps, plus 0.5 ms for truncation; decided: the entry \
         is proposed; sent: the message is handed to the connection, so the entry is durable".to_owned(),
        "the SSE client and the publisher are both notified once the entry is durable and applied".to_owned(),
        "a consumer may get an event before the node gets the receipt, which is not on the critical path".to_owned(),
        "the run fails unless the SSE client and the consumer receive every transition that the targets' replies \
         imply".to_owned(),
    ]
}
