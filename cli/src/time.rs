//! Parses the times in command-line flags, and formats times for people.

use std::fmt::Display;

use jiff::{Timestamp, civil::DateTime, tz::TimeZone};
use model::WallTime;

const LOCAL_FORMATS: [&str; 4] =
    ["%Y-%m-%d %H:%M", "%Y-%m-%dT%H:%M", "%Y-%m-%d %H:%M:%S", "%Y-%m-%dT%H:%M:%S"];
const EXPECTED: &str = "expected a local time such as \"2027-01-31 22:00\", or an RFC 3339 time such as 2027-01-31T22:00:00Z";

/// Parses an RFC 3339 time, or a time without an offset in this machine's time zone.
pub(crate) fn parse(text: &str) -> Result<WallTime, &'static str> {
    if let Some(time) = WallTime::parse_rfc3339(text) {
        return Ok(time);
    }
    let zone = match TimeZone::try_system() {
        Ok(zone) => zone,
        // Like the C library, assume UTC on a machine without /etc/localtime, such as a container.
        Err(_) if std::env::var_os("TZ").is_none() => TimeZone::UTC,
        Err(_) => {
            return Err("TZ is not a known time zone; use a time such as 2027-01-31T22:00:00Z");
        }
    };
    parse_local(text, &zone)
}

/// Formats an RFC 3339 time in this machine's time zone, as `2027-01-31 22:00:00 CET`. Other text stays as it is.
pub fn local(time: impl Display) -> String {
    let text = time.to_string();
    let zone = TimeZone::try_system().unwrap_or(TimeZone::UTC);
    match text.parse::<Timestamp>() {
        Ok(time) => time.to_zoned_datetime(zone).strftime("%Y-%m-%d %H:%M:%S %Z").to_string(),
        Err(_) => text,
    }
}

/// Returns the IANA name of this machine's time zone.
pub(crate) fn zone_name() -> Option<String> {
    TimeZone::try_system().ok()?.iana_name().map(str::to_owned)
}

fn parse_local(text: &str, zone: &TimeZone) -> Result<WallTime, &'static str> {
    let local = LOCAL_FORMATS.iter().find_map(|format| DateTime::strptime(format, text).ok());
    let time = zone.to_ambiguous_timestamp(local.ok_or(EXPECTED)?);
    if time.is_ambiguous() {
        return Err(
            "a clock change skips or repeats this local time; add an offset, as in 2027-10-31T02:30:00+02:00",
        );
    }
    let millis = time.unambiguous().map_err(|_| EXPECTED)?.as_millisecond();
    if millis < 0 { Err(EXPECTED) } else { Ok(WallTime(millis)) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_without_an_offset_is_local() {
        let berlin = TimeZone::get("Europe/Berlin").unwrap();
        for (text, utc) in [
            ("2027-01-31 22:00", "2027-01-31T21:00:00Z"),
            ("2027-01-31T22:00", "2027-01-31T21:00:00Z"),
            ("2027-01-31 22:00:30", "2027-01-31T21:00:30Z"),
            ("2027-07-31T22:00:30", "2027-07-31T20:00:30Z"),
        ] {
            assert_eq!(parse_local(text, &berlin), Ok(parse(utc).unwrap()), "{text}");
        }
        for text in
            ["", "2027-01-31", "2027-02-30 22:00", "2027-01-31 22:00+05", "1960-01-01 00:00"]
        {
            assert_eq!(parse_local(text, &berlin), Err(EXPECTED), "{text}");
        }
        for text in ["2027-03-28 02:30", "2027-10-31 02:30"] {
            assert!(parse_local(text, &berlin).unwrap_err().contains("clock change"), "{text}");
        }
    }
}
