//! Helpers for durations and for formatting times.

use std::time::Duration;

use model::{Millis, WallTime};

/// Returns a duration in minutes.
pub(crate) const fn minutes(minutes: u64) -> Millis {
    Millis::from_secs(60 * minutes)
}

/// Returns a duration in hours.
pub(crate) const fn hours(hours: u64) -> Millis {
    minutes(60 * hours)
}

/// Returns the time since `since`; zero if that is unknown or in the future.
pub(crate) fn elapsed_since(since: Option<WallTime>, now: WallTime) -> Millis {
    since.map_or(Millis(0), |since| now.since(since))
}

/// Converts to milliseconds, rounded to one decimal.
pub(crate) fn millis(span: Duration) -> f64 {
    (span.as_secs_f64() * 1e4).round() / 10.0
}

/// Formats a time for messages, such as `2026-12-22 10:02 UTC`.
pub(crate) fn format_time(time: WallTime) -> String {
    let written = time.to_string();
    format!("{} {} UTC", &written[..10], &written[11..16])
}

/// Formats the UTC date for messages.
pub(crate) fn format_date(time: WallTime) -> String {
    time.to_string()[..10].to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::now;

    #[test]
    fn times_are_formatted_to_the_minute() {
        assert_eq!(format_time(now()), "2026-12-22 12:00 UTC");
    }
}
