//! A publishing session: from opening a connection until the first error.

use std::{collections::VecDeque, future::pending, time::Duration};

use kit::sink::{Batch, Connection, Gap, SinkError, SinkPosition};
use model::{Backoff, Offset, Revision, WallTime};
use raft::bug;
use tokio::{
    sync::watch,
    time::{Instant, sleep_until, timeout},
};
use tokio_util::sync::CancellationToken;
use tracing::{debug, warn};

use super::{
    Publisher, SinkState,
    error::PublishError,
    progress::{Progress, is_expected},
    step::{self, Step},
    takeover::SessionStart,
};

/// Maximum events per batch, and maximum unacknowledged events in flight.
const BATCH_SIZE: usize = 512;
const MAX_IN_FLIGHT: u64 = 4 * BATCH_SIZE as u64;
/// New events wait up to this long for the receipt of a partial batch, as in Nagle's algorithm (RFC 896). A sink that
/// falls behind thus gets fewer and larger batches, and an idle one gets each event at once.
const MAX_LINGER: Duration = Duration::from_millis(25);
/// A sink that sends no receipt for this long counts as hung.
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(if cfg!(test) { 3 } else { 30 });

/// An idle session that has lasted this long counts as working, which resets the backoff.
const STABLE_AFTER: Duration = Duration::from_secs(5);

/// A batch that is waiting for its receipt.
struct InFlightBatch {
    last: Offset,
    events: u64,
    gap: Option<Gap>,
    /// Creation time of the oldest event.
    oldest: Option<WallTime>,
    at: Instant,
}

enum Wakeup {
    Stop,
    Applied,
    LingerEnded,
    Closed,
    Receipt(Result<SinkPosition, SinkError>),
    Committed(Result<(), PublishError>),
    CommitDue,
    Hung,
}

/// State of a publishing session.
pub(super) struct Session<'a> {
    publisher: &'a Publisher,
    progress: &'a mut Progress,
    backoff: &'a mut Backoff,
    connection: Box<dyn Connection + 'a>,
    applied: watch::Receiver<Revision>,
    /// Highest offset sent.
    sent: Offset,
    in_flight: VecDeque<InFlightBatch>,
    began: Instant,
    /// Time of the last receipt, or of the send that the wait began with.
    last_progress: Instant,
}

impl<'a> Session<'a> {
    /// Takes over the sink and publishes until `stop` is cancelled or the shard is closed. On a stop, it waits for
    /// outstanding receipts.
    pub(super) async fn run(
        publisher: &'a Publisher,
        progress: &'a mut Progress,
        backoff: &'a mut Backoff,
        stop: &CancellationToken,
    ) -> Result<(), PublishError> {
        let applied = publisher.shards.applied(publisher.shard);
        let Some(session_start) = stop.run_until_cancelled(publisher.take_over()).await else {
            return Ok(());
        };
        let SessionStart { connection, cursor, held: sink_position, high_water_mark } =
            session_start?;
        let (sent, in_flight, began) = (sink_position.offset, VecDeque::new(), Instant::now());
        progress.begin(&cursor, sink_position, high_water_mark);
        let last_progress = began;
        let session = Self {
            publisher,
            progress,
            backoff,
            connection,
            applied,
            sent,
            in_flight,
            began,
            last_progress,
        };
        session.publish(stop).await
    }

    async fn publish(mut self, stop: &CancellationToken) -> Result<(), PublishError> {
        loop {
            self.applied.borrow_and_update();
            if self.progress.is_superseded(self.publisher.target().cursor().as_ref()) {
                return Err(PublishError::Outdated { shard: self.publisher.shard });
            }
            let linger = self.linger();
            if stop.is_cancelled() {
                if self.in_flight.is_empty() {
                    return Ok(());
                }
            } else if linger.is_none() && self.has_capacity() && self.send_more().await? {
                continue;
            }
            match self.wait(stop, linger).await {
                Wakeup::Stop | Wakeup::Applied | Wakeup::LingerEnded => {}
                Wakeup::Closed => return Ok(()),
                Wakeup::Receipt(sink_position) => self.received(sink_position?)?,
                Wakeup::Committed(outcome) => self.on_committed(outcome)?,
                Wakeup::CommitDue => self.progress.propose(self.publisher.target()),
                Wakeup::Hung => return Err(self.hung()),
            }
        }
    }

    /// Returns the time until which new events wait, if they do.
    fn linger(&self) -> Option<Instant> {
        let partial = self.in_flight.back().filter(|sent| sent.events < BATCH_SIZE as u64)?;
        Some(partial.at + MAX_LINGER).filter(|until| *until > Instant::now())
    }

    fn has_capacity(&self) -> bool {
        self.in_flight.iter().map(|sent| sent.events).sum::<u64>() < MAX_IN_FLIGHT
    }

    /// Sends the next batch. Returns true if there was one.
    async fn send_more(&mut self) -> Result<bool, PublishError> {
        let Publisher { shards, shard, .. } = self.publisher;
        let page = shards.outbox(*shard, self.sent, BATCH_SIZE).await?;
        let head = page.head;
        match step::next(*shard, self.sent, shards.now(), page) {
            Step::Wait => Ok(false),
            Step::Send(batch) => self.send(batch).await.map(|()| true),
            Step::Ahead => Err(self.ahead(head)),
            Step::Missing => Err(PublishError::Missing { shard: *shard, offset: self.sent.next() }),
        }
    }

