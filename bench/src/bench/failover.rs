//! Benchmark 9: leader crash, planned leadership transfer, CPU starvation and a slow disk, compared with etcd at its
//! defaults.
//!
//! Three Bellwether nodes and three etcd members get the same open-loop write workload. Each Bellwether shard
//! corresponds to a subset of etcd's keys. On both sides, the write outage after a kill is that of the subset that
//! waited longest.

mod etcd;
mod faults;
mod ours;
mod rounds;
mod subject;
mod table;
mod windows;
mod writers;

use std::path::Path;

use anyhow::Result;
use futures_util::FutureExt;
use harness::{
    Config,
    targets::{Protocol, Targets},
};
use serde_json::json;

use super::{
    Bench,
    ours::cluster::{Cluster, certificates},
};
use crate::{
    peer,
    plan::{Plan, Side},
    report::Outcome,
};
use rounds::FailoverResults;

pub(super) const BENCH: Bench = Bench {
    number: 9,
    name: "failover",
    description: "kill -9, planned transfers, CPU starvation and a slow disk: writes, checks, elections; vs. etcd",
    run: |plan| run(plan).boxed_local(),
};

/// Number of resources that Bellwether checks during the run.
const CHECKED: usize = 100;
const INTERVAL: &str = "1s";
const TIMEOUT: &str = "900ms";

async fn run(plan: &Plan) -> Result<Outcome> {
    let program = peer::etcd::available().await;
    let (mut ours, mut peers) = (Vec::new(), Vec::new());
    for (pair, order) in plan.pairs() {
        for side in order {
            let what = format!("9 failover: pair {} of {}, {side:?}", pair + 1, plan.pair_count);
            plan.progress(&what);
            match (side, &program) {
                (Side::Ours, _) => ours.push(measure_ours(plan, &what).await?),
                (Side::Peer, Ok(program)) => peers.push(measure_etcd(plan, program, &what).await?),
                (Side::Peer, Err(_)) => {}
            }
        }
    }
    Ok(table::outcome(&ours, &peers, program.err().map(|reason| reason.to_string()).as_deref()))
}

async fn measure_ours(plan: &Plan, what: &str) -> Result<FailoverResults> {
    let targets = Targets::start(Protocol::Http, CHECKED).await?;
    let mut cluster = Cluster::start(plan, &Config::new().timing(INTERVAL, TIMEOUT)).await?;
    cluster.declare(ours::declarations()).await?;
    let checked = |n: usize| {
        let body = json!({ "type": "ENDPOINT", "name": n.to_string(), "check": targets.check(n) });
        (format!("http:{n}"), body)
    };
    cluster.declare((0..CHECKED).map(checked).collect()).await?;
    rounds::all(plan, what, &mut cluster, Some(&targets)).await
}

async fn measure_etcd(plan: &Plan, program: &Path, what: &str) -> Result<FailoverResults> {
    let certificates = certificates(plan, &[peer::etcd::cluster::HOST])?;
    let mut cluster = peer::etcd::cluster::Cluster::start(plan, program, certificates).await?;
    rounds::all(plan, what, &mut cluster, None).await
}
