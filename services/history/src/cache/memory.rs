//! The first tier: the latest result of each query, with the least recently used evicted first.

use std::{collections::HashMap, sync::Arc};

use promql::{Error, QueryLimits, Steps};
use series::{Scope, Store, Version};

use super::extent::Extent;

/// Memory of an entry besides its query and its result.
const ENTRY_BYTES: usize = 512;

/// Identifies the requests that reuse each other's steps. Callers with the same scope see the same series.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Key {
    pub(super) query: Arc<str>,
    /// The selector of the scope.
    scope: Arc<str>,
    pub(super) lookback: i64,
    pub(super) step: i64,
    pub(super) phase: i64,
    /// The magnitudes of the range's length, and of its age in such lengths. They only keep different views of
    /// one query from replacing each other.
    view: (u32, u32),
}

impl Key {
    pub(super) fn new(query: &str, scope: &Scope, steps: Steps, lookback: i64, now: i64) -> Self {
        let Steps { start, end, step } = steps;
        let age = (now - end).max(0) / (end - start + step);
        let view = (steps.count().ilog2(), (age + 1).ilog2());
        let scope = scope.to_string().into();
        Self { query: query.into(), scope, lookback, step, phase: start.rem_euclid(step), view }
    }

    /// Returns the limits with which this key's entry is computed, also if no caller has requested it.
    pub(super) fn limits(&self, bounds: &QueryLimits) -> Result<QueryLimits, Error> {
        let scope =
            self.scope.parse::<Scope>().map_err(|error| Error::Invalid(error.to_string()))?;
        Ok(QueryLimits { lookback: self.lookback, scope, ..bounds.clone() })
    }
}

#[derive(Debug, Clone)]
pub(super) struct Entry {
    pub(super) extent: Arc<Extent>,
    /// The version of the store before the evaluation.
    pub(super) version: Version,
    /// The serialized result and its number of series. For simple queries, serializing costs more than evaluating.
    pub(super) rendered: Option<(usize, Arc<str>)>,
    /// Time of the last exchange with Redis.
    pub(super) shared_at: i64,
}

impl Entry {
    /// True if this is the result for a request that arrived at version `arrival`.
    pub(super) fn is_result(&self, store: &Store, steps: Steps, arrival: Version) -> bool {
        let changed_from =
            if self.version >= arrival { i64::MAX } else { store.changed_from(self.version) };
        self.extent.is_result(steps, changed_from)
    }
}

struct Slot {
    entry: Entry,
    bytes: usize,
    /// Time of the last request; zero if the entry was only warmed.
    used_at: i64,
}

#[derive(Default)]
pub(super) struct Memory {
    slots: HashMap<Key, Slot>,
    pub(super) bytes: usize,
    pub(super) capacity: usize,
}

impl Memory {
    pub(super) fn new(capacity: usize) -> Self {
        Self { capacity, ..Self::default() }
    }

    pub(super) fn get(&mut self, key: &Key, used_at: i64) -> Option<Entry> {
        let slot = self.slots.get_mut(key)?;
        slot.used_at = slot.used_at.max(used_at);
        Some(slot.entry.clone())
    }

    /// Stores an entry, unless it would take more than a quarter of the capacity.
    pub(super) fn insert(&mut self, key: Key, mut entry: Entry, mut used_at: i64) {
        if let Some(old) = self.slots.remove(&key) {
            self.bytes -= old.bytes;
            used_at = used_at.max(old.used_at);
        }
        let mut bytes = ENTRY_BYTES + key.query.len() + key.scope.len() + entry.extent.size();
        entry.rendered.take_if(|(_, text)| bytes + text.len() > self.capacity / 4);
        bytes += entry.rendered.as_ref().map_or(0, |(_, text)| text.len());
        if bytes <= self.capacity / 4 {
            self.bytes += bytes;
            self.slots.insert(key, Slot { entry, bytes, used_at });
        }
        if self.bytes > self.capacity {
            self.evict();
        }
    }

    /// Frees an eighth at once, so that sorting is rare.
    fn evict(&mut self) {
        let mut slots: Vec<_> = self.slots.drain().collect();
        slots.sort_unstable_by_key(|(_, slot)| std::cmp::Reverse(slot.used_at));
        while self.bytes > self.capacity / 8 * 7
            && let Some((_, slot)) = slots.pop()
        {
            self.bytes -= slot.bytes;
        }
        self.slots.extend(slots);
    }

    /// Returns the entries requested after `since` whose range ended about then, each with the length of its range.
    pub(super) fn live_views(&self, since: i64) -> Vec<(Key, i64)> {
        let live = self.slots.iter().filter_map(|(key, slot)| {
            let Steps { start, end, step } = slot.entry.extent.steps;
            let is_live = slot.used_at > since && end + step + 60_000 > slot.used_at;
            is_live.then(|| (key.clone(), (end - start) / step * step))
        });
        live.collect()
    }
}
