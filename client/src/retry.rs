//! The `Retry-After` header. [`model::Backoff`] gives the delay if a server specifies none.

use std::time::Duration;

use jiff::fmt::rfc2822::DateTimeParser;
use model::WallTime;

/// Keeps arithmetic on the delay from overflowing. Callers apply their own, lower limits.
const MAX_RETRY_AFTER: Duration = Duration::from_secs(24 * 3_600);

/// Parses `Retry-After`, a number of seconds or a date (RFC 9110, section 10.2.3), into a delay of at most one day.
/// A date before `now` gives zero.
#[must_use]
pub fn parse_retry_after(header: &str, now: WallTime) -> Option<Duration> {
    let header = header.trim();
    let delay = header.parse().ok().map(Duration::from_secs).or_else(|| {
        let date = DateTimeParser::new().parse_timestamp(header).ok()?;
        Some(WallTime(date.as_millisecond()).since(now).as_duration())
    })?;
    Some(delay.min(MAX_RETRY_AFTER))
}

/// Returns the delay in the `Retry-After` header of a response.
#[must_use]
pub fn retry_after(response: &reqwest::Response, now: WallTime) -> Option<Duration> {
    parse_retry_after(response.headers().get(reqwest::header::RETRY_AFTER)?.to_str().ok()?, now)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seconds_and_dates_give_a_bounded_delay() {
        let now = WallTime::parse_rfc3339("2024-03-05T10:00:00Z").unwrap();
        for (header, seconds) in [
            ("0", Some(0)),
            (" 45 ", Some(45)),
            ("18446744073709551615", Some(86_400)),
            ("Tue, 05 Mar 2024 10:01:30 GMT", Some(90)),
            ("Tue, 05 Mar 2024 09:00:00 GMT", Some(0)),
            ("Wed, 05 Mar 2025 10:00:00 GMT", Some(86_400)),
            ("", None),
            ("-1", None),
            ("1.5", None),
            ("soon", None),
        ] {
            assert_eq!(
                parse_retry_after(header, now),
                seconds.map(Duration::from_secs),
                "{header}"
            );
        }
    }
}
