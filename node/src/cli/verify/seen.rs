//! Detects duplicate event ids in bounded memory.

use std::collections::HashSet;

/// The number of ids per generation. At most two generations are retained.
const GENERATION: usize = 4_000_000;

/// The ids of the last 4 to 8 million events.
#[derive(Default)]
pub(super) struct SeenIds {
    current: HashSet<u64>,
    former: HashSet<u64>,
    forgotten: bool,
}

impl SeenIds {
    /// Adds an id. Returns false if it is already present.
    pub(super) fn insert(&mut self, id: u64) -> bool {
        if self.current.len() >= GENERATION {
            self.forgotten |= !self.former.is_empty();
            self.former = std::mem::take(&mut self.current);
        }
        !self.former.contains(&id) && self.current.insert(id)
    }

    /// Returns true if any ids were evicted.
    pub(super) fn has_forgotten(&self) -> bool {
        self.forgotten
    }
}
