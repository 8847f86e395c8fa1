//! Ingests the journal into the store.

use std::{io, sync::Arc, sync::atomic::Ordering::Relaxed, time::Duration};

use raft::JournalEntry;
use series::Batch;
use tokio::time::{sleep, timeout};
use tracing::error;

use crate::{Shared, resources};

/// Interval at which the journal is read when no caller is waiting for it.
const LOOK: Duration = Duration::from_millis(250);
/// Approximate number of journal bytes ingested per acquisition of the store's lock.
const PAGE: usize = 256 << 10;

pub(crate) async fn run(shared: Arc<Shared>) {
    loop {
        let is_behind = *shared.fed.borrow() != shared.shards.applied_indexes();
        if is_behind && let Ok(Err(error)) = shared.blocking(read).await {
            error!(%error, "cannot read the history journal; retrying");
            sleep(20 * LOOK).await;
        }
        let _ = timeout(LOOK, shared.hurry.notified()).await;
    }
}

/// Ingests one page of each Raft group's journal.
fn read(shared: &Shared) -> io::Result<()> {
    let mut fed = shared.fed.borrow().clone();
    // Backpressure: samples wait in the journal until the head is flushed.
    if shared.store().is_ok_and(|store| store.usage().head_bytes > 2 * shared.head_bytes()) {
        return Ok(());
    }
    for (group, upto) in fed.iter_mut().enumerate() {
        let page = shared.shards.journal(group, *upto, PAGE)?;
        let mut is_whole = !page.is_damaged;
        for (_, entry) in &page.entries {
            is_whole &= unpack(shared, entry, |batch| {
                if let Ok(store) = shared.store() {
                    // Clients are rejected before this limit. Resource series bypass admission, and must not use the
                    // memory that health checks need.
                    shared
                        .counts
                        .left_out
                        .fetch_add(store.append_within(batch, shared.memory / 2), Relaxed);
                }
            });
        }
        if !is_whole {
            let before = page.entries.first().map_or(shared.now(), |(_, entry)| entry.at.0);
            shared.progress.lose(before - 3_600_000)?;
        }
        if page.bytes >= PAGE {
            shared.hurry.notify_one();
        }
        shared.counts.journal_bytes.fetch_add(page.bytes as u64, Relaxed);
        shared.counts.log_bytes.fetch_add(if group == 0 { page.bytes as u64 } else { 0 }, Relaxed);
        *upto = page.upto;
    }
    shared.fed.send_replace(fed);
    Ok(())
}

/// Passes the samples of an entry to `take`. Returns false if some could not be decoded.
pub(crate) fn unpack(shared: &Shared, entry: &JournalEntry, mut take: impl FnMut(&Batch)) -> bool {
    if !entry.readings.is_empty() {
        take(&resources::samples(entry, shared.settings.late));
    }
    entry
        .batches
        .iter()
        .filter(|packed| Batch::unpack(packed).map(|batch| take(&batch)).is_err())
        .count()
        == 0
}

impl Shared {
    /// Waits until the store has ingested everything that this node has applied. Returns false on timeout.
    pub(crate) async fn catch_up(&self, patience: Duration) -> bool {
        self.reach(&self.shards.applied_indexes(), patience).await
    }

    /// Waits until the store has ingested the journal up to these indexes. Returns false on timeout.
    pub(crate) async fn reach(&self, wanted: &[u64], patience: Duration) -> bool {
        let mut fed = self.fed.subscribe();
        let has = |fed: &Vec<u64>| fed.iter().zip(wanted).all(|(fed, wanted)| fed >= wanted);
        if !has(&fed.borrow()) {
            self.hurry.notify_one();
        }
        timeout(patience, fed.wait_for(has)).await.is_ok()
    }
}
