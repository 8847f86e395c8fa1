//! Benchmark 5: memory per resource on the leader and on followers.
//!
//! The result is the slope between two sizes, which excludes the fixed cost of an empty node.
//!
//! Two of three nodes are drained, so the third leads every shard. Each size is measured after restarting all three,
//! because recent writes stay in RocksDB's memtables for a while and would be attributed to the resources.

use std::time::Duration;

use anyhow::{Context, Result};
use futures_util::FutureExt;
use harness::{
    Config, Node,
    targets::{Protocol, Targets},
};
use serde_json::json;

use super::{
    Bench,
    ours::{self, cluster::Cluster, name},
};
use crate::{
    plan::Plan,
    report::{Outcome, Row, Target},
};

pub(super) const BENCH: Bench = Bench {
    number: 5,
    name: "followers",
    description: "resident memory per resource on the followers and on the leader",
    run: |plan| run(plan).boxed_local(),
};

const SIZES: [usize; 2] = [1_000, 50_000];
const SETTLE: Duration = Duration::from_secs(5);

/// Memory of the leader and of a follower, in bytes, at one resource count.
struct Point {
    resources: usize,
    leader: u64,
    follower: u64,
}

async fn run(plan: &Plan) -> Result<Outcome> {
    let target = Targets::start(Protocol::Tcp, 1).await?;
    let address = target.address(0).to_string();
    let mut points = Vec::new();
    for (pair, _) in plan.pairs() {
        let mut cluster = Cluster::start(plan, &Config::new().timing("1h", "3s")).await?;
        for (n, size) in sizes(plan).into_iter().enumerate() {
            let of = format!("5 followers: {} of {}, {size}", pair + 1, plan.pair_count);
            plan.progress(&of);
            let first = if n == 0 { 0 } else { sizes(plan)[n - 1] };
            let fresh = (first..size).map(|number| declaration(number, &address));
            cluster.declare(fresh.collect()).await?;
            points.push(measure(&mut cluster, size).await.context(of)?);
        }
    }
    Ok(outcome(&points))
}

fn sizes(plan: &Plan) -> [usize; 2] {
    if plan.quick { [SIZES[0], SIZES[1] / 5] } else { SIZES }
}

fn declaration(number: usize, address: &str) -> (String, serde_json::Value) {
    let body = json!({
        "type": "SERVICE", "name": name(number), "labels": { "team": format!("t{}", number / 100) },
        "check": { "tcp": { "address": address } },
    });
    (format!("service:{}", name(number)), body)
}

async fn measure(cluster: &mut Cluster, resources: usize) -> Result<Point> {
    // A first check that is due during the restart would be missed, and the next is an hour later.
    ours::wait_until_checked(&cluster.nodes[0], resources).await?;
    restart(&mut cluster.nodes[0], resources).await?;
    cluster.formed().await?;
    for follower in 1..cluster.nodes.len() {
        cluster.drain(follower).await?;
    }
    // After the drain, so that these processes never lead: the allocator would retain the memory of their actors.
    for follower in &mut cluster.nodes[1..] {
        restart(follower, resources).await?;
    }
    tokio::time::sleep(SETTLE).await;
    let bytes: Vec<u64> = cluster
        .nodes
        .iter()
        .map(|node| node.process()?.proportional_bytes())
        .collect::<Result<_>>()?;
    for follower in 1..cluster.nodes.len() {
        cluster.resume(follower).await?;
    }
    cluster.formed().await?;
    Ok(Point { resources, leader: bytes[0], follower: bytes[1].max(bytes[2]) })
}

async fn restart(node: &mut Node, resources: usize) -> Result<()> {
    node.stop().await?;
    node.start_process()?;
    node.ready(ours::START_TIMEOUT).await?;
    ours::wait_until_checked(node, resources).await
}

/// Returns the KiB per resource between two (resource count, bytes) points.
#[expect(clippy::cast_precision_loss, reason = "bytes of memory are far below 2^53")]
fn slope_kib(first: (usize, u64), last: (usize, u64)) -> Option<f64> {
    let resources = last.0.checked_sub(first.0).filter(|more| *more > 0)?;
    Some((last.1 as f64 - first.1 as f64) / resources as f64 / 1024.0)
}

fn outcome(points: &[Point]) -> Outcome {
    let slopes = |of: fn(&Point) -> u64| -> Vec<f64> {
        let ends = points.chunks(SIZES.len()).filter_map(|ends| {
            let end = |point: &Point| (point.resources, of(point));
            slope_kib(end(ends.first()?), end(ends.last()?))
        });
        ends.collect()
    };
    let largest = points.iter().map(|point| point.resources).max().unwrap_or_default();
    let workload = format!("three nodes, {} → {largest} resources", SIZES[0]);
    let rows = vec![
        Row::new(workload.as_str(), "KiB per resource, follower")
            .target(Target::AtMost(4.0))
            .samples(slopes(|point| point.follower), Vec::new()),
        Row::new(workload.as_str(), "KiB per resource, leader of all shards")
            .target(Target::AtMost(10.0))
            .samples(slopes(|point| point.leader), Vec::new()),
    ];
    let notes = [
        "PSS of the processes after a restart of all three; two nodes are drained and lead no shard, and the \
         larger of the two is reported",
        "each resource is an hourly TCP check that has run once",
    ];
    let points: Vec<_> = points
        .iter()
        .map(|p| json!({ "resources": p.resources, "leader": p.leader, "follower": p.follower }))
        .collect();
    Outcome {
        rows,
        notes: notes.map(str::to_owned).to_vec(),
        extra: Some(json!({ "points": points })),
        ..Outcome::default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn slope_excludes_the_cost_of_an_empty_node() {
        let (first, last) = ((1_000, 101_024_000), (2_000, 102_048_000));
        assert_eq!(slope_kib(first, last), Some(1.0));
        assert_eq!(slope_kib(first, first), None);
    }
}
