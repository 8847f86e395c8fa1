//! The updates that a discovery source writes to the shards, including shards led by other nodes (SEMANTICS 20).

use std::sync::Arc;

use model::{ResourceId, ResourceSpec, observation::SourceObservation};
use serde::{Deserialize, Serialize};

/// One batch from a source for one shard. The source sends the next batch only after the reply to this one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SourceBatch {
    /// The source.
    pub source: ResourceId,
    /// The epoch of the source's run. Batches from older epochs are rejected.
    pub epoch: u64,
    /// The batch's sequence number within this epoch and shard. Batch 0 opens the epoch and has no updates.
    pub number: u64,
    /// The differences from the shard's current state.
    pub updates: Vec<SourceUpdate>,
    /// The status of each feed. A feed that is not listed has no status yet.
    pub feeds: Vec<FeedStatus>,
}

/// A source's update for one resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum SourceUpdate {
    /// A new or changed resource, with its observed state. The log and the row share the declaration.
    Declared(Arc<ResourceSpec>, SourceObservation),
    /// The observed state of an existing resource.
    Seen(ResourceId, SourceObservation),
    /// The resource no longer exists.
    Gone(ResourceId),
    /// A new or changed resource whose health comes from its own check.
    Checked(Box<ResourceSpec>),
}

impl SourceUpdate {
    /// Returns the encoded size in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        super::serialized_size(self)
    }
}

/// The status of a feed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedStatus {
    /// The feed's name.
    pub feed: String,
    /// The reason why the feed is failing, or `None` if it observes all its resources.
    pub error: Option<String>,
}