    async fn send(&mut self, batch: Batch) -> Result<(), PublishError> {
        let last = batch.last().expect("a batch to be sent is not empty");
        if bug!("bug-cursor-ahead") {
            self.progress.advance(SinkPosition { offset: last, position: None });
            self.progress.propose(self.publisher.target());
        }
        let at = Instant::now();
        let sent = timeout(RECEIPT_TIMEOUT, self.connection.send(&batch)).await;
        sent.map_err(|_| self.hung())??;
        if self.in_flight.is_empty() {
            self.last_progress = at;
        }
        let (events, gap) = (batch.events.len() as u64, batch.gap);
        let oldest = batch.events.first().map(|event| event.time);
        self.in_flight.push_back(InFlightBatch { last, events, gap, oldest, at });
        self.sent = last;
        Ok(())
    }

    /// Waits until there is something to do.
    async fn wait(&mut self, stop: &CancellationToken, linger: Option<Instant>) -> Wakeup {
        let (stopping, in_flight) = (stop.is_cancelled(), !self.in_flight.is_empty());
        if !in_flight {
            if self.began.elapsed() > STABLE_AFTER {
                self.backoff.reset();
            }
            self.publisher.monitor.mark_healthy(self.publisher.shard);
        }
        let (due, hung) =
            (self.progress.due(), in_flight.then(|| self.last_progress + RECEIPT_TIMEOUT));
        let Self { connection, progress, applied, .. } = self;
        tokio::select! {
            biased;
            () = stop.cancelled(), if !stopping => Wakeup::Stop,
            committed = progress.wait_committed() => Wakeup::Committed(committed),
            () = at(due) => Wakeup::CommitDue,
            // Polled before the timeout, so that a receipt that has arrived always wins.
            sink_position = connection.receipt() => Wakeup::Receipt(sink_position),
            () = at(linger) => Wakeup::LingerEnded,
            changed = applied.changed(), if !stopping && linger.is_none() => match changed {
                Ok(()) => Wakeup::Applied,
                Err(_) => Wakeup::Closed,
            },
            () = at(hung) => Wakeup::Hung,
        }
    }

    fn received(&mut self, sink_position: SinkPosition) -> Result<(), PublishError> {
        let Publisher { shards, sink, metrics, monitor, shard, .. } = self.publisher;
        if sink_position.offset > self.sent {
            let (sink, sent) = (sink.name().to_owned(), self.sent);
            return Err(PublishError::NeverSent {
                sink,
                shard: *shard,
                held: sink_position.offset,
                sent,
            });
        }
        while self.in_flight.front().is_some_and(|sent| sent.last <= sink_position.offset) {
            let Some(sent) = self.in_flight.pop_front() else { break };
            metrics.published(sink.name(), sent.events, sent.at.elapsed());
            monitor.acknowledged(sent.events);
            if let Some(oldest) = sent.oldest {
                metrics.lag(sink.name(), since(oldest, shards.now()));
            }
            if let Some(gap) = sent.gap {
                self.report_gap(gap);
            }
        }
        self.progress.advance(sink_position);
        self.last_progress = Instant::now();
        self.backoff.reset();
        monitor.mark_healthy(*shard);
        Ok(())
    }

    /// Reports events that the sink will never receive; publishing continues. Events that the sink once had, and has
    /// since lost or delivered to consumers, do not count as lost.
    fn report_gap(&self, gap: Gap) {
        let Publisher { sink, metrics, monitor, shard, .. } = self.publisher;
        let high_water_mark = self.progress.high_water_mark();
        if gap.to <= high_water_mark {
            return;
        }
        let gap = Gap { from: gap.from.max(high_water_mark.next()), ..gap };
        let (sink, Gap { from, to, .. }) = (sink.name(), gap);
        metrics.lost(sink, gap.events());
        warn!(%shard, sink, %from, %to, "events were deleted by retention before the sink received them");
        let text = format!(
            "events {from} to {to} of shard {shard} were deleted by retention before {sink} received them; a gap \
             event replaces them"
        );
        monitor.report(*shard, SinkState::Ok, &text);
    }

    /// Handles the result of a cursor proposal. A lagging cursor causes duplicates after a failover, but does not block
    /// events.
    fn on_committed(&self, outcome: Result<(), PublishError>) -> Result<(), PublishError> {
        let shard = self.publisher.shard;
        match outcome {
            Err(error @ PublishError::Outdated { .. }) => return Err(error),
            Err(error) if is_expected(&error) => {
                debug!(%shard, %error, "cannot store the sink's cursor");
            }
            Err(error) => warn!(%shard, %error, "cannot store the sink's cursor"),
            Ok(()) => {}
        }
        Ok(())
    }

    fn hung(&self) -> PublishError {
        PublishError::TimedOut {
            sink: self.publisher.sink.name().to_owned(),
            waited: RECEIPT_TIMEOUT,
        }
    }

    /// The sink's offsets refer to different events than the shard's, so they must not be stored in the cursor.
    fn ahead(&mut self, head: Offset) -> PublishError {
        self.progress.forget();
        let Publisher { sink, shard, .. } = self.publisher;
        PublishError::Ahead { sink: sink.name().to_owned(), shard: *shard, held: self.sent, head }
    }
}

/// Saturates at zero: clocks can be set back, and differ between leaders.
fn since(moment: WallTime, now: WallTime) -> Duration {
    Duration::from_millis(u64::try_from(now.0.saturating_sub(moment.0)).unwrap_or(0))
}

async fn at(moment: Option<Instant>) {
    match moment {
        Some(moment) => sleep_until(moment).await,
        None => pending().await,
    }
}
