//! Predicts when a disk or another resource is full.
//!
//! The forecast follows daily peaks, because a line through all samples mistakes a sawtooth for growth. A separate
//! rule on hourly peaks detects runaway writers, and a third model finds slow growth in up to three years.
//!
//! Invariant: results and scores depend only on the samples observed so far, so replaying them gives the same results.

mod cycles;
mod daily;
mod falls;
mod history;
mod outlook;
mod resize;
mod runaway;
mod score;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
mod weekly;
mod window;

use self::daily::MIN_DAYS;
use self::history::History;
pub use self::outlook::{Exhaustion, Outlook};
use self::score::Score;
pub use self::weekly::{MAX_AGE, WEEK};
use crate::forecast::Accuracy;
use crate::forecast::trend::Trend;
use crate::{DAY, HOUR, NotEnoughData};

/// Larger values are ignored, since peaks are stored as `f32`.
const MAX_VALUE: f64 = 1e30;
/// Times from the year 10000 on are ignored.
const MAX_TIME: i64 = 2_932_897 * DAY;

/// Follows the usage of one resource in bounded memory, and scores its own forecasts.
#[derive(Debug, Clone, Default)]
pub struct Tracker {
    history: History,
    score: Score,
}

// The node has a tracker for each of up to 100,000 series.
const _: () = assert!(size_of::<Tracker>() <= 552);

impl Tracker {
    /// Adds a sample. It is ignored if it is older than the last one, before 1970, or not finite.
    pub fn observe(&mut self, time: i64, value: f64) {
        if !(self.history.last.0..MAX_TIME).contains(&time)
            || !(-MAX_VALUE..MAX_VALUE).contains(&value)
        {
            return;
        }
        if time / HOUR > self.history.last.0 / HOUR {
            self.start_hour(time);
        }
        self.history.add(time, value);
    }

    /// Adds a peak from before the last sample, in any order. Only the long-term trend uses it.
    pub fn observe_earlier(&mut self, time: i64, peak: f64) {
        if (0..self.history.last.0).contains(&time) && (-MAX_VALUE..MAX_VALUE).contains(&peak) {
            self.history.weeks.add(time, peak);
        }
    }

    /// Returns the trend as of the last sample, and the time at which usage reaches `limit`.
    ///
    /// # Errors
    /// Fewer than eight of the last 28 days have samples. A limit that is already reached needs no history, and a
    /// runaway writer needs two days.
    pub fn outlook(&self, limit: Option<f64>) -> Result<Outlook, NotEnoughData> {
        let ((time, current), days) = (self.history.last, self.history.days());
        let limit = limit.filter(|limit| limit.is_finite() && !self.history.is_empty());
        let full = limit.is_some_and(|limit| current >= limit);
        let (method, trend) = match self.trend(limit) {
            Some(found) => found,
            None if full => ("naive", Trend::default()),
            None => return Err(NotEnoughData { found: days, needed: MIN_DAYS, unit: "days" }),
        };
        let now = full.then_some(Exhaustion::at(time));
        let exhaustion = now.or_else(|| Exhaustion::of(&trend, limit?, time));
        let growth_per_day = Some(trend.slope).filter(|slope| *slope != 0.0);
        Ok(Outlook {
            time,
            has_limit: limit.is_some(),
            growth_per_day,
            exhaustion,
            method,
            days: self.history.weeks.days().unwrap_or(days),
            above_current: Trend { level: trend.level - current, ..trend },
        })
    }

    /// Returns true if the last four weeks suffice for a forecast.
    #[must_use]
    pub fn has_enough_data(&self) -> bool {
        self.history.days() >= MIN_DAYS
    }

    /// Returns the bytes that it has allocated.
    #[must_use]
    pub fn heap_bytes(&self) -> usize {
        self.history.weeks.peaks.capacity() * size_of::<f32>()
    }

    /// Returns the scores of the daily forecasts of the peak three days later.
    #[must_use]
    pub fn accuracy(&self) -> Accuracy {
        self.score.accuracy
    }

    /// Returns true while the trend has recently done worse than the last peak, which then replaces it.
    #[must_use]
    pub fn is_naive(&self) -> bool {
        self.score.is_naive()
    }

    #[cold]
    fn start_hour(&mut self, time: i64) {
        let today = self.history.last.0 / DAY;
        if time / DAY > today {
            self.score.close_day(today, &self.history, daily::fit(&self.history));
        }
        self.history.advance(time);
    }

    /// Selects a runaway writer's trend if there is one, then the long-term one, and otherwise the daily model.
    fn trend(&self, limit: Option<f64>) -> Option<(&'static str, Trend)> {
        if let Some(trend) = limit.and_then(|limit| runaway::fit(&self.history, limit)) {
            return Some(("hourly peaks", trend));
        }
        let fitted = daily::fit(&self.history)?;
        let model = if self.is_naive() { fitted.naive(self.history.recent_peak()) } else { fitted };
        let method = if self.is_naive() { "naive" } else { "daily peaks" };
        let recent = model.first_passage();
        // The naive model's error includes the slope that it has rejected, which must not return as a long-term one.
        let measured = Trend { slope_error: fitted.trend.slope_error, ..recent };
        let long_term = self.history.weeks.extend(&measured);
        Some(long_term.map_or((method, recent), |trend| ("long-term peaks", trend)))
    }
}
