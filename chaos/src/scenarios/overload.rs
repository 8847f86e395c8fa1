//! Row 22: every node has less CPU than its checks need, while the cluster bootstraps, grows and loses nodes.

use std::{slice, time::Duration};

use anyhow::{Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::cluster::{name, status};
use serde_json::Value;

use crate::{
    lag::prioritize_harness,
    mechanism::cgroup::{CPU, Controller, Group},
    scenario::{Fault, Scenario, Setup},
    testbed::{
        Testbed,
        five_nodes::{NODES, has_settled},
        groups, terms,
    },
    workload::Workload,
};

pub(super) const OVERLOAD: Scenario = Scenario {
    row: 22,
    name: "overload",
    fault: "three nodes with a tenth of a CPU each and too many checks grow to five, and are killed",
    nodes: 3,
    workload: Workload { writers: 1, pause: 500, ..Workload::STANDARD },
    round_timeout: Duration::from_secs(900),
    needs: &[CPU],
    begin,
    ..Scenario::DEFAULTS
};

/// Microseconds of CPU in each period of 100 ms.
const QUOTA: i32 = 10_000;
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

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let overload = Overload { cgroups: setup.confined(Controller::Cpu)? };
    overload.set_quota(QUOTA)?;
    Ok(Box::new(overload))
}

impl Fault for Overload {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            self.set_quota(QUOTA)?;
            if testbed.nodes().len() < NODES {
                self.grow(testbed).await?;
            }
            let (before, shed_before) =
                (terms(&fetch_status(testbed).await?), shed(testbed).await?);
            testbed.run_with_leader_changes(STEADY).await?;
            let after = terms(&fetch_status(testbed).await?);
            let shed = shed(testbed).await? - shed_before;
            let changed = after.iter().filter(|(group, term)| before.get(*group) != Some(term));
            testbed
                .record_fault(format!("{shed} checks shed, {} leaders changed", changed.count()));
            ensure!(shed > 0, "the quota was enough for all checks");
            let victim = kill(testbed).await?;
            // Lift the quota: the checkers compare every resource with its target, so all checks must run.
            self.set_quota(-1)?;
            testbed.start_at(victim).await?;
            until(testbed, "the cluster settles", GROWTH_TIMEOUT, has_settled).await.map(drop)
        }
        .boxed()
    }
}

impl Overload {
    fn set_quota(&self, quota: i32) -> Result<()> {
        self.cgroups.iter().try_for_each(|cgroup| cgroup.set("cpu.cfs_quota_us", &quota))
    }

    async fn grow(&mut self, testbed: &mut Testbed) -> Result<()> {
        while testbed.nodes().len() < NODES {
            let (new, cgroup) = (testbed.add_node()?, Group::new(Controller::Cpu)?);
            // The launcher was copied from the first node, including its cgroup.
            testbed.node_at(new).launcher().unwrap_all();
            prioritize_harness(slice::from_mut(testbed.node_at(new)));
            cgroup.confine(testbed.node_at(new).launcher());
            self.cgroups.push(cgroup);
            self.set_quota(QUOTA)?;
            testbed.record_fault(format!("{} joins", name(new)));
            testbed.begin_start_at(new)?;
        }
        let took = until(testbed, "the cluster grows", GROWTH_TIMEOUT, has_settled).await?;
        testbed.record_fault(format!("the cluster has {NODES} nodes after {took} ms"));
        Ok(())
    }
}

/// Kills a node, waits until every group has a leader again, and returns the node.
async fn kill(testbed: &mut Testbed) -> Result<usize> {
    let victim = testbed.any_but(&[])?;
    testbed.record_fault(format!("kill -9 of {}", name(victim)));
    testbed.kill_at(victim)?;
    // The status lists a leader only if that leader has responded.
    let led = |cluster_status: &Value| {
        groups(cluster_status).all(|(_, group)| !group["leader"].is_null())
    };
    let took = until(testbed, "every group has a leader", FAILOVER_TIMEOUT, led).await?;
    testbed.record_fault(format!("every group has a leader after {took} ms"));
    Ok(victim)
}

/// Polls the cluster's status until a condition holds. Returns the milliseconds that it took.
async fn until(
    testbed: &mut Testbed,
    what: &str,
    timeout: u64,
    holds: impl Fn(&Value) -> bool,
) -> Result<u64> {
    let started_at = testbed.now();
    loop {
        let seen = fetch_status(testbed).await;
        let took = testbed.now() - started_at;
        ensure!(took <= timeout, "not within {timeout} ms: {what}: {seen:?}");
        if seen.is_ok_and(|seen| holds(&seen)) {
            return Ok(took);
        }
        testbed.run_with_leader_changes(POLL).await?;
    }
}

async fn fetch_status(testbed: &Testbed) -> Result<Value> {
    status(&testbed.running_clients()[0].with_timeout(REQUEST_TIMEOUT)).await
}

/// Returns the number of checks that the running nodes have shed because of overload.
async fn shed(testbed: &Testbed) -> Result<u64> {
    let mut sum = 0;
    for client in testbed.running_clients() {
        let text = client.with_timeout(REQUEST_TIMEOUT).get("/metrics").await?.success()?.text;
        sum += text.lines().find_map(|line| line.strip_prefix(SHED)).map_or(Ok(0), str::parse)?;
    }
    Ok(sum)
}
