//! Decides what to do with a page of the outbox. A pure function, so that every case can be tested.

use kit::sink::{Batch, Gap};
use model::{Offset, ShardId, WallTime};
use raft::OutboxPage;

/// The next action of a publisher.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Step {
    /// The sink is caught up.
    Wait,
    /// Send this batch.
    Send(Batch),
    /// The sink is ahead of the outbox: the shard has lost acknowledged events.
    Ahead,
    /// Events that should be retained are missing.
    Missing,
}

/// Chooses the next step from the sink's offset and the page that follows it.
pub(super) fn next(shard: ShardId, after: Offset, now: WallTime, page: OutboxPage) -> Step {
    if after > page.head {
        return Step::Ahead;
    }
    if after == page.head {
        return Step::Wait;
    }
    let mut events = page.events;
    let first = events.first().map_or(page.floor, |event| event.offset);
    let gap = (first > after.next()).then(|| Gap {
        from: after.next(),
        to: Offset(first.0 - 1),
        time: now,
    });
    let contiguous = (first.0..).zip(&events).take_while(|(n, event)| event.offset.0 == *n).count();
    events.truncate(contiguous);
    if gap.is_none() && events.is_empty() {
        return Step::Missing;
    }
    Step::Send(Batch { shard, gap, events })
}
