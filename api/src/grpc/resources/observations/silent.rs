//! Per-stream circuit breaker for unresponsive shards.
//!
//! A stream waits for its whole batch, so without this, one leaderless shard would delay the observations for all
//! others.

use std::{collections::BTreeMap, time::Duration};

use model::ShardId;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::error::{ApiError, Kind};

/// Time for which an unresponsive shard is skipped. A shard that responds faster than this counts as responsive, even
/// with an error.
const MOMENT: Duration = Duration::from_secs(1);

/// The time of each unresponsive shard's last failure.
#[derive(Debug, Default)]
pub(super) struct Silent(Mutex<BTreeMap<ShardId, Instant>>);

impl Silent {
    /// Fails fast if the shard was unresponsive a moment ago, or has had no leader since.
    pub(super) fn check(&self, shard: ShardId, is_led: bool) -> Result<(), ApiError> {
        let mut silent = self.0.lock();
        if silent.get(&shard).is_some_and(|since| !is_led || since.elapsed() < MOMENT) {
            let detail = format!("shard {shard} does not respond; nothing was changed, so it is safe to retry");
            return Err(ApiError::new(Kind::Unavailable, detail));
        }
        silent.remove(&shard);
        Ok(())
    }

    /// Runs a request to a shard, and records the shard if it was unresponsive.
    pub(super) async fn ask<T>(
        &self,
        shard: ShardId,
        work: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let began = Instant::now();
        let outcome = work.await;
        let kind = outcome.as_ref().err().map(ApiError::kind);
        let has_none = matches!(kind, Some(Kind::Unavailable | Kind::OutcomeUnknown));
        if has_none && began.elapsed() >= MOMENT {
            self.0.lock().insert(shard, Instant::now());
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const SHARD: ShardId = ShardId(3);

    /// Simulates a request that fails as unavailable after the given time.
    async fn refused_after(silent: &Silent, patience: Duration) {
        let refused = async {
            sleep(patience).await;
            Err::<(), _>(ApiError::new(Kind::Unavailable, "nothing was changed"))
        };
        assert!(silent.ask(SHARD, refused).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn a_shard_that_did_not_answer_is_not_waited_for_again_at_once() {
        let silent = Silent::default();
        assert!(silent.check(SHARD, false).is_ok(), "it may get a leader soon");
        refused_after(&silent, 2 * MOMENT).await;
        assert_eq!(silent.check(SHARD, true).unwrap_err().kind(), Kind::Unavailable);
        assert!(silent.check(ShardId(4), false).is_ok(), "other shards are not affected");
        sleep(MOMENT).await;
        assert!(silent.check(SHARD, false).is_err(), "it still has no leader");
        assert!(silent.check(SHARD, true).is_ok());
        assert!(silent.check(SHARD, false).is_ok(), "the breaker is closed again");
    }

    #[tokio::test(start_paused = true)]
    async fn a_shard_that_says_at_once_that_it_has_too_much_to_do_is_there() {
        let silent = Silent::default();
        refused_after(&silent, MOMENT / 10).await;
        assert!(silent.check(SHARD, true).is_ok());
    }
}
