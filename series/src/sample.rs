//! The samples of one series.

use std::sync::Arc;

use crate::Histogram;

/// Milliseconds of a day. No file holds samples of two days.
pub const DAY: i64 = 86_400_000;

/// The value that ends a series at once.
pub const STALE: f64 = f64::from_bits(0x7ff0_0000_0000_0002);

/// Whether a value is [`STALE`], and no other NaN.
#[must_use]
pub fn is_stale(value: f64) -> bool {
    value.to_bits() == STALE.to_bits()
}

/// Samples in the order of time, which is in milliseconds since 1970.
#[derive(Debug, Clone, Default)]
pub struct Samples {
    /// When the floats were measured.
    pub times: Vec<i64>,
    /// One for each of these times.
    pub values: Vec<f64>,
    /// Native histograms, at other times.
    pub histograms: Vec<(i64, Arc<Histogram>)>,
}

impl Samples {
    /// How many there are.
    #[must_use]
    pub fn len(&self) -> usize {
        self.times.len() + self.histograms.len()
    }

    /// As how many floats they count in memory.
    pub(crate) fn weight(&self) -> usize {
        self.times.len()
            + self.histograms.last().map_or(0, |(_, last)| self.histograms.len() * last.size() / 32)
    }

    /// Whether there is none.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Forgets all, and keeps the memory.
    pub fn clear(&mut self) {
        self.times.clear();
        self.values.clear();
        self.histograms.clear();
    }

    /// Adds a float.
    pub fn push(&mut self, time: i64, value: f64) {
        self.times.push(time);
        self.values.push(value);
    }

    /// Times and values of the floats.
    pub fn floats(&self) -> impl DoubleEndedIterator<Item = (i64, f64)> {
        self.times.iter().copied().zip(self.values.iter().copied())
    }

    /// Keeps the floats that are wanted.
    pub fn retain(&mut self, mut wanted: impl FnMut(i64, f64) -> bool) {
        let mut kept = 0;
        for place in 0..self.times.len() {
            let (time, value) = (self.times[place], self.values[place]);
            (self.times[kept], self.values[kept]) = (time, value);
            kept += usize::from(wanted(time, value));
        }
        self.times.truncate(kept);
        self.values.truncate(kept);
    }

    /// Sorts, and leaves one sample for each time. Which one does not depend on the order in which they came.
    pub(crate) fn settle(&mut self) {
        if !self.times.is_sorted_by(|earlier, later| earlier < later) {
            let mut all: Vec<_> = self.floats().collect();
            all.sort_by_key(|(time, value)| (*time, !value.to_bits()));
            all.dedup_by_key(|(time, _)| *time);
            (self.times, self.values) = all.into_iter().unzip();
        }
        self.histograms
            .sort_by_key(|(time, found)| (*time, found.count.to_bits(), found.sum.to_bits()));
        self.histograms.dedup_by_key(|(time, _)| *time);
        self.histograms.retain(|(time, _)| self.times.binary_search(time).is_err());
    }
}
