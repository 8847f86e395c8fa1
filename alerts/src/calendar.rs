//! Alertmanager's time intervals.

use jiff::{Timestamp, ZonedDateTime, tz::TimeZone};
use model::{
    Millis, WallTime,
    decode::{texts, word},
    kind::{Key, SCALAR, SCALARS, Table, ValueType},
};
use serde_json::Value;

const WEEKDAYS: [&str; 7] =
    ["sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"];
const MONTHS: [&str; 13] = [
    "",
    "january",
    "february",
    "march",
    "april",
    "may",
    "june",
    "july",
    "august",
    "september",
    "october",
    "november",
    "december",
];

pub(crate) const INTERVAL: &[Key] = &[
    Key::new("times", ValueType::List(100, &ValueType::Object(TIMES)), "Ranges within a day."),
    Key::new("weekdays", SCALARS, "Days or ranges of days, such as `monday:friday`."),
    Key::new(
        "days_of_month",
        SCALARS,
        "Days or ranges, such as `1:5`. Negative days count from the end of the month.",
    ),
    Key::new("months", SCALARS, "Months or ranges, by name or number, such as `may` or `1:3`."),
    Key::new("years", SCALARS, "Years or ranges, such as `2027:2030`."),
    Key::new("location", SCALAR, "Time zone, such as Europe/Berlin.").defaults_to("UTC"),
];

/// The keys of [`INTERVAL`] without `location`.
pub(crate) const LOCAL_INTERVAL: &[Key] = INTERVAL.split_at(INTERVAL.len() - 1).0;

const TIMES: &[Key] = &[
    Key::new("start_time", SCALAR, "Start as HH:MM, inclusive.").required(),
    Key::new("end_time", SCALAR, "End as HH:MM, exclusive.").required(),
];

/// Inclusive ranges.
type Ranges = Vec<(i16, i16)>;

/// The times that meet all of its conditions. An empty list imposes no condition.
#[derive(Debug, Clone)]
pub(crate) struct Interval {
    minutes: Ranges,
    /// Ranges may wrap around the end of the week.
    weekdays: Ranges,
    /// Negative days count from the end of the month.
    days: Ranges,
    months: Ranges,
    years: Ranges,
    zone: TimeZone,
}

impl Interval {
    pub(crate) fn decode(table: &Table<'_>) -> Self {
        let local = Self::decode_local(table, TimeZone::UTC);
        Self { zone: table.parse("location", zone).unwrap_or(TimeZone::UTC), ..local }
    }

    /// Decodes the keys of [`LOCAL_INTERVAL`].
    pub(crate) fn decode_local(table: &Table<'_>, zone: TimeZone) -> Self {
        let minutes = table.each("times", |times| {
            let (start, end) = (times.parse("start_time", minute), times.parse("end_time", minute));
            if start? >= end? {
                times.problem(
                    "end_time",
                    "it must be after start_time; use two ranges to span midnight",
                );
            }
            Some((start?, end? - 1))
        });
        let ranges = |key, read: &dyn Fn(&str) -> Option<i16>, example: &str| {
            let one = |text: &String| {
                range(text, read, key == "weekdays").ok_or_else(|| {
                    format!(
                        "expected a value or ascending range such as {example}; found {text:.40?}"
                    )
                })
            };
            table
                .parse(key, |all| texts(all)?.iter().map(one).collect::<Result<Ranges, _>>())
                .unwrap_or_default()
        };
        let named = |names: &[&str], text: &str| {
            names.iter().position(|name| name.eq_ignore_ascii_case(text)).map(|index| index as i16)
        };
        let month = |text: &str| {
            named(&MONTHS, text)
                .or_else(|| text.parse().ok())
                .filter(|month| (1..=12).contains(month))
        };
        let day =
            |text: &str| text.parse().ok().filter(|day| (-31..=31).contains(day) && *day != 0);
        Self {
            minutes,
            weekdays: ranges("weekdays", &|text| named(&WEEKDAYS, text), "sunday or monday:friday"),
            days: ranges("days_of_month", &day, "1:5 or -3:-1"),
            months: ranges("months", &month, "may or 1:3"),
            years: ranges("years", &|text| text.parse().ok(), "2027 or 2027:2030"),
            zone,
        }
    }

