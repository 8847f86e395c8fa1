//! Ingests one observation of a batch or stream. It has no idempotency key: duplicates are detected by resource and
//! timestamp (SEMANTICS 17), so no state is stored for retries.

use std::time::Duration;

use model::{Millis, ResourceId, ShardId, WallTime};
use raft::{Committed, ProposeError, Push, Rejection, Reply};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::{
    check_in_scope, observation, observe::apply_if_uncommitted, short_name, write::unexpected,
};
use crate::{
    error::{ApiError, Kind, rejection_error},
    state::ApiState,
};

/// Delay before retrying an observation whose outcome is unknown.
const RETRY_DELAY: Duration = Duration::from_millis(20);

/// Ingests an observation. Returns once it is durable.
pub(crate) async fn observe_by_time(
    api: &ApiState,
    id: &ResourceId,
    body: &Value,
) -> Result<(), ApiError> {
    let id = &short_name::resolve(api, id).await?;
    check_in_scope(api, id)?;
    let push = observation::read(id, body, api.shards().now())?;
    let (mut at, shard) = (push.observed_at, api.shards().shard_of(id));
    let send = |observed_at| api.shards().push(Push { observed_at, ..push.clone() }, None);
    let pushed = retry_until_known(shard, &mut at, observation::has_timestamp(body), send);
    let outcome = timeout(api.limits().write_timeout(), pushed).await;
    let result = match outcome {
        Ok(Ok(None | Some(Reply::Pushed { .. }))) => Ok(()),
        Ok(Ok(Some(Reply::Rejected(reason)))) => Err(rejection_error(&reason, id)),
        Ok(Ok(Some(other))) => Err(unexpected(&other)),
        Ok(Err(ProposeError::Unknown(_))) | Err(_) => {
            let detail = format!("outcome unknown; it is safe to retry with `observed_at` {at}");
            Err(ApiError::new(Kind::OutcomeUnknown, detail))
        }
        Ok(Err(error)) => Err(error.into()),
    };
    result.inspect_err(|error| apply_if_uncommitted(api, &push, error))
}

/// Retries until the outcome is known. Returns `None` if an earlier attempt with an unknown outcome had succeeded. An
/// observation without a client timestamp is moved after the previous one, because node clocks differ and two
/// observations can arrive in the same millisecond.
async fn retry_until_known<P>(
    shard: ShardId,
    observed_at: &mut WallTime,
    has_time: bool,
    push: impl Fn(WallTime) -> P,
) -> Result<Option<Reply>, ProposeError>
where
    P: Future<Output = Result<Committed, ProposeError>>,
{
    let mut may_be_done = false;
    loop {
        match push(*observed_at).await {
            Err(ProposeError::Unknown(_)) => {
                may_be_done = true;
                sleep(RETRY_DELAY).await;
            }
            Err(_) if may_be_done => return Err(ProposeError::Unknown(shard)),
            Err(error) => return Err(error),
            Ok(Committed { reply: Reply::Rejected(Rejection::Older(at)), .. })
                if may_be_done && at == *observed_at =>
            {
                return Ok(None);
            }
            Ok(Committed { reply: Reply::Rejected(Rejection::Older(last)), .. })
                if !has_time && !may_be_done =>
            {
                *observed_at = last.plus(Millis(1));
            }
            Ok(response) => return Ok(Some(response.reply)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, collections::VecDeque, future::ready};

    use model::{Revision, Term};

    use super::*;

    type Outcome = Result<Committed, ProposeError>;

    fn replied(reply: Reply) -> Outcome {
        Ok(Committed { reply, revision: Revision(7), shard: ShardId(1), term: Term(1) })
    }

    fn older(at: i64) -> Outcome {
        replied(Reply::Rejected(Rejection::Older(WallTime(at))))
    }

    fn unknown() -> Outcome {
        Err(ProposeError::Unknown(ShardId(1)))
    }

    fn no_leader() -> Outcome {
        Err(ProposeError::NotLeader { shard: ShardId(1), leader: None })
    }

    /// Pushes an observation with timestamp 5 to a mock shard that returns `outcomes`.
    async fn push_with(
        outcomes: impl Into<VecDeque<Outcome>>,
    ) -> Result<Option<Reply>, ProposeError> {
        let outcomes = RefCell::new(outcomes.into());
        let next =
            |_| ready(outcomes.borrow_mut().pop_front().expect("no further attempt is expected"));
        retry_until_known(ShardId(1), &mut WallTime(5), true, next).await
    }

    #[tokio::test(start_paused = true)]
    async fn semantics_17_retry_of_an_accepted_observation_succeeds() {
        assert_eq!(push_with([unknown(), unknown(), older(5)]).await, Ok(None));
        let pushed = || Reply::Pushed { revision: Revision(7) };
        assert_eq!(push_with([unknown(), replied(pushed())]).await, Ok(Some(pushed())));
    }

    #[tokio::test(start_paused = true)]
    async fn outdated_observation_is_rejected() {
        let rejected = |at| Ok(Some(Reply::Rejected(Rejection::Older(WallTime(at)))));
        assert_eq!(
            push_with([older(5)]).await,
            rejected(5),
            "another observation has the same timestamp"
        );
        assert_eq!(push_with([unknown(), older(6)]).await, rejected(6));
    }

    #[tokio::test(start_paused = true)]
    async fn observation_without_timestamp_is_moved_after_the_last() {
        let sent = RefCell::new(Vec::new());
        let shard = |at: WallTime| {
            sent.borrow_mut().push(at.0);
            ready(if at > WallTime(900) {
                replied(Reply::Pushed { revision: Revision(7) })
            } else {
                older(900)
            })
        };
        let outcome = retry_until_known(ShardId(1), &mut WallTime(5), false, shard).await;
        assert_eq!(outcome, Ok(Some(Reply::Pushed { revision: Revision(7) })));
        assert_eq!(*sent.borrow(), [5, 901]);
    }

    #[tokio::test(start_paused = true)]
    async fn unknown_outcome_stays_unknown_after_a_later_failure() {
        assert_eq!(push_with([unknown(), no_leader()]).await, unknown().map(|_| None));
        assert_eq!(push_with([no_leader()]).await, no_leader().map(|_| None));
    }
}
