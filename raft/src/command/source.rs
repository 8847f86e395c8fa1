//! What a source writes into the shards, which it does not lead (SEMANTICS 20).

use model::{ResourceId, ResourceSpec, sighting::Sighting};
use serde::{Deserialize, Serialize};

/// One batch of a source for one shard. It has the next one sent only once this one is answered.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Feeding {
    /// The source.
    pub source: ResourceId,
    /// Which start of it; what a former one still sends is refused.
    pub epoch: u64,
    /// Its place among the batches of this start for this shard. The one with 0 begins, and finds nothing.
    pub number: u64,
    /// What is otherwise than the shard has it.
    pub findings: Vec<Finding>,
    /// What each of its feeds sees. One that is not named has nothing to say yet.
    pub feeds: Vec<FeedSight>,
}

/// What a source has found of a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Finding {
    /// It is new, or declared otherwise, and looks so.
    Declared(Box<ResourceSpec>, Sighting),
    /// It looks so.
    Seen(ResourceId, Sighting),
    /// It is gone.
    Gone(ResourceId),
    /// It is new, or declared otherwise, and a check of its own says how it is.
    Checked(Box<ResourceSpec>),
}

impl Finding {
    /// How many bytes it takes in the log.
    #[must_use]
    pub fn size(&self) -> usize {
        super::serialized_size(self)
    }
}

/// Whether a feed sees its resources.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FeedSight {
    /// Its name.
    pub feed: String,
    /// Why it sees nothing; absent where it sees all of them.
    pub blind: Option<String>,
}
