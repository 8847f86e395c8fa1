//! Row 1 with actions. In each round, the leader of `meta` is killed before, during and after the call of a webhook
//! that an outage triggers. The action has no cooldown, which would hide a second call.
//!
//! Invariant: a round fails unless each kill came at the intended moment and another node took over.

mod api;
mod limits;

use std::{
    collections::BTreeSet,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use futures_util::future::{BoxFuture, FutureExt};
use harness::{
    Client, Config,
    cluster::{leader_of_meta, name},
    control, eventually,
    receiver::{Call, Receiver, Reply},
};
use serde_json::json;

use crate::{
    scenario::{Fault, Scenario, Setup},
    testbed::Testbed,
    workload::Workload,
};
use api::{WAIT_TIMEOUT, declare, report, target_of, wait_for_state};
use limits::Limits;

pub(super) const ACTIONS: Scenario = Scenario {
    row: 1,
    name: "actions",
    fault: "the leader of meta is killed before, during and after the call of an action",
    nodes: 3,
    workload: Workload::LIGHT,
    round_timeout: Duration::from_secs(300),
    begin,
    ..Scenario::DEFAULTS
};

/// The action's `timeout`. A new leader waits it out, so it determines the length of a round.
const CALL_TIMEOUT: Duration = Duration::from_secs(6);

/// The moment of the kill, relative to the call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Moment {
    /// The run is queued behind another, whose request the target holds.
    Before,
    /// The target holds the request.
    During,
    /// The target has responded, and the kill races the commit of the result.
    AfterResponse,
    /// The result is committed, but the resource has not recovered yet.
    AfterCommit,
}

struct ActionFault {
    target: Receiver,
    holds_next_call: Arc<AtomicBool>,
    config: Config,
    /// The resources that have failed so far, each of them once.
    outages: BTreeSet<String>,
}

fn begin(setup: &mut Setup<'_>) -> Result<Box<dyn Fault>> {
    let holds_next_call = Arc::new(AtomicBool::new(false));
    let holds = Arc::clone(&holds_next_call);
    let target = Receiver::listen(setup.host, move |_| {
        let delay = if holds.swap(false, Relaxed) { WAIT_TIMEOUT } else { Duration::ZERO };
        Reply { delay, ..Reply::of(200, "done") }
    })?;
    let config = setup.config.clone();
    Ok(Box::new(ActionFault { target, holds_next_call, config, outages: BTreeSet::new() }))
}

impl Fault for ActionFault {
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>> {
        async move {
            let round = testbed.round();
            let mut limits = Limits::new(round);
            self.configure(testbed, &limits)?;
            let after =
                if round.is_multiple_of(2) { Moment::AfterCommit } else { Moment::AfterResponse };
            let mut outcomes = Vec::new();
            for moment in [Moment::Before, Moment::During, after] {
                api::wait_until_balanced(&testbed.node().client()).await?;
                limits.run_once(&testbed.node().client()).await?;
                let outcome =
                    self.interrupt(testbed, moment).await.with_context(|| format!("{moment:?}"))?;
                outcomes.push(format!("{moment:?}: {outcome}"));
                limits.check_cooldown(&testbed.node().client()).await?;
            }
            api::wait_until_balanced(&testbed.node().client()).await?;
            limits.check_hourly_limit(&testbed.running_clients(), &self.target).await?;
            let calls = self.check_calls()?;
            control::note(&format!(
                "round {round}: {calls} calls for {} outages; {}",
                self.outages.len(),
                outcomes.join(", ")
            ));
            Ok(())
        }
        .boxed()
    }
}

impl ActionFault {
    fn configure(&self, testbed: &mut Testbed, limits: &Limits) -> Result<()> {
        let restart = json!({
            "name": "restart", "selector": "action=restart", "when": "critical", "mode": "auto",
            "cooldown": "0s", "max_per_hour": 1_000, "max_share": "100%", "max_unhealthy": "100%",
            "timeout": format!("{}s", CALL_TIMEOUT.as_secs()),
            "webhook": {"url": format!("{}/restart", self.target.url)},
        });
        let actions = json!([restart, limits.action(&self.target)]);
        testbed.cluster.configure(&self.config.clone().extra(&format!("actions: {actions}")))?;
        testbed.nodes().iter().try_for_each(|node| {
            let output = tokio::task::block_in_place(|| node.cli(&["reload"]))?;
            ensure!(output.status.success(), "cannot reload the configuration: {output:?}");
            Ok(())
        })
    }

