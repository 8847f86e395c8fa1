//! The interface of an action: an operation that changes something outside Bellwether.
//!
//! Invariant: only [`Executor::execute`] changes anything, and it never retries a request that may have been received.

mod kind;
pub mod lifecycle;
pub mod ownership;
mod resize;

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::BoxFuture;
pub use kind::{ActionContext, ActionKind, DeclaredAction, Operation};
use model::{Resource, ResourceId, ResourceType};
pub use resize::Resize;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Maximum size of the output or error that is stored for one target.
pub const MAX_OUTPUT_BYTES: usize = 16 * 1_024;

/// Performs one configured operation. The caller enforces the timeout by dropping the future.
pub trait Executor: Send + Sync {
    /// Identifies the exact object and, where the API has a dry run, checks the permission. Changes nothing.
    fn prepare<'a>(&'a self, call: &'a Call) -> BoxFuture<'a, Result<Plan, String>>;

    /// Performs the plan and returns its output. Fails if the object is no longer the one that the plan identifies.
    fn execute<'a>(
        &'a self,
        call: &'a Call,
        plan: &'a Plan,
    ) -> BoxFuture<'a, Result<String, ActionError>>;

    /// Returns evidence that an interrupted call took effect, if the target shows any. Changes nothing.
    fn inspect<'a>(&'a self, _call: &'a Call, _plan: &'a Plan) -> BoxFuture<'a, Option<String>> {
        Box::pin(std::future::ready(None))
    }

    /// Returns true if the call goes to another machine, so that it has the same effect from every node.
    fn is_remote(&self) -> bool {
        false
    }
}

/// The purpose of an operation, which determines its targets and whether health is verified afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    /// The target should become healthy, as after a restart.
    Repair,
    /// The target changes, but need not become healthy, as after a stop.
    Change,
    /// A new object is created, so there is no target.
    Create,
}

/// One operation on one target.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Call {
    /// A UUID that is the same in every step and on every leader. It serves as the idempotency key.
    pub id: String,
    /// The id of this Bellwether cluster, with which created objects are labelled.
    pub cluster: String,
    /// The name of the action.
    pub action: String,
    /// The number of the run; 0 until the run is stored.
    pub run: u64,
    /// The user, alert or schedule that started the run.
    pub requested_by: String,
    /// The resource; `None` for [`Effect::Create`].
    pub target: Option<Target>,
    /// The labels of the alert that started the run, if one did.
    pub alert: BTreeMap<String, String>,
    /// The time after which the caller gives up. An executor can stop just before, to return partial output.
    pub timeout: Option<model::Millis>,
    /// The recommended values, if the action applies any. They are fixed when the run is requested.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<Resize>,
}

/// A monitored resource, as it was when the run was requested.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Target {
    /// The resource's id.
    pub id: ResourceId,
    /// The resource's type.
    pub resource_type: ResourceType,
    /// The display name.
    pub name: String,
    /// The namespace.
    pub namespace: Option<String>,
    /// The labels.
    pub labels: BTreeMap<String, String>,
    /// The id of the source that discovered it; `None` if it was declared.
    pub source: Option<String>,
    /// The unique id that the source reported, such as a Kubernetes UID.
    pub object: Option<String>,
    /// The health status.
    pub status: String,
    /// The reason for that status.
    pub reason: String,
}

impl From<&Resource> for Target {
    fn from(resource: &Resource) -> Self {
        let spec = &resource.spec;
        let object = || Some(spec.check.document().get("object")?.as_str()?.to_owned());
        Self {
            id: spec.id.clone(),
            resource_type: spec.resource_type,
            name: spec.name.clone(),
            namespace: spec.namespace.clone(),
            labels: spec
                .labels
                .iter()
                .map(|(key, value)| (key.to_string(), value.to_string()))
                .collect(),
            source: match &resource.identity.owner {
                model::Owner::Source(id) => Some(id.clone()),
                _ => None,
            },
            object: spec.check.feed().and_then(|_| object()),
            status: resource.status().as_str().to_owned(),
            reason: resource.state.health.reason(),
        }
    }
}

/// The exact change that an approver sees, and that is stored before the call.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Plan {
    /// One line, such as `scale Deployment shop/web from 2 to 3 replicas`.
    pub summary: String,
    /// The key of the cooldown, if it is not the target: the pods of a workload share one.
    pub cooldown_key: Option<String>,
    /// The executor's own record of the object's identity and state. Small, and without secrets.
    pub state: Value,
}

/// The reason why a call did not succeed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ActionError {
    /// The call is impossible, or the target reported a failure.
    #[error("{0}")]
    Failed(String),
    /// The request may have been performed, but no response arrived.
    #[error("{0}")]
    Unknown(String),
    /// No connection could be opened, so another node may make the call.
    #[error("{0}")]
    NotSent(String),
}

impl ActionError {
    /// Returns the error of a call that is not tried elsewhere. Version 0.3.0 cannot decode [`Self::NotSent`].
    #[must_use]
    pub fn into_final(self) -> Self {
        match self {
            Self::NotSent(reason) => Self::Failed(reason),
            other => other,
        }
    }
}

/// A method of [`Executor`] as a message, so that another node or an agent can perform it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Step {
    /// See [`Executor::prepare`].
    Prepare,
    /// See [`Executor::execute`].
    Execute(Plan),
    /// See [`Executor::inspect`].
    Inspect(Plan),
}

/// The result of a [`Step`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum StepOutput {
    /// The result of [`Step::Prepare`].
    Plan(Plan),
    /// The output or the evidence.
    Text(String),
}

impl Step {
    /// Performs the step within `timeout`, and truncates its output.
    ///
    /// # Errors
    ///
    /// The step failed or timed out, or an inspection found no evidence.
    pub async fn perform(
        &self,
        executor: &dyn Executor,
        call: &Call,
        timeout: Duration,
    ) -> Result<StepOutput, ActionError> {
        let work = async {
            match self {
                Self::Prepare => {
                    let mut plan = executor.prepare(call).await.map_err(ActionError::Failed)?;
                    plan.summary.push_str(&call.summary_of_changes());
                    Ok(StepOutput::Plan(plan))
                }
                Self::Execute(plan) => executor.execute(call, plan).await.map(StepOutput::Text),
                Self::Inspect(plan) => {
                    let evidence = executor.inspect(call, plan).await.map(StepOutput::Text);
                    evidence.ok_or_else(|| {
                        ActionError::Unknown("the target shows no evidence".to_owned())
                    })
                }
            }
        };
        let timed_out =
            || format!("no result within the timeout of {}", model::Millis::of(timeout));
        let result = tokio::time::timeout(timeout, work).await;
        truncated(result.unwrap_or_else(|_| Err(ActionError::Unknown(timed_out()))))
    }
}

/// Limits the text of a result to [`MAX_OUTPUT_BYTES`]. Retains its start and its end, where errors usually are.
///
/// # Errors
///
/// The error of `result`.
pub fn truncated(mut result: Result<StepOutput, ActionError>) -> Result<StepOutput, ActionError> {
    const MARK: &str = "\n[output truncated]\n";
    const HALF: usize = (MAX_OUTPUT_BYTES - MARK.len()) / 2;
    let (Ok(StepOutput::Text(text) | StepOutput::Plan(Plan { summary: text, .. }))
    | Err(ActionError::Failed(text) | ActionError::Unknown(text) | ActionError::NotSent(text))) =
        &mut result;
    if text.len() > MAX_OUTPUT_BYTES {
        let middle = text.floor_char_boundary(HALF)..text.ceil_char_boundary(text.len() - HALF);
        text.replace_range(middle, MARK);
    }
    result
}
