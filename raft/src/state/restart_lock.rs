//! The restart lock's holder and queue.
//!
//! Invariant: at most one node holds the lock.

use model::{NodeId, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{command::NodeRun, store::record::Record};

/// The state of the restart lock.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartLock {
    /// The holder.
    pub held: Option<RestartClaim>,
    /// The queue, first in line first. A node appears at most once.
    pub waiting: Vec<RestartClaim>,
}

/// A node's hold on the restart lock, or its request for it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestartClaim {
    /// The run of the node that made the request.
    pub run: NodeRun,
    /// The time of the grant or of the last renewal, in the shard time of `meta`.
    pub since: ShardTime,
    /// The same time by the wall clock, for display.
    pub at: WallTime,
}

impl RestartLock {
    /// Returns true if this run of a node holds the lock.
    pub(crate) fn is_held_by(&self, run: NodeRun) -> bool {
        self.held.is_some_and(|restart_claim| restart_claim.run == run)
    }

    /// Returns true if a node holds the lock or waits for it.
    #[must_use]
    pub fn involves(&self, node: NodeId) -> bool {
        self.held.iter().chain(&self.waiting).any(|restart_claim| restart_claim.run.node == node)
    }
}

impl Record for RestartLock {
    const VERSION: u8 = 1;
}
