//! Replies to commands.

use model::{
    Generation, NodeId, Owner, Resource, ResourceId, Revision,
    delivery::{SinkCursor, StaleSession},
};
use serde::{Deserialize, Serialize};

/// The reply to one command.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Reply {
    /// Success, without a result.
    Done,
    /// A resource was declared.
    Declared {
        /// The effect of the declaration.
        outcome: DeclareOutcome,
        /// The resulting row.
        resource: Box<Resource>,
    },
    /// A resource was removed.
    Removed {
        /// The revision of the removal.
        revision: Revision,
    },
    /// The outcome of each report, in order.
    Observed(Vec<ReportReply>),
    /// A push was accepted.
    Pushed {
        /// The revision of the push.
        revision: Revision,
    },
    /// A version, epoch or time, depending on the command.
    Version(u64),
    /// The command was rejected and changed nothing.
    Rejected(Rejection),
    /// The id assigned to a node.
    Node(NodeId),
    /// A sink's cursor after the change.
    Sink(SinkCursor<String>),
    /// A source's batch was applied.
    Fed {
        /// The revision of the batch.
        revision: Revision,
        /// Ids that were skipped because they have another owner.
        skipped: Vec<ResourceId>,
    },
}

/// The effect of a declaration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum DeclareOutcome {
    /// The resource is new.
    Created,
    /// The resource existed with a different spec.
    Replaced,
    /// The resource already had this spec.
    Unchanged,
}

/// The outcome of one report.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReportReply {
    /// The slot was recorded.
    Accepted,
    /// The report came too late: its slot, generation or resource no longer exists.
    Stale(String),
}

/// The reason why a command was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Rejection {
    /// The resource has another owner.
    #[error("the resource is managed by {0}")]
    OwnedBy(Owner),
    /// The precondition failed. Contains the current generation.
    #[error("precondition failed: the generation is {}", .0.map_or_else(|| "none".to_owned(), |g| g.to_string()))]
    Precondition(Option<Generation>),
    /// There is no such resource.
    #[error("there is no such resource")]
    NotFound,
    /// The resource's check is not `push`.
    #[error("the resource is probed; only resources with a push check accept observations")]
    NotPush,
    /// The push is not newer than the last one.
    #[error("observed_at must be later than that of the last accepted report, {0}")]
    Older(model::WallTime),
    /// The push is too far ahead of the clock.
    #[error("observed_at is more than 5 minutes ahead of {0}")]
    Ahead(model::WallTime),
    /// The compare-and-set failed. Contains the current version.
    #[error("the document is at version {0}")]
    Version(u64),
    /// Parts of the version are missing; stage them again.
    #[error("configuration version {0} is not staged completely")]
    NotStaged(u64),
    /// The command is not valid for this group, or the group is not bootstrapped yet.
    #[error("the group does not accept this command")]
    WrongGroup,
    /// A limit of the group is reached.
    #[error("{0}")]
    LimitReached(String),
    /// Another member has this name.
    #[error("node {1} is named {0} already; give this one another node.name")]
    NodeNameTaken(String, NodeId),
    /// A node with another name has joined with this join key.
    #[error("node {0} ({1}) has joined with a copy of this data_dir; empty it")]
    JoinKeyReused(NodeId, String),
    /// Another node was removed after the safety check.
    #[error("another node was removed at the same time; check bellwether cluster status and retry")]
    NodesChanged,
    /// There is no such node.
    #[error("there is no node {0} in this cluster")]
    NoSuchNode(NodeId),
    /// The node was removed, and ids are never reused.
    #[error(
        "node {0} was removed from the cluster; to add it back as a new node, run bellwether cluster allow {0} \
         against another node and start it with an empty data_dir"
    )]
    NodeRemoved(NodeId),
    /// A newer publisher session of the sink has started.
    #[error("{0}")]
    SinkOutdated(StaleSession),
    /// The idempotency key was used for a different request.
    #[error("the Idempotency-Key was used for another request within the last 10 minutes")]
    KeyReused,
    /// The certificate belongs to a removed node.
    #[error(
        "its certificate belongs to node {0} ({1}), which was removed from the cluster; to allow it to rejoin, \
         run bellwether cluster allow {1} against a member"
    )]
    NodeBanned(NodeId, String),
    /// Only a removed node needs permission to rejoin.
    #[error("node {0} was not removed from the cluster")]
    NodeNotRemoved(NodeId),
    /// A newer run of the source has started in this shard, or this run has not started yet.
    #[error("the source was restarted on another node")]
    SourceReplaced,
    /// The resource is outside the caller's scope.
    #[error("your permissions are limited to resources that match {0}")]
    OutOfScope(String),
    /// The node cannot be replaced, because it still responds.
    #[error("node {0} still responds; stop it first")]
    NodeAlive(NodeId),
    /// The node cannot be replaced, because a group would lose its quorum.
    #[error(
        "without node {0}, {1} would have no majority; start the nodes that are down, or add one"
    )]
    NodeNeeded(NodeId, String),
}
