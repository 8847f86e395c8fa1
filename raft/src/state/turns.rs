//! The restart lock's holder and queue.
//!
//! Invariant: at most one node holds the lock.

use model::{NodeId, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{command::NodeRun, store::record::Record};

/// The state of the restart lock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turns {
    /// The holder.
    pub held: Option<Turn>,
    /// The queue, first in line first. A node appears at most once.
    pub waiting: Vec<Turn>,
}

/// A node's hold on the restart lock, or its request for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Turn {
    /// The run of the node that made the request.
    pub run: NodeRun,
    /// The time of the grant or of the last renewal, in the shard time of `meta`.
    pub since: ShardTime,
    /// The same time by the wall clock, for display.
    pub at: WallTime,
}

impl Turns {
    /// Returns true if this run of a node holds the lock.
    pub(crate) fn has(&self, run: NodeRun) -> bool {
        self.held.is_some_and(|turn| turn.run == run)
    }

    /// Returns true if a node holds the lock or waits for it.
    #[must_use]
    pub fn names(&self, node: NodeId) -> bool {
        self.held.iter().chain(&self.waiting).any(|turn| turn.run.node == node)
    }
}

impl Record for Turns {
    const VERSION: u8 = 1;
}
