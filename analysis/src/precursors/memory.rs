//! Detects memory that climbs steadily to its limit.
//!
//! It follows the minimum of each part of a window, because garbage collection returns to that level.

use crate::{DAY, HOUR, Point};

/// The history that [`memory_growth`] uses.
pub const MEMORY_HISTORY: i64 = 3 * DAY;
/// Longest first, because a longer climb gives a better estimate.
const WINDOWS: [i64; 3] = [2 * DAY, 12 * HOUR, 3 * HOUR];
const PARTS: usize = 12;
/// The number of steps between parts that need not rise.
const MAX_PAUSES: usize = 1;
/// A climb is extrapolated by at most this many windows.
const MAX_WINDOWS_AHEAD: f64 = 4.0;
/// Below this share of the limit, growth is most likely a cache that warms up.
const MIN_SHARE: f64 = 0.5;
/// An earlier peak below this share of the limit was harmless.
const HARMLESS_SHARE: f64 = 0.9;

/// A steady climb. Levels are shares of the limit.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct MemoryGrowth {
    /// The duration of the observed climb.
    pub window: i64,
    /// The level at its start.
    pub from: f64,
    /// The level at its end.
    pub to: f64,
    /// The time until the limit is reached at the recent rate.
    pub remaining: i64,
}

/// Returns the climb that ends at `now`, if there is one.
#[must_use]
pub fn memory_growth(
    usage: impl IntoIterator<Item = Point>,
    limit: f64,
    now: i64,
) -> Option<MemoryGrowth> {
    let ages = usage.into_iter().map(|(time, used)| (now.saturating_sub(time), used / limit));
    let is_valid = |(age, share): &Point| (0..MEMORY_HISTORY).contains(age) && share.is_finite();
    let shares: Vec<Point> = ages.filter(is_valid).collect();
    WINDOWS.into_iter().find_map(|window| climb(&shares, window).filter(|one| one.is_new(&shares)))
}

/// `shares` has the age of each sample instead of its time.
fn climb(shares: &[Point], window: i64) -> Option<MemoryGrowth> {
    let (minima, part) = (minima(shares, window)?, window / PARTS as i64);
    let (from, to) = (minima[0], minima[PARTS - 1]);
    let pauses = minima.windows(2).filter(|pair| pair[1] <= pair[0]).count();
    let (step, recent_step) = ((to - from) / (PARTS - 1) as f64, (to - minima[PARTS - 4]) / 3.0);
    let is_steady = pauses <= MAX_PAUSES && step > 0.0 && recent_step >= step / 2.0;
    // The minimum of a rising part is at its start, one part ago.
    let remaining = ((1.0 - to) / step.min(recent_step) - 1.0).max(0.0) * part as f64;
    let is_near = to >= MIN_SHARE && remaining <= MAX_WINDOWS_AHEAD * window as f64;
    (is_steady && is_near).then_some(MemoryGrowth { window, from, to, remaining: remaining as i64 })
}

/// Returns the minimum of each part, oldest first, unless one has no sample.
fn minima(shares: &[Point], window: i64) -> Option<[f64; PARTS]> {
    let mut minima = [f64::INFINITY; PARTS];
    for (age, share) in shares.iter().filter(|(age, _)| *age < window) {
        let minimum = &mut minima[PARTS - 1 - (age * PARTS as i64 / window) as usize];
        *minimum = minimum.min(*share);
    }
    minima.iter().all(|minimum| minimum.is_finite()).then_some(minima)
}

impl MemoryGrowth {
    /// False if usage has been this high before and turned back in time, as in a daily cycle.
    fn is_new(&self, shares: &[Point]) -> bool {
        let earlier = shares.iter().filter(|(age, _)| *age >= self.window);
        let peak = earlier.map(|(_, share)| *share).fold(0.0, f64::max);
        !(self.to..HARMLESS_SHARE).contains(&peak)
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::MINUTE;

    /// Samples a function of hours until `end`, with noise of 1 % of the limit.
    fn growth(end: i64, mut percent: impl FnMut(f64) -> f64) -> Option<MemoryGrowth> {
        let mut random = StdRng::seed_from_u64(end as u64);
        let sample = |n: i64| (n * MINUTE, percent(n as f64 / 60.0) + random.random::<f64>());
        memory_growth((0..=end * 60).map(sample), 100.0, end * HOUR)
    }

    #[test]
    fn a_leak_under_garbage_collection_is_found_with_its_time() {
        let found = growth(20, |hours| 30.0 + 2.0 * hours + (hours * 7.0).fract() * 8.0).unwrap();
        assert!((13 * HOUR..17 * HOUR).contains(&found.remaining), "{found:?}");
    }

    #[test]
    fn a_leak_is_found_again_after_each_kill() {
        assert!(growth(38, |hours| 20.0 + hours % 10.0 * 8.0).is_some());
    }

    #[test]
    fn cycles_plateaus_steps_and_constants_are_no_leak() {
        let shapes: [fn(f64) -> f64; 5] = [
            |hours| 60.0 + 25.0 * (hours / 24.0 * std::f64::consts::TAU).sin(),
            |hours| 85.0 * (1.0 - (-hours / 3.0).exp()),
            |hours| if hours < 40.0 { 40.0 } else { 90.0 },
            |_| 97.0,
            |_| f64::NAN,
        ];
        for (index, shape) in shapes.into_iter().enumerate() {
            (26..80).for_each(|end| assert_eq!(growth(end, shape), None, "{index} at {end}"));
        }
    }

    #[test]
    fn a_short_ended_or_later_series_gives_no_result() {
        let leak = |hours: i64| (0..hours * 60).map(|n| (n * MINUTE, 60.0 + n as f64 / 20.0));
        assert!(memory_growth(leak(4), 100.0, 4 * HOUR).is_some());
        assert_eq!(memory_growth(leak(4), 100.0, 2 * HOUR), None);
        assert_eq!(memory_growth(leak(4), 100.0, 5 * HOUR), None);
        assert_eq!(memory_growth(leak(4), 0.0, 4 * HOUR), None);
    }
}
