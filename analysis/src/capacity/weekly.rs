//! The trend of up to three years, from the highest daily peak of each week.
//!
//! It finds growth that four weeks cannot show: slower than their noise, or in monthly steps.
//!
//! Invariant: it never replaces a trend of the last four weeks that clearly differs from it.

use crate::DAY;
use crate::forecast::trend::{Sample, Trend, steps, theil_sen};
use crate::stats::median;

/// Three times the furthest exhaustion that is reported, and the current week.
const WEEKS: usize = 3 * 52 + 1;
/// Milliseconds per week.
pub const WEEK: i64 = 7 * DAY;
/// The age of the oldest peak that a forecast uses, in milliseconds.
pub const MAX_AGE: i64 = WEEKS as i64 * WEEK;
/// Twice the history of the daily model. Less would add nothing to it.
const MIN_WEEKS: usize = 8;
/// The weeks that always include a monthly event.
const MONTH: usize = 5;
/// A year, half a year and a quarter, which are checked for a change of the trend.
const RECENT: [usize; 3] = [52, 26, 13];

/// The peak of each week.
#[derive(Debug, Clone, Default)]
pub(super) struct Weeks {
    /// By age; NaN for a week without samples. On the heap, because most series have only a few weeks.
    pub peaks: Vec<f32>,
    /// The week of the newest sample, since 1970.
    current: i64,
}

impl Weeks {
    /// Adds a sample, in any order.
    pub(super) fn add(&mut self, time: i64, value: f64) {
        let week = time / WEEK;
        if week > self.current && !self.peaks.is_empty() {
            let new = std::iter::repeat_n(f32::NAN, (week - self.current) as usize);
            self.peaks = new.chain(self.peaks.iter().copied()).take(WEEKS).collect();
        }
        self.current = self.current.max(week);
        let age = (self.current - week) as usize;
        if age < WEEKS {
            self.peaks.resize(self.peaks.len().max(age + 1), f32::NAN);
            self.peaks[age] = self.peaks[age].max(value as f32);
        }
    }

    /// Returns the days of history, if they suffice for a trend.
    pub(super) fn days(&self) -> Option<usize> {
        let weeks = self.samples().len();
        (weeks >= MIN_WEEKS).then_some(7 * weeks)
    }

    /// Returns the long-term growth from the level of `recent`, the trend of the last four weeks, if they agree.
    pub(super) fn extend(&self, recent: &Trend) -> Option<Trend> {
        let peaks = self.samples();
        let weekly = fit(&peaks).filter(|trend| trend.slope > 0.0)?;
        let slope = weekly.slope / 7.0;
        let is_between_steps = recent.slope == 0.0 && grows_in_steps(&peaks, weekly.slope);
        // Over a year, a random walk often drifts by one or two standard errors.
        let is_steady = weekly.slope > 2.5 * weekly.slope_error && agrees(slope, recent);
        (is_steady || is_between_steps).then(|| Trend {
            level: level(&peaks, weekly.slope, recent.level),
            slope,
            slope_error: weekly.slope_error / 7.0,
            walk: weekly.walk / 7.0_f64.sqrt(),
            noise: weekly.noise.max(recent.noise),
        })
    }

    /// Returns the peaks of the weeks that have ended, oldest first. Their times are in weeks.
    fn samples(&self) -> Vec<Sample> {
        let ended = self.peaks.iter().enumerate().skip(1).rev();
        let all = ended.map(|(age, peak)| (0.5 - age as f64, f64::from(*peak)));
        all.filter(|(_, peak)| !peak.is_nan()).collect()
    }
}

/// Fits a line to the longest period whose slope the later ones do not contradict.
fn fit(peaks: &[Sample]) -> Option<Trend> {
    if peaks.len() < MIN_WEEKS {
        return None;
    }
    let mut trend = Trend::fit(peaks)?;
    for count in RECENT.into_iter().filter(|count| *count < peaks.len()) {
        let later = &peaks[peaks.len() - count..];
        let fitted = Trend::fit(later)?;
        // A slope that is not significant is no evidence that growth has stopped.
        if !agrees(trend.slope, &Trend { slope: theil_sen(later)?, ..fitted }) {
            trend = fitted;
        }
    }
    Some(trend)
}

/// True if a slope is within three standard errors of a trend. The tenth is for series without noise.
fn agrees(slope: f64, trend: &Trend) -> bool {
    (slope - trend.slope).abs() <= 3.0 * trend.slope_error + slope.abs() / 10.0
}

/// True if most weeks neither rise nor fall, and yet the last month has had its share.
fn grows_in_steps(peaks: &[Sample], slope: f64) -> bool {
    let Some([first, .., last]) = peaks.last_chunk::<{ MONTH + 1 }>() else { return false };
    let has_grown = last.1 - first.1 > slope * (last.0 - first.0) / 2.0;
    let mut changes: Vec<f64> = steps(peaks).into_iter().map(f64::abs).collect();
    has_grown && median(&mut changes).is_some_and(|usual| usual < slope / 2.0)
}

/// Raises the level by a peak that each of the last two months has had, such as that of a monthly report.
/// Starting from the recent level lets a clean-up take effect at once.
fn level(peaks: &[Sample], slope: f64, recent: f64) -> f64 {
    let raised = peaks.rchunks(MONTH).take(2).filter_map(|month| {
        let mut values: Vec<f64> = month.iter().map(|(week, peak)| peak - slope * week).collect();
        let top = values.iter().copied().reduce(f64::max)?;
        Some(top.min(recent + top - median(&mut values)?))
    });
    raised.reduce(f64::min).map_or(recent, |raised| raised.max(recent))
}
