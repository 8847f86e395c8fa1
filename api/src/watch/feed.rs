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

use futures_util::{
    FutureExt, Stream, StreamExt,
    future::BoxFuture,
    stream::{self, FuturesUnordered},
};
use model::{
    Millis, Revision, ShardId,
    cursor::{Cursor, Position},
};
use raft::{Change, Filter, ReadError, Shards};
use tokio::{
    sync::watch::Receiver,
    time::{Instant, Interval, MissedTickBehavior, interval_at},
};
use tokio_util::sync::CancellationToken;

use super::{
    recent::{Recent, Told},
    select::{Kind, told_as},
    start::{Snapshot, Start},
    wire::{End, Wire},
};
use crate::access::Caller;

/// Target size of a chunk, in bytes.
const CHUNK: usize = 32 * 1024;
/// Maximum backlog of a client that has not read for longer than the timeout, in bytes.
const MOST: usize = 256 * 1024;

/// Interval of the staleness check, and the age from which the node counts as stale. A bookmark is sent as soon as that
/// state changes.
const LOOK: Duration = Duration::from_secs(1);
const STALE: Millis = Millis::from_secs(3);

/// The node's services and settings that a watch needs.
pub(super) struct Around {
    pub(super) shards: Shards,
    pub(super) recent: Arc<Recent>,
    pub(super) heartbeat: Duration,
    /// Time after which a client with too large a backlog is disconnected.
    pub(super) patience: Duration,
    pub(super) shutdown: CancellationToken,
    /// The caller that opened the watch.
    pub(super) caller: Caller,
}

/// The state of one watch.
pub(super) struct Feed<W> {
    around: Around,
    filter: Filter,
    cursor: Cursor,
    /// Buffer of messages that have not been sent yet.
    out: W,
    /// The initial snapshot, until all of its rows are sent.
    snapshot: Option<Box<Snapshot>>,
    /// True until a resumed watch has caught up and sent a bookmark to mark that.
    resumed: bool,
    wakes: FuturesUnordered<BoxFuture<'static, Option<Moved>>>,
    /// Shards with unread changes, without duplicates, in the order in which they advanced.
    moved: VecDeque<ShardId>,
    /// Shards whose changes were unavailable when they were announced.
    behind: BTreeSet<ShardId>,
    beat: Interval,
    /// Timer for the staleness check.
    look: Interval,
    stale: bool,
    /// True if anything was sent since the last heartbeat.
    busy: bool,
    /// Time at which the last chunk was yielded.
    handed: Instant,
}

/// A shard that has applied new entries, with the receiver for its next notification.
type Moved = (ShardId, Receiver<Revision>);

/// Turns a watch into a stream of chunks. Dropping the stream ends the watch and releases the permit.
pub(super) fn told<W: Wire>(
    feed: Feed<W>,
    permit: impl Send + 'static,
) -> impl Stream<Item = W::Chunk> + Send {
    stream::unfold(Some((feed, permit)), |watch| async move {
        let (mut feed, permit) = watch?;
        let (chunk, ended) = match feed.next().await {
            Ok(chunk) => (chunk, false),
            Err(end) => (feed.last_words(&end), true),
        };
        feed.handed = Instant::now();
        Some((chunk, (!ended).then_some((feed, permit))))
    })
}

impl<W: Wire> Feed<W> {
    pub(super) fn new(around: Around, filter: Filter, start: Start, out: W) -> Self {
        let (cursor, snapshot) = match start {
            Start::Resume(cursor) => (cursor, None),
            Start::Snapshot(snapshot) => (snapshot.cursor.clone(), Some(snapshot)),
        };
        let shards = &around.shards;
        // Subscribe before the first read, so that no change is missed in between.
        let wakes = shards.shard_ids().map(|s| wake(s, shards.applied(s)).boxed()).collect();
        let mut beat = interval_at(Instant::now() + around.heartbeat, around.heartbeat);
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut look = interval_at(Instant::now() + LOOK, LOOK);
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Self {
            resumed: snapshot.is_none(),
            moved: shards.shard_ids().collect(),
            out,
            behind: BTreeSet::new(),
            busy: true,
            handed: Instant::now(),
            around,
            filter,
            cursor,
            snapshot,
            wakes,
            beat,
            look,
            stale: false,
        }
    }

    /// Waits for the next chunk.
    async fn next(&mut self) -> Result<W::Chunk, End> {
        let shutdown = self.around.shutdown.clone();
        // Snapshot rows do not count as backlog.
        let late = self.snapshot.is_none() && self.handed.elapsed() > self.around.patience;
        tokio::select! {
            biased;
            () = shutdown.cancelled() => return Err(End::Stopping),
            gathered = self.gather(late) => gathered?,
        }
        Ok(self.out.take())
    }

    fn last_words(&mut self, end: &End) -> W::Chunk {
        if let End::Lost(error) = end {
            tracing::warn!(%error, "a watch cannot continue from its cursor");
        }
        // A watch cannot resume in the middle of its snapshot.
        let age = self.around.shards.age();
        let place = self.snapshot.is_none().then_some((&self.cursor, age));
        self.out.end(end, place)
    }

