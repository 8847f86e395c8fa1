//! The simulated replicated state: the outbox and the sink's cursor, which proposals change.

use std::collections::BTreeMap;

use super::{Bug, Change, Offset, SinkCursor, StaleSession, sink::Position};

pub(super) type Cursor = SinkCursor<Position>;

/// The part of a shard's state that publishing uses.
#[derive(Debug, Clone, Default)]
pub(super) struct Shard {
    /// The payload of each event, starting at offset 1.
    outbox: Vec<u64>,
    /// Retention has deleted the events up to this offset.
    pub(super) purged: Offset,
    pub(super) cursor: Cursor,
}

impl Shard {
    pub(super) fn head(&self) -> Offset {
        Offset(self.outbox.len() as u64)
    }

    pub(super) fn commit(&mut self, payload: u64) {
        self.outbox.push(payload);
    }

    /// Returns the payload of a committed event.
    pub(super) fn payload(&self, offset: Offset) -> Option<u64> {
        let index = usize::try_from(offset.0.checked_sub(1)?).ok()?;
        self.outbox.get(index).copied()
    }
}

/// The outcome of a proposal: the cursor right after it was applied.
pub(super) type ProposalResult = Result<Cursor, StaleSession>;

/// Pending cursor changes. They commit late and in any order, possibly after the proposer has stopped waiting.
#[derive(Debug, Default)]
pub(super) struct Proposals {
    number: u64,
    pending: BTreeMap<u64, Change<Position>>,
    landed: BTreeMap<u64, ProposalResult>,
}

impl Proposals {
    pub(super) fn propose(&mut self, change: Change<Position>) -> u64 {
        self.number += 1;
        self.pending.insert(self.number, change);
        self.number
    }

    pub(super) fn outcome(&mut self, number: u64) -> Option<ProposalResult> {
        self.landed.remove(&number)
    }

    pub(super) fn is_pending(&self, number: u64) -> bool {
        self.pending.contains_key(&number)
    }

    pub(super) fn pending(&self) -> Vec<u64> {
        self.pending.keys().copied().collect()
    }

    /// Applies a proposal, or rejects it as stale.
    pub(super) fn land(&mut self, number: u64, shard: &mut Shard, bug: Option<Bug>) {
        let Some(change) = self.pending.remove(&number) else { return };
        let cursor = &mut shard.cursor;
        let changed = match (bug, &change) {
            (Some(Bug::NoFence), Change::Tell { offset, position, .. }) => {
                (cursor.offset, cursor.position) = (*offset, *position);
                Ok(())
            }
            _ => cursor.change(change),
        };
        self.landed.insert(number, changed.map(|()| cursor.clone()));
    }
}
