//! Batches the reports of a node, so that one log entry carries many slots and the entries of all shards share one
//! fsync.
//!
//! Invariant: a report that may change a resource's health is sent immediately, any other waits at most [`BATCH_WINDOW`], and
//! no report is left behind when the collector stops.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use futures_util::future::join_all;
use model::ShardId;
use raft::{Clock, Report};
use tokio::{
    sync::{mpsc, oneshot},
    time::sleep,
};

use super::{
    Urgency,
    commit::{Committer, commit_batch},
};

/// Maximum time that a report waits to be batched.
const BATCH_WINDOW: Duration = Duration::from_millis(20);
/// Maximum number of reports per command.
const MAX_REPORTS_PER_COMMAND: usize = 256;
/// Queue capacity. When it is full, a finished probe stays in flight until there is space.
const QUEUE_CAPACITY: usize = 4_096;

/// A report, and the channel that signals its commit.
pub(super) struct PendingReport {
    pub(super) shard: ShardId,
    pub(super) report: Report,
    pub(super) committed: oneshot::Sender<()>,
}

/// Accepts reports until the last clone is dropped.
#[derive(Clone)]
pub(crate) struct Collector {
    urgent: mpsc::Sender<PendingReport>,
    batched: mpsc::Sender<PendingReport>,
}

impl Collector {
    /// Starts the collector. Requires a Tokio runtime.
    pub(super) fn start(committer: Committer) -> Self {
        let (urgent_sender, urgent) = mpsc::channel(QUEUE_CAPACITY);
        let (batched, waiting) = mpsc::channel(QUEUE_CAPACITY);
        let clock = Arc::clone(committer.shards.clock());
        let send = move |batch: Vec<PendingReport>| {
            drop(tokio::spawn(commit_all(committer.clone(), batch)));
        };
        tokio::spawn(forward(urgent, None, send.clone()));
        tokio::spawn(forward(waiting, Some(clock), send));
        Self { urgent: urgent_sender, batched }
    }

    /// Queues a report. Returns false only if the collector has stopped.
    pub(super) async fn submit(
        &self,
        pending_report: PendingReport,
        urgent_sender: Urgency,
    ) -> bool {
        let queue = match urgent_sender {
            Urgency::Immediate => &self.urgent,
            Urgency::None => &self.batched,
        };
        queue.send(pending_report).await.is_ok()
    }
}

/// Forwards reports in batches: immediately, or at the end of each window if a clock is given. Reports that arrive
/// within a window cause no wakeups.
async fn forward(
    mut reports: mpsc::Receiver<PendingReport>,
    windows: Option<Arc<dyn Clock>>,
    send: impl Fn(Vec<PendingReport>),
) {
    while let Some(first) = reports.recv().await {
        if let Some(clock) = &windows {
            sleep(left_of_window(clock.boot_millis())).await;
        }
        let mut batch = vec![first];
        while batch.len() < QUEUE_CAPACITY
            && let Ok(more) = reports.try_recv()
        {
            batch.push(more);
        }
        send(batch);
    }
}

/// Returns the time left in the current window. Windows are aligned to the boot clock, so all shards share them.
fn left_of_window(boot_millis: u64) -> Duration {
    let window = u64::try_from(BATCH_WINDOW.as_millis()).unwrap_or(1);
    Duration::from_millis(window - boot_millis % window)
}

/// Splits a batch by shard and commits the parts concurrently.
async fn commit_all(committer: Committer, batch: Vec<PendingReport>) {
    let mut by_shard: BTreeMap<ShardId, Vec<Vec<PendingReport>>> = BTreeMap::new();
    for pending_report in batch {
        let commands = by_shard.entry(pending_report.shard).or_default();
        match commands.last_mut().filter(|command| command.len() < MAX_REPORTS_PER_COMMAND) {
            Some(command) => command.push(pending_report),
            None => commands.push(vec![pending_report]),
        }
    }
    let all = by_shard.into_iter().flat_map(|(shard, commands)| {
        let committer = &committer;
        commands.into_iter().map(move |command| commit_batch(committer, shard, command))
    });
    join_all(all).await;
}

#[cfg(test)]
mod tests {
    use model::{Incarnation, Miss};
    use parking_lot::Mutex;
    use raft::{ReportBody, SystemClock};
    use tokio::time::Instant;

    use super::*;

    fn waiting(slot: u64) -> PendingReport {
        let report = Report {
            resource: "a".parse().unwrap(),
            incarnation: Incarnation { index: 1, position: 0 },
            generation: 1,
            term: 1,
            epoch: 0,
            slot,
            body: ReportBody::Missed { reason: Miss::Overload },
        };
        PendingReport { shard: ShardId(0), report, committed: oneshot::channel().0 }
    }

    type Sent = Arc<Mutex<Vec<(Vec<u64>, Instant)>>>;

    /// Starts a forwarder and records its batches with their times.
    fn passing(windows: Option<Arc<dyn Clock>>) -> (mpsc::Sender<PendingReport>, Sent) {
        let (queue, reports) = mpsc::channel(QUEUE_CAPACITY);
        let sent = Sent::default();
        let log = Arc::clone(&sent);
        let note = move |batch: Vec<PendingReport>| {
            let slots = batch.iter().map(|pending_report| pending_report.report.slot).collect();
            log.lock().push((slots, Instant::now()));
        };
        tokio::spawn(forward(reports, windows, note));
        (queue, sent)
    }

    fn windows() -> Option<Arc<dyn Clock>> {
        Some(Arc::new(SystemClock::new()))
    }

    #[tokio::test(start_paused = true)]
    async fn urgent_reports_are_sent_immediately() {
        let (began, (queue, sent)) = (Instant::now(), passing(None));
        for slot in 0..3 {
            queue.send(waiting(slot)).await.unwrap();
            tokio::task::yield_now().await;
        }
        let slots: Vec<u64> = sent.lock().iter().flat_map(|(slots, _)| slots.clone()).collect();
        assert_eq!(slots, [0, 1, 2]);
        assert!(sent.lock().iter().all(|(_, at)| *at == began));
    }

    #[tokio::test(start_paused = true)]
    async fn other_reports_are_batched_in_order_within_one_window() {
        let (began, (queue, sent)) = (Instant::now(), passing(windows()));
        for slot in 0..3 {
            queue.send(waiting(slot)).await.unwrap();
        }
        sleep(2 * BATCH_WINDOW).await;
        let sent = sent.lock();
        assert_eq!(sent.len(), 1);
        assert_eq!(sent[0].0, [0, 1, 2]);
        assert!(sent[0].1 - began <= BATCH_WINDOW);
    }

    #[tokio::test(start_paused = true)]
    async fn queued_reports_are_sent_after_the_sender_is_dropped() {
        let (queue, sent) = passing(windows());
        queue.send(waiting(1)).await.unwrap();
        queue.send(waiting(2)).await.unwrap();
        drop(queue);
        sleep(2 * BATCH_WINDOW).await;
        assert_eq!(sent.lock()[0].0, [1, 2]);
    }

    #[test]
    fn window_ends_at_the_same_time_for_all_callers() {
        let ends = |boot: u64| boot + u64::try_from(left_of_window(boot).as_millis()).unwrap();
        let window = ends(1_000_000);
        assert!((1_000_000..window).all(|boot| ends(boot) == window));
        assert!(ends(window) > window);
    }
}
