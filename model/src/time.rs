//! Time types that never read a clock: durations, replicated shard time, and wall time for display.

use std::{fmt, str::FromStr};

use chrono::{DateTime, SecondsFormat, Utc};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

/// A duration in milliseconds. Written as `30s`, `5m`, `1h30m`, `250ms`, `2d`, `2w`, `1y`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Millis(pub u64);

/// A point in shard time, in milliseconds since the shard was bootstrapped (SEMANTICS 1).
///
/// It advances with the timestamps in the leader's commands, so every replica agrees on it.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct ShardTime(pub u64);

/// A wall-clock time in milliseconds since 1970, UTC. It is for display and never drives decisions.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct WallTime(pub i64);

/// The error for a string that is not a duration.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "{0:?} is not a duration; write a number and a unit, such as 250ms, 30s, 5m, 1h30m, 2d, 2w or 1y"
)]
pub struct InvalidDuration(pub String);

const DAY: u64 = 86_400_000;
/// Largest first. A year has 365 days, as in Prometheus.
const UNITS: [(&str, u64); 7] = [
    ("y", 365 * DAY),
    ("w", 7 * DAY),
    ("d", DAY),
    ("h", 3_600_000),
    ("m", 60_000),
    ("s", 1_000),
    ("ms", 1),
];

/// Sums the terms of a duration in milliseconds. With `ordered`, each unit appears at most once, largest first.
fn parse(mut rest: &str, ordered: bool) -> Option<u128> {
    let (mut units, mut total) = (&UNITS[..], 0_u128);
    loop {
        let (count, tail) = rest.split_at(rest.find(|c: char| !c.is_ascii_digit())?);
        let (unit, tail) =
            tail.split_at(tail.find(|c: char| c.is_ascii_digit()).unwrap_or(tail.len()));
        let at = units.iter().position(|(name, _)| *name == unit)?;
        total =
            total.saturating_add(u128::from(count.parse::<u64>().ok()?) * u128::from(units[at].1));
        if tail.is_empty() {
            return Some(total);
        }
        if ordered {
            units = &units[at + 1..];
        }
        rest = tail;
    }
}

impl Millis {
    /// Parses by the rules of Prometheus and Alertmanager files: `0` needs no unit, and `1m1h` is out of order.
    #[must_use]
    pub fn parse_prometheus(text: &str) -> Option<Self> {
        let total = if text == "0" { 0 } else { parse(text, true)? };
        total.try_into().ok().map(Self)
    }

    /// Like [`str::parse`], but a total that overflows becomes the maximum.
    #[must_use]
    pub fn parse_saturating(text: &str) -> Option<Self> {
        parse(text, false).map(|total| Self(total.try_into().unwrap_or(u64::MAX)))
    }

    /// Creates a duration from seconds.
    #[must_use]
    pub const fn from_secs(seconds: u64) -> Self {
        Self(seconds * 1_000)
    }

    /// Multiplies the duration, saturating.
    #[must_use]
    pub const fn times(self, n: u64) -> Self {
        Self(self.0.saturating_mul(n))
    }

    /// Converts from a standard duration, saturating.
    #[must_use]
    pub fn of(duration: std::time::Duration) -> Self {
        Self(u64::try_from(duration.as_millis()).unwrap_or(u64::MAX))
    }

    /// Converts to a standard duration.
    #[must_use]
    pub const fn as_duration(self) -> std::time::Duration {
        std::time::Duration::from_millis(self.0)
    }
}

impl fmt::Display for Millis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.0 == 0 {
            return f.write_str("0s");
        }
        let mut rest = self.0;
        // Days are the largest unit in output: version 0.2.0 and API clients do not parse `w` or `y`.
        for (unit, size) in UNITS.into_iter().filter(|(_, size)| *size <= DAY) {
            let count = rest / size;
            if count > 0 {
                write!(f, "{count}{unit}")?;
                rest %= size;
            }
        }
        Ok(())
    }
}

impl FromStr for Millis {
    type Err = InvalidDuration;

    fn from_str(text: &str) -> Result<Self, InvalidDuration> {
        let total = parse(text, false).and_then(|total| total.try_into().ok());
        total.map(Self).ok_or_else(|| InvalidDuration(text.chars().take(40).collect()))
    }
}

// Human-readable formats use `30s`; stored records use the number.
impl Serialize for Millis {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for Millis {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
        } else {
            u64::deserialize(deserializer).map(Self)
        }
    }
}

impl ShardTime {
    /// Adds a duration, saturating.
    #[must_use]
    pub const fn plus(self, span: Millis) -> Self {
        Self(self.0.saturating_add(span.0))
    }

    /// Subtracts a duration, saturating at the start of the shard.
    #[must_use]
    pub const fn minus(self, span: Millis) -> Self {
        Self(self.0.saturating_sub(span.0))
    }

    /// Returns the time since `earlier`, or zero if that is later.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Millis {
        Millis(self.0.saturating_sub(earlier.0))
    }
}

impl fmt::Display for ShardTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "+{}", Millis(self.0))
    }
}

impl WallTime {
    /// The latest time that RFC 3339 can represent (the year 9999).
    pub const MAX: Self = Self(253_402_300_799_999);

    /// Parses an RFC 3339 time, truncated to milliseconds.
    #[must_use]
    pub fn parse_rfc3339(text: &str) -> Option<Self> {
        let parsed = DateTime::parse_from_rfc3339(text).ok()?.timestamp_millis();
        (0..=Self::MAX.0).contains(&parsed).then_some(Self(parsed))
    }

