//! Detects a runaway writer, which fills a disk before the daily peaks show a trend.
//!
//! Invariant: a rise that resembles an earlier one, such as a nightly backup or the edge of a sawtooth, is ignored.

use super::history::{DAYS, HOURS, History};
use crate::forecast::trend::Trend;
use crate::stats::{median, median_and_spread};
use crate::{DAY, HOUR};

/// The days of history that show which rises are normal.
const MIN_DAYS: usize = 2;
/// The shortest rise, in hours. Shorter ones are usually bursts.
const MIN_HOURS: usize = 4;
/// The least uncertainty of the rate, as a share of it.
const MIN_RATE_ERROR: f64 = 0.12;

/// Returns the trend of an unusual rise that would reach `limit` soon.
pub(super) fn fit(history: &History, limit: f64) -> Option<Trend> {
    let (hours, rate, spread) = rise(history)?;
    let current = history.last.1;
    // A short rise is not extrapolated far: four hours by 16, and a day by a week.
    let soon = limit - current <= rate * (hours * hours).min(7 * 24) as f64;
    let slope_error = 24.0 * (spread / (hours as f64).sqrt()).max(rate * MIN_RATE_ERROR);
    let trend = Trend {
        level: current,
        slope: 24.0 * rate,
        slope_error,
        walk: spread * 24.0_f64.sqrt(),
        noise: 0.0,
    };
    (soon && is_unusual(history, hours, rate)?).then_some(trend)
}

/// Returns the length in hours of a rise that still continues, and the median and spread of its hourly steps.
fn rise(history: &History) -> Option<(usize, f64, f64)> {
    let peaks = &history.hourly_peaks;
    let step = |age: usize| peaks.get(age) - peaks.get(age + 1);
    let recent = median(&mut [step(1), step(2), step(3)]).filter(|rate| *rate > 0.0)?;
    let steps: Vec<f64> = (1..HOURS).map(step).take_while(|step| *step > recent / 3.0).collect();
    // The current hour is incomplete, so it only counts once it has risen.
    let hours = steps.len() + usize::from(step(0) > recent / 3.0);
    let (rate, spread) = median_and_spread(&steps)?;
    (hours >= MIN_HOURS && history.last.1 > peaks.max(0..2) - rate / 2.0)
        .then_some((hours, rate, spread))
}

/// Requires the rise to be faster and larger than a normal day's, and to end clearly above all earlier peaks.
fn is_unusual(history: &History, hours: usize, rate: f64) -> Option<bool> {
    let start = history.last.0 - (hours as i64 + 1) * HOUR;
    let start_age = (history.last.0.div_euclid(DAY) - start.div_euclid(DAY)) as usize;
    let mut ranges: Vec<f64> =
        history.ages().filter(|age| *age > start_age).map(|age| history.range(age)).collect();
    let usual = median(&mut ranges).filter(|_| ranges.len() >= MIN_DAYS)?;
    let widest = ranges.into_iter().fold(0.0, f64::max);
    let ceiling =
        history.peaks.max(start_age + 1..DAYS).max(history.hourly_peaks.max(hours + 1..HOURS));
    Some(
        rate * 24.0 > 2.5 * usual
            && rate * hours as f64 > 1.5 * usual
            && history.last.1 > ceiling + widest / 3.0,
    )
}
