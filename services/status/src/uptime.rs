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

impl Period<'_> {
    /// Returns the part of the period that has passed, or `None` unless it began within the last [`MAX_PERIOD`].
    #[must_use]
    pub fn range(self, zone: &TimeZone, now: WallTime) -> Option<Range<WallTime>> {
        let range = match self {
            Self::Last(length) => now.minus(length)..now,
            Self::Month(month) => calendar_months(&format!("{month}-01"), 1, zone)?,
            Self::Year(year) => calendar_months(&format!("{year}-01-01"), 12, zone)?,
            Self::Between { from, to } => from..to,
        };
        let is_retained = range.start <= now && now.since(range.start) <= MAX_PERIOD;
        is_retained.then(|| range.start..range.end.min(now))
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