    /// Adds a duration, saturating at [`Self::MAX`].
    #[must_use]
    pub fn plus(self, span: Millis) -> Self {
        let span = i64::try_from(span.0).unwrap_or(i64::MAX);
        Self(self.0.saturating_add(span).min(Self::MAX.0))
    }

    /// Subtracts a duration, saturating at 1970.
    #[must_use]
    pub fn minus(self, span: Millis) -> Self {
        let span = i64::try_from(span.0).unwrap_or(i64::MAX);
        Self(self.0.saturating_sub(span).max(0))
    }

    /// Returns the time since `earlier`, or zero if that is later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Millis {
        Millis(u64::try_from(self.0.saturating_sub(earlier.0)).unwrap_or(0))
    }

    /// Formats it for a sentence, as `2027-01-04 03:12:09 UTC`. `Display` is RFC 3339, for programs.
    #[must_use]
    pub fn readable(self) -> String {
        let exact = self.to_string();
        format!("{} {} UTC", &exact[..10], &exact[11..19])
    }
}

impl fmt::Display for WallTime {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let clamped = self.0.clamp(0, Self::MAX.0);
        let time = DateTime::<Utc>::from_timestamp_millis(clamped)
            .expect("the years 1970 to 9999 are within chrono's range");
        f.write_str(&time.to_rfc3339_opts(SecondsFormat::Millis, true))
    }
}

impl Serialize for WallTime {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        if serializer.is_human_readable() {
            serializer.collect_str(self)
        } else {
            self.0.serialize(serializer)
        }
    }
}

impl<'de> Deserialize<'de> for WallTime {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        if deserializer.is_human_readable() {
            let text = String::deserialize(deserializer)?;
            Self::parse_rfc3339(&text).ok_or_else(|| de::Error::custom("not an RFC 3339 time"))
        } else {
            i64::deserialize(deserializer).map(Self)
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::{RngExt, SeedableRng, rngs::StdRng};

    use super::*;

    #[test]
    fn a_readable_time_has_whole_seconds_and_its_zone() {
        let time = WallTime::parse_rfc3339("2027-01-02T21:02:25.619+01:00").unwrap();
        assert_eq!(time.readable(), "2027-01-02 20:02:25 UTC");
    }

    #[test]
    fn durations_are_parsed() {
        for (text, millis) in
            [("250ms", 250), ("30s", 30_000), ("1h30m", 5_400_000), ("2d", 172_800_000), ("0s", 0)]
        {
            assert_eq!(text.parse(), Ok(Millis(millis)), "{text}");
        }
        for text in ["", "10", "s", "-5s", "5 s", "5parsecs", "1.5s", "99999999999999999999s"] {
            assert!(text.parse::<Millis>().is_err(), "{text}");
        }
    }

    #[test]
    fn the_three_entry_points_differ_only_in_zero_order_and_overflow() {
        let all = |millis| [Some(millis); 3];
        for (text, expected) in [
            ("1y", all(31_536_000_000)),
            ("2w", all(1_209_600_000)),
            ("1y1w1d1h1m1s1ms", all(32_230_861_001)),
            ("007s", all(7_000)),
            ("18446744073709551615ms", all(u64::MAX)),
            ("0", [None, Some(0), None]),
            ("1m1h", [Some(3_660_000), None, Some(3_660_000)]),
            ("1s1s", [Some(2_000), None, Some(2_000)]),
            ("999999999999y", [None, None, Some(u64::MAX)]),
            ("999999999999y5x", [None; 3]),
            ("1Y", [None; 3]),
            ("1h5", [None; 3]),
            ("+1w", [None; 3]),
        ] {
            let found =
                [text.parse().ok(), Millis::parse_prometheus(text), Millis::parse_saturating(text)];
            assert_eq!(found, expected.map(|millis| millis.map(Millis)), "{text}");
        }
    }

    #[test]
    fn weeks_and_years_are_written_as_days() {
        assert_eq!("1y1w1h".parse::<Millis>().unwrap().to_string(), "372d1h");
    }

    #[test]
    fn the_parser_accepts_exactly_what_the_schema_pattern_matches() {
        let pattern = regex::Regex::new(crate::kind::schema::DURATION).unwrap();
        let parts = ["0", "7", "12", "3", "y", "w", "d", "h", "m", "s", "ms", " ", ".", "é"];
        let (mut random, mut accepted) = (StdRng::seed_from_u64(42), 0);
        for _ in 0..20_000 {
            let text: String = (0..random.random_range(0..5))
                .map(|_| parts[random.random_range(0..parts.len())])
                .collect();
            assert_eq!(text.parse::<Millis>().is_ok(), pattern.is_match(&text), "{text:?}");
            accepted += u32::from(pattern.is_match(&text));
        }
        assert!(accepted > 500, "only {accepted} inputs were durations");
    }

    #[test]
    fn durations_round_trip() {
        for millis in [0, 1, 999, 1_000, 61_001, 5_400_000, 90_061_007] {
            assert_eq!(Millis(millis).to_string().parse(), Ok(Millis(millis)));
        }
    }

    #[test]
    fn wall_times_are_rfc_3339_with_milliseconds() {
        let time = WallTime(1_763_719_200_123);
        assert_eq!(time.to_string(), "2025-11-21T10:00:00.123Z");
        assert_eq!(WallTime::parse_rfc3339("2025-11-21T11:00:00.123+01:00"), Some(time));
        assert_eq!(WallTime::parse_rfc3339("yesterday"), None);
        assert_eq!(WallTime::MAX.to_string(), "9999-12-31T23:59:59.999Z");
    }
}
