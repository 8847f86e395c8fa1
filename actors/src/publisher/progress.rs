//! Tracks how far a sink has acknowledged a shard's events, and how much of that is replicated in the cursor.

use std::time::Duration;

use futures_util::future::{BoxFuture, FutureExt, pending};
use kit::sink::SinkPosition;
use model::{Offset, ShardId, delivery::Change};
use raft::{Command, ProposeError, Rejection, Reply, Shards, SinkChange, SinkCursor};
use tokio::time::{Instant, timeout};

use super::error::PublishError;

/// Interval between cursor proposals (SEMANTICS 9). Busy shards propose at the same moment, and share an fsync.
const COMMIT_INTERVAL: Duration = Duration::from_secs(1);
/// Timeout for a proposal; a shard without a quorum never responds.
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(5);

/// Identifies a cursor.
#[derive(Clone)]
pub(super) struct CursorRef {
    pub(super) shards: Shards,
    pub(super) shard: ShardId,
    pub(super) sink: String,
}

/// A pending proposal, which yields the cursor's new offset.
type Proposal = BoxFuture<'static, Result<Offset, PublishError>>;

/// The progress of one session. The last session's progress remains when publishing stops.
#[derive(Default)]
pub(super) struct Progress {
    session: u64,
    held: Option<SinkPosition>,
    /// The highest offset that the sink has ever acknowledged; after a reset, events may be sent again.
    high_water_mark: Offset,
    /// The replicated cursor offset.
    committed: Option<Offset>,
    next_proposal_at: Option<Instant>,
    /// At most one is in flight, because two could commit in either order.
    proposal: Option<Proposal>,
}

impl CursorRef {
    pub(super) fn cursor(&self) -> Option<SinkCursor> {
        self.shards.sink_cursor(self.shard, &self.sink)
    }

    /// Proposes a cursor change. A sink without a cursor starts after `from`.
    pub(super) async fn change(
        self,
        from: Offset,
        change: Change<String>,
    ) -> Result<SinkCursor, PublishError> {
        let Self { shards, shard, sink } = self;
        let command = Command::ChangeSink(SinkChange { sink, from, change });
        let limit = PROPOSAL_TIMEOUT.mul_f64(shards.cpu_slowdown());
        let result = timeout(limit, shards.propose(shard, command)).await;
        match result.map_err(|_| PublishError::NoQuorum(shard))??.reply {
            Reply::Sink(cursor) => Ok(cursor),
            Reply::Rejected(Rejection::SinkOutdated(_)) => Err(PublishError::Outdated { shard }),
            other => Err(PublishError::Cursor(format!("{other:?}"))),
        }
    }
}

impl Progress {
    /// Starts a session with its cursor, the sink's current position and the highest offset that the sink ever had.
    pub(super) fn begin(
        &mut self,
        cursor: &SinkCursor,
        sink_position: SinkPosition,
        high_water_mark: Offset,
    ) {
        let (session, committed) = (cursor.session, Some(cursor.offset));
        let high_water_mark =
            high_water_mark.max(self.high_water_mark).max(self.acknowledged().unwrap_or_default());
        *self = Self {
            session,
            held: Some(sink_position),
            high_water_mark,
            committed,
            ..Self::default()
        };
    }

    /// Returns the highest offset that the sink had at or before the start of this session.
    pub(super) fn high_water_mark(&self) -> Offset {
        self.high_water_mark
    }

    /// Discards the sink's position as unreliable.
    pub(super) fn forget(&mut self) {
        self.held = None;
    }

    /// Returns the offset up to which events are durable in the sink.
    pub(super) fn acknowledged(&self) -> Option<Offset> {
        self.held.as_ref().map(|sink_position| sink_position.offset)
    }

    pub(super) fn advance(&mut self, sink_position: SinkPosition) {
        self.held = Some(sink_position);
    }

    /// Returns true if a newer session has started or the sink was reset.
    pub(super) fn is_superseded(&self, cursor: Option<&SinkCursor>) -> bool {
        cursor.is_some_and(|cursor| cursor.session > self.session)
    }

    fn is_ahead(&self) -> bool {
        self.acknowledged() > self.committed
    }

    /// Returns when the cursor should next be proposed; `None` if there is no need.
    pub(super) fn due(&self) -> Option<Instant> {
        let due = self.is_ahead() && self.proposal.is_none();
        due.then(|| self.next_proposal_at.unwrap_or_else(Instant::now))
    }

    /// Proposes the cursor if it has advanced and no proposal is in flight.
    pub(super) fn propose(&mut self, cursor_ref: CursorRef) {
        let Some(SinkPosition { offset, position }) = self.held.clone() else { return };
        if self.proposal.is_some() || !self.is_ahead() {
            return;
        }
        self.next_proposal_at = Some(raft::next_poll(COMMIT_INTERVAL).deadline());
        let change = Change::Tell { session: self.session, offset, position };
        let committed = async move { Ok(cursor_ref.change(Offset(0), change).await?.offset) };
        self.proposal = Some(committed.boxed());
    }

    /// Waits for the proposal in flight to commit. Cancel-safe.
    pub(super) async fn wait_committed(&mut self) -> Result<(), PublishError> {
        let Some(proposal) = &mut self.proposal else { return pending().await };
        let outcome = proposal.await;
        self.proposal = None;
        self.committed = Some(outcome?);
        Ok(())
    }

    /// Replicates the sink's position and waits for the commit.
    pub(super) async fn commit(&mut self, cursor_ref: &CursorRef) -> Result<(), PublishError> {
        if self.proposal.is_some() {
            self.wait_committed().await?;
        }
        self.propose(cursor_ref.clone());
        if self.proposal.is_some() { self.wait_committed().await } else { Ok(()) }
    }
}

/// Returns true for errors that are expected during a leader change or without a quorum.
pub(super) fn is_expected(error: &PublishError) -> bool {
    matches!(
        error,
        PublishError::Propose(ProposeError::NotLeader { .. } | ProposeError::Unknown(_))
    )
}
