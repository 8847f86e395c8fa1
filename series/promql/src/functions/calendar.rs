//! Parts of a date, in UTC.

use jiff::{Timestamp, civil::DateTime, tz::Offset};

fn part(seconds: f64, of: fn(DateTime) -> i16) -> f64 {
    let time = Timestamp::from_second(seconds as i64).ok().filter(|_| !seconds.is_nan());
    time.map_or(f64::NAN, |time| of(Offset::UTC.to_datetime(time)).into())
}

/// Looks up a date function by name. It takes seconds since 1970.
pub(super) fn function(name: &str) -> Option<fn(f64) -> f64> {
    Some(match name {
        "year" => |time| part(time, DateTime::year),
        "month" => |time| part(time, |date| date.month().into()),
        "day_of_year" => |time| part(time, DateTime::day_of_year),
        "day_of_month" => |time| part(time, |date| date.day().into()),
        "day_of_week" => |time| part(time, |date| date.weekday().to_sunday_zero_offset().into()),
        "days_in_month" => |time| part(time, |date| date.days_in_month().into()),
        "hour" => |time| part(time, |date| date.hour().into()),
        "minute" => |time| part(time, |date| date.minute().into()),
        _ => return None,
    })
}
