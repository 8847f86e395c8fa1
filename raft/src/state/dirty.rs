//! Tracks the rows that are newer in memory than on disk.
//!
//! Invariant: every row that has changed since the last write-back is listed.

use std::collections::BTreeSet;

use model::{Resource, ResourceId, Revision};

use super::State;
use crate::store::{
    disk::{Batch, Space},
    keys::{Keys, Kind},
    record::encode,
};

/// Rows are written back after this many updates each, on average. Both the writes and the replay after a crash are
/// then proportional to the number of rows, and an update costs an eighth of a write.
const UPDATES_PER_WRITE: usize = 8;
/// So few updates are replayed within milliseconds, however small the shard is.
const MIN_UPDATES: usize = 1_024;

/// The changes since the last write-back. They are local to a replica, and no decision depends on them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Dirty {
    /// The first entry that is not written back. Every entry changes the head.
    since: Option<Revision>,
    /// May include rows that have been removed.
    rows: BTreeSet<ResourceId>,
    updates: usize,
}

impl Dirty {
    pub(crate) fn clear(&mut self) {
        *self = Self::default();
    }

    pub(crate) fn begin_entry(&mut self, revision: Revision) {
        self.since.get_or_insert(revision);
    }

    /// Lists a row. `previous` is the row that it replaces, if any.
    pub(crate) fn mark(&mut self, id: &ResourceId, previous: Option<&Resource>) {
        self.updates += 1;
        // The previous update has listed it already, unless that one is written back.
        if previous.map(Resource::revision) < self.since {
            self.rows.insert(id.clone());
        }
    }
}

impl State {
    pub(crate) fn is_write_back_due(&self) -> bool {
        self.dirty.updates >= MIN_UPDATES.max(UPDATES_PER_WRITE * self.resources.len())
    }

    /// Adds the head and the changed rows to a batch.
    pub(crate) fn encode_dirty(&self, keys: Keys, batch: &mut Batch) {
        if self.dirty.since.is_some() {
            let key = keys.single(Kind::Head);
            let value = encode(&key, &self.head);
            batch.put(Space::State, key, value);
        }
        for row in self.dirty.rows.iter().filter_map(|id| self.resources.get(id)) {
            let key = keys.resource(Kind::State, row.id());
            let value = encode(&key, &row.state);
            batch.put(Space::State, key, value);
        }
    }
}
