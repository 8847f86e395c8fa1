//! The target of a sink reset, by which an operator resends or skips events.

use std::{fmt, str::FromStr};

use super::Change;
use crate::{Offset, ShardId};

/// The position to reset a sink to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ResetTo {
    /// Resend all retained events of every shard.
    Oldest,
    /// Skip all existing events of every shard.
    Latest,
    /// Resume one shard at the event with this offset.
    Next(ShardId, Offset),
}

/// The error for a string that is not a reset target.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected `oldest`, `latest` or SHARD:OFFSET, the event that is sent next, such as 3:1200")]
pub struct InvalidResetTarget;

impl ResetTo {
    /// Returns the cursor change for a shard, or `None` if the reset does not apply to it. The offset is not clamped to
    /// the shard's retained range; the caller that applies the change knows that range.
    #[must_use]
    pub fn change<P>(self, shard: ShardId) -> Option<Change<P>> {
        let offset = match self {
            Self::Oldest => Offset(0),
            Self::Latest => Offset(u64::MAX),
            Self::Next(only, next) if only == shard => Offset(next.0.saturating_sub(1)),
            Self::Next(..) => return None,
        };
        Some(Change::Reset { offset })
    }
}

impl FromStr for ResetTo {
    type Err = InvalidResetTarget;

    fn from_str(text: &str) -> Result<Self, InvalidResetTarget> {
        match text {
            "oldest" => return Ok(Self::Oldest),
            "latest" => return Ok(Self::Latest),
            _ => {}
        }
        let (shard, next) = text.split_once(':').ok_or(InvalidResetTarget)?;
        let (shard, next) = (
            shard.parse().map_err(|_| InvalidResetTarget)?,
            next.parse().map_err(|_| InvalidResetTarget)?,
        );
        if next == 0 {
            Err(InvalidResetTarget)
        } else {
            Ok(Self::Next(ShardId(shard), Offset(next)))
        }
    }
}

impl fmt::Display for ResetTo {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Oldest => f.write_str("oldest"),
            Self::Latest => f.write_str("latest"),
            Self::Next(shard, next) => write!(f, "{shard}:{next}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reset_target_round_trips() {
        for text in ["oldest", "latest", "3:1200"] {
            assert_eq!(text.parse::<ResetTo>().unwrap().to_string(), text);
        }
        for text in
            ["", "3", "3:", ":7", "3:0", "-1:2", "3:1:2", "Oldest", "3:99999999999999999999"]
        {
            assert_eq!(text.parse::<ResetTo>(), Err(InvalidResetTarget), "{text}");
        }
    }

    #[test]
    fn only_the_shard_that_is_named_changes() {
        let to = ResetTo::Next(ShardId(3), Offset(1_200));
        assert_eq!(to.change::<()>(ShardId(2)), None);
        assert_eq!(to.change::<()>(ShardId(3)), Some(Change::Reset { offset: Offset(1_199) }));
        assert_eq!(
            ResetTo::Oldest.change::<()>(ShardId(2)),
            Some(Change::Reset { offset: Offset(0) })
        );
    }
}
