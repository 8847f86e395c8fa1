//! The trend of the daily peaks.
//!
//! Invariant: the rising edge of a sawtooth is not a trend. Where usage rises and falls over several days, only growth
//! from one cycle to the next counts.

use super::cycles;
use super::falls::{self, Fall};
use super::history::{DAYS, History};
use crate::forecast::trend::{MAX_CYCLE_DAYS, Sample, Trend, steps};

/// The shortest history. It includes the fall of a weekly cycle, even if the first day is incomplete.
pub(super) const MIN_DAYS: usize = 8;
/// A single fall before or after a rise of more days than this is not part of a cycle.
const MAX_RISE_DAYS: usize = 14;
/// A rise of this many days that exceeds the earlier peaks is growth, not part of a cycle.
const BREAKOUT_DAYS: usize = 11;
/// Lengths of the recent periods that are checked for a change of the trend, in samples.
const RECENT: [usize; 3] = [14, 8, 4];

/// A trend of the peaks.
#[derive(Debug, Clone, Copy)]
pub(super) struct Model {
    pub trend: Trend,
    /// The days from one peak to the next: 0 without a cycle, and 1 for cycles of up to a day.
    pub cycle: f64,
}

impl Model {
    /// Returns the trend of the highest value of the last cycle. That value rises in steps, and so lags behind the
    /// line through the tops by up to a cycle. Daily peaks already include the lag.
    pub(super) fn peaks(&self) -> Trend {
        let step = self.trend.slope * self.cycle;
        let lag = if self.cycle > 1.0 { step / 2.0 } else { 0.0 };
        // Even perfectly steady growth is only known to about an hour.
        let noise = self.trend.noise.hypot(step / 4.5).hypot(self.trend.slope / 32.0);
        Trend { level: self.trend.level - lag, noise, ..self.trend }
    }

    /// Returns the trend that reaches a limit when the first peak does. If peaks vary much more than they grow, one of
    /// them gets there well before their mean. The factor approximates the median of that time for normal noise.
    pub(super) fn first_passage(&self) -> Trend {
        let (peaks, Trend { noise, slope, .. }) = (self.peaks(), self.trend);
        let lead = if slope > 0.0 {
            0.4 * noise * (noise / (slope * self.cycle.max(1.0))).ln_1p()
        } else {
            0.0
        };
        Trend { level: peaks.level + lead, ..peaks }
    }

    /// Returns the model that expects `peak` to stay. The rejected slope widens its interval.
    pub(super) fn naive(&self, peak: f64) -> Self {
        let slope_error = self.trend.slope_error.hypot(self.trend.slope);
        Self { trend: Trend { level: peak, slope: 0.0, slope_error, ..self.trend }, ..*self }
    }
}

/// Fits the model, or returns `None` if the history is too short.
pub(super) fn fit(history: &History) -> Option<Model> {
    let first = history.ages().next().filter(|_| history.days() >= MIN_DAYS)?;
    let (falls, usual) = falls::find(history)?;
    let Some(last) = falls.last() else { return steady(history, &history.daily_peaks(first)) };
    if falls.len() == 1 && is_lasting(history, last, usual, first) {
        return steady(history, &across(history, last, first));
    }
    let cyclic = cycles::fit(history, &falls)?;
    let excess = history.recent_peak() - cyclic.trend.level.max(history.peaks.max(last.age..DAYS));
    let largest = falls.iter().map(|fall| fall.size).fold(0.0, f64::max);
    let breakout =
        excess > largest || (last.age >= BREAKOUT_DAYS && excess > cyclic.trend.margin(0.0));
    breakout.then(|| steady(history, &history.daily_peaks(last.age))).flatten().or(Some(cyclic))
}

/// Fits a line to all peaks, or to the recent ones if their slope is clearly different.
fn steady(history: &History, peaks: &[Sample]) -> Option<Model> {
    let mut trend = Trend::fit(peaks)?;
    for count in RECENT.into_iter().filter(|count| count + 3 <= peaks.len()) {
        let recent = Trend::fit(&peaks[peaks.len() - count..])?;
        // Less than a week may be just the working days or the weekend, so only a steep rise counts.
        let changed = match count {
            ..8 => {
                recent.slope > 2.0 * trend.slope.abs() + 6.0 * recent.slope_error
                    && is_record(peaks, count)
            }
            _ => {
                (recent.slope - trend.slope).abs()
                    > trend.slope.abs() / 4.0 + 3.5 * recent.slope_error
            }
        };
        trend = if changed { recent } else { trend };
    }
    Some(Model { trend, cycle: if history.range(1) > 1.5 * trend.slope.abs() { 1.0 } else { 0.0 } })
}

/// Returns true if the last `count` peaks end above the earlier ones by more than those differ among themselves.
fn is_record(peaks: &[Sample], count: usize) -> bool {
    let earlier = &peaks[..peaks.len() - count];
    let highest = earlier.iter().map(|peak| peak.1).fold(f64::MIN, f64::max);
    let largest_step = steps(earlier).into_iter().map(f64::abs).fold(0.0, f64::max);
    peaks.last().is_some_and(|last| last.1 > highest + largest_step)
}

/// Returns true for a fall that does not look like part of a cycle: usage returns only slowly, or it has
/// risen for too long or too far.
fn is_lasting(history: &History, fall: &Fall, daily_rise: f64, first: usize) -> bool {
    let rise = fall.top.1 - history.troughs.get(first);
    fall.size > MAX_CYCLE_DAYS * daily_rise
        || fall.age.max(first - fall.age) > MAX_RISE_DAYS
        || rise > 3.0 * fall.size
}

/// Returns the peaks with a lasting fall taken out, so that the slope before it is still used.
fn across(history: &History, fall: &Fall, first: usize) -> Vec<Sample> {
    let (start, end) = (history.end_of(fall.age + 1), history.end_of(fall.age));
    let lowered = |(time, peak): Sample| match time {
        _ if time <= start => Some((time, peak - fall.size)),
        // The 24 hours of this peak may include the fall.
        _ if time < end + 0.99 => None,
        _ => Some((time, peak)),
    };
    history.daily_peaks(first).into_iter().filter_map(lowered).collect()
}
