//! Reads the outboxes of all shards backwards and merges them by time.

use std::sync::Arc;

use model::{
    Offset, Resource, ShardId, WallTime,
    cursor::{Cursor, Position},
    event::Event,
};
use raft::{Consistency, ReadError, Shards};
use tokio::task::yield_now;

/// Number of events read from a shard at a time.
const BATCH_SIZE: u64 = 64;

/// The events of all shards up to a position.
pub(super) struct Tails<'a> {
    shards: &'a Shards,
    all: Vec<Tail>,
}

/// The events of one shard that have not been returned yet.
struct Tail {
    shard: ShardId,
    /// Events up to this offset have not been read yet.
    upto: u64,
    /// Buffered events, newest last.
    read: Vec<Event>,
}

impl<'a> Tails<'a> {
    /// Starts where the previous page ended, or at the newest event.
    pub(super) async fn open(
        shards: &'a Shards,
        start: Option<&Cursor>,
    ) -> Result<Self, ReadError> {
        if start.is_some_and(|start| start.cluster_incarnation != shards.cluster().incarnation) {
            return Err(ReadError::ForeignCursor);
        }
        let mut all = Vec::new();
        for shard in shards.shard_ids() {
            let head = shards.outbox(shard, Offset(u64::MAX), 0).await?.head.0;
            // A shard that an earlier page exhausted is absent from the token.
            let upto = start.map_or(head, |start| {
                start.shards.get(&shard).map_or(0, |position| position.index.min(head))
            });
            all.push(Tail { shard, upto, read: Vec::new() });
        }
        Ok(Self { shards, all })
    }

    /// Pops the newest remaining event, unless it is older than `since`.
    pub(super) async fn newest(&mut self, since: WallTime) -> Result<Option<Event>, ReadError> {
        self.fill(since).await?;
        let place = |tail: &Tail| tail.read.last().map(|event| (event.time, event.shard.0));
        let newest = self.all.iter_mut().max_by_key(|tail| place(tail));
        Ok(newest.and_then(|tail| tail.read.pop()))
    }

    /// Returns the cursor for the next page, or `None` if no events are left.
    pub(super) async fn next_cursor(
        &mut self,
        since: WallTime,
    ) -> Result<Option<Cursor>, ReadError> {
        self.fill(since).await?;
        let next = |tail: &Tail| {
            let index = tail.read.last()?.offset.0;
            Some((tail.shard, Position { index, place: 0 }))
        };
        let shards = self.all.iter().filter_map(next).collect();
        let cursor = Cursor { cluster_incarnation: self.shards.cluster().incarnation, shards };
        Ok((!cursor.shards.is_empty()).then_some(cursor))
    }

    /// Refills every empty buffer.
    async fn fill(&mut self, since: WallTime) -> Result<(), ReadError> {
        for tail in &mut self.all {
            while tail.read.is_empty() && tail.upto > 0 {
                let after = tail.upto.saturating_sub(BATCH_SIZE);
                let max = usize::try_from(tail.upto - after).unwrap_or(usize::MAX);
                let page = self.shards.outbox(tail.shard, Offset(after), max).await?;
                let wanted = |event: &Event| event.offset.0 <= tail.upto && event.time >= since;
                let is_old = page.events.first().is_none_or(|event| event.time < since);
                tail.read = page.events.into_iter().filter(wanted).collect();
                // Stop at `since`, or at the start of the retained events.
                tail.upto = if is_old || after < page.floor.0 { 0 } else { after };
                yield_now().await;
            }
        }
        Ok(())
    }
}

/// Returns the resource of an event: its current state, or its state at the event if it has since been deleted. `None`
/// if that state is no longer retained.
pub(super) async fn resource_of_event(shards: &Shards, event: &Event) -> Option<Arc<Resource>> {
    let now = shards.get(&event.resource_id, Consistency::Stale).await.ok()?.value;
    if let Some(row) = now.filter(|row| row.resource.identity.incarnation == event.incarnation) {
        return Some(row.resource);
    }
    shards.resource_at(&event.resource_id, event.shard, event.revision).ok()?
}
