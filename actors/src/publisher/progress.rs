//! Tracks how far a sink has acknowledged a shard's events, and how much of that is replicated in the cursor.

use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, pending};
use kit::sink::Held;
use model::{Offset, ShardId, delivery::Change};
use raft::{Command, ProposeError, Refusal, Reply, Shards, SinkChange, SinkCursor};
use tokio::time::{Instant, timeout};

use super::fault::Fault;

/// Minimum interval between cursor proposals (SEMANTICS 9).
const EVERY: Duration = Duration::from_secs(1);
/// Timeout for a proposal; a shard without a quorum never responds.
const PATIENCE: Duration = Duration::from_secs(5);

/// Identifies a cursor.
#[derive(Clone)]
pub(super) struct Target {
    pub(super) shards: Shards,
    pub(super) shard: ShardId,
    pub(super) sink: String,
}

/// A pending proposal, which yields the cursor's new offset.
type Proposal = BoxFuture<'static, Result<Offset, Fault>>;

/// The progress of one session. The last session's progress remains when publishing stops.
#[derive(Default)]
pub(super) struct Progress {
    session: u64,
    held: Option<Held>,
    /// The highest offset that the sink has ever acknowledged; after a reset, events may be sent again.
    had: Offset,
    /// The replicated cursor offset.
    told: Option<Offset>,
    tried_at: Option<Instant>,
    /// At most one is in flight, because two could commit in either order.
    proposal: Option<Proposal>,
}

impl Target {
    pub(super) fn cursor(&self) -> Option<SinkCursor> {
        self.shards.sink_cursor(self.shard, &self.sink)
    }

    /// Proposes a cursor change. A sink without a cursor starts after `from`.
    pub(super) async fn change(
        self,
        from: Offset,
        change: Change<String>,
    ) -> Result<SinkCursor, Fault> {
        let Self { shards, shard, sink } = self;
        let command = Command::ChangeSink(SinkChange { sink, from, change });
        let limit = PATIENCE.mul_f64(shards.cpu_slowdown());
        let answered = timeout(limit, shards.propose(shard, command)).await;
        match answered.map_err(|_| Fault::NoQuorum(shard))??.reply {
            Reply::Sink(cursor) => Ok(cursor),
            Reply::Refused(Refusal::SinkOutdated(_)) => Err(Fault::Outdated { shard }),
            other => Err(Fault::Cursor(format!("{other:?}"))),
        }
    }
}

impl Progress {
    /// Starts a session with its cursor, the sink's current position and the highest offset that the sink ever had.
    pub(super) fn begin(&mut self, cursor: &SinkCursor, held: Held, had: Offset) {
        let (session, told) = (cursor.session, Some(cursor.offset));
        let had = had.max(self.had).max(self.acknowledged().unwrap_or_default());
        *self = Self { session, held: Some(held), had, told, ..Self::default() };
    }

    /// Returns the highest offset that the sink had at or before the start of this session.
    pub(super) fn had(&self) -> Offset {
        self.had
    }

    /// Discards the sink's position as unreliable.
    pub(super) fn forget(&mut self) {
        self.held = None;
    }

    /// Returns the offset up to which events are durable in the sink.
    pub(super) fn acknowledged(&self) -> Option<Offset> {
        self.held.as_ref().map(|held| held.offset)
    }

    pub(super) fn advance(&mut self, held: Held) {
        self.held = Some(held);
    }

    /// Returns true if a newer session has started or the sink was reset.
    pub(super) fn is_over(&self, cursor: Option<&SinkCursor>) -> bool {
        cursor.is_some_and(|cursor| cursor.session > self.session)
    }

    fn is_ahead(&self) -> bool {
        self.acknowledged() > self.told
    }

    /// Returns when the cursor should next be proposed; `None` if there is no need.
    pub(super) fn due(&self) -> Option<Instant> {
        let due = self.is_ahead() && self.proposal.is_none();
        due.then(|| self.tried_at.map_or_else(Instant::now, |at| at + EVERY))
    }

    /// Proposes the cursor if it has advanced and no proposal is in flight.
    pub(super) fn propose(&mut self, target: Target) {
        let Some(Held { offset, position }) = self.held.clone() else { return };
        if self.proposal.is_some() || !self.is_ahead() {
            return;
        }
        self.tried_at = Some(Instant::now());
        let change = Change::Tell { session: self.session, offset, position };
        let told = async move { Ok(target.change(Offset(0), change).await?.offset) };
        self.proposal = Some(told.boxed());
    }

    /// Waits for the proposal in flight to commit. Cancel-safe.
    pub(super) async fn landed(&mut self) -> Result<(), Fault> {
        let Some(proposal) = &mut self.proposal else { return pending().await };
        let outcome = proposal.await;
        self.proposal = None;
        self.told = Some(outcome?);
        Ok(())
    }

    /// Replicates the sink's position and waits for the commit.
    pub(super) async fn commit(&mut self, target: &Target) -> Result<(), Fault> {
        if self.proposal.is_some() {
            self.landed().await?;
        }
        self.propose(target.clone());
        if self.proposal.is_some() { self.landed().await } else { Ok(()) }
    }
}

/// Returns true for errors that are expected during a leader change or without a quorum.
pub(super) fn is_usual(fault: &Fault) -> bool {
    matches!(fault, Fault::Propose(ProposeError::NotLeader { .. } | ProposeError::Unknown(_)))
}
