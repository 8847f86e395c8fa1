//! The moves of replicas and leaders, as placement reports them to operators.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ShardId;

/// The move of one Raft group, or the count of those that are queued. Displayed as one line.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Move {
    /// The shard; `None` for `meta`, and for [`MoveState::Queued`].
    pub shard: Option<ShardId>,
    /// The progress.
    pub state: MoveState,
    /// The next step and its reason, or the reason why there is none, for users.
    pub description: String,
}

/// The progress of a [`Move`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveState {
    /// A step is being executed.
    Moving,
    /// It waits for a new replica to catch up, which can take arbitrarily long.
    CatchingUp,
    /// It is not possible now.
    Blocked,
    /// Further groups wait for the concurrency limit.
    Queued,
}

impl MoveState {
    /// All states.
    pub const ALL: [Self; 4] = [Self::Moving, Self::CatchingUp, Self::Blocked, Self::Queued];

    /// Returns the name used in documents.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Moving => "moving",
            Self::CatchingUp => "catching_up",
            Self::Blocked => "blocked",
            Self::Queued => "queued",
        }
    }

    /// Returns true if the group has no step that could be executed now.
    #[must_use]
    pub const fn is_blocked(self) -> bool {
        matches!(self, Self::CatchingUp | Self::Blocked)
    }
}

impl Move {
    /// Returns the line without the name of the group.
    #[must_use]
    pub fn summary(&self) -> String {
        // Clients up to version 0.4.0 look for this word.
        let prefix = if self.state.is_blocked() { "blocked: " } else { "" };
        format!("{prefix}{}", self.description)
    }
}

impl fmt::Display for Move {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.state, self.shard) {
            (MoveState::Queued, _) => f.write_str(&self.description),
            (_, None) => write!(f, "meta: {}", self.summary()),
            (_, Some(shard)) => write!(f, "shard {shard}: {}", self.summary()),
        }
    }
}
