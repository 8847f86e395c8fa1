//! The state of one watch. It reads the shards' changes only after the client has read the previous ones.
//!
//! Invariant: `cursor` covers exactly what has been sent or is buffered in `out`.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use futures_util::{Stream, stream};
use model::{
    Millis, ShardId,
    cursor::{Cursor, Position},
};
use raft::{Change, Filter, ReadError, Shards};
use tokio::{
    sync::broadcast::error::{RecvError, TryRecvError},
    time::{Instant, Interval, MissedTickBehavior, interval_at},
};
use tokio_util::sync::CancellationToken;

use super::{
    encoder::{EndReason, WatchEncoder},
    recent::{RecentChanges, SharedChange},
    select::{Kind, message_kind},
    start::{Snapshot, Start},
    wakeups::Subscription,
};
use crate::access::Caller;

/// Target size of a chunk, in bytes.
const CHUNK_BYTES: usize = 32 * 1024;
/// Maximum backlog of a client that has not read for longer than the timeout, in bytes.
const MAX_BACKLOG_BYTES: usize = 256 * 1024;

/// Interval of the staleness check, and the age from which the node counts as stale. A bookmark is sent as soon as that
/// state changes.
const STALENESS_CHECK_INTERVAL: Duration = Duration::from_secs(1);
const STALE_AFTER: Millis = Millis::from_secs(3);

/// The node's services and settings that a watch needs.
pub(super) struct FeedContext {
    pub(super) shards: Shards,
    pub(super) recent: Arc<RecentChanges>,
    pub(super) heartbeat: Duration,
    /// Time after which a client with too large a backlog is disconnected.
    pub(super) slow_client_timeout: Duration,
    pub(super) shutdown: CancellationToken,
    /// The caller that opened the watch.
    pub(super) caller: Caller,
}

/// The state of one watch.
pub(super) struct Feed<W> {
    context: FeedContext,
    filter: Filter,
    cursor: Cursor,
    /// Buffer of messages that have not been sent yet.
    out: W,
    /// The initial snapshot, until all of its rows are sent.
    snapshot: Option<Box<Snapshot>>,
    /// True until a resumed watch has caught up and sent a bookmark to mark that.
    resumed: bool,
    wakeups: Subscription,
    /// Shards with unread changes, without duplicates, in the order in which they advanced.
    pending_shards: VecDeque<ShardId>,
    /// Shards whose changes were unavailable when they were announced.
    behind: BTreeSet<ShardId>,
    heartbeat_timer: Interval,
    /// Timer for the staleness check.
    staleness_timer: Interval,
    stale: bool,
    /// True if anything was sent since the last heartbeat.
    busy: bool,
    /// Time at which the last chunk was yielded.
    last_yielded: Instant,
}

/// Turns a watch into a stream of chunks. Dropping the stream ends the watch and releases the permit.
pub(super) fn into_stream<W: WatchEncoder>(
    feed: Feed<W>,
    permit: impl Send + 'static,
) -> impl Stream<Item = W::Chunk> + Send {
    stream::unfold(Some((feed, permit)), |watch| async move {
        let (mut feed, permit) = watch?;
        let (chunk, ended) = match feed.next().await {
            Ok(chunk) => (chunk, false),
            Err(end_reason) => (feed.final_chunk(&end_reason), true),
        };
        feed.last_yielded = Instant::now();
        Some((chunk, (!ended).then_some((feed, permit))))
    })
}

