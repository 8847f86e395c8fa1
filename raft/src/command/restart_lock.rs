//! Commands of the restart lock, which determines which node may be down for a restart.

use model::{NodeId, WallTime};
use serde::{Deserialize, Serialize};

/// One run of a node, identified by the time at which it opened its store.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRun {
    /// The node.
    pub node: NodeId,
    /// The start time, by the node's own clock.
    pub since: WallTime,
}

/// A change of the restart lock in `meta`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum RestartLockChange {
    /// Requests the lock, or renews the request.
    Wait(NodeRun),
    /// Grants the lock to a waiting node, or again to its holder.
    Grant(NodeRun),
    /// Releases the lock or withdraws the request.
    Release(NodeId),
}
