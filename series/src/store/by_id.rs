//! Appends by series id, for a writer that caches ids instead of building labels for every sample.
//!
//! Invariant: an id is used only in the generation in which it was looked up, because the index reuses ids.

use parking_lot::RwLockReadGuard;

use super::{Inner, Store};
use crate::LabelsRef;

/// A consistent view of the series ids. It blocks writers.
#[derive(Debug)]
pub struct SeriesIds<'a>(RwLockReadGuard<'a, Inner>);

impl SeriesIds<'_> {
    /// Returns a number that changes whenever ids become invalid.
    #[must_use]
    pub fn generation(&self) -> u64 {
        self.0.index.removals
    }

    /// Returns the id of a series, or `None` if the series is new.
    #[must_use]
    pub fn find(&self, labels: LabelsRef<'_>) -> Option<u32> {
        self.0.index.find(labels)
    }
}

/// A float sample of the series that `S` identifies.
#[derive(Debug, Clone)]
pub struct SeriesSample<S> {
    /// The series.
    pub series: S,
    /// Milliseconds since 1970.
    pub time: i64,
    /// The value.
    pub value: f64,
}

impl Store {
    /// Locks the index for looking up ids.
    #[must_use]
    pub fn series_ids(&self) -> SeriesIds<'_> {
        SeriesIds(self.inner.read())
    }

    /// Appends samples with ids of this generation. If it has ended, appends nothing and returns false.
    #[must_use]
    pub fn append_by_id(&self, generation: u64, samples: &[SeriesSample<u32>]) -> bool {
        let inner = &mut *self.inner.write();
        if inner.index.removals != generation {
            return false;
        }
        let mut earliest = i64::MAX;
        for &SeriesSample { series, time, value } in samples {
            inner.index.extend_range(series, time, time);
            inner.head.push(series, time, value);
            earliest = earliest.min(time);
        }
        inner.changes.record(earliest);
        true
    }
}
