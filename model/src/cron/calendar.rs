//! A crontab schedule with its time zone, as users declare it.

use jiff::{
    ToSpan,
    tz::{TimeZone, TimeZoneDatabase},
};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::{Dialect, Schedule, to_wall_time, zoned};
use crate::{Millis, WallTime, decode::text};

/// Maximum length of a schedule, in bytes.
pub const MAX_SCHEDULE: usize = 200;

/// A schedule in a time zone. Both are stored as text, so that a build that does not know the zone can read them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Calendar {
    /// A schedule in [`Dialect::Crontab`].
    pub schedule: String,
    /// The IANA name of the time zone.
    pub time_zone: String,
}

impl Calendar {
    /// Creates a calendar, in UTC by default.
    #[must_use]
    pub fn new(schedule: &str, time_zone: Option<&str>) -> Self {
        Self { schedule: schedule.to_owned(), time_zone: time_zone.unwrap_or("UTC").to_owned() }
    }

    /// Returns the first run after `time`; `None` if there is none for years, or this build does not know the zone.
    #[must_use]
    pub fn after(&self, time: WallTime) -> Option<WallTime> {
        Some(to_wall_time(&self.parsed()?.after(time, &find_zone(&self.time_zone)?)?))
    }

    /// Returns the same local time some days later.
    pub(crate) fn days_after(&self, time: WallTime, days: i16) -> Option<WallTime> {
        let later = zoned(time, &find_zone(&self.time_zone)?)?.checked_add(days.days()).ok()?;
        Some(to_wall_time(&later))
    }

    /// Returns true if a date matches by its day or its weekday, which users often mistake for "and".
    #[must_use]
    pub fn is_day_or_weekday(&self) -> bool {
        matches!(self.parsed(), Some(Schedule::At(times)) if times.is_day_or_weekday())
    }

    /// See [`Schedule::gaps`].
    #[must_use]
    pub fn gaps(&self) -> Option<(Millis, Millis)> {
        self.parsed()?.gaps()
    }

    /// Formats a time in the zone, such as `2027-01-31 03:00 CET`.
    #[must_use]
    pub fn format(&self, time: WallTime) -> String {
        let local = find_zone(&self.time_zone).and_then(|zone| zoned(time, &zone));
        local.map_or_else(|| time.readable(), |at| at.strftime("%Y-%m-%d %H:%M %Z").to_string())
    }

    fn parsed(&self) -> Option<Schedule> {
        Schedule::parse(&self.schedule, Dialect::Crontab).ok()
    }
}

/// Looks a zone up in the database that is compiled in, which needs no I/O.
fn find_zone(name: &str) -> Option<TimeZone> {
    TimeZoneDatabase::bundled().get(name).ok()
}

/// Decodes a schedule and normalizes its white space.
///
/// # Errors
///
/// The schedule is invalid or never runs.
pub fn decode_schedule(value: &Value) -> Result<String, String> {
    let written = crate::decode::body(MAX_SCHEDULE)(value)?;
    let written = written.split_whitespace().collect::<Vec<_>>().join(" ");
    match Schedule::parse(&written, Dialect::Crontab)? {
        Schedule::Every(_) => {
            Err("`@every` has no fixed times; write cron fields such as \"*/15 * * * *\""
                .to_owned())
        }
        times if times.gaps().is_none() => Err("never runs: the month has no such day".to_owned()),
        Schedule::At(_) => Ok(written),
    }
}

/// Decodes the name of a time zone and normalizes its case.
///
/// # Errors
///
/// The zone is unknown.
pub fn decode_time_zone(value: &Value) -> Result<String, String> {
    let name = text(64)(value)?;
    let known = find_zone(name.trim()).and_then(|zone| zone.iana_name().map(str::to_owned));
    known.ok_or_else(|| {
        format!("unknown time zone `{name}`; expected an IANA name such as Europe/Berlin or UTC")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn runs(schedule: &str, after: &str) -> [String; 2] {
        let calendar = Calendar::new(schedule, Some("Europe/Berlin"));
        let first = calendar.after(WallTime::parse_rfc3339(after).unwrap()).unwrap();
        [first, calendar.after(first).unwrap()].map(|at| calendar.format(at)[5..].to_owned())
    }

    #[test]
    fn a_fixed_time_runs_once_when_the_clock_changes() {
        assert_eq!(
            runs("30 2 * * *", "2026-03-28T12:00:00Z"),
            ["03-29 03:00 CEST", "03-30 02:30 CEST"]
        );
        assert_eq!(
            runs("30 2 * * *", "2026-10-24T12:00:00Z"),
            ["10-25 02:30 CEST", "10-26 02:30 CET"]
        );
        assert_eq!(runs("30 2 * * *", "2026-10-25T01:10:00Z")[0], "10-26 02:30 CET");
        assert_eq!(
            runs("30 * * * *", "2026-10-25T00:00:00Z"),
            ["10-25 02:30 CEST", "10-25 02:30 CET"]
        );
    }

    #[test]
    fn weekdays_are_read_as_in_a_crontab() {
        let tuesday = "2026-12-22T12:00:00Z";
        assert_eq!(runs("0 0 * * 7", tuesday), runs("@weekly", tuesday));
        assert_eq!(runs("0 0 * * Sat-Sun", tuesday), ["12-26 00:00 CET", "12-27 00:00 CET"]);
        assert_eq!(runs("0 0 1-7 * */7", tuesday), ["01-03 00:00 CET", "02-07 00:00 CET"]);
    }

    #[test]
    fn last_days_and_nth_weekdays_follow_the_month() {
        for (days, expected) in [
            ("L * *", ["01-31", "02-29"]),
            ("l,10 * *", ["01-10", "01-31"]),
            ("* * TUE#2", ["01-11", "02-08"]),
            ("* * 7#1,fri#1", ["01-02", "01-07"]),
            ("* * 1L", ["01-31", "02-28"]),
            ("* * 1#5", ["01-31", "05-29"]),
        ] {
            let found = runs(&format!("0 4 {days}"), "2028-01-01T12:00:00Z");
            assert_eq!(found.map(|run| run[..5].to_owned()), expected, "{days}");
        }
        for days in ["3L * *", "* * L", "* * 1#0", "* * 1#6", "* * 8#1", "* * 1-3#2"] {
            assert!(decode_schedule(&format!("0 4 {days}").into()).is_err(), "{days}");
        }
    }

    #[test]
    fn gaps_span_weekends_long_months_and_leap_years() {
        for (schedule, shortest, longest) in [
            ("* * * * *", "1m", "1m"),
            ("0 9,17 * * 1-5", "8h", "64h"),
            ("@monthly", "28d", "31d"),
            ("@yearly", "365d", "366d"),
            ("0 0 29 2 *", "1461d", "1461d"),
        ] {
            let expected = (shortest.parse().unwrap(), longest.parse().unwrap());
            assert_eq!(Calendar::new(schedule, None).gaps(), Some(expected), "{schedule}");
        }
    }

    #[test]
    fn errors_name_the_cause() {
        for (schedule, cause) in [
            ("0 25 * * *", "hour `25`"),
            ("daily", "five cron fields"),
            ("* * 30 2 *", "never runs"),
        ] {
            let error = decode_schedule(&schedule.into()).unwrap_err();
            assert!(error.contains(cause), "{error}");
        }
        assert_eq!(decode_time_zone(&"europe/berlin".into()).unwrap(), "Europe/Berlin");
        assert_eq!(decode_time_zone(&"UTC".into()).unwrap(), "UTC");
        assert!(decode_time_zone(&"Berlin".into()).is_err());
    }
}
