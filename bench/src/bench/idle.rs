//! Benchmark 15: the cost of three idle nodes by number of Raft groups, compared with etcd.
//!
//! There are no resources and no requests, which leaves the groups' heartbeats and background tasks. Only packets
//! between the nodes are counted.

use std::time::{Duration, Instant};

use anyhow::Result;
use futures_util::FutureExt;
use harness::Config;
use serde_json::json;

use super::{Bench, ours::cluster::Cluster, peer_cluster};
use crate::{
    packets::SocketCounters,
    peer::etcd,
    plan::{Plan, Side},
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 15,
    name: "idle",
    description: "three idle nodes with 1, 16 and 64 shards: CPU time and packets; vs. etcd",
    run: |plan| run(plan).boxed_local(),
};

const DEFAULT_SHARDS: u32 = 16;
const SHARDS: [u32; 3] = [1, DEFAULT_SHARDS, 64];
/// Wait after the last group has all its voters, so that bootstrap traffic is not measured.
const SETTLE: Duration = Duration::from_secs(5);
const WINDOW: Duration = Duration::from_secs(20);

/// Cost per second, summed over the three nodes.
#[derive(Debug, Clone, Copy)]
struct Cost {
    cpu_ms: f64,
    packets: f64,
    bytes: f64,
}

type Metric = (&'static str, fn(&Cost) -> f64);

const METRICS: [Metric; 3] = [
    ("CPU ms/s, all three", |cost| cost.cpu_ms),
    ("packets/s between nodes", |cost| cost.packets),
    ("bytes/s between nodes", |cost| cost.bytes),
];

async fn run(plan: &Plan) -> Result<Outcome> {
    let program = etcd::available().await;
    let (mut ours, mut peers) = (vec![Vec::new(); SHARDS.len()], Vec::new());
    for (pair, order) in plan.pairs() {
        for side in order {
            let of = format!("15 idle: pair {} of {}, {side:?}", pair + 1, plan.pair_count);
            plan.progress(&of);
            match (side, &program) {
                (Side::Ours, _) => {
                    for (shards, samples) in SHARDS.into_iter().zip(&mut ours) {
                        plan.progress(&format!("{of}, {shards} shards"));
                        samples.push(measure_ours(plan, shards).await?);
                    }
                }
                (Side::Peer, Ok(program)) => {
                    let cluster = peer_cluster::etcd(plan, program).await?;
                    let cpu = || cluster.cpu_seconds();
                    peers.push(measure(plan, &cluster.peer_ports, cpu).await?);
                }
                (Side::Peer, Err(_)) => {}
            }
        }
    }
    Ok(outcome(&ours, &peers, program.err().map(|reason| reason.to_string()).as_deref()))
}

async fn measure_ours(plan: &Plan, shards: u32) -> Result<Cost> {
    let cluster = Cluster::start(plan, &Config::new().shards(shards)).await?;
    let peer_ports: Vec<u16> = cluster.peers().iter().map(std::net::SocketAddr::port).collect();
    measure(plan, &peer_ports, || cluster.cpu_seconds()).await
}

async fn measure(plan: &Plan, ports: &[u16], cpu: impl Fn() -> Result<f64>) -> Result<Cost> {
    tokio::time::sleep(SETTLE).await;
    let (before, used, started_at) = (SocketCounters::now(ports)?, cpu()?, Instant::now());
    tokio::time::sleep(plan.span(WINDOW)).await;
    let (after, now, seconds) =
        (SocketCounters::now(ports)?, cpu()?, started_at.elapsed().as_secs_f64());
    let (packets, bytes) = after.since(&before);
    anyhow::ensure!(packets > 0, "the nodes exchanged no packets");
    #[expect(clippy::cast_precision_loss, reason = "counts are far below 2^53")]
    Ok(Cost {
        cpu_ms: (now - used) * 1e3 / seconds,
        packets: packets as f64 / seconds,
        bytes: bytes as f64 / seconds,
    })
}

fn outcome(ours: &[Vec<Cost>], peers: &[Cost], missing: Option<&str>) -> Outcome {
    let mut rows = Vec::new();
    let each = |costs: &[Cost], of: fn(&Cost) -> f64| costs.iter().map(of).collect::<Vec<_>>();
    for (metric, of) in METRICS {
        for (shards, costs) in SHARDS.iter().zip(ours) {
            let of_ours =
                if *shards == 1 { "1 shard".to_owned() } else { format!("{shards} shards") };
            let row = Row::new(format!("idle, {of_ours}; vs. etcd's single group"), metric)
                .samples(each(costs, of), each(peers, of));
            let target = (metric.starts_with("CPU") && *shards == DEFAULT_SHARDS)
                .then_some(Target::RatioAtMost(1.0));
            rows.push(Row { not_run: missing.map(str::to_owned), target, ..row });
        }
    }
    for (metric, of) in METRICS {
        for (n, few) in SHARDS.iter().enumerate().take(SHARDS.len() - 1) {
            let many = SHARDS[SHARDS.len() - 1];
            let row = Row::new(format!("idle, {many} shards; vs. ours with {few}"), metric)
                .samples(each(&ours[SHARDS.len() - 1], of), each(&ours[n], of));
            let promised = metric.starts_with("packets") && n == 0;
            rows.push(if promised { row.target(Target::RatioAtMost(2.0)) } else { row });
        }
    }
    let notes = [
        "in addition to its shards, a cluster has one group for membership and configuration",
        "packets and bytes are the kernel's counts (`ss -i`) for the connections between the nodes, including \
         TCP ACKs; both sides use mutual TLS",
        "CPU time is user plus system time of the three processes, at a resolution of 10 ms",
    ];
    let points = SHARDS.iter().zip(ours).map(|(shards, costs)| {
        let medians = METRICS.map(|(_, of)| crate::report::median(&each(costs, of)));
        json!({ "shards": shards, "cpu_ms": medians[0], "packets": medians[1], "bytes": medians[2] })
    });
    Outcome {
        rows,
        notes: notes.map(str::to_owned).to_vec(),
        extra: Some(json!({ "points": points.collect::<Vec<_>>() })),
        ..Outcome::default()
    }
}
