//! Fills this node's queue, and sends it to the store.
//!
//! Invariant: the samples of a series are sent in order. Within a segment a series has one sender, and the next segment
//! waits for all senders.

use std::{io, sync::Arc, time::Duration};

use futures_util::future::join_all;
use series::{Batch, LabelsRef};
use tokio::time::sleep;
use tracing::{debug, info};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{
    Loss, Watermark,
    queue::{Queue, SEGMENT_BYTES, Segment},
};
use crate::{
    Shared, Unavailable, WriteError, backlog,
    forward::{Messages, RemoteWriter},
    settings::RemoteWriteTarget,
    write::Delivery,
};

/// Time in which scrapes gather for one request, as long as the queue keeps up.
const SEND_INTERVAL: Duration = Duration::from_secs(1);
/// With 5,000 samples and 50 ms per request, this allows up to 800,000 samples per second and node.
const MAX_SENDERS: usize = 8;
/// The queue stays this far from the point at which the local history deletes its oldest blocks. It may always use as
/// much, so that it works on a disk that the history has filled.
const DISK_MARGIN_BYTES: u64 = 4 * SEGMENT_BYTES as u64;

fn disk_error(error: &io::Error) -> Unavailable {
    Unavailable(format!("cannot use history-queue in the data directory: {error}"))
}

impl Shared {
    /// Appends batches to the queue. It blocks.
    pub(crate) fn enqueue(&self, batches: &[Batch]) -> Result<(), Unavailable> {
        let state = &self.external;
        let available = state.queue.bytes().saturating_add_signed(self.disk_budget());
        let available = available.saturating_sub(DISK_MARGIN_BYTES).max(DISK_MARGIN_BYTES);
        let configured = self.current_settings().external.as_ref().map(|external| external.queue);
        let limit = available.min(configured.unwrap_or(u64::MAX));
        let mut result = Ok(());
        for batch in batches {
            match state.queue.append(batch, self.now(), limit) {
                Ok(dropped) => {
                    let reason =
                        "the queue is full; raise history.external.queue, or free disk space";
                    state.losses.lock().record(Loss::Overflow, dropped, reason);
                }
                Err(error) => {
                    let error = disk_error(&error);
                    state.losses.lock().record(
                        Loss::Disk,
                        batch.entries().count() as u64,
                        &error.0,
                    );
                    result = Err(error);
                }
            }
        }
        state.queued.notify_one();
        result
    }

    pub(crate) async fn sync_queue(self: &Arc<Self>) -> Result<(), Unavailable> {
        self.with_queue(Queue::sync).await
    }

    async fn with_queue<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Queue) -> io::Result<T> + Send + 'static,
    ) -> Result<T, Unavailable> {
        let result = self.blocking(|shared| work(&shared.external.queue)).await?;
        result.map_err(|error| disk_error(&error))
    }
}

pub(super) async fn run(shared: &Arc<Shared>, receiver: &Arc<RemoteWriteTarget>) {
    let mut senders = Vec::from_iter((0..MAX_SENDERS).map(|_| RemoteWriter::new(shared, receiver)));
    let mut watermark = Watermark::of_queue(shared, receiver);
    loop {
        let began = shared.now();
        match send_oldest(shared, receiver, &mut senders).await {
            Ok(behind_since) => {
                // The watermark must not claim samples that the store has lost in a crash.
                let unconfirmed = shared.external.recent.lock().take_unconfirmed();
                for body in unconfirmed {
                    senders[0].deliver_repetition(body).await;
                }
                watermark.advance(&mut senders[0], behind_since.unwrap_or(began)).await;
                senders.iter_mut().for_each(|sender| sender.is_resending = false);
                if behind_since.is_some() {
                    continue;
                }
            }
            Err(Unavailable(reason)) => senders[0].report_failure(&reason),
        }
        raft::next_poll(SEND_INTERVAL).await;
    }
}

/// Sends one segment. If others are waiting, returns the time up to which the queue has been sent.
async fn send_oldest(
    shared: &Arc<Shared>,
    receiver: &Arc<RemoteWriteTarget>,
    senders: &mut [RemoteWriter<'_>],
) -> Result<Option<i64>, Unavailable> {
    let Some(segment) = shared.with_queue(Queue::oldest).await? else { return Ok(None) };
    let Segment { number, damaged, is_last, .. } = segment;
    let queued_at = segment.blocks.last().map_or(0, |block| block.queued_at);
    let receiver = Arc::clone(receiver);
    let parts = shared.blocking(move |shared| partition(&receiver, &segment, shared.now())).await?;
    let mut deliveries = Vec::new();
    for (sender, messages) in senders.iter_mut().zip(&parts) {
        deliveries.push(sender.deliver(messages));
    }
    join_all(deliveries).await;
    shared.with_queue(move |queue| queue.remove(number)).await?;
    shared.external.losses.lock().record(Loss::Damaged, damaged, "a file of the queue is damaged");
    Ok((!is_last).then_some(queued_at))
}

/// Encodes a segment for as many senders as its size justifies.
fn partition(receiver: &RemoteWriteTarget, segment: &Segment, now: i64) -> Vec<Messages> {
    let bytes: usize = segment.blocks.iter().map(|block| block.batch.size()).sum();
    let count = bytes.div_ceil(SEGMENT_BYTES / MAX_SENDERS).clamp(1, MAX_SENDERS);
    let mut parts = Vec::from_iter((0..count).map(|_| Messages::default()));
    for block in &segment.blocks {
        for entry in block.batch.entries() {
            let sender = if count > 1 { hash(entry.labels) as usize % count } else { 0 };
            parts[sender].push(receiver, &entry, backlog::is_spooled(&entry, block.queued_at), now);
        }
    }
    parts
}

fn hash(labels: LabelsRef<'_>) -> u64 {
    labels.iter().fold(0, |seed, (_, value)| xxh3_64_with_seed(value.as_bytes(), seed))
}

/// Moves what is left in the queue to the embedded store, after the cluster has switched back.
pub(super) async fn store_locally(shared: &Arc<Shared>) {
    loop {
        match store_oldest(shared).await {
            Ok(true) => {}
            Ok(false) => shared.external.queued.notified().await,
            Err(error) => {
                debug!(%error, "the queue was not stored locally; retrying");
                sleep(SEND_INTERVAL).await;
            }
        }
    }
}

/// Returns false if the queue is empty.
async fn store_oldest(shared: &Arc<Shared>) -> Result<bool, WriteError> {
    let Some(segment) = shared.with_queue(Queue::oldest).await? else { return Ok(false) };
    // This node's settings may be behind those of the cluster.
    if shared.external_periods().last().is_some_and(|last| last.until.is_none()) {
        return Err(Unavailable("the cluster has not switched back".to_owned()).into());
    }
    let Segment { number, blocks, .. } = segment;
    let merge = move || {
        let mut all = Batch::default();
        for entry in blocks.iter().flat_map(|block| block.batch.entries()) {
            all.push(entry.labels, entry.time, &entry.datum);
        }
        Ok(all.into())
    };
    let admission =
        shared.write_through(|shared| &shared.admission, Delivery::Local, merge).await?;
    let rejected = admission.rejection_message();
    info!(samples = admission.samples, rejected, "moved queued samples to the embedded store");
    shared.with_queue(move |queue| queue.remove(number)).await?;
    Ok(true)
}
