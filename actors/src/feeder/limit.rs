//! Enforces a source's `max_resources` across its lanes.
//!
//! Invariant: only new resources are held back. A stored one stays monitored, even beyond the limit.

use std::{
    collections::BTreeSet,
    sync::{Mutex, PoisonError},
};

use model::ResourceId;
use raft::Shards;

pub(super) struct Limit {
    max: usize,
    /// The stored resources, and those that a lane is writing.
    admitted: Mutex<BTreeSet<ResourceId>>,
}

impl Limit {
    pub(super) fn new(max: usize, stored: BTreeSet<ResourceId>) -> Self {
        Self { max, admitted: Mutex::new(stored) }
    }

    /// Returns `None` if the source has no limit.
    pub(super) fn of(shards: &Shards, source: &ResourceId) -> Option<Self> {
        let max = kit::source::max_resources(&shards.local_resource(source)?.spec)?;
        let stored = shards.shard_ids().flat_map(|shard| shards.local_ids_of_source(shard, source));
        Some(Self::new(max, stored.collect()))
    }

    /// Returns true if the resource has a place, or gets one now.
    pub(super) fn admit(&self, id: &ResourceId, is_stored: bool) -> bool {
        let mut admitted = self.admitted.lock().unwrap_or_else(PoisonError::into_inner);
        if is_stored || admitted.len() < self.max {
            admitted.insert(id.clone());
        }
        admitted.contains(id)
    }

    pub(super) fn release(&self, id: &ResourceId) {
        self.admitted.lock().unwrap_or_else(PoisonError::into_inner).remove(id);
    }
}