impl<W: WatchEncoder> Feed<W> {
    pub(super) fn new(context: FeedContext, filter: Filter, start: Start, out: W) -> Self {
        let (cursor, snapshot) = match start {
            Start::Resume(cursor) => (cursor, None),
            Start::Snapshot(snapshot) => (snapshot.cursor.clone(), Some(snapshot)),
        };
        let shards = &context.shards;
        // Subscribe before the first read, so that no change is missed in between.
        let wakeups = context.recent.wakeups.subscribe(shards);
        let mut heartbeat_timer =
            interval_at(Instant::now() + context.heartbeat, context.heartbeat);
        heartbeat_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut staleness_timer =
            interval_at(Instant::now() + STALENESS_CHECK_INTERVAL, STALENESS_CHECK_INTERVAL);
        staleness_timer.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            resumed: snapshot.is_none(),
            pending_shards: shards.shard_ids().collect(),
            out,
            behind: BTreeSet::new(),
            busy: true,
            last_yielded: Instant::now(),
            context,
            filter,
            cursor,
            snapshot,
            wakeups,
            heartbeat_timer,
            staleness_timer,
            stale: false,
        }
    }

    /// Waits for the next chunk.
    async fn next(&mut self) -> Result<W::Chunk, EndReason> {
        let shutdown = self.context.shutdown.clone();
        // Snapshot rows do not count as backlog.
        let late = self.snapshot.is_none()
            && self.last_yielded.elapsed() > self.context.slow_client_timeout;
        tokio::select! {
            biased;
            () = shutdown.cancelled() => return Err(EndReason::Stopping),
            gathered = self.gather(late) => gathered?,
        }
        Ok(self.out.take())
    }

    fn final_chunk(&mut self, end_reason: &EndReason) -> W::Chunk {
        if let EndReason::Lost(error) = end_reason {
            tracing::warn!(%error, "a watch cannot continue from its cursor");
        }
        // A watch cannot resume in the middle of its snapshot.
        let age = self.context.shards.age();
        let resume_at = self.snapshot.is_none().then_some((&self.cursor, age));
        self.out.end(end_reason, resume_at)
    }

    /// Buffers messages until a chunk is full, or until there are some and no more are ready. For a `late` client it
    /// buffers the whole backlog, and fails if that is too large.
    async fn gather(&mut self, late: bool) -> Result<(), EndReason> {
        if !self.context.caller.is_still_valid(&self.context.shards) {
            return Err(EndReason::Unauthenticated);
        }
        self.buffer_snapshot(CHUNK_BYTES).await?;
        if self.out.bytes() >= CHUNK_BYTES {
            return Ok(());
        }
        if late && !self.catch_up(MAX_BACKLOG_BYTES).await? {
            return Err(EndReason::Slow);
        }
        loop {
            let caught_up = self.catch_up(CHUNK_BYTES).await?;
            if caught_up && std::mem::take(&mut self.resumed) {
                let age = self.context.shards.age();
                self.emit(|out, cursor| out.checkpoint(Kind::Bookmark, cursor, age));
            }
            if self.out.bytes() > 0 {
                return Ok(());
            }
            self.wait().await?;
        }
    }

    /// Buffers changes until there are `enough` bytes. Returns true if the watch has caught up.
    async fn catch_up(&mut self, enough: usize) -> Result<bool, EndReason> {
        self.handle_ready_wakeups()?;
        while let Some(shard) = self.pending_shards.pop_front() {
            let more = self.drain(shard)?;
            if self.out.bytes() >= enough {
                return Ok(false);
            }
            if more {
                // Yield, because a filter may drop many pages in a row.
                tokio::task::yield_now().await;
            }
        }
        Ok(true)
    }

    /// Waits until there may be something to send.
    async fn wait(&mut self) -> Result<(), EndReason> {
        tokio::select! {
            woken = self.wakeups.advanced.recv() => match woken {
                Ok(shard) => self.queue(shard),
                Err(RecvError::Lagged(_)) => self.queue_all(),
                Err(RecvError::Closed) => return Err(EndReason::Stopping),
            },
            _ = self.staleness_timer.tick() => {
                if !self.context.caller.is_still_valid(&self.context.shards) {
                    return Err(EndReason::Unauthenticated);
                }
                let age = self.context.shards.age();
                if std::mem::replace(&mut self.stale, age >= STALE_AFTER) != self.stale {
                    self.out.checkpoint(Kind::Bookmark, &self.cursor, age);
                }
            }
            _ = self.heartbeat_timer.tick() => {
                std::mem::take(&mut self.behind).into_iter().for_each(|shard| self.queue(shard));
                let age = self.context.shards.age();
                if !std::mem::take(&mut self.busy) || age > Millis::of(self.context.heartbeat) {
                    self.out.checkpoint(Kind::Bookmark, &self.cursor, age);
                }
                self.out.keepalive();
            }
        }
        Ok(())
    }

    /// Queues a shard for reading. If it is already queued, that read will include the new changes.
    fn queue(&mut self, shard: ShardId) {
        if !self.pending_shards.contains(&shard) {
            self.pending_shards.push_back(shard);
        }
    }

    /// Queues all shards whose notifications are ready.
    fn handle_ready_wakeups(&mut self) -> Result<(), EndReason> {
        loop {
            match self.wakeups.advanced.try_recv() {
                Ok(shard) => self.queue(shard),
                Err(TryRecvError::Lagged(_)) => self.queue_all(),
                Err(TryRecvError::Empty) => return Ok(()),
                Err(TryRecvError::Closed) => return Err(EndReason::Stopping),
            }
        }
    }

    /// Queues every shard, which makes the unread notifications redundant.
    fn queue_all(&mut self) {
        self.wakeups.advanced = self.wakeups.advanced.resubscribe();
        let all: Vec<ShardId> = self.context.shards.shard_ids().collect();
        all.into_iter().for_each(|shard| self.queue(shard));
    }

    /// Buffers rows of the snapshot, and `synced` after the last one.
    async fn buffer_snapshot(&mut self, enough: usize) -> Result<(), EndReason> {
        while self.out.bytes() < enough {
            let Some(snapshot) = &mut self.snapshot else { return Ok(()) };
            if let Some(row) = snapshot.rows.pop_front() {
                let row = self.context.caller.scope().redact_row(&self.context.shards, row);
                self.emit(|out, _| out.row(&row));
            } else if snapshot.list_query.after.is_some() {
                let next = self.context.shards.list(&snapshot.list_query).await;
                snapshot.load_page(next.map_err(EndReason::Lost)?.value);
            } else {
                self.snapshot = None;
                let age = self.context.shards.age();
                self.emit(|out, cursor| out.checkpoint(Kind::Synced, cursor, age));
            }
        }
        Ok(())
    }

    /// Buffers one page of a shard's new changes. Returns true if there are more.
    fn drain(&mut self, shard: ShardId) -> Result<bool, EndReason> {
        let after = self.cursor.shards.get(&shard).copied().unwrap_or_default();
        let page = match self.context.recent.after(&self.context.shards, shard, after) {
            Ok(page) => page,
            Err(ReadError::Unavailable(_)) => {
                self.behind.insert(shard);
                return Ok(false);
            }
            Err(error) => return Err(EndReason::Lost(error)),
        };
        for (position, reported) in &page.items {
            self.advance(shard, *position);
            self.buffer_change(reported);
            if self.out.bytes() >= MAX_BACKLOG_BYTES {
                self.pending_shards.push_front(shard);
                return Ok(true);
            }
        }
        self.advance(shard, page.upto);
        self.behind.remove(&shard);
        if page.more {
            // Go to the back of the queue, for fairness.
            self.queue(shard);
        }
        Ok(page.more)
    }

    fn buffer_change(&mut self, shared: &SharedChange) {
        let Some(kind) = message_kind(&self.filter, &shared.change) else { return };
        if !self.out.should_send(kind, shared) {
            return;
        }
        let (scope, row) = (self.context.caller.scope(), &shared.change.row);
        let cleaned =
            scope.out_of_scope_stub(row).or_else(|| scope.redacted_copy(&self.context.shards, row));
        match cleaned {
            Some(row) => {
                let shared = SharedChange::of(Change { row, ..shared.change.clone() });
                self.emit(|out, cursor| out.change(kind, cursor, &shared));
            }
            None => self.emit(|out, cursor| out.change(kind, cursor, shared)),
        }
    }

    fn advance(&mut self, shard: ShardId, position: Position) {
        let resume_at = self.cursor.shards.entry(shard).or_default();
        *resume_at = position.max(*resume_at);
    }

    fn emit(&mut self, write: impl FnOnce(&mut W, &Cursor)) {
        self.busy = true;
        write(&mut self.out, &self.cursor);
    }
}
