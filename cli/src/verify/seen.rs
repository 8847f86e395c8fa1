//! Detects duplicate event ids in bounded memory.

use std::collections::HashSet;

/// The number of ids per generation. At most two generations are retained.
const GENERATION: usize = 4_000_000;

/// The ids of the last 4 to 8 million events.
#[derive(Default)]
pub(super) struct SeenIds {
    current: HashSet<u64>,
    previous: HashSet<u64>,
    evicted: bool,
}

impl SeenIds {
    /// Adds an id. Returns false if it is already present.
    pub(super) fn insert(&mut self, id: u64) -> bool {
        if self.current.len() >= GENERATION {
            self.evicted |= !self.previous.is_empty();
            self.previous = std::mem::take(&mut self.current);
        }
        !self.previous.contains(&id) && self.current.insert(id)
    }

    /// Returns true if any ids were evicted.
    pub(super) fn has_evicted(&self) -> bool {
        self.evicted
    }
}
