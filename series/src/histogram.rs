//! Storage format of native histograms. Query functions on them are in `promql`.

use serde::{Deserialize, Serialize};

/// The schema of a histogram with custom bounds.
pub const CUSTOM_SCHEMA: i32 = -53;

/// Maximum number of buckets, and of custom bounds.
const MAX_BUCKETS: usize = 16_384;

/// Index and count of each bucket, sorted by index.
pub type Buckets = Vec<(i32, f64)>;

/// The sender's counter reset hint for a sample.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum ResetHint {
    /// No hint.
    #[default]
    Unknown,
    /// The counter was reset before this sample.
    Yes,
    /// The counter was not reset.
    No,
    /// The histogram is a gauge.
    Gauge,
}

/// A native histogram. Bucket `i` of schema `s` ends at `2^(i / 2^s)`, or at `bounds[i]` with custom bounds.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Histogram {
    /// From −4 to 8, or [`CUSTOM_SCHEMA`].
    pub schema: i32,
    /// Observations within this distance of zero are in the zero bucket.
    pub zero_threshold: f64,
    /// Count of the zero bucket.
    pub zero_count: f64,
    /// Total number of observations.
    pub count: f64,
    /// Sum of the observations.
    pub sum: f64,
    /// The buckets above zero, or all custom ones.
    pub positive: Buckets,
    /// The buckets below zero.
    pub negative: Buckets,
    /// The custom bounds, without infinity.
    pub bounds: Vec<f64>,
    /// Counter reset hint.
    pub reset: ResetHint,
}

impl Histogram {
    /// True if it has custom bounds.
    #[must_use]
    pub fn is_custom(&self) -> bool {
        self.schema == CUSTOM_SCHEMA
    }

    /// Returns its approximate size in memory.
    #[must_use]
    pub fn size(&self) -> usize {
        size_of::<Self>() + 16 * (self.positive.len() + self.negative.len()) + 8 * self.bounds.len()
    }

    /// Merges adjacent buckets to reduce the resolution to `schema`.
    pub fn coarsen(&mut self, schema: i32) {
        let shift = (self.schema - schema).clamp(0, 31);
        for side in [&mut self.positive, &mut self.negative] {
            for (index, _) in side.iter_mut() {
                *index = (index.saturating_sub(1) >> shift) + 1;
            }
            side.dedup_by(|next, retained| {
                retained.1 += if next.0 == retained.0 { next.1 } else { 0.0 };
                next.0 == retained.0
            });
        }
        self.schema = self.schema.min(schema);
    }

    /// Validates a received histogram, and returns the error, if any.
    pub(crate) fn validation_error(&self) -> Option<&'static str> {
        let buckets = || self.positive.iter().chain(&self.negative);
        let is_ordered = |side: &Buckets| side.is_sorted_by(|lower, upper| lower.0 < upper.0);
        if !(self.is_custom() || (-4..=8).contains(&self.schema)) {
            return Some("the schema of a histogram is unknown");
        }
        if buckets().count() > MAX_BUCKETS || self.bounds.len() > MAX_BUCKETS {
            return Some("a histogram has more than 16,384 buckets");
        }
        if buckets().any(|(_, count)| *count < 0.0) || self.count < 0.0 || self.zero_count < 0.0 {
            return Some("a histogram has a negative count");
        }
        let indexes =
            if self.is_custom() { 0..=self.bounds.len() as i32 } else { -(1 << 20)..=1 << 20 };
        let fits = is_ordered(&self.positive)
            && is_ordered(&self.negative)
            && buckets().all(|(index, _)| indexes.contains(index))
            && self.bounds.is_sorted_by(|lower, upper| lower < upper)
            && self.zero_threshold >= 0.0
            && (self.negative.is_empty() || !self.is_custom());
        (!fits).then_some("the buckets of a histogram do not fit its bounds")
    }
}
