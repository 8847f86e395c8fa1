//! Requests that any node sends to the leader of `meta`.

use alerts::Obstacle;
use kit::action::{ActionError, StepOutput};
use model::{ResourceId, WallTime};
use serde::{Deserialize, Serialize};

/// Maximum number of targets of one request or one scheduled time.
pub const MAX_TARGETS: usize = 100;

/// A change that only the leader may make.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum Request {
    /// Starts a run for each target, or for none if any is rejected.
    Run(RunRequest),
    /// Approves a run.
    Approve(u64, Author),
    /// Rejects a run whose call has not begun.
    Reject(u64, Author),
    /// Cancels the runs whose calls have not begun, and rejects new ones.
    Stop(Author),
    /// Allows runs again, and resets the counts of failures.
    Resume,
    /// Reports the result of a call. The sender may no longer be the leader.
    Executed(u64, Result<StepOutput, ActionError>),
}

/// The person who makes a request.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Author {
    /// The person's name.
    pub name: String,
    /// An id that survives a change of name or of sign-in method; `None` without authentication.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
    /// The stated reason.
    pub comment: String,
}

/// See [`Request::Run`].
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RunRequest {
    /// The name of the action.
    pub action: String,
    /// The distinct targets, at most [`MAX_TARGETS`].
    pub resources: Vec<ResourceId>,
    /// If true, only records the plans, whatever the action's mode.
    pub is_dry_run: bool,
    /// The requester.
    pub author: Author,
    /// A request with the key of a retained run returns that run.
    pub idempotency_key: Option<String>,
}

/// The record of a stop of all actions.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Stop {
    /// The person who stopped them.
    pub author: Author,
    /// The time of the stop.
    pub at: WallTime,
}

/// The error of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum RequestError {
    /// The action, the resource or the run does not exist.
    #[error("{0}")]
    NotFound(String),
    /// A limit or the current state forbids the request.
    #[error("{0}")]
    Rejected(String),
    /// A guard or a limit prevents a requested run.
    #[error("cannot run {subject}: {obstacle}; nothing was started")]
    Blocked {
        /// The action and the target.
        subject: String,
        /// The reason.
        obstacle: Obstacle,
    },
    /// The run to decide on has already been rejected or cancelled.
    #[error("the state of run {id} is `{state}`: {obstacle}")]
    NotRun {
        /// The number of the run.
        id: u64,
        /// The name of its state.
        state: String,
        /// The reason for that state.
        obstacle: Obstacle,
    },
    /// The leader did not confirm the request, which may still take effect.
    #[error("{0}")]
    Unavailable(String),
}

impl RequestError {
    /// Returns the error as a node of version 0.4.0 can decode it.
    pub(crate) fn without_obstacle(self) -> Self {
        match self {
            Self::Blocked { .. } | Self::NotRun { .. } => Self::Rejected(self.to_string()),
            Self::NotFound(_) | Self::Rejected(_) | Self::Unavailable(_) => self,
        }
    }

    /// The error for a run that does not exist.
    #[must_use]
    pub fn no_run(id: u64) -> Self {
        Self::NotFound(format!("there is no run {id}; see `bellwether action history`"))
    }

    /// The error for an action that is not configured.
    #[must_use]
    pub fn no_action(name: &str) -> Self {
        Self::NotFound(format!("there is no action `{name}`; see `bellwether action list`"))
    }
}