    /// Causes an outage, kills the leader at `moment`, and returns the final state of the run.
    async fn interrupt(&mut self, testbed: &mut Testbed, moment: Moment) -> Result<String> {
        let leader = leader_of_meta(&testbed.node().client()).await?;
        let client = testbed.node_at((leader + 1) % 3).client();
        let is_held = matches!(moment, Moment::Before | Moment::During);
        self.holds_next_call.store(is_held, Relaxed);
        let (call, queued) =
            self.cause_outages(&client, if moment == Moment::Before { 2 } else { 1 }).await?;
        let called = target_of(&call);
        if let Some(id) = &queued {
            wait_for_state(&client, id, &["queued"]).await?;
        } else if moment == Moment::AfterCommit {
            wait_for_state(&client, &called, &["verifying"]).await?;
        }
        ensure!(leader_of_meta(&client).await? == leader, "the leader changed before the kill");
        testbed.record_fault(format!("kill -9 of {}: {moment:?}", name(leader)));
        testbed.kill_at(leader)?;
        ensure!(!is_held || call.at.elapsed() < CALL_TIMEOUT, "the call timed out before the kill");
        let last = self.target.calls("/restart").pop();
        ensure!(last.is_some_and(|last| last.at == call.at), "another call came before the kill");
        restart_after_failover(testbed, leader, &client).await?;

        let expected: &[&str] = match moment {
            Moment::Before | Moment::During => &["unknown"],
            Moment::AfterResponse => &["unknown", "verifying"],
            Moment::AfterCommit => &["verifying"],
        };
        let outcome = finish(&client, &called, expected).await?;
        match &queued {
            Some(id) => finish(&client, id, &["verifying"]).await,
            None => Ok(outcome),
        }
    }

    /// Makes new resources fail. Returns the first call, and a resource that it was not for.
    async fn cause_outages(
        &mut self,
        client: &Client,
        count: usize,
    ) -> Result<(Call, Option<String>)> {
        let before = self.check_calls()?;
        let ids: Vec<_> = (before..before + count).map(|n| format!("service:outage-{n}")).collect();
        for id in &ids {
            declare(client, id, "restart").await?;
        }
        for id in &ids {
            report(client, id, "critical").await?;
            self.outages.insert(id.clone());
        }
        let arrival =
            async || self.target.calls("/restart").into_iter().nth(before).context("no call");
        let call = eventually("the outage triggers a call", WAIT_TIMEOUT, arrival).await?;
        let other = ids.into_iter().find(|id| *id != target_of(&call));
        Ok((call, other))
    }

    /// Checks that each outage of all rounds has caused exactly one call, and returns their number.
    fn check_calls(&self) -> Result<usize> {
        let mut called: Vec<_> = self.target.calls("/restart").iter().map(target_of).collect();
        called.sort();
        ensure!(
            called.iter().eq(&self.outages),
            "expected one call for each of {:?}, but got {called:?}",
            self.outages
        );
        Ok(called.len())
    }
}

async fn restart_after_failover(
    testbed: &mut Testbed,
    killed: usize,
    client: &Client,
) -> Result<()> {
    eventually("another node leads meta", WAIT_TIMEOUT, async || {
        ensure!(leader_of_meta(client).await? != killed, "{} is still the leader", name(killed));
        Ok(())
    })
    .await?;
    testbed.start_at(killed).await?;
    testbed.wait_until_formed().await
}

/// Waits for an expected state, and returns the final one. After `unknown` the resource stays down, so that every later
/// leader has a chance to repeat the call.
async fn finish(client: &Client, id: &str, expected: &[&str]) -> Result<String> {
    let state = wait_for_state(client, id, expected).await?;
    if state == "unknown" {
        return Ok(state);
    }
    report(client, id, "ok").await?;
    wait_for_state(client, id, &["succeeded"]).await
}
