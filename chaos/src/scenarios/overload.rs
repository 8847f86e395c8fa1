//! Row 22: every node has less CPU than its checks need, while the cluster bootstraps, grows and loses nodes.

use std::{slice, time::Duration};

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::{is_formed, name, status};
use serde_json::Value;

use crate::{
    arena::{Arena, groups, terms},
    lag::put_above,
    mechanism::cgroup::{CPU, Controller, Group},
    scenario::{Fault, Scenario, Site},
    workload::Workload,
};

pub(super) const OVERLOAD: Scenario = Scenario {
    row: 22,
    name: "overload",
    fault: "three nodes with a tenth of a CPU each and too many checks grow to five, and are killed",
    nodes: 3,
    workload: Workload { writers: 1, pause: 500, ..Workload::USUAL },
    round_timeout: Duration::from_secs(900),
    needs: &[CPU],
    begin,
    ..Scenario::USUAL
};

/// Microseconds of CPU in each period of 100 ms.
const QUOTA: i32 = 10_000;
const NODES: usize = 5;
/// Milliseconds from a kill until every group has a leader.
const FAILOVER_TIMEOUT: u64 = 30_000;
/// Milliseconds until new nodes have their share of the replicas.
const GROWTH_TIMEOUT: u64 = 600_000;
/// Time under the quota before a kill.
const STEADY: Duration = Duration::from_secs(10);
const POLL: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);
const SHED: &str = "bellwether_slots_missed_total{reason=\"overload\"} ";

struct Overload {
    cgroups: Vec<Group>,
}

fn begin(site: &mut Site<'_>) -> Result<Box<dyn Fault>> {
    let overload = Overload { cgroups: site.confined(Controller::Cpu)? };
    overload.set_quota(QUOTA)?;
    Ok(Box::new(overload))
}

impl Fault for Overload {
    fn round<'a>(&'a mut self, arena: &'a mut Arena) -> BoxFuture<'a, Result<()>> {
        async move {
            self.set_quota(QUOTA)?;
            if arena.nodes().len() < NODES {
                self.grow(arena).await?;
            }
            let (before, shed_before) = (terms(&shown(arena).await?), shed(arena).await?);
            arena.run_in_turns(STEADY).await?;
            let after = terms(&shown(arena).await?);
            let shed = shed(arena).await? - shed_before;
            let changed = after.iter().filter(|(group, term)| before.get(*group) != Some(term));
            arena.fault(format!("{shed} checks shed, {} leaders changed", changed.count()));
            ensure!(shed > 0, "the quota was enough for all checks");
            let victim = kill(arena).await?;
            // Lift the quota: the checkers compare every resource with its target, so all checks must run.
            self.set_quota(-1)?;
            arena.start_at(victim).await?;
            until(arena, "the cluster settles", GROWTH_TIMEOUT, has_settled).await.map(drop)
        }
        .boxed()
    }
}

impl Overload {
    fn set_quota(&self, quota: i32) -> Result<()> {
        self.cgroups.iter().try_for_each(|cgroup| cgroup.set("cpu.cfs_quota_us", &quota))
    }

    async fn grow(&mut self, arena: &mut Arena) -> Result<()> {
        while arena.nodes().len() < NODES {
            let (new, cgroup) = (arena.add_node()?, Group::new(Controller::Cpu)?);
            // The launcher was copied from the first node, including its cgroup.
            arena.node_at(new).launcher().unwrap_all();
            put_above(slice::from_mut(arena.node_at(new)));
            cgroup.confine(arena.node_at(new).launcher());
            self.cgroups.push(cgroup);
            self.set_quota(QUOTA)?;
            arena.fault(format!("{} joins", name(new)));
            arena.begin_start_at(new)?;
        }
        let took = until(arena, "the cluster grows", GROWTH_TIMEOUT, has_settled).await?;
        arena.fault(format!("the cluster has {NODES} nodes after {took} ms"));
        Ok(())
    }
}

/// Kills a node, waits until every group has a leader again, and returns the node.
async fn kill(arena: &mut Arena) -> Result<usize> {
    let victim = arena.any_but(&[])?;
    arena.fault(format!("kill -9 of {}", name(victim)));
    arena.kill_at(victim)?;
    // The status lists a leader only if that leader has responded.
    let led = |shown: &Value| groups(shown).all(|(_, group)| !group["leader"].is_null());
    let took = until(arena, "every group has a leader", FAILOVER_TIMEOUT, led).await?;
    arena.fault(format!("every group has a leader after {took} ms"));
    Ok(victim)
}

/// Returns true if five nodes respond, `meta` has five voters and each shard three, and no rebalancing is pending.
fn has_settled(shown: &Value) -> bool {
    let meta = &shown["meta"];
    let voters = meta["voters"].as_array().map_or(0, Vec::len);
    // `is_formed` expects the same number of voters in every group.
    let mut shards = shown.clone();
    shards["meta"] = shown["shards"][0].clone();
    voters == NODES && !meta["leader"].is_null() && is_formed(&shards, 3).is_ok()
}

/// Polls the cluster's status until a condition holds. Returns the milliseconds that it took.
async fn until(
    arena: &mut Arena,
    what: &str,
    timeout: u64,
    holds: impl Fn(&Value) -> bool,
) -> Result<u64> {
    let began = arena.now();
    loop {
        let seen = shown(arena).await;
        let took = arena.now() - began;
        ensure!(took <= timeout, "not within {timeout} ms: {what}: {seen:?}");
        if seen.is_ok_and(|seen| holds(&seen)) {
            return Ok(took);
        }
        arena.run_in_turns(POLL).await?;
    }
}

async fn shown(arena: &Arena) -> Result<Value> {
    status(&arena.clients_of_all()[0].patient(REQUEST_TIMEOUT)).await
}

/// Returns the number of checks that the running nodes have shed because of overload.
async fn shed(arena: &Arena) -> Result<u64> {
    let mut sum = 0;
    for client in arena.clients_of_all() {
        let text = client.patient(REQUEST_TIMEOUT).get("/metrics").await?.success()?.text;
        sum += text.lines().find_map(|line| line.strip_prefix(SHED)).map_or(Ok(0), str::parse)?;
    }
    Ok(sum)
}
