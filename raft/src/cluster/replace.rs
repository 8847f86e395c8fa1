//! Replaces a node that has lost its disk: it is removed, and the next node with its certificate may join.
//!
//! Invariant: a node is not replaced while it responds or while a group needs it for its quorum.

use std::time::Duration;

use model::NodeId;

use super::{
    ClusterManager,
    node_rpc::{NODE, NodeRequest},
};
use crate::{
    base::{error::ProposeError, name::GroupName},
    command::{AuditRecord, AuditedAction, Rejection},
    group::peer::{Call, PeerError, Priority, encode},
    groups::propose::require_audit_rules,
};

/// Time after which a node counts as unreachable.
const PING_TIMEOUT: Duration = Duration::from_secs(2);

impl ClusterManager {
    /// Removes a lost node and allows its replacement to join, in one entry.
    pub(crate) async fn replace_lost(
        &self,
        node: NodeId,
        by: Option<AuditRecord>,
    ) -> Result<Result<(), Rejection>, ProposeError> {
        let meta = self.groups.meta();
        require_audit_rules(meta)?;
        // Read before the safety checks, so that one of two concurrent removals is rejected.
        let left = self.removed_node_count();
        if self.is_reachable(node).await {
            return Ok(Err(Rejection::NodeAlive(node)));
        }
        if let Some(group) = self.groups_needing(node).await?.first() {
            return Ok(Err(Rejection::NodeNeeded(node, GroupName(*group).to_string())));
        }
        let replacing = AuditedAction::ReplaceNode { node, left };
        self.change_node(self.groups.command_for(meta, replacing, by)?).await
    }

    /// Returns true if the node responds at all, even with an error because it is starting or its disk is stalled.
    pub(crate) async fn is_reachable(&self, node: NodeId) -> bool {
        if node == self.groups.node_id() {
            return true;
        }
        let body = encode(&NodeRequest::Report, 0);
        let call =
            Call { group: NODE, body, deadline: PING_TIMEOUT, priority: Priority::Immediate };
        matches!(self.transport.call(node, call).await, Ok(_) | Err(PeerError::Rejected { .. }))
    }
}
