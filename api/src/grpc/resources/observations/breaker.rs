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
const COOLDOWN: Duration = Duration::from_secs(1);

/// The time of each unresponsive shard's last failure.
#[derive(Debug, Default)]
pub(super) struct ShardBreaker(Mutex<BTreeMap<ShardId, Instant>>);

impl ShardBreaker {
    /// Fails fast if the shard was unresponsive a moment ago, or has had no leader since.
    pub(super) fn check(&self, shard: ShardId, has_leader: bool) -> Result<(), ApiError> {
        let mut shard_breaker = self.0.lock();
        if shard_breaker.get(&shard).is_some_and(|since| !has_leader || since.elapsed() < COOLDOWN)
        {
            let detail = format!(
                "shard {shard} does not respond; nothing was changed, so it is safe to retry"
            );
            return Err(ApiError::new(Kind::Unavailable, detail));
        }
        shard_breaker.remove(&shard);
        Ok(())
    }

    /// Runs a request to a shard, and records the shard if it was unresponsive.
    pub(super) async fn call<T>(
        &self,
        shard: ShardId,
        work: impl Future<Output = Result<T, ApiError>>,
    ) -> Result<T, ApiError> {
        let began = Instant::now();
        let outcome = work.await;
        let kind = outcome.as_ref().err().map(ApiError::kind);
        let is_unavailable = matches!(kind, Some(Kind::Unavailable | Kind::OutcomeUnknown));
        if is_unavailable && began.elapsed() >= COOLDOWN {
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
    async fn fail_after(shard_breaker: &ShardBreaker, time_limit: Duration) {
        let rejected = async {
            sleep(time_limit).await;
            Err::<(), _>(ApiError::new(Kind::Unavailable, "nothing was changed"))
        };
        assert!(shard_breaker.call(SHARD, rejected).await.is_err());
    }

    #[tokio::test(start_paused = true)]
    async fn unresponsive_shard_fails_fast() {
        let shard_breaker = ShardBreaker::default();
        assert!(shard_breaker.check(SHARD, false).is_ok(), "it may get a leader soon");
        fail_after(&shard_breaker, 2 * COOLDOWN).await;
        assert_eq!(shard_breaker.check(SHARD, true).unwrap_err().kind(), Kind::Unavailable);
        assert!(shard_breaker.check(ShardId(4), false).is_ok(), "other shards are not affected");
        sleep(COOLDOWN).await;
        assert!(shard_breaker.check(SHARD, false).is_err(), "it still has no leader");
        assert!(shard_breaker.check(SHARD, true).is_ok());
        assert!(shard_breaker.check(SHARD, false).is_ok(), "the breaker is closed again");
    }

    #[tokio::test(start_paused = true)]
    async fn fast_rejection_does_not_open_the_breaker() {
        let shard_breaker = ShardBreaker::default();
        fail_after(&shard_breaker, COOLDOWN / 10).await;
        assert!(shard_breaker.check(SHARD, true).is_ok());
    }
}
