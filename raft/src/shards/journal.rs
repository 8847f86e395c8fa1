//! What the history needs. Groups go by their numbers here: 0 is `meta`, and *n* + 1 is shard *n*.

use std::{io, sync::Arc};

use futures_util::future::BoxFuture;
use model::ShardId;

use super::Shards;
use crate::{
    base::error::{ProposeError, ReadError},
    command::Command,
    node::journal::JournalPage,
    state::Gap,
};

impl Shards {
    /// Makes a batch of samples durable on a majority. Returns the index of its entry in `meta`.
    ///
    /// # Errors
    /// See [`ProposeError`]. Proposing it again does no harm.
    pub fn append_samples(&self, batch: Arc<[u8]>) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(self.groups().propose_history(Command::Samples(batch)))
    }

    /// How far this node has applied each group.
    #[must_use]
    pub fn applied_indexes(&self) -> Vec<u64> {
        self.groups().all.iter().map(|group| group.replica.revision().0).collect()
    }

    /// Whether all nodes are known to have a history.
    #[must_use]
    pub fn takes_samples(&self) -> bool {
        self.groups().takes_samples()
    }

    /// Whether this node leads `meta`.
    #[must_use]
    pub fn leads_meta(&self) -> bool {
        self.groups().meta().role_now().is_leader()
    }

    /// Returns once this node has applied all of `meta` that was acknowledged before.
    ///
    /// # Errors
    /// It has no leader that answers.
    pub fn meta_barrier(&self) -> BoxFuture<'_, Result<(), ReadError>> {
        Box::pin(self.groups().meta().barrier())
    }

    /// The journal of a group after an index, until it has `most_bytes`.
    ///
    /// # Errors
    /// What the device says.
    pub fn journal(&self, group: usize, after: u64, most_bytes: usize) -> io::Result<JournalPage> {
        self.groups().journal(group, after, most_bytes)
    }

    /// Deletes the journal of each group after one index and up to another.
    ///
    /// # Errors
    /// What the device says.
    pub fn trim_journal(&self, spans: &[(u64, u64)]) -> io::Result<()> {
        self.groups().trim_journal(spans)
    }

    /// About how much of the disk such spans take.
    #[must_use]
    pub fn journal_bytes(&self, spans: &[(u64, u64)]) -> u64 {
        self.groups().journal_bytes(spans)
    }

    /// What the journal of a group lacks, if it ever lacked anything.
    ///
    /// # Errors
    /// What the device says.
    pub fn gap(&self, group: usize) -> io::Result<Option<Gap>> {
        self.groups().gap(group)
    }

    /// Notes that the history has the samples of a gap, unless that has grown meanwhile.
    ///
    /// # Errors
    /// What the device says.
    pub fn close_gap(&self, group: usize, gap: Gap) -> io::Result<()> {
        self.groups().close_gap(group, gap)
    }

    /// Up to which index of each group a receiver has the samples, by this node's replica.
    ///
    /// # Errors
    /// What the device says.
    pub fn forwarded(&self, receiver: &str) -> io::Result<Vec<u64>> {
        self.groups().forwarded(receiver)
    }

    /// Tells all nodes how far a receiver is, if this one leads `meta`.
    ///
    /// # Errors
    /// See [`ProposeError`].
    pub fn note_forwarded(
        &self,
        receiver: &str,
        upto: Vec<u64>,
    ) -> BoxFuture<'_, Result<u64, ProposeError>> {
        Box::pin(
            self.groups()
                .propose_history(Command::Forwarded { receiver: receiver.to_owned(), upto }),
        )
    }

    /// Lets the log of `meta` go up to an index. By itself it counts entries, and those of samples are large.
    pub fn shorten_meta(&self, upto: u64) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let trigger = self.groups().meta().raft.trigger();
            // Either fails only if consensus has stopped. The snapshot is for the next time.
            let _ = trigger.purge_log(upto).await;
            let _ = trigger.snapshot().await;
        })
    }

    /// Lets time pass in a shard that this node leads and that has resources, so that quiet ones are noted again.
    pub fn tick(&self, shard: ShardId) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let group = self.groups().group(shard);
            if group.role_now().is_leader() && !group.replica.state.read().resources.is_empty() {
                // If it fails, the next one does as well.
                let _ = group.propose(Command::Tick.into()).await;
            }
        })
    }
}
