//! Follows a percentage across an increase of its capacity.
//!
//! A larger disk lowers both the percentage and its growth, and a clean-up only the percentage. The size tells them
//! apart.
//!
//! Invariant: after a resize, the history is a share of the new size.

use super::Tracker;
use crate::{MINUTE, Point};

/// The largest ratio of the old size to the new one that counts as a resize.
const MAX_RATIO: f64 = 0.95;
/// Time by which the size may change before the percentage does. A sample may be the peak of an earlier period.
const MAX_DELAY: i64 = 10 * MINUTE;

impl Tracker {
    /// Returns the time from which [`Self::observe_share`] needs the sizes for these next samples.
    /// `None` if the samples do not fall far enough to include a resize.
    #[must_use]
    pub fn needs_sizes_from(&self, next: &[Point]) -> Option<i64> {
        let last = (!self.history.is_empty()).then_some(self.history.last);
        let mut highest = f64::MIN;
        let has_fall = last.iter().chain(next).any(|(_, value)| {
            highest = highest.max(*value);
            *value < highest * MAX_RATIO.midpoint(1.0)
        });
        Some(last.as_ref().or(next.first()).filter(|_| has_fall)?.0.saturating_sub(MAX_DELAY))
    }

    /// Like [`Self::observe`], for a share of a capacity whose `sizes` are in order of time.
    pub fn observe_share(&mut self, time: i64, value: f64, sizes: &[Point]) {
        let (last_time, last_value) = self.history.last;
        let start = sizes.partition_point(|size| size.0 < last_time - MAX_DELAY);
        let end = sizes.partition_point(|size| size.0 < time);
        if let Some([before, .., after]) = sizes.get(start..end) {
            let ratio = before.1 / after.1;
            if ratio > 0.0 && ratio <= MAX_RATIO && value < last_value * ratio.midpoint(1.0) {
                self.history.scale(ratio);
                self.score.scale(ratio);
            }
        }
        self.observe(time, value);
    }
}
