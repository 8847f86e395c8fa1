//! Has an agent perform a step of an action, through the node that holds its connection.
//!
//! Invariant: a step is sent at most once, and fails without a response only if it was certainly not sent.

use std::time::Duration;

use kit::action::{ActionError, Call, Plan, Step, StepOutput, truncated};
use link::protocol::{ActionRequest, Request, Response};
use model::Millis;
use raft::{PeerCall, PeerCallError};
use tokio::time::Instant;

use crate::{
    Hub,
    probe::explain,
    route::{RequestError, holder},
};

static CALL: PeerCall<(String, Box<ActionRequest>), StepResult> = PeerCall::json("agent-action");
/// The time for the agent to report its own timeout.
const TRANSIT_ALLOWANCE: Duration = Duration::from_secs(2);
/// Maximum size of a plan's state and cooldown key, which are replicated.
const MAX_STATE_BYTES: usize = 4_096;

type StepResult = Result<StepOutput, ActionError>;

impl Hub {
    /// Performs a step of the entry `action` in an agent's own file. Returns at most 2 s after `timeout`.
    ///
    /// # Errors
    ///
    /// [`ActionError::Failed`] if the agent is not connected or reports a failure, and [`ActionError::Unknown`] if its
    /// response is lost.
    pub async fn perform_action(
        &self,
        agent: &str,
        action: &str,
        call: &Call,
        step: &Step,
        timeout: Duration,
    ) -> Result<StepOutput, ActionError> {
        let node = holder(self, agent).ok_or_else(|| not_sent(agent, RequestError::Offline))?;
        let (name, call, step) = (action.to_owned(), call.clone(), step.clone());
        let request = Box::new(ActionRequest { name, call, step, timeout: Millis::of(timeout) });
        let (routed, limit) = ((agent.to_owned(), request), timeout + TRANSIT_ALLOWANCE);
        if node == self.shards.node_id() {
            return deliver(self.clone(), routed, Instant::now() + limit).await;
        }
        let _permit =
            self.permits.reserve_call(node).ok_or_else(|| not_sent(agent, RequestError::Busy))?;
        match CALL.call(&self.shards, node, &routed, limit).await {
            Ok(result) => result,
            Err(PeerCallError::Unknown(_)) => Err(lost(agent)),
            Err(PeerCallError::NotSent(_) | PeerCallError::Unsupported(_)) => {
                Err(not_sent(agent, RequestError::Offline))
            }
        }
    }
}

pub(crate) fn register_call(hub: &Hub) {
    CALL.register(&hub.shards, hub.clone(), |hub, routed, deadline| async move {
        Ok(deliver(hub, routed, deadline).await)
    });
}

async fn deliver(
    hub: Hub,
    (agent, request): (String, Box<ActionRequest>),
    deadline: Instant,
) -> StepResult {
    let session = hub.session(&agent).ok_or_else(|| not_sent(&agent, RequestError::Offline))?;
    let wants_plan = request.step == Step::Prepare;
    let expires_at = hub.shards.now().plus(Millis::of(deadline - Instant::now()));
    match session.request(Request::Action(request, expires_at), deadline).await {
        Ok(Response::Action(result)) if is_valid(&result, wants_plan) => sanitize(result),
        Ok(other) => Err(ActionError::Unknown(explain(&agent, Ok(other)))),
        Err(RequestError::Busy) => Err(not_sent(&agent, RequestError::Busy)),
        Err(_) => Err(lost(&agent)),
    }
}

fn not_sent(agent: &str, error: RequestError) -> ActionError {
    ActionError::Failed(explain(agent, Err(error)))
}

fn lost(agent: &str) -> ActionError {
    ActionError::Unknown(format!("no response from agent {agent}; its log shows if the action ran"))
}

fn is_valid(result: &StepResult, wants_plan: bool) -> bool {
    match result {
        Ok(StepOutput::Plan(Plan { state, cooldown_key, .. })) => {
            let bytes = state.to_string().len() + cooldown_key.as_ref().map_or(0, String::len);
            wants_plan && bytes <= MAX_STATE_BYTES
        }
        Ok(StepOutput::Text(_)) => !wants_plan,
        Err(_) => true,
    }
}

/// Bounds the text, and removes the control characters that a terminal would interpret.
fn sanitize(result: StepResult) -> StepResult {
    let mut result = truncated(result);
    match &mut result {
        Ok(StepOutput::Plan(plan)) => plan.summary = plan.summary.replace(char::is_control, " "),
        Ok(StepOutput::Text(text))
        | Err(
            ActionError::Failed(text) | ActionError::Unknown(text) | ActionError::NotSent(text),
        ) => {
            text.retain(|c| !c.is_control() || matches!(c, '\n' | '\t'));
        }
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_response_is_bounded_and_fits_its_step() {
        let plan = |bytes| {
            Ok(StepOutput::Plan(Plan { state: "x".repeat(bytes).into(), ..Plan::default() }))
        };
        assert!(is_valid(&plan(1), true) && !is_valid(&plan(1), false));
        assert!(!is_valid(&plan(MAX_STATE_BYTES), true));
        let text =
            sanitize(Err(ActionError::Failed("é\x1b\n".repeat(1 << 16)))).unwrap_err().to_string();
        assert!(text.starts_with("é\né") && text.len() <= kit::action::MAX_OUTPUT_BYTES);
    }
}
