//! Outgoing remote write. The `meta` leader sends. The queue is the journal, which every node has, and each receiver's
//! position is stored in the Raft log.
//!
//! Invariant: each sample is sent at least once, in arrival order within its series. After a failover, one message may
//! be sent again.

mod bisection;
mod deliver;
mod messages;
mod request;

use std::{collections::VecDeque, convert::Infallible, io, sync::Arc, time::Duration};

use raft::{JournalEntry, JournalPage, Leadership};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::warn;

use crate::{
    Shared, Unavailable, backlog,
    external::Watermark,
    keyframes,
    peers::{JournalRange, PeerRequest},
    resources,
    settings::RemoteWriteTarget,
};
pub(crate) use bisection::{Bisection, Splits};
pub(crate) use deliver::RemoteWriter;
pub(crate) use messages::Messages;
pub(crate) use request::{Rejection, SendOutcome, WriteRequest};

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// Time to wait for an unreachable node that may have entries missing from this one.
const PEER_WAIT_TIMEOUT: Duration = Duration::from_secs(600);

pub(crate) async fn lead(
    (shared, receiver): (Arc<Shared>, Arc<RemoteWriteTarget>),
    _: Leadership,
    ended: CancellationToken,
) {
    ended.run_until_cancelled(Box::pin(run(&shared, &receiver))).await;
}

