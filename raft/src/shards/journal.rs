//! The interface for the TSDB. Groups are addressed by number: 0 is `meta`, and *n* + 1 is shard *n*.

use std::{io, sync::Arc};

use futures_util::future::BoxFuture;
use model::ShardId;

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::Command,
    groups::journal::{JournalPage, KEYFRAME_RULES},
    state::{DELETION_PREFIX, Gap},
};

impl Shards {
    /// Makes a batch of samples durable on a majority. Returns the index of its entry in `meta`.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry is safe.
    pub fn append_samples(&self, batch: Arc<[u8]>) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(self.groups().propose_history(Command::Samples(batch)))
    }

    /// Like [`Self::append_samples`], but fails unless this node leads `meta`. For samples that are computed from
    /// earlier ones, which a deposed leader may not have.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn append_samples_as_leader(
        &self,
        batch: Arc<[u8]>,
    ) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(async move {
            let meta = self.groups().meta();
            if !self.supports_samples() {
                return Err(ProposeError::OlderNodes(meta.shard));
            }
            meta.propose(Command::Samples(batch).into()).await.map(|response| response.revision.0)
        })
    }

    /// Returns true if all nodes support keyframes.
    #[must_use]
    pub fn supports_keyframes(&self) -> bool {
        self.rules_version() >= KEYFRAME_RULES
    }

    /// Makes a keyframe durable on a majority. Returns its id: the index of its entry in `meta`, and its hash.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry is safe.
    pub fn append_keyframe(
        &self,
        bytes: Arc<[u8]>,
    ) -> BoxFuture<'_, Result<(u64, u64), ProposeError>> {
        Box::pin(async move {
            let hash = xxhash_rust::xxh3::xxh3_64(&bytes);
            Ok((self.groups().propose_history(Command::Keyframe(hash, bytes)).await?, hash))
        })
    }

    /// Returns a keyframe from the local replica, or `None` if it is missing or damaged.
    ///
    /// # Errors
    /// An I/O error.
    pub fn keyframe(&self, id: (u64, u64)) -> io::Result<Option<Arc<[u8]>>> {
        self.groups().keyframe(id)
    }

    /// Stores a peer's keyframe on this node, to read entries of that peer's journal.
    ///
    /// # Errors
    /// An I/O error.
    pub fn import_keyframe(&self, id: (u64, u64), bytes: Arc<[u8]>) -> io::Result<()> {
        self.groups().import_keyframe(id, bytes)
    }

    /// Makes a deletion of series durable on a majority. Returns the index of its entry in `meta`.
    ///
    /// # Errors
    /// See [`ProposeError`]. A retry is safe.
    pub fn delete_series(&self, deletion: Arc<[u8]>) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(self.groups().propose_history(Command::DeleteSeries(deletion)))
    }

    /// Returns the deletions of series after an index of `meta`, with their indexes, from the local replica.
    #[must_use]
    pub fn series_deletions(&self, after: u64) -> Vec<(u64, Arc<[u8]>)> {
        let state = self.groups().meta().replica.state.read();
        let first = format!("{DELETION_PREFIX}{:020}", after.saturating_add(1));
        let records = state.kv.records.range(first..).map_while(|(key, deletion)| {
            let (index, _) = key.strip_prefix(DELETION_PREFIX)?.split_once('/')?;
            Some((index.parse().ok()?, Arc::clone(deletion)))
        });
        records.collect()
    }

    /// Returns this node's applied index of each group.
    #[must_use]
    pub fn applied_indexes(&self) -> Vec<u64> {
        self.groups().all.iter().map(|group| group.replica.revision().0).collect()
    }

    /// Returns true if all nodes support samples.
    #[must_use]
    pub fn supports_samples(&self) -> bool {
        self.groups().supports_samples()
    }

    /// Returns true if this node leads `meta`.
    #[must_use]
    pub fn leads_meta(&self) -> bool {
        self.groups().meta().role_now().is_leader()
    }

    /// Waits until this node has applied every write to `meta` that was acknowledged before the call.
    ///
    /// # Errors
    /// `meta` has no reachable leader.
    pub fn meta_barrier(&self) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(self.groups().meta().barrier())
    }

    /// Reads a group's journal after an index, up to about `max_bytes`.
    ///
    /// # Errors
    /// An I/O error.
    pub fn journal(&self, group: usize, after: u64, max_bytes: usize) -> io::Result<JournalPage> {
        self.groups().journal(group, after, max_bytes)
    }

    /// Deletes the range `(after, upto]` of each group's journal, and the keyframes that no later entry can refer to.
    ///
    /// # Errors
    /// An I/O error.
    pub fn trim_journal(&self, spans: &[(u64, u64)]) -> io::Result<()> {
        self.groups().trim_journal(spans)
    }

    /// Estimates the disk space of these journal ranges.
    #[must_use]
    pub fn journal_bytes(&self, spans: &[(u64, u64)]) -> u64 {
        self.groups().journal_bytes(spans)
    }

    /// Returns the gaps in a group's journal, if it ever had any.
    ///
    /// # Errors
    /// An I/O error.
    pub fn gap(&self, group: usize) -> io::Result<Option<Gap>> {
        self.groups().gap(group)
    }

    /// Records that the TSDB has backfilled a gap, unless the gap has grown meanwhile.
    ///
    /// # Errors
    /// An I/O error.
    pub fn close_gap(&self, group: usize, gap: Gap) -> io::Result<()> {
        self.groups().close_gap(group, gap)
    }

    /// Returns a remote-write receiver's last forwarded index of each group, from the local replica.
    ///
    /// # Errors
    /// An I/O error.
    pub fn forwarded(&self, receiver: &str) -> io::Result<Vec<u64>> {
        self.groups().forwarded(receiver)
    }

    /// Replicates a remote-write receiver's progress, if this node leads `meta`.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn record_forwarded(
        &self,
        receiver: &str,
        upto: Vec<u64>,
    ) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(
            self.groups()
                .propose_history(Command::Forwarded { receiver: receiver.to_owned(), upto }),
        )
    }

    /// Purges the log of `meta` up to an index. The automatic policy counts entries, and entries with samples are
    /// large.
    pub fn purge_meta_log(&self, upto: u64) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let trigger = self.groups().meta().raft.trigger();
            // These fail only if consensus has stopped. The snapshot enables the next purge.
            let _ = trigger.purge_log(upto).await;
            let _ = trigger.snapshot().await;
        })
    }

    /// Proposes a tick in a non-empty shard that this node leads, so that idle resources are journaled again.
    pub fn tick(&self, shard: ShardId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let group = self.groups().group(shard);
            if group.role_now().is_leader() && !group.replica.state.read().resources.is_empty() {
                // If this tick fails, the next one has the same effect.
                let _ = group.propose(Command::Tick.into()).await;
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use crate::{KEYFRAME_LIFETIME, Options, Shards};

    #[tokio::test]
    async fn a_keyframe_outlives_every_journal_entry_that_may_refer_to_it() {
        let shards = Shards::open(Options::in_memory("t", 1)).await.unwrap();
        let (id, last_use) = ((10, 7), 10 + KEYFRAME_LIFETIME);
        shards.import_keyframe(id, [1].into()).unwrap();
        for (upto, is_kept) in [(10, true), (last_use - 1, true), (last_use + 1, false)] {
            shards.trim_journal(&[(0, upto)]).unwrap();
            assert_eq!(shards.keyframe(id).unwrap().is_some(), is_kept, "trimmed up to {upto}");
        }
        shards.close().await;
    }
}
