//! The position of each row's last change, from which watches derive coalesced updates (SEMANTICS 13).
//!
//! Invariant: a row is listed unless its last change has its own change record or has expired. This index is derived
//! from rows and records, and is not stored.

use std::{collections::BTreeMap, ops::Bound};

use model::{ResourceId, cursor::Position};

/// Ids by the position of their last change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct LatestChanges(BTreeMap<Position, ResourceId>);

impl LatestChanges {
    /// Records a new change of a row.
    pub(crate) fn moved(&mut self, from: Position, to: Position, id: ResourceId) {
        self.0.remove(&from);
        self.0.insert(to, id);
    }

    /// Removes a position that has its own change record, or whose row was removed.
    pub(crate) fn remove(&mut self, at: Position) {
        self.0.remove(&at);
    }

    /// Removes the positions up to `upto`, which have expired.
    pub(crate) fn expire(&mut self, upto: Position) {
        while self.0.first_key_value().is_some_and(|(at, _)| *at <= upto) {
            self.0.pop_first();
        }
    }

    /// The rows that changed last with `after < position <= end`, in order.
    pub(crate) fn between(
        &self,
        after: Position,
        end: Option<Position>,
    ) -> impl Iterator<Item = (Position, &ResourceId)> {
        let end = end.map_or(Bound::Unbounded, Bound::Included);
        let is_empty = matches!(end, Bound::Included(end) if end <= after);
        let found = (!is_empty).then(|| self.0.range((Bound::Excluded(after), end)));
        found.into_iter().flatten().map(|(at, id)| (*at, id))
    }
}

/// Returns the position of a row's last change.
pub(crate) fn last_change_position(resource: &model::Resource) -> Position {
    let (revision, place) = resource.state.changed;
    Position { index: revision.0, place }
}
