//! Row 8: one of three nodes has to catch up from scratch over a slow link. No election may occur meanwhile.
//!
//! A fail point makes the groups build snapshots early and purge the log, so that the node cannot catch up without a
//! snapshot.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::name;
use rand::RngExt;
use serde_json::Value;

use super::{
    memory::declare_many,
    partition::{PARTITION, network},
};
use crate::{
    history::Steady,
    mechanism::{
        BANDWIDTH_LIMIT,
        fail_points::{arm, joined},
    },
    scenario::{Fault, Scenario, Setup},
    testbed::{Change, Testbed, groups, member, term, terms},
    workload::Workload,
};

pub(super) const NARROW_LINK: Scenario = Scenario {
    row: 8,
    name: "narrow-link",
    fault: "a node that has lost its disk gets its snapshots through a link of 1 Mbit/s",
    needs: &[BANDWIDTH_LIMIT],
    // A light background workload leaves bandwidth for the snapshots.
    workload: Workload::LIGHT,
    fail_points: true,
    begin,
    ..PARTITION
};

/// Bandwidth from each of the two other nodes, in kbit/s.
const KBIT: u32 = 1_000;
/// Number of resources, to make the snapshots large.
const RESOURCE_COUNT: usize = 2_000;
/// Number of entries after which a group builds a snapshot. Every group has more.
const SNAPSHOT_AFTER: u64 = 50;
/// Time limits in ms until the other nodes lead, and until the new node votes in every group.
const LEADER_TIMEOUT_MS: u64 = 20_000;
const CATCH_UP_TIMEOUT_MS: u64 = 110_000;
const POLL_INTERVAL: Duration = Duration::from_millis(500);

struct SlowLink {
    declared: bool,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let points = joined(&setup.points, &format!("snapshot-after=return({SNAPSHOT_AFTER})"));
    for node in setup.nodes.iter_mut() {
        arm(node.launcher(), &points);
    }
    Ok(Box::new(SlowLink { declared: false }))
}

impl Fault for SlowLink {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            if !self.declared {
                declare_many(&testbed.node().client(), RESOURCE_COUNT).await?;
                self.declared = true;
            }
            let moment = testbed.random().random_range(100..2_000);
            testbed.run(Duration::from_millis(moment)).await?;
            let n = testbed.victim().await?;
            testbed.record_fault(format!(
                "{} loses its disk, {KBIT} kbit/s from each other node",
                name(n)
            ));
            testbed.kill_at(n)?;
            testbed.lose_disk(n)?;
            network(testbed)?.throttle(n, KBIT)?;
            let joined = catch_up(testbed, n).await;
            let throttled = network(testbed)?.unthrottle(n)?;
            joined?;
            testbed.record_fault(format!(
                "the bandwidth limit is removed; {throttled} packets were throttled"
            ));
            ensure!(throttled > 0, "no packet was throttled");
            testbed.wait_until_formed().await
        }
        .boxed()
    }
}

/// Waits for stable leaders on the other nodes, then rejoins node `n` and waits until it votes in every group, which
/// requires it to be caught up. Records the terms, because no group may hold an election before then.
async fn catch_up(testbed: &mut Testbed, n: usize) -> Result<()> {
    let lost = testbed.id_of(n).await?;
    until(testbed, n, LEADER_TIMEOUT_MS, |cluster_status| {
        groups(cluster_status).all(|(_, group)| leads(group, &lost.into()))
    })
    .await?;
    testbed.change_member(n, Change::Remove).await?;
    testbed.change_member(n, Change::Allow).await?;
    // Wait for leader balancing to finish, because its transfers would look like elections.
    until(testbed, n, LEADER_TIMEOUT_MS, |cluster_status| {
        let gone = groups(cluster_status).all(|(_, group)| !votes(group, &lost.into()));
        let mut moves = cluster_status["moves"].as_array().into_iter().flatten();
        gone && moves.all(|line| line.as_str().is_some_and(|line| line.contains("blocked")))
    })
    .await?;
    let cluster_status = status_from_others(testbed, n).await?;
    let entries = cluster_status["shards"].as_array().into_iter().flatten();
    let few = entries.filter_map(|shard| shard["last_log"].as_u64()).min();
    ensure!(few > Some(2 * SNAPSHOT_AFTER), "a group has no snapshot: {few:?} entries");
    let (from, before) = (testbed.now(), terms(&cluster_status));
    testbed.begin_start_at(n)?;
    let mut after = BTreeMap::new();
    let who = name(n);
    let joined = until(testbed, n, CATCH_UP_TIMEOUT_MS, |cluster_status| {
        let new = member(cluster_status, &who).map_or(Value::Null, |node| node["node_id"].clone());
        let voted: Vec<bool> =
            groups(cluster_status).map(|(_, group)| votes(group, &new)).collect();
        let others = groups(cluster_status).filter(|(_, group)| !votes(group, &new));
        after.extend(others.filter_map(|(name, group)| Some((name, term(group)?))));
        voted.iter().all(|votes| *votes)
    });
    let joined = joined.await;
    let until = testbed.now();
    testbed.history.steady.push(Steady { from, until, before, after });
    joined
}

/// Returns the cluster status from the nodes other than `n`, whose link may be slow.
async fn status_from_others(testbed: &Testbed, n: usize) -> Result<Value> {
    let others: Vec<usize> = testbed.running().into_iter().filter(|other| *other != n).collect();
    testbed.cluster_status_from(&others).await
}

async fn until(
    testbed: &mut Testbed,
    n: usize,
    limit: u64,
    mut condition: impl FnMut(&Value) -> bool,
) -> Result<()> {
    let end = testbed.now() + limit;
    loop {
        let cluster_status = status_from_others(testbed, n).await?;
        if condition(&cluster_status) {
            return Ok(());
        }
        ensure!(
            testbed.now() < end,
            "the condition does not hold after {limit} ms: {cluster_status}"
        );
        testbed.run(POLL_INTERVAL).await?;
    }
}

/// Returns true if the group has a leader other than `not`.
fn leads(group: &Value, not: &Value) -> bool {
    !group["leader"].is_null() && group["leader"] != *not
}

fn votes(group: &Value, id: &Value) -> bool {
    group["voters"].as_array().is_some_and(|voters| voters.contains(id))
}
