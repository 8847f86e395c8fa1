//! Error types, with variants grouped by what the caller should do next.

use std::{io, path::PathBuf};

use model::{NodeId, ShardId};
use serde::{Deserialize, Serialize};

use crate::base::name::GroupName;

/// Failure of a proposal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum ProposeError {
    /// This node is not the leader: send the proposal to the leader.
    #[error("shard {shard} is led by {}", .leader.map_or_else(|| "no known node".to_owned(), |n| format!("node {n}")))]
    NotLeader {
        /// The shard.
        shard: ShardId,
        /// Its leader, if known.
        leader: Option<NodeId>,
    },
    /// The command may have been applied: read the state, or retry with the same request id.
    #[error("outcome unknown on shard {0}; it is safe to retry with the same idempotency key")]
    Unknown(ShardId),
    /// Not applied: retry later.
    #[error("shard {0} is overloaded")]
    Overloaded(ShardId),
    /// Not applied: the disk is full. Retry once space has been freed.
    #[error(
        "the disk is full: the file system of {} has {} left and {} are reserved; free space there, or move the \
         data directory to a larger one",
        .path.display(), mib(*.free), mib(*.reserve)
    )]
    DiskFull {
        /// The data directory.
        path: PathBuf,
        /// Free space in bytes.
        free: u64,
        /// Reserved space in bytes.
        reserve: u64,
    },
    /// The node is stopping.
    #[error("shard {0} is stopping")]
    Stopping(ShardId),
    /// Not applied: retry once all nodes run this version.
    #[error(
        "a node of the cluster runs an older version, which does not support this request; upgrade all nodes first"
    )]
    OlderNodes(ShardId),
}

impl ProposeError {
    /// Returns true if a retry can succeed without an operator's help.
    #[must_use]
    pub fn is_transient(&self) -> bool {
        matches!(self, Self::NotLeader { .. } | Self::Unknown(_) | Self::Overloaded(_))
    }
}

/// Failure of a read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// These shards did not respond. The CLI matches on the text of this message.
    #[error("shards {} do not answer", list(.0))]
    Unavailable(Vec<ShardId>),
    /// The position is older than the retained changes: list again (SEMANTICS 13).
    #[error("the cursor is older than the retained changes; list again and watch from there")]
    Gone,
    /// The cursor belongs to another cluster, or to another incarnation of this one.
    #[error("the cursor belongs to another cluster")]
    ForeignCursor,
    /// A stored record is damaged; it is not served.
    #[error("stored record is damaged: {0}")]
    Corrupt(String),
}

fn list(shards: &[ShardId]) -> String {
    shards.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")
}

fn mib(bytes: u64) -> String {
    format!("{} MiB", bytes >> 20)
}

/// Failure to open a data directory. Each message names the remedy.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process holds the directory's lock.
    #[error("{0} is in use by another process; stop it, or choose another data_dir")]
    InUse(PathBuf),
    /// The directory cannot be read or written.
    #[error(
        "cannot use {path}: {source}; check that the directory exists, is writable and has space"
    )]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// There is not enough disk space to open the store.
    #[error(
        "the file system of {} has {} left, but opening the store needs {}; free space there, or move the data \
         directory to a larger one",
        .path.display(), mib(*.free), mib(*.needed)
    )]
    DiskFull {
        /// The data directory.
        path: PathBuf,
        /// Free space in bytes.
        free: u64,
        /// Required space in bytes.
        needed: u64,
    },
    /// The directory was written by a newer version.
    #[error(
        "{path} has format {found}, this version reads up to {known}; run the version that wrote it, or a newer one"
    )]
    NewerFormat {
        /// The data directory.
        path: PathBuf,
        /// Its format.
        found: u32,
        /// The newest format that this version supports.
        known: u32,
    },
    /// The directory belongs to another cluster.
    #[error(
        "{path} belongs to cluster {found:?}, but cluster.name is {expected:?}; choose another data_dir or \
         correct cluster.name"
    )]
    ForeignCluster {
        /// The data directory.
        path: PathBuf,
        /// The stored cluster name.
        found: String,
        /// The configured cluster name.
        expected: String,
    },
    /// The directory belongs to another node.
    #[error("{path} belongs to {found}, this is {expected}; choose another data_dir")]
    ForeignNode {
        /// The data directory.
        path: PathBuf,
        /// The stored node and cluster.
        found: String,
        /// The expected node and cluster.
        expected: String,
    },
    /// The configured number of shards differs from the number fixed at bootstrap.
    #[error(
        "{path} was created with {found} shards, but cluster.shards is {expected}; set cluster.shards to {found}"
    )]
    ShardCount {
        /// The data directory.
        path: PathBuf,
        /// The stored number of shards.
        found: u32,
        /// The configured number of shards.
        expected: u32,
    },
    /// A group's log ends before the last synced entry (SEMANTICS 26).
    #[error(
        "{} has lost acknowledged entries: its log ends at {found}, but {synced} was synced; restore the disk. \
         In a multi-node cluster, replace this node (run bellwether cluster replace NODE against another node) \
         and start it with an empty data_dir, so that it joins as a new node. A single node can start once with \
         --accept-data-loss to continue without the entries",
        GroupName::from(.group)
    )]
    LogWentBackwards {
        /// The group.
        group: u64,
        /// The last index of its log.
        found: u64,
        /// The last synced index.
        synced: u64,
    },
    /// `--accept-data-loss` was given on a node that is not the only voter.
    #[error(
        "--accept-data-loss is only for a single-node cluster, but node {other} is a voter besides this node \
         ({node}); replace this node (run bellwether cluster replace NODE against another node) and start it \
         with an empty data_dir, so that it joins as a new node"
    )]
    NotSoleVoter {
        /// This node.
        node: NodeId,
        /// Another voter.
        other: NodeId,
    },
    /// The directory belongs to a cluster member, but its store is missing.
    #[error(
        "{0} is missing, and with it this node's votes and acknowledged entries; replace this node (run \
         bellwether cluster replace NODE against another node) and start it with an empty data_dir, so that it \
         joins as a new node"
    )]
    StoreLost(PathBuf),
    /// The store exists, but the identity file `CLUSTER` does not.
    #[error(
        "{0} exists, but the file CLUSTER next to it is missing: a restore was interrupted, or the file was \
         lost; empty the data_dir and restore the backup again (bellwether backup restore)"
    )]
    IdentityMissing(PathBuf),
    /// A record is damaged.
    #[error(
        "stored record is damaged: {0}; restore the data directory from a copy, or move it away to start afresh"
    )]
    Corrupt(String),
    /// Consensus did not start.
    #[error("{} did not start: {detail}", GroupName::from(.group))]
    Consensus {
        /// The group.
        group: u64,
        /// The error from openraft.
        detail: String,
    },
}
