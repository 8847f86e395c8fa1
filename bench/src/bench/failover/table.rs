//! Result rows and notes of benchmark 9.

use serde_json::json;

use super::{
    INTERVAL,
    rounds::{Elections, FailoverResults, Interruption},
    writers::{PERIOD, STREAMS},
};
use crate::report::{Durability, Outcome, Row, Target, median};

type Metric = fn(&FailoverResults) -> f64;

/// Metrics of a kill, for the worst-affected subset of the keys.
const KILLED: [(&str, Metric); 2] = [
    ("write outage, p50 ms", |f| median_outage(&f.kills)),
    ("write outage, max ms", |f| worst(&f.kills)),
];
const MOVED_MEDIAN: (&str, Metric) = ("write outage, p50 ms", |f| median_outage(&f.transfers));
const MOVED_MAX: (&str, Metric) = ("write outage, max ms", |f| worst(&f.transfers));

fn slowest(of: &[Interruption]) -> Vec<f64> {
    of.iter().map(|interruption| interruption.slowest_ms).collect()
}

fn median_outage(of: &[Interruption]) -> f64 {
    median(&slowest(of)).unwrap_or(f64::NAN)
}

fn worst(of: &[Interruption]) -> f64 {
    slowest(of).into_iter().fold(0.0, f64::max)
}

fn longest_gap(of: &[Interruption]) -> f64 {
    of.iter().filter_map(|interruption| interruption.check_gap_ms).fold(0.0, f64::max)
}

pub(super) fn outcome(
    ours: &[FailoverResults],
    peers: &[FailoverResults],
    missing: Option<&str>,
) -> Outcome {
    let both = |workload: &str, (metric, of): (&str, Metric)| {
        let row = Row::new(workload, metric)
            .samples(ours.iter().map(of).collect(), peers.iter().map(of).collect());
        Row { not_run: missing.map(str::to_owned), ..row }
    };
    let alone = |workload: &str, metric: &str, of: Metric, limit: f64| {
        Row::new(workload, metric)
            .samples(ours.iter().map(of).collect(), Vec::new())
            .target(Target::AtMost(limit))
    };
    let (killed, moved) = ("kill -9 of the leader", "planned transfer");
    let mut rows: Vec<Row> =
        KILLED.map(|metric| both(killed, metric).target(Target::RatioAtMost(0.8))).into();
    rows.push(alone(killed, "longest check gap ms", |f| longest_gap(&f.kills), 3_000.0));
    rows.push(both(moved, MOVED_MEDIAN));
    rows.push(both(moved, MOVED_MAX).target(Target::AtMost(100.0)));
    rows.push(alone(moved, "longest check gap ms", |f| longest_gap(&f.transfers), 3_000.0));
    #[expect(clippy::cast_precision_loss, reason = "slots are far below 2^53")]
    rows.push(alone(moved, "missed checks", |f| f.missed_in_transfers as f64, 0.0));
    rows.extend(elections("leader throttled to 0.1 CPU", ours, peers, |f| &f.starved));
    rows.extend(elections("leader's syncs take 300 ms longer", ours, peers, |f| &f.slow));
    Outcome {
        rows,
        durability: Some(Durability {
            ours: "acknowledged after a majority's fdatasync of the log, and apply".to_owned(),
            peer: "etcd at its defaults: after a majority's fdatasync of its log".to_owned(),
        }),
        notes: notes(ours, peers),
        extra: Some(json!({ "ours": extra(ours), "peer": extra(peers) })),
    }
}

/// Returns rows for the elections of both sides and their difference, since a ratio of zeros is meaningless.
fn elections(
    workload: &str,
    ours: &[FailoverResults],
    peers: &[FailoverResults],
    of: fn(&FailoverResults) -> &Elections,
) -> Vec<Row> {
    let each = |side: &[FailoverResults]| -> Vec<f64> {
        let elections = side.iter().filter_map(|results| match of(results) {
            Elections::PerGroup(elections) => Some(*elections),
            Elections::NotRun(_) => None,
        });
        elections.collect()
    };
    let reason = ours.iter().chain(peers).find_map(|results| match of(results) {
        Elections::NotRun(reason) => Some(reason.clone()),
        Elections::PerGroup(_) => None,
    });
    let (ours, peers) = (each(ours), each(peers));
    let more = ours.iter().zip(&peers).map(|(ours, peer)| ours - peer).collect();
    let rows = [
        Row::new(workload, "elections per group led").samples(ours, peers),
        Row::new(workload, "elections in excess of etcd's")
            .samples(more, Vec::new())
            .target(Target::AtMost(0.0)),
    ];
    rows.map(|row| Row { not_run: reason.clone(), ..row }).into()
}

fn notes(ours: &[FailoverResults], peers: &[FailoverResults]) -> Vec<String> {
    let sum = |side: &[FailoverResults], of: fn(&FailoverResults) -> usize| {
        side.iter().map(of).sum::<usize>()
    };
    let kills = (sum(ours, |f| f.kills.len()), sum(peers, |f| f.kills.len()));
    let moves = (sum(ours, |f| f.transfers.len()), sum(peers, |f| f.transfers.len()));
    let checked = sum(ours, |f| f.checked) + sum(peers, |f| f.checked);
    let writes = STREAMS as u128 * 1_000 / PERIOD.as_millis();
    vec![
        format!("{} and {} kills, {} and {} transfers", kills.0, kills.1, moves.0, moves.1),
        format!(
            "{writes} writes/s in an open loop, spread over {STREAMS} subsets of the keys (ours: one per shard); \
             a write outage is that of the subset that waited longest, overstated by at most {} ms",
            PERIOD.as_millis()
        ),
        "ours: the node that leads most shards is killed; a write is a report for a push resource over REST, \
         sent round-robin to the three nodes, which forward it to the shard's leader. etcd: the leader is \
         killed; puts over gRPC, sent round-robin to the three members. On both sides the client retries on the \
         next node after a failure".to_owned(),
        format!("planned transfer: ours by SIGTERM, etcd by MoveLeader; checks run every {INTERVAL}, and gaps are \
         measured at the targets"),
        format!("{checked} keys were read back linearizably: none was older than its acknowledged revision"),
        "elections: groups that changed leader, per group that the faulty node led; 5 s at 0.1 CPU, 10 s with a \
         slow disk. strace delays the syncs: it is attached to our log sync thread, and wraps etcd's whole \
         process, intercepting only syncs".to_owned(),
    ]
}

fn extra(side: &[FailoverResults]) -> serde_json::Value {
    let all = |of: fn(&FailoverResults) -> &Vec<Interruption>| -> Vec<f64> {
        side.iter().flat_map(|results| slowest(of(results))).collect()
    };
    json!({ "kills": all(|f| &f.kills), "transfers": all(|f| &f.transfers) })
}
