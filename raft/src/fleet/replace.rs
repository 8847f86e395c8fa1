//! Replaces a node that has lost its disk: it is removed, and the next node with its certificate may join.
//!
//! Invariant: a node is not replaced while it responds or while a group needs it for its quorum.

use std::time::Duration;

use model::NodeId;

use super::{
    Fleet,
    ask::{NODE, NodeRequest},
};
use crate::{
    base::{error::ProposeError, name::GroupName},
    command::{Asked, Deed, Refusal},
    group::peer::{Call, Haste, PeerError, encode},
    node::propose::knows_all,
};

/// Time after which a node counts as unreachable.
const PATIENCE: Duration = Duration::from_secs(2);

impl Fleet {
    /// Removes a lost node and allows its replacement to join, in one entry.
    pub(crate) async fn replace_lost(
        &self,
        node: NodeId,
        by: Option<Deed>,
    ) -> Result<Result<(), Refusal>, ProposeError> {
        let meta = self.groups.meta();
        knows_all(meta)?;
        // Read before the safety checks, so that one of two concurrent removals is rejected.
        let left = self.nodes_left();
        if self.is_heard(node).await {
            return Ok(Err(Refusal::NodeAnswers(node)));
        }
        if let Some(group) = self.would_lose(node).await?.first() {
            return Ok(Err(Refusal::NodeNeeded(node, GroupName(*group).to_string())));
        }
        let replacing = Asked::ReplaceNode { node, left };
        self.change_node(self.groups.asked(meta, replacing, by)?).await
    }

    /// Returns true if the node responds at all, even with an error because it is starting or its disk is stalled.
    pub(crate) async fn is_heard(&self, node: NodeId) -> bool {
        if node == self.groups.node_id() {
            return true;
        }
        let body = encode(&NodeRequest::Report, 0);
        let call = Call { group: NODE, body, deadline: PATIENCE, haste: Haste::Now };
        matches!(self.transport.call(node, call).await, Ok(_) | Err(PeerError::Refused { .. }))
    }
}
