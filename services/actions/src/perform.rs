//! Performs one step of a run on this node, on another node or on an agent.

use std::{panic::AssertUnwindSafe, time::Duration};

use futures_util::FutureExt;
use kit::action::{ActionError, Call, Step, StepOutput};
use model::Millis;
use raft::{PeerCall, PeerCallError};
use serde::{Deserialize, Serialize};
use tokio::{
    runtime::Handle,
    time::{Instant, sleep},
};

use crate::{Action, Actions, Request, Run, action::Runner, failover::Failover};

static CALL: PeerCall<StepRequest, StepResult> = PeerCall::json("actions.step");
/// Time for a response to travel between nodes.
const TRANSIT: Duration = Duration::from_secs(2);
/// Time for which the result of a call is offered to the leader, which may have changed.
const REPORT_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_millis(250);

pub(crate) type StepResult = Result<StepOutput, ActionError>;

/// The operation and its credentials are not sent: each node takes them from its own file.
#[derive(Serialize, Deserialize)]
struct StepRequest {
    digest: String,
    call: Call,
    step: Step,
    /// True if the caller can decode [`ActionError::NotSent`].
    #[serde(default)]
    can_fail_over: bool,
}

pub(crate) fn register_call(service: &Actions) {
    // A separate task, so that the call is not cut off if the leader dies.
    let runtime = Handle::current();
    CALL.register_on(runtime, &service.shards, service.clone(), |service, request, _| async move {
        Ok(service.perform_for_peer(&request).await)
    });
}

impl Actions {
    pub(crate) async fn prepare(&self, run: &Run) -> StepResult {
        // The guards are checked again afterwards, and must then see the target's current health and maintenance.
        if let Some(id) = run.resource() {
            let caught_up = self.shards.barrier(self.shards.shard_of(id)).await;
            caught_up
                .map_err(|error| ActionError::Failed(format!("cannot read the target: {error}")))?;
        }
        self.perform(run, Step::Prepare).await
    }

    /// Makes the call of a run whose intent is stored, and reports the result to the leader.
    pub(crate) async fn execute(self, run: Run) {
        let call =
            Box::pin(self.perform(&run, Step::Execute(run.plan.clone().unwrap_or_default())));
        let result = self.uninterrupted(call).await.map_err(ActionError::into_final);
        let (report, until) =
            (Request::Executed(run.call.run, result), Instant::now() + REPORT_TIMEOUT);
        while self.submit(report.clone()).await.is_err() && Instant::now() < until {
            sleep(RETRY_DELAY).await;
        }
    }

    pub(crate) async fn inspect(&self, run: &Run) -> StepResult {
        self.perform(run, Step::Inspect(run.plan.clone().unwrap_or_default())).await
    }

    async fn perform(&self, run: &Run, step: Step) -> StepResult {
        let request = StepRequest {
            digest: run.digest.clone(),
            call: run.call.clone(),
            step,
            can_fail_over: false,
        };
        let action = self.definition(&request)?;
        let timeout = action.timeout.as_duration();
        match (&action.runner, &run.location) {
            (Runner::Node { operation, .. }, None)
                if operation.executor(&self.context).is_remote() =>
            {
                self.perform_anywhere(&request, timeout).await
            }
            (Runner::Node { .. }, None) => self.perform_here(&request).await,
            (Runner::Node { .. }, Some(node)) => self.perform_on(node, &request, timeout).await,
            (Runner::Agent { action, .. }, Some(agent)) => {
                self.hub.perform_action(agent, action, &request.call, &request.step, timeout).await
            }
            (Runner::Agent { .. }, None) => Err(ActionError::Failed(
                "no agent monitors the target; set `agent.name`".to_owned(),
            )),
        }
    }

    async fn perform_anywhere(&self, request: &StepRequest, timeout: Duration) -> StepResult {
        let nodes = self.shards.peers();
        if nodes.is_empty() {
            return self.perform_here(request).await;
        }
        let attempt = |peer: Option<String>, step, timeout| async move {
            let request = StepRequest {
                digest: request.digest.clone(),
                call: Call { timeout: Some(Millis::of(timeout)), ..request.call.clone() },
                step,
                can_fail_over: true,
            };
            match peer {
                Some(name) => self.perform_on(&name, &request, timeout).await,
                None => self.perform_here(&request).await,
            }
        };
        let peers = nodes.into_iter().map(|(_, node)| node.name).collect();
        Failover { peers, timeout, attempt }.perform(&request.step).await
    }

    async fn perform_on(&self, name: &str, request: &StepRequest, timeout: Duration) -> StepResult {
        let missing = || {
            ActionError::Failed(format!("there is no node {name}; see `bellwether cluster status`"))
        };
        let node = self.shards.node_named(name).ok_or_else(missing)?;
        if node == self.shards.node_id() {
            return self.perform_here(request).await;
        }
        match CALL.call_with_transit(&self.shards, node, request, timeout, TRANSIT).await {
            Ok(result) => result,
            Err(PeerCallError::Unknown(reason)) => {
                Err(ActionError::Unknown(format!("no result from node {name}: {reason}")))
            }
            Err(PeerCallError::NotSent(reason) | PeerCallError::Unsupported(reason)) => {
                Err(ActionError::NotSent(format!("nothing was sent to node {name}: {reason}")))
            }
        }
    }

    async fn perform_for_peer(&self, request: &StepRequest) -> StepResult {
        let step = self.perform_here(request);
        match request.step {
            Step::Prepare | Step::Inspect(_) => step.await,
            Step::Execute(_) if request.can_fail_over => self.uninterrupted(step).await,
            Step::Execute(_) => self.uninterrupted(step).await.map_err(ActionError::into_final),
        }
    }

    async fn perform_here(&self, request: &StepRequest) -> StepResult {
        let action = self.definition(request)?;
        let Runner::Node { operation, .. } = &action.runner else {
            return Err(ActionError::Failed("only an agent can perform this action".to_owned()));
        };
        let executor = operation.executor(&self.context);
        let timeout = request.call.timeout.unwrap_or(action.timeout).min(action.timeout);
        let step = request.step.perform(&*executor, &request.call, timeout.as_duration());
        match AssertUnwindSafe(step).catch_unwind().await {
            Ok(result) if request.can_fail_over => result,
            Ok(result) => result.map_err(ActionError::into_final),
            Err(_) => Err(ActionError::Unknown("internal error; see the node's log".to_owned())),
        }
    }

    fn definition(&self, request: &StepRequest) -> Result<Action, ActionError> {
        let found =
            self.configured().iter().find(|action| action.digest == request.digest).cloned();
        found.ok_or_else(|| {
            ActionError::Failed(
                "the action has changed, or differs between the nodes' files".to_owned(),
            )
        })
    }
}
