//! Result rows and notes of benchmark 14.

use super::{PublishResults, RATES, RateResults, load::RESOURCES, outage::Outage, to_f64};
use crate::{
    peer::pulsar::Sample,
    report::{Durability, Outcome, Row, Target},
};

/// Minimum throughput, as a fraction of the peer's at the same rate.
const MIN_THROUGHPUT_RATIO: f64 = 0.9;
/// Maximum p99 latency, relative to the peer's, which neither evaluates nor stores a change before it sends it.
const MAX_LATENCY_RATIO: f64 = 3.0;
const MIB: f64 = 1024.0 * 1024.0;

/// All results of the benchmark.
pub(super) struct Measured {
    pub(super) loads: [RateResults; RATES.len()],
    /// Messages per second of the peer without a rate limit.
    pub(super) fastest: Option<f64>,
    pub(super) outage: Outage,
    pub(super) sample: Sample,
    pub(super) missing: Option<String>,
}

pub(super) fn workload(rate: usize) -> String {
    format!("{rate} transitions/s of {RESOURCES} resources")
}

pub(super) fn outcome(measured: &Measured) -> Outcome {
    let of = |rate_results| steady_state_rows(rate_results, measured.missing.as_deref());
    let mut rows: Vec<Row> = measured.loads.iter().flat_map(of).collect();
    rows.extend(outage_rows(measured));
    let both = "the same broker: acknowledged after its bookie's journal is synced, one replica";
    Outcome {
        rows,
        durability: Some(Durability {
            ours: format!(
                "a transition is acknowledged to the client after the fsync of its log entry; {both}"
            ),
            peer: both.to_owned(),
        }),
        notes: notes(measured),
        extra: None,
    }
}

pub(super) fn steady_state_rows(rate_results: &RateResults, missing: Option<&str>) -> Vec<Row> {
    let RateResults { rate, ours, peers } = rate_results;
    let workload = workload(*rate);
    let each = |side: &[PublishResults], of: fn(&PublishResults) -> f64| {
        side.iter().map(of).collect::<Vec<_>>()
    };
    let both = |metric: &str, of: fn(&PublishResults) -> f64| {
        let row = Row::new(workload.clone(), metric).samples(each(ours, of), each(peers, of));
        Row { not_run: missing.map(str::to_owned), ..row }
    };
    let alone = |metric: &str, of: fn(&PublishResults) -> f64| {
        Row::new(workload.clone(), metric).samples(each(ours, of), Vec::new())
    };
    vec![
        both("acknowledged or sent, events/s", |f| f.offered_per_second),
        both("published, events/s", |f| f.published_per_second)
            .target(Target::RatioAtLeast(MIN_THROUGHPUT_RATIO)),
        alone("acknowledged → consumer, p50 ms", |f| f.ack_latency.p50_ms),
        alone("acknowledged → consumer, p99 ms", |f| f.ack_latency.p99_ms),
        both("due → consumer, p50 ms", |f| f.due.p50_ms),
        both("due → consumer, p99 ms", |f| f.due.p99_ms)
            .target(Target::RatioAtMost(MAX_LATENCY_RATIO)),
        Row::new(workload.clone(), "peer: due → receipt, p50 ms")
            .samples(Vec::new(), each(peers, |f| f.ack_latency.p50_ms)),
        Row::new(workload.clone(), "peer: due → receipt, p99 ms")
            .samples(Vec::new(), each(peers, |f| f.ack_latency.p99_ms)),
        alone("node, CPU µs/event", |f| f.cpu_micros),
        // A loss fails the run.
        alone("lost", |_| 0.0).target(Target::AtMost(0.0)),
        alone("duplicates", |f| to_f64(f.duplicates)),
    ]
}

fn outage_rows(measured: &Measured) -> Vec<Row> {
    let Outage { downtime, backlog, first, caught_up, .. } = measured.outage;
    let outage = &measured.outage;
    let workload = format!("{:.0} s without the broker", downtime.as_secs_f64());
    let row = |metric: &str, value: f64| {
        Row::new(workload.clone(), metric).samples(vec![value], Vec::new())
    };
    #[expect(clippy::cast_precision_loss, reason = "bytes of a backlog are far below 2^53")]
    let mib = |bytes: u64| bytes as f64 / MIB;
    let mut drain = row("drain, events/s; peer: at full speed", outage.drained_per_second());
    drain.peer.extend(measured.fastest);
    vec![
        row("acknowledged during the outage, events/s", outage.offered_per_second),
        row("backlog, events", to_f64(backlog)),
        row("broker back → first event, s", first.as_secs_f64()),
        row("broker back → caught up, s", caught_up.as_secs_f64()),
        Row { not_run: measured.missing.clone(), ..drain },
        row("lost", 0.0).target(Target::AtMost(0.0)),
        row("duplicates", to_f64(outage.duplicates)),
        row("node memory before, MiB", mib(outage.resident_before)),
        row("node memory during the outage, peak, MiB", mib(outage.resident_peak)),
        row("node memory after catching up, MiB", mib(outage.resident_caught_up)),
        row("node data before, MiB", mib(outage.disk_before)),
        row("node data at the end, MiB", mib(outage.disk_after)),
    ]
}

fn notes(measured: &Measured) -> Vec<String> {
    let Sample { body, properties } = &measured.sample;
    vec![
        "peer: the official Java client of the broker's version, driven the same way as by pulsar-perf produce, \
         whose jar is not available".to_owned(),
        "peer: sendAsync, batches of 1 ms, 1,000 messages or 4 MiB, pending messages limited only by the \
         client's 64 MiB, no compression, no key; ours: one message per event, keyed, no compression".to_owned(),
        format!(
            "both: 16 partitions, {} bytes of body and {} properties, {} bytes in total; the peer sends a copy \
             of one of our events",
            body.len(), properties.len(), measured.sample.bytes(),
        ),
        "both: read by one consumer (the pulsar crate) in the load generator's process; due: the scheduled time \
         of a transition or message in the open loop; ours counts transitions acknowledged within the \
         measurement window".to_owned(),
        format!("the outage and the peer at full speed are measured once, not per pair; the drained backlog is {} events", measured.outage.backlog),
        "the run fails unless the topic, after deduplication, holds exactly the transitions that were \
         acknowledged to the client".to_owned(),
    ]
}
