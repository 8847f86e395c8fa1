//! RPCs between the replicas of a group.
//!
//! A [`PeerTransport`] carries opaque requests and responses. [`message`] defines their content, [`network`] adapts
//! openraft to the transport on the calling side, and [`forward`] sends leader-only operations to the leader. [`serve`]
//! handles the requests that pass validation.
//!
//! Invariants:
//! - every call is bounded in size and time;
//! - an undecodable request changes nothing and gets an error response;
//! - a node can vote, lead or transfer leadership only under the id that the transport reports for it.

mod authorize;
mod bounds;
mod contact;
mod forward;
mod message;
mod network;
mod serve;
mod snapshot;
mod snapshot_receiver;
mod standalone;
#[cfg(test)]
mod tests;
mod validate;

use std::{fmt, time::Duration};

use futures_util::future::BoxFuture;
use model::NodeId;

pub(crate) use bounds::RejectionLog;
pub(crate) use contact::LeaderContact;
pub(crate) use message::{decode, encode};
pub(crate) use network::Peers;
pub use snapshot::MAX_CALL_TIMEOUT;
pub(crate) use snapshot::{ChunkLocks, OutgoingSnapshots};
pub(crate) use snapshot_receiver::{SnapshotMemory, SnapshotReceiver};
pub use standalone::StandaloneTransport;

/// Maximum size of a request or response. A transport must support it and may reject larger ones. The largest message
/// is an entry with a complete 64 MiB configuration.
pub const MAX_CALL_BYTES: usize = 72 << 20;

/// A request to a node.
#[derive(Debug, Clone)]
pub struct Call {
    /// The addressed group.
    pub group: u64,
    /// The request, in this crate's encoding.
    pub body: Vec<u8>,
    /// The timeout.
    pub deadline: Duration,
    /// The priority.
    pub priority: Priority,
}

/// The priority of a request and its response.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Priority {
    /// Send immediately: a caller is waiting.
    Immediate,
    /// May wait a few milliseconds to share a packet with other groups' messages to the same node.
    Batched,
    /// Yields to all other traffic to the same node. Used for snapshot chunks.
    Bulk,
}

/// Failure of a call.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PeerError {
    /// There is no connection to the node.
    Unreachable {
        /// The node.
        node: NodeId,
        /// The transport's error.
        detail: String,
    },
    /// The call timed out. The node may have executed it.
    TimedOut {
        /// The node.
        node: NodeId,
        /// The timeout.
        deadline: Duration,
    },
    /// The connection was lost before the response. The node may have executed the call.
    Lost {
        /// The node.
        node: NodeId,
    },
    /// The node rejected the call.
    Rejected {
        /// The node.
        node: NodeId,
        /// Its reason.
        detail: String,
    },
}

impl PeerError {
    /// Describes the failure, with the name that `name_of` gives the node.
    pub(crate) fn describe(&self, name_of: impl Fn(NodeId) -> String) -> String {
        match self {
            Self::Unreachable { node, detail } => {
                format!("node {} cannot be reached: {detail}", name_of(*node))
            }
            Self::TimedOut { node, deadline } => {
                format!("node {} did not respond within {deadline:?}", name_of(*node))
            }
            Self::Lost { node } => {
                format!("the connection to node {} was lost before it responded", name_of(*node))
            }
            Self::Rejected { node, detail } => {
                format!("node {} rejected the request: {detail}", name_of(*node))
            }
        }
    }
}

/// For logs: a transport knows only the ids of nodes.
impl fmt::Display for PeerError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe(|node| node.to_string()))
    }
}

/// Carries calls between nodes.
pub trait PeerTransport: Send + Sync + 'static {
    /// Sends a call and waits for the response until its deadline.
    fn call(&self, to: NodeId, call: Call) -> BoxFuture<'static, Result<Vec<u8>, PeerError>>;

    /// False if the connection to a node is known to be closed.
    fn is_connected(&self, _node: NodeId) -> bool {
        true
    }
}
