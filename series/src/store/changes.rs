//! Tracks the earliest time that has changed since any earlier version of the store, for caches of query results.
//!
//! Invariant: a change is recorded under the lock that makes it visible. The reported time may be too early, but never
//! too late.

use super::Store;
use crate::block::Integrity;

const MAX_MARKS: usize = 4_096;
/// Marks are merged if their distance is at most their age divided by this.
const PRECISION: u64 = 16;

/// A state of a store. Versions of different stores or processes are unrelated.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(u64);

#[derive(Debug, Default)]
pub(crate) struct Changes {
    version: Version,
    /// Versions, each with the earliest time that it changed. Both ascend, because a change supersedes older changes
    /// of later times.
    marks: Vec<(Version, i64)>,
}

impl Changes {
    /// Records that samples at `from` or later may have changed; `i64::MAX` for none.
    pub(crate) fn record(&mut self, from: i64) {
        if from == i64::MAX {
            return;
        }
        self.version.0 += 1;
        self.marks.truncate(self.marks.partition_point(|(_, time)| *time < from));
        if self.marks.len() >= MAX_MARKS {
            self.coarsen();
        }
        self.marks.push((self.version, from));
    }

    /// Records that any result may have changed.
    pub(crate) fn record_all(&mut self) {
        self.record(i64::MIN);
    }

    fn coarsen(&mut self) {
        let newest = self.marks.last().map_or(0, |(_, time)| *time);
        self.marks.dedup_by(|next, retained| {
            let is_close = next.1.abs_diff(retained.1) <= newest.abs_diff(next.1) / PRECISION;
            if is_close {
                retained.0 = next.0;
            }
            is_close
        });
    }

    fn since(&self, version: Version) -> i64 {
        let first = self.marks.partition_point(|(known, _)| *known <= version);
        self.marks.get(first).map_or(i64::MAX, |(_, time)| *time)
    }
}

impl Store {
    /// Returns the current version, or `None` while a block is damaged, because reads are then not repeatable.
    #[must_use]
    pub fn version(&self) -> Option<Version> {
        let inner = self.inner.read();
        let is_intact = inner.quarantined_days.is_empty()
            && inner.blocks.iter().all(|block| block.integrity() <= Integrity::Valid);
        is_intact.then_some(inner.changes.version)
    }

    /// Returns a time before which no sample has changed since a version; `i64::MAX` if none has.
    #[must_use]
    pub fn changed_from(&self, version: Version) -> i64 {
        self.inner.read().changes.since(version)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merged_marks_are_bounded_and_only_slightly_early() {
        let (mut changes, count) = (Changes::default(), 100_000);
        (0..count).for_each(|time| changes.record(time));
        assert!(changes.marks.len() <= MAX_MARKS);
        for time in 0..count {
            let found = changes.since(Version(time.cast_unsigned()));
            assert!((time - (count - time) / 2..=time).contains(&found), "{time}: {found}");
        }
        assert_eq!(changes.since(changes.version), i64::MAX);
    }
}
