//! The position at which a subscription to a sink starts or resumes.

use std::{fmt, str::FromStr};

use crate::WallTime;

/// The start position of a subscription.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SubscribeFrom {
    /// The oldest event that the sink retains.
    Oldest,
    /// The next event to be published.
    Latest,
    /// The first event published at or after this time.
    Time(WallTime),
}

/// The error for a string that is not a start position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected `oldest`, `latest` or a time such as 2027-01-31T22:00:00Z (RFC 3339)")]
pub struct InvalidStartPosition;

impl FromStr for SubscribeFrom {
    type Err = InvalidStartPosition;

    fn from_str(text: &str) -> Result<Self, InvalidStartPosition> {
        match text {
            "oldest" => Ok(Self::Oldest),
            "latest" => Ok(Self::Latest),
            _ => WallTime::parse_rfc3339(text).map(Self::Time).ok_or(InvalidStartPosition),
        }
    }
}

impl fmt::Display for SubscribeFrom {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Oldest => f.write_str("oldest"),
            Self::Latest => f.write_str("latest"),
            Self::Time(time) => time.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn start_position_round_trips() {
        for text in ["oldest", "latest", "2027-01-31T22:00:00.000Z"] {
            assert_eq!(text.parse::<SubscribeFrom>().unwrap().to_string(), text);
        }
        for text in ["", "now", "2027-01-31", "17"] {
            assert_eq!(text.parse::<SubscribeFrom>(), Err(InvalidStartPosition), "{text}");
        }
    }
}
