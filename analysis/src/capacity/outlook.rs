//! The result of a capacity forecast, and its text.

use crate::forecast::trend::Trend;
use crate::{DAY, HOUR, MINUTE};

/// The furthest exhaustion that is reported, in days.
const MAX_DAYS: f64 = 365.0;
/// An end of the interval that is further away than this many days is reported as never.
const MAX_LATEST_DAYS: f64 = 3.0 * MAX_DAYS;

/// The state and trend of a resource's usage, as of its last sample.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Outlook {
    /// The time of the last sample.
    pub time: i64,
    /// True if the capacity is known.
    pub has_limit: bool,
    /// The growth of the peaks, in the series' unit; `None` without a significant trend.
    pub growth_per_day: Option<f64>,
    /// The time at which the limit is reached; `None` without a limit or growth, or if it is more than a year away.
    pub exhaustion: Option<Exhaustion>,
    /// The name of the model: `daily peaks`, `long-term peaks`, `hourly peaks` or `naive`.
    pub method: &'static str,
    /// The days of history that were used.
    pub days: usize,
    /// The trend, with its level relative to the last sample.
    pub(super) above_current: Trend,
}

/// The time at which usage reaches its limit, with an 80 % interval.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exhaustion {
    /// The expected time.
    pub reaches_at: i64,
    /// The start of the interval.
    pub earliest: i64,
    /// The end of the interval; `None` if the limit may never be reached.
    pub latest: Option<i64>,
}

impl Outlook {
    /// Returns the outlook if the usage, now `used`, and its growth were `factor` times as high.
    #[must_use]
    pub fn scaled(&self, factor: f64, used: f64, limit: Option<f64>) -> Self {
        let exhaustion = limit.and_then(|limit| {
            let free = limit / factor - used;
            // The usual peak may not fit although the present usage does.
            if free <= self.above_current.level.max(0.0) {
                return Some(Exhaustion::at(self.time));
            }
            Exhaustion::of(&self.above_current, free, self.time)
        });
        let growth_per_day = self.growth_per_day.map(|growth| growth * factor);
        Self { growth_per_day, exhaustion, ..*self }
    }

    /// Returns a short text, such as `full in 9 days (80 %: 6 to 17)` or `no trend`.
    #[must_use]
    pub fn summary(&self) -> String {
        match (self.exhaustion, self.growth_per_day) {
            (Some(exhaustion), _) => exhaustion.summary(self.time),
            (None, None) => "no trend".into(),
            (None, Some(growth)) if growth < 0.0 => "shrinking".into(),
            (None, Some(_)) if self.has_limit => "growing, not full within a year".into(),
            (None, Some(_)) => "growing, no limit is known".into(),
        }
    }
}

impl Exhaustion {
    pub(super) fn at(time: i64) -> Self {
        Self { reaches_at: time, earliest: time, latest: Some(time) }
    }

    /// Returns the times at which the trend and the edges of its interval reach `limit`, which is not yet reached.
    pub(super) fn of(trend: &Trend, limit: f64, now: i64) -> Option<Self> {
        let expected = Some((limit - trend.level) / trend.slope)
            .filter(|days| trend.slope > 0.0 && *days <= MAX_DAYS)?;
        let crossing = |side: f64, end| {
            first_day(end, |days| trend.at(days) + side * trend.margin(days) >= limit)
        };
        let time = |days: f64| now + ((days * DAY as f64) as i64).max(MINUTE);
        Some(Self {
            reaches_at: time(expected),
            earliest: time(crossing(1.0, expected).unwrap_or(expected)),
            latest: crossing(-1.0, MAX_LATEST_DAYS).map(|days| time(days.max(expected))),
        })
    }

    fn summary(&self, now: i64) -> String {
        let (unit, name) = match self.reaches_at.saturating_sub(now) {
            ..=0 => return "full now".into(),
            left if left < HOUR => (MINUTE, "minute"),
            left if left < 2 * DAY => (HOUR, "hour"),
            _ => (DAY, "day"),
        };
        let count = |time: i64| (time.saturating_sub(now) as f64 / unit as f64).round();
        let expected = count(self.reaches_at).max(1.0);
        let plural = if expected > 1.0 { "s" } else { "" };
        let end = self
            .latest
            .map_or("or more".into(), |latest| format!("to {}", count(latest).max(expected)));
        format!("full in {expected} {name}{plural} (80 %: {} {end})", count(self.earliest))
    }
}

/// Finds by bisection the day from which `reached` holds, if it holds on day `end`.
fn first_day(end: f64, reached: impl Fn(f64) -> bool) -> Option<f64> {
    let halve = |(before, after): (f64, f64), _| {
        let middle = before.midpoint(after);
        if reached(middle) { (before, middle) } else { (middle, after) }
    };
    (end > 0.0 && reached(end)).then(|| (0..24).fold((0.0, end), halve).1)
}
