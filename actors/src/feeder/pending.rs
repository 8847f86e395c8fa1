//! The resources that a source has reported as changed, deduplicated and grouped by shard.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

use kit::source::Listener;
use model::{ResourceId, ShardId};
use raft::Shards;
use tokio::sync::Notify;

/// Changed resources by shard.
pub(super) struct Pending {
    shards: Shards,
    by_shard: Vec<Waiting>,
}

#[derive(Default)]
struct Waiting {
    ids: Mutex<BTreeSet<ResourceId>>,
    news: Notify,
}

impl Pending {
    pub(super) fn new(shards: Shards) -> Self {
        let by_shard = shards.shard_ids().map(|_| Waiting::default()).collect();
        Self { shards, by_shard }
    }

    /// Removes and returns the next changed resource of a shard.
    pub(super) fn next(&self, shard: ShardId) -> Option<ResourceId> {
        let waiting = self.of(shard)?;
        waiting.ids.lock().unwrap_or_else(PoisonError::into_inner).pop_first()
    }

    /// Waits until there may be something to evaluate.
    pub(super) async fn news(&self, shard: ShardId) {
        match self.of(shard) {
            Some(waiting) => waiting.news.notified().await,
            None => std::future::pending().await,
        }
    }

    fn of(&self, shard: ShardId) -> Option<&Waiting> {
        self.by_shard.get(usize::try_from(shard.0).ok()?)
    }
}

impl Listener for Pending {
    fn changed(&self, id: ResourceId) {
        if let Some(waiting) = self.of(self.shards.shard_of(&id)) {
            waiting.ids.lock().unwrap_or_else(PoisonError::into_inner).insert(id);
            waiting.news.notify_one();
        }
    }

    fn turned(&self) {
        self.by_shard.iter().for_each(|waiting| waiting.news.notify_one());
    }
}
