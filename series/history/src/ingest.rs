//! Ingests the journal into the store.

use std::{io, sync::Arc, sync::atomic::Ordering::Relaxed, time::Duration};

use raft::JournalEntry;
use series::Batch;
use tokio::time::{sleep, timeout};
use tracing::error;

use crate::{Shared, resources};

/// Interval at which the journal is read when no caller is waiting for it.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// Approximate number of journal bytes ingested per acquisition of the store's lock.
const PAGE_BYTES: usize = 256 << 10;

pub(crate) async fn run(shared: Arc<Shared>) {
    loop {
        let is_behind = *shared.ingested.borrow() != shared.shards.applied_indexes();
        if is_behind && let Ok(Err(error)) = shared.blocking(read).await {
            error!(%error, "cannot read the history journal; retrying");
            sleep(20 * POLL_INTERVAL).await;
        }
        let _ = timeout(POLL_INTERVAL, shared.wake_ingest.notified()).await;
    }
}

/// Ingests one page of each Raft group's journal.
fn read(shared: &Shared) -> io::Result<()> {
    let mut ingested = shared.ingested.borrow().clone();
    // Backpressure: samples wait in the journal until the head is flushed.
    if shared.store().is_ok_and(|store| store.usage().head_bytes > 2 * shared.max_head_bytes()) {
        return Ok(());
    }
    for (group, upto) in ingested.iter_mut().enumerate() {
        let page = shared.shards.journal(group, *upto, PAGE_BYTES)?;
        let mut is_complete = !page.is_damaged;
        for (_, entry) in &page.entries {
            is_complete &= unpack(shared, entry, |batch| {
                if let Ok(store) = shared.store() {
                    // Clients are rejected before this limit. Resource series bypass admission, and must not use the
                    // memory that health checks need.
                    shared
                        .counts
                        .dropped_samples
                        .fetch_add(store.append_within(batch, shared.memory / 2), Relaxed);
                }
            });
        }
        if !is_complete {
            let before = page.entries.first().map_or(shared.now(), |(_, entry)| entry.at.0);
            shared.progress.mark_lost(before - 3_600_000)?;
        }
        if page.bytes >= PAGE_BYTES {
            shared.wake_ingest.notify_one();
        }
        shared.counts.journal_bytes.fetch_add(page.bytes as u64, Relaxed);
        shared.counts.log_bytes.fetch_add(if group == 0 { page.bytes as u64 } else { 0 }, Relaxed);
        *upto = page.upto;
    }
    shared.ingested.send_replace(ingested);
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
    pub(crate) async fn catch_up(&self, max_wait: Duration) -> bool {
        self.wait_for_indexes(&self.shards.applied_indexes(), max_wait).await
    }

    /// Waits until the store has ingested the journal up to these indexes. Returns false on timeout.
    pub(crate) async fn wait_for_indexes(&self, wanted: &[u64], max_wait: Duration) -> bool {
        let mut ingested = self.ingested.subscribe();
        let has = |ingested: &Vec<u64>| {
            ingested.iter().zip(wanted).all(|(ingested, wanted)| ingested >= wanted)
        };
        if !has(&ingested.borrow()) {
            self.wake_ingest.notify_one();
        }
        timeout(max_wait, ingested.wait_for(has)).await.is_ok()
    }
}
