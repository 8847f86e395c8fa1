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
    by_shard: Vec<ShardQueue>,
}

#[derive(Default)]
struct ShardQueue {
    ids: Mutex<BTreeSet<ResourceId>>,
    notify: Notify,
}

impl Pending {
    pub(super) fn new(shards: Shards) -> Self {
        let by_shard = shards.shard_ids().map(|_| ShardQueue::default()).collect();
        Self { shards, by_shard }
    }

    /// Removes and returns the next changed resource of a shard.
    pub(super) fn next(&self, shard: ShardId) -> Option<ResourceId> {
        let shard_queue = self.of(shard)?;
        shard_queue.ids.lock().unwrap_or_else(PoisonError::into_inner).pop_first()
    }

    /// Waits until there may be something to evaluate.
    pub(super) async fn wait_for_changes(&self, shard: ShardId) {
        match self.of(shard) {
            Some(shard_queue) => shard_queue.notify.notified().await,
            None => std::future::pending().await,
        }
    }

    fn of(&self, shard: ShardId) -> Option<&ShardQueue> {
        self.by_shard.get(usize::try_from(shard.0).ok()?)
    }
}

impl Listener for Pending {
    fn changed(&self, id: ResourceId) {
        if let Some(shard_queue) = self.of(self.shards.shard_of(&id)) {
            shard_queue.ids.lock().unwrap_or_else(PoisonError::into_inner).insert(id);
            shard_queue.notify.notify_one();
        }
    }

    fn feed_changed(&self) {
        self.by_shard.iter().for_each(|shard_queue| shard_queue.notify.notify_one());
    }
}