async fn run(shared: &Arc<Shared>, receiver: &Arc<RemoteWriteTarget>) {
    if receiver.is_external {
        shared.wait_for_switch().await;
    }
    let mut sender = RemoteWriter::new(shared, receiver);
    let mut last_logged = String::new();
    loop {
        let Err(Unavailable(reason)) = send_queue(shared, receiver, &mut sender).await;
        sender.is_resending = true;
        sender.report_failure(&reason);
        if reason != last_logged {
            warn!(receiver = receiver.name, reason, "remote write has paused");
            last_logged = reason;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Entries read from one group's journal that have not been sent yet.
#[derive(Default)]
struct GroupBuffer {
    entries: VecDeque<(u64, JournalEntry)>,
    read: u64,
    /// The time up to which the journal has been read.
    read_until: i64,
}

impl GroupBuffer {
    fn sent(&self) -> u64 {
        self.entries.front().map_or(self.read, |(index, _)| index - 1)
    }

    fn sent_until(&self) -> i64 {
        self.entries.front().map_or(self.read_until, |(_, entry)| entry.at.0.min(self.read_until))
    }
}

/// Sends from the stored position, until the journal or the log fails.
async fn send_queue(
    shared: &Arc<Shared>,
    receiver: &Arc<RemoteWriteTarget>,
    sender: &mut RemoteWriter<'_>,
) -> Result<Infallible, Unavailable> {
    let failed = |error: &dyn std::error::Error| Unavailable(error.to_string());
    shared.shards.meta_barrier().await.map_err(|error| failed(&error))?;
    let sent = shared.shards.forwarded(&receiver.name).map_err(|error| failed(&error))?;
    let mut buffers: Vec<GroupBuffer> =
        sent.into_iter().map(|read| GroupBuffer { read, ..GroupBuffer::default() }).collect();
    let mut watermark = receiver.is_external.then(|| Watermark::of_journal(shared, receiver));
    loop {
        refill(shared, &mut buffers).await?;
        if let Some(watermark) = &mut watermark {
            let time = buffers.iter().map(GroupBuffer::sent_until).min();
            watermark.advance(sender, time.unwrap_or(0)).await;
        }
        if buffers.iter().all(|buffer| buffer.entries.is_empty()) {
            sender.report_idle();
            sleep(POLL_INTERVAL).await;
            continue;
        }
        let owned = Arc::clone(receiver);
        let messages;
        (messages, buffers) =
            shared.blocking(move |shared| (pack(shared, &owned, &mut buffers), buffers)).await?;
        let messages = messages.map_err(|error| failed(&error))?;
        let is_caught_up = buffers
            .iter()
            .zip(shared.shards.applied_indexes())
            .all(|(buffer, applied)| buffer.entries.is_empty() && buffer.read + 8 > applied);
        sender.deliver(&messages).await;
        let upto = buffers.iter().map(GroupBuffer::sent).collect();
        shared
            .shards
            .record_forwarded(&receiver.name, upto)
            .await
            .map_err(|error| failed(&error))?;
        sender.is_resending = false;
        if is_caught_up {
            sleep(POLL_INTERVAL / 5).await;
        }
    }
}

async fn refill(shared: &Arc<Shared>, buffers: &mut [GroupBuffer]) -> Result<(), Unavailable> {
    let now = shared.now();
    for ((group, buffer), applied) in
        buffers.iter_mut().enumerate().zip(shared.shards.applied_indexes())
    {
        if buffer.entries.is_empty() && buffer.read < applied {
            let page = match shared.journal(group, buffer.read).await? {
                JournalRange::Page(page) => page,
                JournalRange::Hole(upto) => {
                    fetch_from_peer(shared, group, (buffer.read, upto)).await
                }
            };
            let read_until = page.entries.last().map_or(buffer.read_until, |(_, last)| last.at.0);
            *buffer = GroupBuffer { entries: page.entries.into(), read: page.upto, read_until };
        }
        if buffer.read >= applied {
            buffer.read_until = now;
        }
    }
    Ok(())
}

/// Fetches a page from a peer to fill a gap in the local journal. If no peer has it, the gap is skipped.
async fn fetch_from_peer(
    shared: &Arc<Shared>,
    group: usize,
    (after, mut upto): (u64, u64),
) -> JournalPage {
    let (began, mut is_peer_unreachable) = (Instant::now(), true);
    while std::mem::take(&mut is_peer_unreachable) && began.elapsed() < PEER_WAIT_TIMEOUT {
        for node in shared.peers() {
            match shared.call_peer(node, &PeerRequest::Journal { group, after }).await {
                Ok(JournalRange::Page(page)) if page.upto > after => {
                    if shared.copy_keyframes(node, &page).await.is_ok() {
                        return page;
                    }
                    (upto, is_peer_unreachable) = (upto.min(page.upto), true);
                }
                Ok(JournalRange::Hole(end)) => upto = upto.min(end),
                Ok(JournalRange::Page(_)) | Err(_) => is_peer_unreachable = true,
            }
        }
        sleep(POLL_INTERVAL).await;
    }
    warn!(
        group,
        after,
        upto,
        "no node still has these journal entries: remote write continues without their samples"
    );
    JournalPage { upto, ..JournalPage::default() }
}

/// Merges the entries of all groups in time order, because receivers reject samples much older than their newest.
fn pack(
    shared: &Shared,
    receiver: &RemoteWriteTarget,
    buffers: &mut [GroupBuffer],
) -> io::Result<Messages> {
    let applied = shared.shards.applied_indexes();
    let mut messages = Messages::default();
    while let Some((group, buffer)) = buffers
        .iter_mut()
        .enumerate()
        .filter(|(_, buffer)| !buffer.entries.is_empty())
        .min_by_key(|(_, buffer)| buffer.entries[0].1.at)
    {
        let Some((index, entry)) = buffer.entries.pop_front() else { break };
        let late = shared.settings.late;
        let mut take = |batch| add(receiver, (&entry, &batch), shared.now(), late, &mut messages);
        if entry.has_resources() {
            take(resources::samples(&entry, late));
        }
        for part in
            entry.batches.iter().flat_map(|packed| keyframes::parts(index, packed)).flatten()
        {
            if let Some(batch) = shared.expand(part)? {
                take(batch);
            } else {
                warn!(index, "a keyframe is damaged: remote write continues without one scrape");
            }
        }
        // This group's next page may be older than the other groups' entries.
        let must_refill = buffer.entries.is_empty()
            && buffer.read < applied[group]
            && entry.at.0 < shared.now() - 60_000;
        if must_refill || messages.is_full() {
            break;
        }
    }
    Ok(messages)
}

fn add(
    receiver: &RemoteWriteTarget,
    (journaled, batch): (&JournalEntry, &series::Batch),
    now: i64,
    late: model::Millis,
    all: &mut Messages,
) {
    let oldest = receiver.max_age.map_or(i64::MIN, |age| now - age.0.cast_signed());
    for entry in batch.entries().filter(|entry| entry.time >= oldest) {
        all.push(receiver, &entry, backlog::contains(journaled, &entry, late), now);
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;
    use series::Labels;

    use super::*;
    use crate::settings::testing;

    const LATE: model::Millis = model::Millis(80_000);

    #[test]
    fn external_labels_yield_to_those_of_a_series_and_old_samples_are_left_out() {
        let receiver = testing::receiver(
            &json!({"url": "http://a/", "external_labels": {"job": "x", "site": "s"},
            "queue_config": {"sample_age_limit": "1m"},
            "write_relabel_configs": [{"source_labels": ["job", "site"], "regex": "own;s", "action": "keep"}]}),
        );
        let (mut batch, mut messages) = (series::Batch::default(), Messages::default());
        for (job, time) in [("own", 39_999), ("own", 40_000), ("", 50_000)] {
            batch.push_float(&Labels::of([(series::NAME, "up"), ("job", job)]), time, 1.0);
        }
        add(&receiver, (&JournalEntry::default(), &batch), 100_000, LATE, &mut messages);
        assert_eq!(messages.current[0].entries(), 1);
    }

    #[test]
    fn only_the_old_samples_of_agents_and_imports_are_sent_separately() {
        let receiver = testing::receiver(&json!({"url": "http://a/"}));
        let (mut batch, mut messages) = (series::Batch::default(), Messages::default());
        for (agent, time) in [("edge", 10_000), ("edge", 99_000), ("", 10_000), ("", 0)] {
            batch.push_float(&Labels::of([(series::NAME, "up"), ("agent", agent)]), time, 1.0);
        }
        let entry = JournalEntry { at: model::WallTime(100_000), ..JournalEntry::default() };
        add(&receiver, (&entry, &batch), 100_000, LATE, &mut messages);
        assert_eq!((messages.current[0].entries(), messages.backlog[0].entries()), (2, 2));
    }
}
