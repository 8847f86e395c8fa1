//! Uptime summaries and reports, and the periods that they cover.

pub mod report;
mod view;

use std::ops::Range;

use jiff::{ToSpan, civil::Date, tz::TimeZone};
use model::{Millis, WallTime, uptime::MAX_PERIOD};

pub use view::summary_view;

/// A reporting period.
#[derive(Debug, Clone, Copy)]
pub enum Period<'a> {
    /// A length of time that ends now.
    Last(Millis),
    /// A calendar month, such as `2027-01`.
    Month(&'a str),
    /// A calendar year.
    Year(u64),
    /// A custom range.
    Between {
        /// Its start.
        from: WallTime,
        /// Its end (exclusive).
        to: WallTime,
    },
}

/// The part of a period that has passed and is still retained.
#[derive(Debug, Clone)]
pub struct Covered {
    /// That part.
    pub range: Range<WallTime>,
    /// Says what is left out, if the period begins earlier.
    pub warning: Option<String>,
}

impl Period<'_> {
    /// Returns the whole period, or `None` if it is not a valid month or year.
    #[must_use]
    pub fn range(self, zone: &TimeZone, now: WallTime) -> Option<Range<WallTime>> {
        match self {
            Self::Last(length) => Some(now.minus(length)..now),
            Self::Month(month) => calendar_months(&format!("{month}-01"), 1, zone),
            Self::Year(year) => calendar_months(&format!("{year}-01-01"), 12, zone),
            Self::Between { from, to } => Some(from..to),
        }
    }

    /// Returns the part of the period within the last [`MAX_PERIOD`], or `None` if there is none or if a length of time
    /// exceeds it.
    #[must_use]
    pub fn covered(self, zone: &TimeZone, now: WallTime) -> Option<Covered> {
        if matches!(self, Self::Last(length) if length > MAX_PERIOD) {
            return None;
        }
        let range = self.range(zone, now)?;
        let oldest = now.minus(MAX_PERIOD);
        let warning = (range.start < oldest).then(|| {
            format!(
                "the time before {oldest} is left out, because uptime is retained for {MAX_PERIOD}"
            )
        });
        let is_retained = range.start <= now && oldest < range.end;
        is_retained.then(|| Covered { range: range.start.max(oldest)..range.end.min(now), warning })
    }
}

fn calendar_months(first_day: &str, count: i32, zone: &TimeZone) -> Option<Range<WallTime>> {
    let first = first_day.parse::<Date>().ok()?;
    let after = first.checked_add(count.months()).ok()?;
    Some(start_of_day(first, zone).ok()?..start_of_day(after, zone).ok()?)
}

pub(crate) fn start_of_day(date: Date, zone: &TimeZone) -> Result<WallTime, jiff::Error> {
    Ok(WallTime(date.to_zoned_datetime(zone.clone())?.timestamp().as_millisecond()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_period_that_begins_before_the_retention_is_shortened_with_a_warning() {
        let at = |date: &str| WallTime::parse_rfc3339(&format!("{date}T00:00:00Z")).unwrap();
        let on_day_401 = |period: Period<'_>| period.covered(&TimeZone::UTC, at("2028-02-06"));
        let year = on_day_401(Period::Year(2027)).unwrap();
        assert_eq!(year.range, at("2027-01-02")..at("2028-01-01"));
        assert!(year.warning.unwrap().contains("2027-01-02"));
        assert_eq!(on_day_401(Period::Last(MAX_PERIOD)).unwrap().warning, None);
        for outside in [Period::Year(2026), Period::Year(2029), Period::Last(MAX_PERIOD.times(2))] {
            assert!(on_day_401(outside).is_none(), "{outside:?}");
        }
    }
}
