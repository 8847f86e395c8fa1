//! Detects restarts that become more frequent.

use crate::{DAY, HOUR, Point};

const WINDOWS: [i64; 3] = [DAY, 6 * HOUR, HOUR];
const MIN_RESTARTS: usize = 3;
/// The recent rate must be this many times the earlier one.
const MIN_RATE_RATIO: f64 = 3.0;
/// Maximum probability that a constant rate puts as many restarts into the window.
const SIGNIFICANCE: f64 = 0.005;
/// Each of the last intervals must be at most this share of the one before.
const MAX_INTERVAL_RATIO: f64 = 0.75;

/// The evidence that restarts are becoming more frequent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Quickening {
    /// The intervals between the last five restarts, each shorter than the one before.
    Intervals([i64; 4]),
    /// Far more restarts in a recent window than before it.
    Rate {
        /// The number of restarts in the window, and its duration.
        recent: (usize, i64),
        /// The number of restarts before the window, and the duration of that history.
        earlier: (usize, i64),
    },
}

/// Examines a restart counter up to `now`. Each increase counts as one restart, and a reset as none.
#[must_use]
pub fn quickening_restarts(
    counter: impl IntoIterator<Item = Point>,
    now: i64,
) -> Option<Quickening> {
    let mut counter = counter.into_iter().filter(|(time, count)| *time <= now && count.is_finite());
    let first = counter.next()?;
    let (mut previous, mut ages) = (first, Vec::new());
    for (time, count) in counter {
        if time > previous.0 {
            ages.extend((count > previous.1).then_some(now.saturating_sub(time)));
            previous = (time, count);
        }
    }
    let history = now.saturating_sub(first.0);
    let higher_rate = |window| higher_rate(&ages, window, history);
    shrinking_intervals(&ages).or_else(|| WINDOWS.into_iter().find_map(higher_rate))
}

fn shrinking_intervals(ages: &[i64]) -> Option<Quickening> {
    let last = ages.last_chunk::<5>()?;
    let intervals: [i64; 4] = std::array::from_fn(|n| last[n] - last[n + 1]);
    let shrinks = |pair: &[i64]| pair[1] as f64 <= pair[0] as f64 * MAX_INTERVAL_RATIO;
    let continues = last[4] <= intervals[1];
    (continues && intervals.windows(2).all(shrinks)).then_some(Quickening::Intervals(intervals))
}

fn higher_rate(ages: &[i64], window: i64, history: i64) -> Option<Quickening> {
    let recent = ages.iter().filter(|age| **age < window).count();
    let (earlier, before) = (ages.len() - recent, history - window);
    let continues = recent >= MIN_RESTARTS && before >= window && *ages.last()? < window / 4;
    let is_higher =
        recent as f64 * before as f64 >= MIN_RATE_RATIO * earlier as f64 * window as f64;
    let chance = || binomial_tail(ages.len(), recent, window as f64 / history as f64);
    (continues && is_higher && chance() < SIGNIFICANCE)
        .then_some(Quickening::Rate { recent: (recent, window), earlier: (earlier, before) })
}

/// Returns the probability of at least `successes` in `trials`. Uses logarithms, because the terms underflow.
fn binomial_tail(trials: usize, successes: usize, chance: f64) -> f64 {
    let (mut term, mut tail) = (trials as f64 * chance.ln(), 0.0);
    for count in (successes..=trials).rev() {
        tail += term.exp();
        term += (count as f64 / (trials - count + 1) as f64 * (1.0 - chance) / chance).ln();
    }
    tail
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;
    use crate::MINUTE;

    /// Examines a counter that is sampled every minute until the hour `end`.
    fn examine(restart_hours: &[i64], end: i64) -> Option<Quickening> {
        let count = |n: i64| restart_hours.iter().filter(|hour| **hour * 60 <= n).count() as f64;
        quickening_restarts((0..=end * 60).map(|n| (n * MINUTE, count(n))), end * HOUR)
    }

    #[test]
    fn shrinking_intervals_are_reported_until_the_restarts_stop() {
        let intervals = Quickening::Intervals([16, 8, 4, 2].map(|hours| hours * HOUR));
        assert_eq!(examine(&[1, 17, 25, 29, 31], 32), Some(intervals));
        assert_eq!(examine(&[1, 17, 25, 29, 31], 45), None);
    }

    #[test]
    fn a_higher_rate_is_reported_with_both_counts() {
        let expected = Quickening::Rate { recent: (6, DAY), earlier: (2, 6 * DAY) };
        assert_eq!(examine(&[20, 90, 150, 153, 156, 159, 162, 165], 168), Some(expected));
    }

    #[test]
    fn regular_restarts_and_resets_are_not_reported() {
        assert_eq!(examine(&Vec::from_iter((1..40).map(|n| n * 4)), 157), None);
        let resets = (0..100).map(|n| (n * HOUR, if n < 95 { 50.0 } else { (99 - n) as f64 }));
        assert_eq!(quickening_restarts(resets, 99 * HOUR), None);
    }

    #[test]
    fn random_restarts_at_a_constant_rate_are_rarely_reported() {
        let mut random = StdRng::seed_from_u64(3);
        let mut is_reported = |per_day: f64| {
            let counter = (0..2_016).scan(0.0, |count, n| {
                *count += f64::from(u8::from(random.random_bool(per_day / 288.0)));
                Some((n * 5 * MINUTE, *count))
            });
            quickening_restarts(counter, 7 * DAY).is_some()
        };
        let reported = (0..1_000).filter(|n| is_reported([0.5, 2.0, 8.0, 50.0][n % 4])).count();
        assert!(reported <= 25, "{reported} of 1,000");
    }
}
