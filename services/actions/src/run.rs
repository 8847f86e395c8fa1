//! The stored record of a run: one action on one target.

use alerts::{Now, Obstacle, Reader, legacy_text};
use kit::action::{Call, Plan};
use model::{Incarnation, ResourceId, event::ActionUpdate, outcome::sanitize};
use serde::{Deserialize, Serialize};

/// The state of a run. It never returns to an earlier one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum State {
    /// The target is being identified.
    #[default]
    Preparing,
    /// The plan needs another person's approval.
    AwaitingApproval,
    /// An earlier call must finish first.
    Queued,
    /// The intent is stored, and the call may have been made.
    Running,
    /// The call succeeded, and the target has time to recover.
    Verifying,
    /// The call succeeded, and the target recovered if that is verified.
    Succeeded,
    /// The call was impossible or failed, or the target did not recover.
    Failed,
    /// The call may or may not have taken effect.
    Unknown,
    /// The plan was only recorded.
    DryRun,
    /// A limit, a guard or a person prevented the call.
    Rejected,
    /// It was not approved and started in time.
    Expired,
    /// The alert, the target or the action's definition is gone, or actions were stopped.
    Cancelled,
}

impl State {
    /// The names of all states, in the order of their declaration.
    pub const NAMES: [&str; 12] = [
        "preparing",
        "awaiting_approval",
        "queued",
        "running",
        "verifying",
        "succeeded",
        "failed",
        "unknown",
        "dry_run",
        "rejected",
        "expired",
        "cancelled",
    ];

    /// The name in the API and in events.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        Self::NAMES[self as usize]
    }

    /// Returns true if the run is over.
    #[must_use]
    pub fn is_finished(self) -> bool {
        self > Self::Verifying
    }

    /// Returns true if the call is still to be made.
    pub(crate) fn is_pending(self) -> bool {
        self < Self::Running
    }
}

/// The origin of a run.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    /// A person or a program requested it.
    #[default]
    Manual,
    /// An alert, identified by its fingerprint and the time at which it fired.
    Alert(String),
    /// The schedule.
    Schedule,
}

/// A run, stored as JSON.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Run {
    /// Its number, action, requester and target.
    pub call: Call,
    /// Its origin.
    pub cause: Cause,
    /// The requester's comment.
    pub comment: String,
    /// The incident in whose timeline it appears.
    pub incident: Option<u64>,
    /// The current state.
    pub state: State,
    /// The reason for that state.
    pub detail: String,
    /// The reason as data, if a guard or a limit ended the run. Version 0.4.0 does not store this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) obstacle: Option<Obstacle>,
    /// The exact change, once it is prepared.
    pub plan: Option<Plan>,
    /// The approver.
    pub approved_by: Option<String>,
    /// The output or the error of the call.
    pub output: String,
    /// The time of the request.
    pub requested: Now,
    /// The time of the intent. From then on the run counts towards the limits, whatever its outcome.
    pub started: Option<Now>,
    /// The time of the last change of state.
    pub changed: Now,
    /// The time at which the current state times out.
    pub deadline: Now,
    /// The requester's [`crate::Author::person`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) requester: Option<String>,
    pub(crate) is_dry_run: bool,
    pub(crate) idempotency_key: Option<String>,
    /// See [`crate::Action::digest`].
    pub(crate) digest: String,
    pub(crate) cluster_incarnation: u64,
    pub(crate) target_incarnation: Option<Incarnation>,
    /// The node or agent that performs every step; `None` for the leader.
    pub(crate) location: Option<String>,
    /// True if a condition that may pass prevented the call, so that the same alert can trigger another run.
    pub(crate) is_deferred: bool,
    /// True if the target has been unhealthy since the call began. Its next healthy result is then a recovery.
    pub(crate) saw_unhealthy: bool,
    /// True for a failure or an unknown outcome from which the target has not recovered.
    pub(crate) is_open_failure: bool,
    /// The number of updates that are published.
    pub(crate) published: u64,
    /// The later updates. They are stored with the state, so that no failover loses one.
    pub(crate) unpublished: Vec<ActionUpdate>,
}

impl Run {
    /// Returns the id of the target.
    #[must_use]
    pub fn resource(&self) -> Option<&ResourceId> {
        self.call.target.as_ref().map(|target| &target.id)
    }

    /// Returns the reason for its state, without what is outside the reader's scope.
    #[must_use]
    pub fn detail_for(&self, reader: Reader<'_>) -> String {
        match &self.obstacle {
            Some(obstacle) => sanitize(&obstacle.render(reader)),
            None if self.is_deferred => legacy_text::redact_obstacle(&self.detail, reader),
            None => reader.quote(&self.detail),
        }
    }

    pub(crate) fn summary(&self) -> String {
        self.plan.as_ref().map(|plan| plan.summary.clone()).unwrap_or_default()
    }

    /// Returns the keys under which the cooldown applies: the target, and its workload if the plan names one.
    pub(crate) fn cooldown_keys(&self) -> impl Iterator<Item = &str> {
        let shared = self.plan.as_ref().and_then(|plan| plan.cooldown_key.as_deref());
        [self.resource().map_or("", ResourceId::as_str)].into_iter().chain(shared)
    }

    pub(crate) fn involves_approver(&self) -> bool {
        self.state == State::AwaitingApproval || self.approved_by.is_some()
    }

    /// Returns the action and the target, such as `restart on service:shop`.
    pub(crate) fn subject(&self) -> String {
        let action = &self.call.action;
        self.resource().map_or_else(|| action.clone(), |id| format!("{action} on {id}"))
    }

    pub(crate) fn has_same_subject(&self, other: &Self) -> bool {
        self.call.action == other.call.action && self.resource() == other.resource()
    }

    /// Changes the state and queues its publication. `by` is the person who decided, if it is not the requester.
    pub(crate) fn transition(&mut self, state: State, detail: &str, by: Option<&str>, now: Now) {
        (self.state, self.detail, self.changed) = (state, sanitize(detail), now);
        self.is_open_failure = matches!(state, State::Failed | State::Unknown) && !self.is_dry_run;
        self.unpublished.push(ActionUpdate {
            name: self.call.action.clone(),
            run: self.call.run,
            state: state.as_str().to_owned(),
            resource_id: self.resource().cloned(),
            by: by.unwrap_or(&self.call.requested_by).to_owned(),
            detail: self.detail.clone(),
        });
    }
}
