//! Result rows and notes of benchmark 11.

use super::{Delay, Measured, WatchResults, cluster::PODS_PER_NODE};
use crate::{
    component::Missing,
    report::{Outcome, Row, Target},
};

const KIB: f64 = 1024.0;

pub(super) fn outcome(measured: &Measured, missing: Option<&Missing>) -> Outcome {
    let Measured { nodes, empty, ours, delays, peers } = measured;
    let pods = nodes * PODS_PER_NODE;
    let workload = format!("{pods} pods on {nodes} nodes");
    let row = |metric: &str, of: &dyn Fn(&WatchResults, usize) -> f64| {
        let each =
            |results: &[WatchResults], side| results.iter().map(|one| of(one, side)).collect();
        Row::new(workload.as_str(), metric).samples(each(ours, 0), each(peers, 1))
    };
    #[expect(clippy::cast_precision_loss, reason = "bytes of memory are far below 2^53")]
    let per_pod = |results: &WatchResults, side: usize| {
        (results.bytes as f64 - empty[side] as f64) / pods as f64 / KIB
    };
    #[expect(clippy::cast_precision_loss, reason = "bytes of memory are far below 2^53")]
    let mib = |results: &WatchResults, _| results.bytes as f64 / KIB / KIB;
    let delay = |metric: &str, of: fn(&Delay) -> f64| {
        let samples = delays.iter().map(of).collect();
        Row::new(workload.as_str(), metric).samples(samples, Vec::new())
    };
    let rows = vec![
        row("s until initial sync", &|results, _| results.synced),
        row("KiB of memory per pod", &per_pod).target(Target::RatioAtMost(0.5)),
        row("PSS MiB", &mib),
        row("CPU ms per 1,000 readiness updates", &|results, _| results.cpu_ms[0])
            .target(Target::RatioAtMost(1.0)),
        row("CPU ms per 1,000 evictions and recoveries", &|results, _| results.cpu_ms[1])
            .target(Target::RatioAtMost(1.0)),
        delay("ms from an update to its health over REST, p50", |delay| {
            delay.alone.quantile_ms(0.5)
        }),
        delay("ms from an update to its health over REST, p99", |delay| {
            delay.alone.quantile_ms(0.99)
        })
        .target(Target::AtMost(1_000.0)),
        delay("the same beside 200 offered/s, p99", |delay| delay.under_churn.quantile_ms(0.99))
            .target(Target::AtMost(1_000.0)),
    ];
    let not_run = |row: Row| match missing {
        Some(why) => row.not_run(why.to_string()),
        None => row,
    };
    let notes = [
        "ours evaluates the health of each object and stores it durably; the peer generates metrics, which are \
         not scraped while CPU is measured",
        "memory per pod: PSS after the updates, minus the baseline with no nodes or pods",
        "CPU: user plus system time of the process during 10 s of 200 pod updates per second, and the following \
         5 s",
        "the delay is measured from the update's scheduled time, so it includes the API server's latency",
    ];
    Outcome {
        rows: rows.into_iter().map(not_run).collect(),
        notes: notes.map(str::to_owned).to_vec(),
        ..Outcome::default()
    }
}
