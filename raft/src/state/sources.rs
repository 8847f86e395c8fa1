//! The sources that write to a shard: the current epoch of each, and the status of its feeds.

use std::collections::BTreeMap;

use model::{Owner, Resource, ResourceId, ShardTime, spec::FEED_TIMEOUT};
use serde::{Deserialize, Serialize};

use super::State;
use crate::store::record::Record;

/// A shard's record of one source.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SourceRecord {
    /// The epoch whose batches are accepted.
    pub(crate) epoch: u64,
    /// The number of its last batch.
    pub(crate) number: u64,
    pub(crate) feeds: BTreeMap<String, FeedRecord>,
}

/// One feed of a source.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FeedRecord {
    /// The time of its last status report.
    pub(crate) reported_at: ShardTime,
    /// True if its resources were marked UNKNOWN because it is failing.
    pub(crate) failing: bool,
}

impl Record for SourceRecord {
    const VERSION: u8 = 1;
}

impl State {
    /// Returns the time at which a feed without reports times out. A new term gives its source time to restart.
    pub(crate) fn feed_deadline(&self, feed: &FeedRecord) -> Option<ShardTime> {
        (!feed.failing).then(|| feed.reported_at.max(self.head.term_began).plus(FEED_TIMEOUT))
    }

    /// Recomputes the timeouts of all feeds.
    pub(super) fn set_feeds(&mut self) {
        let all = self.sources.iter().flat_map(|(source, record)| {
            record.feeds.iter().map(move |(name, feed)| (source, name, feed))
        });
        let deadlines: Vec<_> = all
            .map(|(source, name, feed)| (source.clone(), name.clone(), self.feed_deadline(feed)))
            .collect();
        for (source, name, at) in deadlines {
            self.timers.set_feed(&source, &name, at);
        }
    }

    /// Returns the resources of a source, or of one of its feeds.
    pub(crate) fn fed_by(&self, source: &ResourceId, feed: Option<&str>) -> Vec<ResourceId> {
        let of_feed = |id: &&ResourceId| {
            let row = self.resources.get(*id);
            feed.is_none() || row.is_some_and(|row| row.spec.check.feed() == feed)
        };
        self.index.of_owner(source.as_str()).filter(of_feed).cloned().collect()
    }
}

/// Returns true if the source owns this resource.
pub(crate) fn is_fed_by(resource: &Resource, source: &ResourceId) -> bool {
    matches!(&resource.identity.owner, Owner::Source(owner) if owner == source.as_str())
}