    /// Returns a later time before which [`Self::contains`] does not change. It is at most the next full hour, at which
    /// the day or the clocks may change.
    pub(crate) fn next_boundary(&self, at: WallTime) -> WallTime {
        let local = zoned(at, &self.zone);
        let hour_start = i16::from(local.hour()) * 60;
        let minute = hour_start + i16::from(local.minute());
        let edges = self.minutes.iter().flat_map(|(first, last)| [*first, last + 1]);
        let next = edges.filter(|edge| *edge > minute).fold(hour_start + 60, i16::min);
        let minute_start = WallTime(at.0 - at.0.rem_euclid(60_000));
        minute_start.plus(Millis::from_secs(60 * u64::from(next.abs_diff(minute))))
    }

    pub(crate) fn contains(&self, at: WallTime) -> bool {
        let local = zoned(at, &self.zone);
        let has = |ranges: &Ranges, value: i16| {
            ranges.is_empty()
                || ranges.iter().any(|(first, last)| (*first..=*last).contains(&value))
        };
        let day = |day: i16| if day < 0 { i16::from(local.days_in_month()) + day + 1 } else { day };
        let week = |&(first, last): &(i16, i16)| {
            if first <= last { [(first, last); 2] } else { [(first, 6), (0, last)] }
        };
        has(&self.minutes, i16::from(local.hour()) * 60 + i16::from(local.minute()))
            && has(
                &self.weekdays.iter().flat_map(week).collect(),
                local.weekday().to_sunday_zero_offset().into(),
            )
            && has(
                &self.days.iter().map(|(first, last)| (day(*first), day(*last))).collect(),
                local.day().into(),
            )
            && has(&self.months, local.month().into())
            && has(&self.years, local.year())
    }
}

fn range(text: &str, read: &dyn Fn(&str) -> Option<i16>, wraps: bool) -> Option<(i16, i16)> {
    let (first, last) = text.split_once(':').unwrap_or((text, text));
    let (first, last) = (read(first.trim())?, read(last.trim())?);
    // A month may have as few as 28 days.
    let is_in_order = if last < 0 && first > 0 {
        first <= 28 + last
    } else {
        first <= last && (first < 0) == (last < 0)
    };
    (is_in_order || wraps).then_some((first, last))
}

fn minute(value: &Value) -> Result<i16, String> {
    let read = |(hour, minute): (&str, &str)| {
        let is_written_out = hour.len() == 2 && minute.len() == 2;
        let (hour, minute) =
            (i16::from(hour.parse::<u8>().ok()?), i16::from(minute.parse::<u8>().ok()?));
        Some(hour * 60 + minute).filter(|all| is_written_out && minute < 60 && *all <= 1_440)
    };
    word(value)?
        .split_once(':')
        .and_then(read)
        .ok_or_else(|| "expected a time from 00:00 to 24:00".to_owned())
}

/// Parses the name of a time zone.
pub(crate) fn zone(value: &Value) -> Result<TimeZone, String> {
    match &*word(value)? {
        // The default must work without a time zone database.
        "UTC" => Ok(TimeZone::UTC),
        "Local" => {
            Err("nodes may have different local times; name the zone, such as Europe/Berlin"
                .to_owned())
        }
        name => TimeZone::get(name).map_err(|_| {
            format!("{name:.40?} is not a time zone; expected a name such as Europe/Berlin or UTC")
        }),
    }
}

pub(crate) fn zoned(at: WallTime, zone: &TimeZone) -> ZonedDateTime {
    Timestamp::from_millisecond(at.0)
        .unwrap_or(Timestamp::UNIX_EPOCH)
        .to_zoned_datetime(zone.clone())
}
