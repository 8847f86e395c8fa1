//! Copies the rollouts and failovers from a shard's outbox, which retains them for only 7 days.
//!
//! Invariant: the changes and the cursor are one write in the leader's term, so each is copied exactly once.

use model::{Offset, ShardId, Term, event::Event};
use raft::{ReadError, Shards};
use store::{Collection, Limits, Prefix};
use tokio::task::coop::consume_budget;
use tracing::warn;

use crate::{BATCH_SIZE, Change, derive_id, leader::Failure, write::automatic_writes};

/// One record for each shard.
static CURSORS: Collection<Offset> = Collection::json(Prefix::ChangeCursor, Limits::NONE);

pub(crate) async fn collect(shards: &Shards, term: Term, shard: ShardId) -> Result<(), Failure> {
    let name = shard.to_string();
    let mut cursor = CURSORS.get(shards, &name).unwrap_or(Offset(0));
    if cursor > shards.last_detected_change(shard) {
        // Either this replica is behind, or the shard was restored to an earlier state than `meta`.
        shards.barrier(shard).await?;
        cursor = cursor.min(shards.last_detected_change(shard));
        store::write_in_term(shards, term, vec![CURSORS.put(&name, &cursor)]).await?;
    }
    for offsets in offsets_after(shards, shard, cursor).await?.chunks(BATCH_SIZE) {
        let mut changes = Vec::new();
        for offset in offsets {
            changes.extend(event_at(shards, shard, *offset).await?.and_then(to_change));
            cursor = *offset;
        }
        let mut writes = automatic_writes(shards, changes);
        writes.push(CURSORS.put(&name, &cursor));
        store::write_in_term(shards, term, writes).await?;
    }
    Ok(())
}

/// Follows the chain of changes back to the cursor, and returns their offsets in ascending order.
async fn offsets_after(
    shards: &Shards,
    shard: ShardId,
    cursor: Offset,
) -> Result<Vec<Offset>, ReadError> {
    let mut offsets = Vec::new();
    let mut next = shards.last_detected_change(shard);
    while next > cursor {
        offsets.push(next);
        let Some(change) = event_at(shards, shard, next).await?.and_then(|event| event.change)
        else {
            warn!(%shard, "the events of some rollouts or failovers expired before they were recorded");
            break;
        };
        next = change.previous;
        consume_budget().await;
    }
    offsets.reverse();
    Ok(offsets)
}

async fn event_at(
    shards: &Shards,
    shard: ShardId,
    offset: Offset,
) -> Result<Option<Event>, ReadError> {
    let mut page = shards.outbox(shard, Offset(offset.0 - 1), 1).await?;
    Ok(page.events.pop().filter(|event| event.offset == offset))
}

fn to_change(event: Event) -> Option<Change> {
    // A restored cluster uses offsets again, but at other times.
    let id = derive_id(&["event", &format!("{}/{}/{}", event.shard, event.offset, event.time)]);
    let change = event.change?;
    Some(Change::of_resource(id, &event.resource_id, event.description?.labels, &change))
}
