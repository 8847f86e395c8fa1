//! Deletion of series on all nodes.
//!
//! A deletion is an entry in the log of `meta`, and each node carries it out when its ingestion reaches that entry.
//! Invariant: it removes the samples that were written before it, and none that were written after it.

use std::{io, ops::RangeInclusive, sync::Arc};

use raft::ProposeError;
use serde::{Deserialize, Serialize};
use series::{Batch, Deletion, Matcher, Store};
use tracing::{info, warn};

use crate::{History, QUERY_TIMEOUT, Shared, Unavailable, retention};

/// Tolerated difference between the clocks of two nodes.
const MAX_SKEW_MS: i64 = 60_000;

/// A deletion, as it is replicated.
#[derive(Serialize, Deserialize)]
struct Request {
    /// The time of the request. It orders the deletion among the samples of resources, which are in other logs.
    at: i64,
    deletion: Deletion,
}

impl History {
    /// Deletes the samples in a range of the series that match any of the selectors. Once this returns, no node that
    /// is up to date serves them.
    ///
    /// # Errors
    ///
    /// Fails if there is no quorum, or if the store is not open. A retry is safe.
    pub async fn delete_series(
        &self,
        selectors: Vec<Vec<Matcher>>,
        range: RangeInclusive<i64>,
    ) -> Result<(), Unavailable> {
        let encode = move |shared: &Shared, store: &Store| {
            // An open end would delete newer samples of resources on a node that catches up later.
            let at = shared.now();
            let end = store.newest(&selectors).unwrap_or(at).max(at).min(*range.end());
            let deletion = Deletion { selectors, range: *range.start()..=end };
            postcard::to_vec(&Request { at, deletion }).map_err(io::Error::other)
        };
        let request = self.0.with_store(encode).await?;
        let index = self
            .0
            .shards
            .delete_series(request.into())
            .await
            .map_err(|error| not_deleted(&error))?;
        if self.0.wait_for_indexes(&[index], QUERY_TIMEOUT).await {
            return Ok(());
        }
        Err(Unavailable(
            "the deletion is accepted, but this node has not carried it out yet; see its log"
                .to_owned(),
        ))
    }

    /// Removes deleted samples from this node's disk now. Every node also does so by itself.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error, or if there is too little disk space.
    pub async fn clean_tombstones(&self) -> Result<(), Unavailable> {
        self.0.catch_up(QUERY_TIMEOUT).await;
        self.0.with_store(Shared::purge).await
    }
}

fn not_deleted(error: &ProposeError) -> Unavailable {
    Unavailable(format!("the deletion was not confirmed, and is safe to repeat: {error}"))
}

fn decode(bytes: &[u8]) -> Option<Request> {
    let request = postcard::from_bytes(bytes);
    request
        .inspect_err(|error| warn!(?error, "skipping a series deletion that cannot be decoded"))
        .ok()
}

impl Shared {
    /// Rewrites the blocks that contain deleted samples.
    pub(crate) fn purge(&self, store: &Store) -> io::Result<()> {
        // Deleting is a way to free a full disk, so it may use more space than a compaction.
        let free =
            self.shards.disk_usage().map(|space| space.free.saturating_sub(space.reserve * 2));
        if store.purge(free.unwrap_or(u64::MAX))? {
            return Ok(());
        }
        Err(io::Error::other(
            "there is too little disk space to remove deleted series from the history's files",
        ))
    }

    /// Carries out replicated deletions.
    pub(crate) fn apply_deletions(&self, requests: &[(u64, Arc<[u8]>)]) -> io::Result<()> {
        let Ok(store) = self.store() else { return Ok(()) };
        let requests = requests.iter().filter_map(|(_, bytes)| decode(bytes));
        let deletions: Vec<_> = requests.map(|request| request.deletion).collect();
        let mut applied = self.deletions_applied.lock();
        *applied += 1;
        store.delete(&deletions)?;
        info!(requests = deletions.len(), "deleted series from the history");
        self.wake_compaction.notify_one();
        Ok(())
    }

    /// Saves the progress past a deletion. Repeating it after a restart would also delete samples copied from a peer.
    pub(crate) fn commit_deletions(&self) -> io::Result<()> {
        self.store().map_or(Ok(()), |store| retention::flush_now(self, store))
    }
}

/// The deletions so far, for samples of resources that this node ingests after a deletion that followed them.
#[derive(Default)]
pub(crate) struct PastDeletions {
    index: u64,
    /// Time of the latest request. Only older samples need the requests themselves.
    latest: Option<i64>,
    requests: Option<Vec<Request>>,
}

impl PastDeletions {
    /// Removes deleted samples from a batch that a shard produced at time `at`. Returns `None`, without building the
    /// batch, if no deletion followed it.
    pub(crate) fn filter(
        &mut self,
        shared: &Shared,
        at: i64,
        batch: impl FnOnce() -> Batch,
    ) -> Option<Batch> {
        for (index, bytes) in shared.shards.series_deletions(self.index) {
            let requested = postcard::take_from_bytes::<i64>(&bytes).ok().map(|(at, _)| at);
            (self.index, self.requests) = (index, None);
            // A request from the future was made with a wrong clock, and must not swallow samples until then.
            self.latest = self.latest.max(requested.filter(|at| *at <= shared.now() + MAX_SKEW_MS));
        }
        let latest = self.latest.filter(|latest| at <= *latest)?;
        let requests = self.requests.get_or_insert_with(|| {
            shared
                .shards
                .series_deletions(0)
                .iter()
                .filter_map(|(_, bytes)| decode(bytes))
                .collect()
        });
        let later: Vec<_> = requests.iter().filter(|one| (at..=latest).contains(&one.at)).collect();
        let mut retained = Batch::default();
        batch()
            .entries()
            .filter(|entry| !later.iter().any(|one| one.deletion.covers(entry.labels, entry.time)))
            .for_each(|entry| retained.push(entry.labels, entry.time, &entry.datum));
        Some(retained)
    }
}