    /// Buffers messages until a chunk is full, or until there are some and no more are ready. For a `late` client it
    /// buffers the whole backlog, and fails if that is too large.
    async fn gather(&mut self, late: bool) -> Result<(), End> {
        if !self.around.caller.still_counts(&self.around.shards) {
            return Err(End::Unknown);
        }
        self.tell_rows(CHUNK).await?;
        if self.out.bytes() >= CHUNK {
            return Ok(());
        }
        if late && !self.catch_up(MOST).await? {
            return Err(End::Slow);
        }
        loop {
            let level = self.catch_up(CHUNK).await?;
            if level && std::mem::take(&mut self.resumed) {
                let age = self.around.shards.age();
                self.say(|out, cursor| out.place(Kind::Bookmark, cursor, age));
            }
            if self.out.bytes() > 0 {
                return Ok(());
            }
            self.wait().await?;
        }
    }

    /// Buffers changes until there are `enough` bytes. Returns true if the watch has caught up.
    async fn catch_up(&mut self, enough: usize) -> Result<bool, End> {
        self.take_in_ready()?;
        while let Some(shard) = self.moved.pop_front() {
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
    async fn wait(&mut self) -> Result<(), End> {
        tokio::select! {
            woken = self.wakes.next() => self.take_in(woken.flatten())?,
            _ = self.look.tick() => {
                if !self.around.caller.still_counts(&self.around.shards) {
                    return Err(End::Unknown);
                }
                let age = self.around.shards.age();
                if std::mem::replace(&mut self.stale, age >= STALE) != self.stale {
                    self.out.place(Kind::Bookmark, &self.cursor, age);
                }
            }
            _ = self.beat.tick() => {
                std::mem::take(&mut self.behind).into_iter().for_each(|shard| self.queue(shard));
                let age = self.around.shards.age();
                if !std::mem::take(&mut self.busy) || age > Millis::of(self.around.heartbeat) {
                    self.out.place(Kind::Bookmark, &self.cursor, age);
                }
                self.out.alive();
            }
        }
        Ok(())
    }

    /// Queues a shard for reading. If it is already queued, that read will include the new changes.
    fn queue(&mut self, shard: ShardId) {
        if !self.moved.contains(&shard) {
            self.moved.push_back(shard);
        }
    }

    /// Queues all shards whose notifications are ready.
    fn take_in_ready(&mut self) -> Result<(), End> {
        while let Some(Some(woken)) = self.wakes.next().now_or_never() {
            self.take_in(woken)?;
        }
        Ok(())
    }

    fn take_in(&mut self, woken: Option<Moved>) -> Result<(), End> {
        let (shard, applied) = woken.ok_or(End::Stopping)?;
        self.wakes.push(wake(shard, applied).boxed());
        self.queue(shard);
        Ok(())
    }

    /// Buffers rows of the snapshot, and `synced` after the last one.
    async fn tell_rows(&mut self, enough: usize) -> Result<(), End> {
        while self.out.bytes() < enough {
            let Some(snapshot) = &mut self.snapshot else { return Ok(()) };
            if let Some(row) = snapshot.rows.pop_front() {
                let row = self.around.caller.reach().shown(&self.around.shards, row);
                self.say(|out, _| out.row(&row));
            } else if snapshot.question.after.is_some() {
                let next = self.around.shards.list(&snapshot.question).await;
                snapshot.turn_to(next.map_err(End::Lost)?.value);
            } else {
                self.snapshot = None;
                let age = self.around.shards.age();
                self.say(|out, cursor| out.place(Kind::Synced, cursor, age));
            }
        }
        Ok(())
    }

    /// Buffers one page of a shard's new changes. Returns true if there are more.
    fn drain(&mut self, shard: ShardId) -> Result<bool, End> {
        let after = self.cursor.shards.get(&shard).copied().unwrap_or_default();
        let page = match self.around.recent.after(&self.around.shards, shard, after) {
            Ok(page) => page,
            Err(ReadError::Unavailable(_)) => {
                self.behind.insert(shard);
                return Ok(false);
            }
            Err(error) => return Err(End::Lost(error)),
        };
        for (position, told) in &page.items {
            self.advance(shard, *position);
            self.tell(told);
            if self.out.bytes() >= MOST {
                self.moved.push_front(shard);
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

    fn tell(&mut self, told: &Told) {
        let Some(kind) = told_as(&self.filter, &told.change) else { return };
        if !self.out.is_news(kind, told) {
            return;
        }
        let (reach, row) = (self.around.caller.reach(), &told.change.row);
        let cleaned = reach.farewell(row).or_else(|| reach.cleaned(&self.around.shards, row));
        match cleaned {
            Some(row) => {
                let told = Told::of(Change { row, ..told.change.clone() });
                self.say(|out, cursor| out.change(kind, cursor, &told));
            }
            None => self.say(|out, cursor| out.change(kind, cursor, told)),
        }
    }

    fn advance(&mut self, shard: ShardId, position: Position) {
        let place = self.cursor.shards.entry(shard).or_default();
        *place = position.max(*place);
    }

    fn say(&mut self, write: impl FnOnce(&mut W, &Cursor)) {
        self.busy = true;
        write(&mut self.out, &self.cursor);
    }
}

/// Waits until a shard has applied new entries. Returns `None` once it is closed.
async fn wake(shard: ShardId, mut applied: Receiver<Revision>) -> Option<Moved> {
    applied.changed().await.ok()?;
    Some((shard, applied))
}
