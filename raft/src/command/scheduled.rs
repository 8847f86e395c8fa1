//! Commands for jobs and recurring maintenance. They carry the times that a node has computed from a schedule.

use model::{
    Generation, Outcome, ResourceId, WallTime,
    heartbeat::{Job, Moment},
    maintenance::{Maintenance, Recurrence},
};
use serde::{Deserialize, Serialize};

/// An event of the job behind a push check.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum JobEvent {
    /// A run has started.
    Started,
    /// A run has finished. Unlike [`super::Push`], it is timestamped by the shard, so concurrent reports never conflict.
    Finished(Outcome),
    /// A run has missed its deadline. Ignored if the declaration or the job has changed since the leader read them.
    Missed {
        /// The declaration that the leader read.
        generation: Generation,
        /// The state that the leader read.
        job: Box<Job>,
        /// The time at which the run was due.
        due: Moment,
        /// The explanation for users.
        reason: String,
    },
    /// The ping URL is replaced.
    KeyRotated,
    /// A ping that a node could not commit when it arrived. Ignored if the job has reported since. Requires
    /// [`model::fault::FAULT_RULES`].
    Late {
        /// The time at which the node received it.
        at: WallTime,
        /// The outcome of the run, or `None` for its start.
        outcome: Option<Outcome>,
    },
}

impl JobEvent {
    /// Returns the command that records this event.
    #[must_use]
    pub fn into_command(self, resource: ResourceId) -> super::Command {
        super::Command::Job { resource, event: Box::new(self) }
    }
}

/// A recurring maintenance window.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecurringWindow {
    /// The current or next occurrence.
    pub window: Maintenance,
    /// The rule for later occurrences.
    pub recurrence: Recurrence,
}
