//! Benchmark 30: how the cost of the same checks falls for each node as a cluster grows.

use anyhow::{Result, ensure};
use futures_util::FutureExt;
use harness::{
    Config, Node,
    targets::{Protocol, Targets},
};
use serde_json::json;

use super::{
    Bench, INTERVAL,
    ours::{self, cluster::Cluster},
    small::{Cost, METRICS, measure},
};
use crate::{
    plan::Plan,
    report::{Outcome, Row, Target},
};

pub(in crate::bench) const BENCH: Bench = Bench {
    number: 30,
    name: "nodes",
    description: "10,000 HTTP checks every 10 s on three and on six nodes; vs. one node",
    run: |plan| run(plan).boxed_local(),
};

const CHECKS: usize = 10_000;
/// The sizes of cluster, with the target for the CPU time of each node.
const SIZES: [(usize, f64); 2] = [(3, 0.45), (6, 0.3)];

async fn run(plan: &Plan) -> Result<Outcome> {
    let targets = Targets::start(Protocol::Http, CHECKS).await?;
    let mut config = Config::new().timing(&format!("{}s", INTERVAL.as_secs()), "3s");
    for n in 0..CHECKS {
        let check = json!({ "http": { "url": targets.url(n) } });
        config =
            config.resource(json!({ "type": "ENDPOINT", "name": n.to_string(), "check": check }));
    }
    let mut alone = Vec::new();
    let mut clusters = SIZES.map(|_| Vec::new());
    for _ in plan.pairs() {
        plan.progress("30 nodes: one node");
        alone.push(cost_per_node(&[ours::start(plan, &config).await?]).await?);
        for ((size, _), costs) in SIZES.into_iter().zip(&mut clusters) {
            plan.progress(&format!("30 nodes: {size} nodes"));
            let cluster = Cluster::start_with_size(plan, &config, size).await?;
            costs.push(cost_per_node(&cluster.nodes).await?);
        }
    }
    let mut rows = Vec::new();
    for ((size, goal), costs) in SIZES.into_iter().zip(&clusters) {
        for (n, metric) in METRICS.into_iter().enumerate() {
            let column = |costs: &[Cost]| costs.iter().map(|cost| cost[n]).collect();
            let row = Row::new(format!("each of {size} nodes; vs. one"), metric)
                .samples(column(costs), column(&alone));
            rows.push(Row { target: (n == 0).then_some(Target::RatioAtMost(goal)), ..row });
        }
    }
    let note = "means over the nodes, which share this machine's cores and caches";
    Ok(Outcome { rows, notes: vec![note.to_owned()], ..Outcome::default() })
}

/// Measures all nodes at once, and returns the mean.
async fn cost_per_node(nodes: &[Node]) -> Result<Cost> {
    for node in nodes {
        ours::wait_until_checked(node, CHECKS).await?;
    }
    let before = nodes[0].client().ledger().await?;
    let measured = nodes
        .iter()
        .map(async |node| measure(&[node.process()?], &node.data_dir(), INTERVAL).await);
    let costs = futures_util::future::try_join_all(measured).await?;
    let after = nodes[0].client().ledger().await?;
    ensure!(
        after.failed == 0 && after.missed_total() == before.missed_total(),
        "checks failed or were missed: {before:?}, then {after:?}"
    );
    let count = f64::from(u32::try_from(nodes.len())?);
    Ok(std::array::from_fn(|n| costs.iter().map(|cost| cost[n]).sum::<f64>() / count))
}
