//! The resources that a source has reported as changed, deduplicated and grouped by shard.

use std::{
    collections::BTreeSet,
    sync::{
        Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
};

use futures_util::future::join_all;
use model::{ResourceId, ShardId};
use raft::Shards;
use tokio::{
    sync::{Notify, watch},
    time::Instant,
};

use super::pacer::Pacer;

/// Changed resources by shard.
pub(super) struct Pending {
    shards: Shards,
    by_shard: Vec<ShardQueue>,
    pacer: Mutex<Pacer>,
}

#[derive(Default)]
struct ShardQueue {
    ids: Mutex<BTreeSet<ResourceId>>,
    notify: Notify,
    has_feed_change: AtomicBool,
    /// True while the shard has applied every change. It changes only under the lock of `ids`.
    is_flushed: watch::Sender<bool>,
}

impl ShardQueue {
    async fn flush(&self) {
        let mut is_flushed = self.is_flushed.subscribe();
        if !*is_flushed.borrow() {
            self.notify.notify_one();
        }
        // The sender lives in `self`, so this cannot fail.
        let _ = is_flushed.wait_for(|is_flushed| *is_flushed).await;
    }
}

impl Pending {
    pub(super) fn new(shards: Shards) -> Self {
        let by_shard = shards.shard_ids().map(|_| ShardQueue::default()).collect();
        Self { shards, by_shard, pacer: Mutex::new(Pacer::new(Instant::now())) }
    }

    /// Removes and returns the next changed resource of a shard.
    pub(super) fn next(&self, shard: ShardId) -> Option<ResourceId> {
        let shard_queue = self.of(shard)?;
        shard_queue.ids.lock().unwrap_or_else(PoisonError::into_inner).pop_first()
    }

    /// See [`Pacer::schedule`].
    pub(super) fn schedule_write(&self) -> Instant {
        self.pacer.lock().unwrap_or_else(PoisonError::into_inner).schedule(Instant::now())
    }

    /// Records that a lane has written everything that it took with [`Self::next`].
    pub(super) fn mark_written(&self, shard: ShardId) {
        if let Some(shard_queue) = self.of(shard) {
            let ids = shard_queue.ids.lock().unwrap_or_else(PoisonError::into_inner);
            shard_queue.is_flushed.send_replace(ids.is_empty());
        }
    }

    /// Waits until there may be something to evaluate or to flush.
    pub(super) async fn wait_for_changes(&self, shard: ShardId) {
        let Some(shard_queue) = self.of(shard) else { return std::future::pending().await };
        shard_queue.notify.notified().await;
    }

    /// Waits until every lane has started, and has written the changes that were reported before the call.
    pub(super) async fn flush(&self) {
        join_all(self.by_shard.iter().map(ShardQueue::flush)).await;
    }

    /// Returns true while the source waits for a lane, which must then not hold back its updates.
    pub(super) fn is_flushing(&self, shard: ShardId) -> bool {
        self.of(shard).is_some_and(|shard_queue| shard_queue.is_flushed.receiver_count() > 0)
    }

    fn of(&self, shard: ShardId) -> Option<&ShardQueue> {
        self.by_shard.get(usize::try_from(shard.0).ok()?)
    }

    /// Queues a resource for its lane.
    pub(super) fn changed(&self, id: ResourceId) {
        if let Some(shard_queue) = self.of(self.shards.shard_of(&id)) {
            let mut ids = shard_queue.ids.lock().unwrap_or_else(PoisonError::into_inner);
            ids.insert(id);
            shard_queue.is_flushed.send_if_modified(std::mem::take);
            shard_queue.notify.notify_one();
        }
    }

    /// Wakes all lanes.
    pub(super) fn feed_changed(&self) {
        for shard_queue in &self.by_shard {
            shard_queue.has_feed_change.store(true, Ordering::SeqCst);
            shard_queue.notify.notify_one();
        }
    }

    /// Returns true if the source has reported a change of its feeds since the last call.
    pub(super) fn take_feed_change(&self, shard: ShardId) -> bool {
        self.of(shard)
            .is_some_and(|shard_queue| shard_queue.has_feed_change.swap(false, Ordering::SeqCst))
    }
}
