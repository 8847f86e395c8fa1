//! Actions and their runs.

use model::WallTime;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The configured actions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ActionList)]
pub struct ActionListView {
    /// The stop that is in effect; null if actions may run.
    #[schema(required)]
    pub stopped: Option<ActionStopView>,
    /// The actions, in the order of the configuration.
    pub items: Vec<ActionView>,
}

/// A stop of all actions.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ActionStop)]
pub struct ActionStopView {
    /// The person who stopped them.
    pub by: String,
    /// The time of the stop.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// The stated reason.
    pub comment: String,
}

/// A configured action.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Action)]
pub struct ActionView {
    /// Name of the action.
    pub name: String,
    /// Its description, which may be empty.
    pub description: String,
    /// `webhook`, `command`, `agent`, `kubernetes`, `docker` or `ec2`.
    pub kind: String,
    /// `dry_run`, `approve` or `auto`.
    pub mode: String,
    /// Its trigger as text, such as `when critical` or `on request`.
    pub trigger: String,
    /// False if it runs without a resource, for example to create one.
    pub needs_target: bool,
    /// True if it applies the recommended CPU and memory of its target.
    #[serde(default)]
    #[schema(required)]
    pub applies_recommendation: bool,
    /// Number of resources that it selects, among those that the caller can see.
    pub targets: usize,
    /// Minimum time between two calls on one target, such as `30m`.
    pub cooldown: String,
    /// Maximum number of calls in any hour.
    pub max_per_hour: usize,
}

/// A list of runs.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ActionRunList)]
pub struct ActionRunListView {
    /// The runs.
    pub items: Vec<ActionRunView>,
}

/// One action on one target.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ActionRun)]
pub struct ActionRunView {
    /// Number of the run.
    pub id: u64,
    /// Name of the action.
    pub action: String,
    /// Id of the target, if there is one.
    #[schema(required)]
    pub resource: Option<String>,
    /// `preparing`, `awaiting_approval`, `queued`, `running` or `verifying`; finally `succeeded`, `failed`, `unknown`,
    /// `dry_run`, `rejected`, `expired` or `cancelled`.
    pub state: String,
    /// True if the state is final.
    pub finished: bool,
    /// `manual`, `alert` or `schedule`.
    pub trigger: String,
    /// The person, alert or schedule that started it.
    pub requested_by: String,
    /// Time of the request.
    #[schema(value_type = String, format = DateTime)]
    pub requested_at: WallTime,
    /// The requester's comment.
    pub comment: String,
    /// The exact change, once it is prepared.
    #[schema(required)]
    pub plan: Option<String>,
    /// The approver.
    #[schema(required)]
    pub approved_by: Option<String>,
    /// Time by which it must be approved; null unless it awaits approval.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub expires_at: Option<WallTime>,
    /// Time at which the call began.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub started_at: Option<WallTime>,
    /// Time at which it reached its final state.
    #[schema(required, value_type = Option<String>, format = DateTime)]
    pub finished_at: Option<WallTime>,
    /// The reason for its state.
    pub detail: String,
    /// The output or the error of the call, at most 16 KiB.
    pub output: String,
    /// The incident in whose timeline it appears.
    #[schema(required)]
    pub incident: Option<u64>,
}

/// A decision about a run, or about all actions.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = ActionDecision)]
#[serde(deny_unknown_fields)]
pub struct ActionDecisionView {
    /// The reason.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub comment: Option<String>,
    /// The person's name. Ignored if authentication is enabled.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
}

/// A request to run an action. Without `resources` and `selector`, there is no target.
#[derive(Debug, Deserialize, ToSchema)]
#[schema(as = ActionRequest)]
#[serde(deny_unknown_fields)]
pub struct ActionRequestView {
    /// Ids of the targets.
    #[schema(max_items = 100)]
    pub resources: Option<Vec<String>>,
    /// Selects the targets by label, among the action's resources.
    pub selector: Option<String>,
    /// If true, only records the plans.
    pub dry_run: Option<bool>,
    /// The reason for the request.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub comment: Option<String>,
    /// The requester's name. Ignored if authentication is enabled.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
}
