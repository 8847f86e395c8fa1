//! The mailbox of a shard supervisor.

use model::ResourceId;
use raft::Change;

/// A message to a shard supervisor.
pub(crate) enum ShardMessage {
    /// Starts the resources of the shard. The supervisor sends it to itself, once.
    Begin,
    /// Resources were added, updated or removed.
    Changed(Vec<Change>),
    /// The change feed has a gap: restart from the stored rows.
    Reload,
    /// The backoff of a crashed resource actor has elapsed.
    Restart(ResourceId),
    /// Makes a resource actor crash.
    #[cfg(test)]
    Crash(ResourceId),
}
