//! The score of `bellwether doctor`, and its rules for time series.

use crate::{HOUR, Point};

/// A metric is frozen once it has been constant for this long.
pub const FROZEN_AFTER: i64 = HOUR;
/// Minimum number of samples, both while the metric varied and since.
const MIN_SAMPLES: usize = 30;
/// Minimum share of the earlier samples that differed from their predecessor.
const MIN_CHANGE_SHARE: f64 = 0.8;

/// Returns the points that a check loses. One affected item costs half the weight, so that it shows among thousands.
#[must_use]
pub fn penalty(weight: u8, affected: usize, examined: usize) -> f64 {
    if affected == 0 {
        return 0.0;
    }
    let half = f64::from(weight) / 2.0;
    half + half * affected as f64 / examined.max(affected) as f64
}

/// Returns a score from 0 to 100 from the weight and penalty of each examined check; 0 if there is none.
#[must_use]
pub fn score(checks: impl IntoIterator<Item = (u8, f64)>) -> u8 {
    let add = |sums: (f64, f64), (weight, penalty)| (sums.0 + f64::from(weight), sums.1 + penalty);
    let (weights, penalties) = checks.into_iter().fold((0.0, 0.0), add);
    (100.0 * (weights - penalties) / weights.max(1.0)) as u8
}

/// Returns the last value and the time since which it has been constant, if that is at least [`FROZEN_AFTER`].
/// Values at which a working metric rests, 0 and 100 %, are excluded.
#[must_use]
pub fn constant_tail(points: &[Point]) -> Option<Point> {
    let (end, value) = *points.last().filter(|(_, value)| ![0.0, 100.0].contains(value))?;
    let count = points.iter().rev().take_while(|point| point.1 == value).count();
    let start = points.get(points.len() - count)?.0;
    (count >= MIN_SAMPLES && end.saturating_sub(start) >= FROZEN_AFTER).then_some((start, value))
}

/// Returns the [`constant_tail`] of a metric that used to rise and fall with nearly every sample. A counter that stops
/// is idle, not frozen.
#[must_use]
pub fn frozen(points: &[Point]) -> Option<Point> {
    let (start, value) = constant_tail(points)?;
    let earlier = &points[..points.partition_point(|point| point.0 < start)];
    let steps = || earlier.windows(2).map(|pair| pair[1].1 - pair[0].1);
    let rises = steps().filter(|step| *step > 0.0).count();
    let falls = steps().filter(|step| *step < 0.0).count();
    let has_varied = earlier.len() >= MIN_SAMPLES
        && (rises + falls) as f64 >= MIN_CHANGE_SHARE * earlier.len() as f64
        && rises.min(falls) * 10 >= earlier.len();
    has_varied.then_some((start, value))
}

/// Counts the runs of values in a series that a staleness marker (NaN) ends.
#[must_use]
pub fn episodes(values: &[f64]) -> usize {
    values.split(|value| value.is_nan()).filter(|run| !run.is_empty()).count()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MINUTE;

    /// Returns 100 minutes of `earlier`, followed by a constant.
    fn series(earlier: fn(i64) -> f64, constant: f64, minutes: i64) -> Vec<Point> {
        let value = |n| if n < 100 { earlier(n) } else { constant };
        (0..100 + minutes).map(|n| (n * MINUTE, value(n))).collect()
    }

    fn noisy(n: i64) -> f64 {
        (n * 7 % 11) as f64
    }

    #[test]
    fn a_metric_that_varied_is_frozen_after_an_hour() {
        assert_eq!(frozen(&series(noisy, 4.5, 61)), Some((100 * MINUTE, 4.5)));
        assert_eq!(frozen(&series(noisy, 4.5, 59)), None);
    }

    #[test]
    fn constants_settings_counters_and_idle_metrics_are_not_frozen() {
        assert_eq!(frozen(&series(|_| 8.0, 8.0, 500)), None);
        assert_eq!(frozen(&series(|n| (n / 20 % 2) as f64, 8.0, 500)), None);
        assert_eq!(frozen(&series(|n| n as f64, 250.0, 500)), None);
        assert_eq!(frozen(&series(noisy, 0.0, 500)), None);
        assert_eq!(frozen(&series(noisy, f64::NAN, 500)), None);
        assert_eq!(frozen(&[]), None);
    }

    #[test]
    fn one_affected_item_costs_half_the_weight_and_all_cost_the_whole() {
        assert_eq!([0, 1, 40].map(|affected| penalty(20, affected, 40)), [0.0, 10.25, 20.0]);
        assert_eq!([score([(20, 10.01), (80, 0.0)]), score([(5, 0.0)]), score([])], [89, 100, 0]);
    }

    #[test]
    fn episodes_are_separated_by_staleness_markers() {
        assert_eq!(episodes(&[f64::NAN, 1.0, 1.0, f64::NAN, f64::NAN, 1.0]), 2);
    }
}
