//! Ingests one observation of a batch or stream. It has no idempotency key: duplicates are detected by resource and
//! timestamp (SEMANTICS 17), so no state is stored for retries.

use std::time::Duration;

use model::{Millis, ResourceId, ShardId, WallTime};
use raft::{Answer, ProposeError, Push, Refusal, Reply};
use serde_json::Value;
use tokio::time::{sleep, timeout};

use super::{is_there, observation, write::unexpected};
use crate::{
    error::{ApiError, Kind, refusal},
    state::ApiState,
};

/// Delay before retrying an observation whose outcome is unknown.
const AGAIN: Duration = Duration::from_millis(20);

/// Ingests an observation. Returns once it is durable.
pub(crate) async fn observe_by_time(
    api: &ApiState,
    id: &ResourceId,
    body: &Value,
) -> Result<(), ApiError> {
    is_there(api, id)?;
    let push = observation::read(id, body, api.shards().now())?;
    let (mut at, shard) = (push.observed_at, api.shards().shard_of(id));
    let send = |observed_at| api.shards().push(Push { observed_at, ..push.clone() }, None);
    let pushed = until_known(shard, &mut at, observation::is_timed(body), send);
    let outcome = timeout(api.limits().write_timeout(), pushed).await;
    match outcome {
        Ok(Ok(None | Some(Reply::Pushed { .. }))) => Ok(()),
        Ok(Ok(Some(Reply::Refused(why)))) => Err(refusal(&why, id)),
        Ok(Ok(Some(other))) => Err(unexpected(&other)),
        Ok(Err(ProposeError::Unknown(_))) | Err(_) => {
            let detail =
                format!("outcome unknown; it is safe to retry with `observed_at` {at}");
            Err(ApiError::new(Kind::OutcomeUnknown, detail))
        }
        Ok(Err(error)) => Err(error.into()),
    }
}

/// Retries until the outcome is known. Returns `None` if an earlier attempt with an unknown outcome had succeeded. An
/// observation without a client timestamp is moved after the previous one, because node clocks differ and two
/// observations can arrive in the same millisecond.
async fn until_known<P>(
    shard: ShardId,
    observed_at: &mut WallTime,
    is_timed: bool,
    push: impl Fn(WallTime) -> P,
) -> Result<Option<Reply>, ProposeError>
where
    P: Future<Output = Result<Answer, ProposeError>>,
{
    let mut may_be_done = false;
    loop {
        match push(*observed_at).await {
            Err(ProposeError::Unknown(_)) => {
                may_be_done = true;
                sleep(AGAIN).await;
            }
            Err(_) if may_be_done => return Err(ProposeError::Unknown(shard)),
            Err(error) => return Err(error),
            Ok(Answer { reply: Reply::Refused(Refusal::Older(at)), .. })
                if may_be_done && at == *observed_at =>
            {
                return Ok(None);
            }
            Ok(Answer { reply: Reply::Refused(Refusal::Older(last)), .. })
                if !is_timed && !may_be_done =>
            {
                *observed_at = last.plus(Millis(1));
            }
            Ok(answer) => return Ok(Some(answer.reply)),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, collections::VecDeque, future::ready};

    use model::{Revision, Term};

    use super::*;

    type Outcome = Result<Answer, ProposeError>;

    fn answered(reply: Reply) -> Outcome {
        Ok(Answer { reply, revision: Revision(7), shard: ShardId(1), term: Term(1) })
    }

    fn older(at: i64) -> Outcome {
        answered(Reply::Refused(Refusal::Older(WallTime(at))))
    }

    fn unknown() -> Outcome {
        Err(ProposeError::Unknown(ShardId(1)))
    }

    fn nobody() -> Outcome {
        Err(ProposeError::NotLeader { shard: ShardId(1), leader: None })
    }

    /// Pushes an observation with timestamp 5 to a mock shard that returns `outcomes`.
    async fn told(outcomes: impl Into<VecDeque<Outcome>>) -> Result<Option<Reply>, ProposeError> {
        let outcomes = RefCell::new(outcomes.into());
        let next = |_| ready(outcomes.borrow_mut().pop_front().expect("no further attempt is expected"));
        until_known(ShardId(1), &mut WallTime(5), true, next).await
    }

    #[tokio::test(start_paused = true)]
    async fn semantics_17_one_that_was_taken_in_unheard_is_not_refused_when_it_is_sent_again() {
        assert_eq!(told([unknown(), unknown(), older(5)]).await, Ok(None));
        let pushed = || Reply::Pushed { revision: Revision(7) };
        assert_eq!(told([unknown(), answered(pushed())]).await, Ok(Some(pushed())));
    }

    #[tokio::test(start_paused = true)]
    async fn one_that_is_too_old_is_refused() {
        let refused = |at| Ok(Some(Reply::Refused(Refusal::Older(WallTime(at)))));
        assert_eq!(told([older(5)]).await, refused(5), "another observation has the same timestamp");
        assert_eq!(told([unknown(), older(6)]).await, refused(6));
    }

    #[tokio::test(start_paused = true)]
    async fn one_without_a_time_comes_after_the_last() {
        let sent = RefCell::new(Vec::new());
        let shard = |at: WallTime| {
            sent.borrow_mut().push(at.0);
            ready(if at > WallTime(900) {
                answered(Reply::Pushed { revision: Revision(7) })
            } else {
                older(900)
            })
        };
        let outcome = until_known(ShardId(1), &mut WallTime(5), false, shard).await;
        assert_eq!(outcome, Ok(Some(Reply::Pushed { revision: Revision(7) })));
        assert_eq!(*sent.borrow(), [5, 901]);
    }

    #[tokio::test(start_paused = true)]
    async fn what_may_be_done_stays_unknown() {
        assert_eq!(told([unknown(), nobody()]).await, unknown().map(|_| None));
        assert_eq!(told([nobody()]).await, nobody().map(|_| None));
    }
}
