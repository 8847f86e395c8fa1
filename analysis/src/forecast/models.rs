//! The simple models that a forecast combines.
//!
//! Invariant: every prediction is finite, whatever the gaps in the history.

use super::trend::Trend;
use crate::stats::median;

/// The number of models.
pub(super) const COUNT: usize = 6;
/// The share of the last value's deviation from a profile that remains after a day, about 0.85 per hour.
const DAILY_DECAY: f64 = 0.02;
/// The days to which the trend is fitted.
const TREND_DAYS: usize = 28;

/// The predictions for one step.
#[derive(Clone, Copy)]
pub(super) struct Candidates {
    /// The value at the same time of the last day.
    pub naive: f64,
    /// The prediction of each model, including the trend.
    pub models: [f64; COUNT],
}

/// Predicts `leads` steps after `history`, which has `day` steps per day and ends with a finite value.
///
/// The models are the last value, the last day, and the median daily and weekly profiles, each with and without the
/// level of the last day. All are applied after a significant trend has been removed.
pub(super) fn predict(history: &[f64], day: usize, leads: usize) -> Vec<Candidates> {
    let (end, slope) = (history.len(), slope(history, day));
    let flat: Vec<f64> = history
        .iter()
        .enumerate()
        .map(|(at, value)| value + slope * (end - 1 - at) as f64)
        .collect();
    let last = flat[end - 1];
    let daily = |at| typical(&flat, at, day, 7).unwrap_or(last);
    let weekly = |at| typical(&flat, at, 7 * day, 4).unwrap_or_else(|| daily(at));
    let (daily_excess, weekly_excess) =
        (Excess::over(daily, &flat, day), Excess::over(weekly, &flat, day));
    let candidates = |lead: usize| {
        let (at, ahead) = (end + lead, (lead + 1) as f64);
        let remaining = DAILY_DECAY.powf(ahead / day as f64);
        let [a, b] = daily_excess.add_to(daily(at), remaining);
        let [c, d] = weekly_excess.add_to(weekly(at), remaining);
        let models = [last, typical(&flat, at, day, 1).unwrap_or(last), a, b, c, d];
        Candidates {
            naive: typical(history, at, day, 1).unwrap_or(last),
            models: models.map(|m| m + slope * ahead),
        }
    };
    (0..leads).map(candidates).collect()
}

/// The deviation of the recent values from a profile.
struct Excess {
    last_day: f64,
    last_value: f64,
}

impl Excess {
    fn over(profile: impl Fn(usize) -> f64, history: &[f64], day: usize) -> Self {
        let excess = |at: usize| history[at] - profile(at);
        let last_day =
            finite_median((history.len().saturating_sub(day)..history.len()).map(excess));
        Self { last_day: last_day.unwrap_or(0.0), last_value: excess(history.len() - 1) }
    }

    /// Returns one prediction that returns to the profile, and one that stays at the last day's level.
    fn add_to(&self, profile: f64, remaining: f64) -> [f64; 2] {
        [0.0, self.last_day].map(|level| profile + level + (self.last_value - level) * remaining)
    }
}

/// Returns the median of the latest `count` values that are a multiple of `period` before `at`.
fn typical(history: &[f64], at: usize, period: usize, count: usize) -> Option<f64> {
    let periods = at.saturating_sub(history.len()) / period + 1;
    let same_phase = history[..=at.checked_sub(periods * period)?].iter().rev().step_by(period);
    finite_median(same_phase.copied().filter(|value| value.is_finite()).take(count))
}

/// Returns the significant change per step, or 0. Days with long gaps would distort it, and are left out.
fn slope(history: &[f64], day: usize) -> f64 {
    let sample = |(age, values): (usize, &[f64])| {
        let complete = values.iter().filter(|value| value.is_finite()).count() * 2 > day;
        Some((-(age as f64), finite_median(values.iter().copied()).filter(|_| complete)?))
    };
    let days: Vec<_> =
        history.rchunks_exact(day).take(TREND_DAYS).enumerate().rev().filter_map(sample).collect();
    Trend::fit(&days).map_or(0.0, |trend| trend.slope / day as f64)
}

fn finite_median(values: impl Iterator<Item = f64>) -> Option<f64> {
    median(&mut values.filter(|value| value.is_finite()).collect::<Vec<_>>())
}
