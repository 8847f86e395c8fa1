//! Executes the plan of a bulk declaration concurrently, retrying transient failures.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use model::{ResourceId, ResourceSpec, decode::Problem};
use raft::{Answer, Precondition, ProposeError, Refusal, Registration, Removal, Reply};
use tokio::time::{Instant, sleep, timeout_at};

use super::plan::Plan;
use crate::{
    error::{ApiError, Kind, refusal},
    resources::write::{OWNER, audited, unexpected},
    state::ApiState,
    view::Done,
};

/// Maximum number of concurrent writes.
const AT_ONCE: usize = 256;
/// Timeout for the whole plan.
const ALL: Duration = Duration::from_secs(60);
/// Delay before retrying a write.
const AGAIN: Duration = Duration::from_millis(100);

/// Declares the resources first, and removes others only if all declarations succeeded.
pub(super) async fn through(api: &ApiState, plan: &Plan) -> Result<(), ApiError> {
    let until = Instant::now() + ALL;
    let is_to_do = |place: &usize| plan.declared[*place].1 != Done::Unchanged;
    let places: Vec<usize> = (0..plan.declared.len()).filter(is_to_do).collect();
    let writes = stream::iter(places).map(|place| async move {
        (format!("/{place}"), declare(api, &plan.declared[place].0, until).await)
    });
    all_done(writes.buffer_unordered(AT_ONCE).collect().await)?;
    let removals = stream::iter(0..plan.removed.len()).map(|place| async move {
        let (id, generation) = &plan.removed[place];
        (String::new(), remove(api, id, *generation, until).await)
    });
    all_done(removals.buffer_unordered(AT_ONCE).collect().await)
}

async fn declare(api: &ApiState, spec: &ResourceSpec, until: Instant) -> Result<(), ApiError> {
    let write = || {
        let precondition = Precondition::None;
        let registration = Registration { spec: spec.clone(), owner: OWNER, precondition };
        api.shards().by(audited(api, &spec.id, Some(spec))).declare(registration, None)
    };
    repeated(&spec.id, until, write).await
}

async fn remove(
    api: &ApiState,
    id: &ResourceId,
    generation: u64,
    until: Instant,
) -> Result<(), ApiError> {
    let write = || {
        let precondition = Precondition::Generation(generation);
        let removal = Removal { id: id.clone(), owner: OWNER, precondition };
        api.shards().by(audited(api, id, None)).remove(removal, None)
    };
    repeated(id, until, write).await
}

/// Retries a write until its outcome is known. This is safe because declaring and removing are idempotent.
async fn repeated<W>(id: &ResourceId, until: Instant, write: impl Fn() -> W) -> Result<(), ApiError>
where
    W: Future<Output = Result<Answer, ProposeError>>,
{
    loop {
        let error = match timeout_at(until, write()).await {
            Ok(Ok(answer)) => return outcome(id, &answer.reply),
            Ok(Err(error @ ProposeError::DiskFull { .. })) => return Err(error.into()),
            Ok(Err(error)) => error,
            Err(_) => return Err(ApiError::new(Kind::Unavailable, "the write timed out")),
        };
        if Instant::now() + AGAIN >= until {
            return Err(error.into());
        }
        sleep(AGAIN).await;
    }
}

fn outcome(id: &ResourceId, reply: &Reply) -> Result<(), ApiError> {
    match reply {
        Reply::Declared { .. } | Reply::Removed { .. } => Ok(()),
        // The resource is already gone, removed by an earlier attempt or by another client.
        Reply::Refused(Refusal::NotFound | Refusal::Precondition(None)) => Ok(()),
        Reply::Refused(found) => Err(refusal(found, id)),
        other => Err(unexpected(other)),
    }
}

fn all_done(outcomes: Vec<(String, Result<(), ApiError>)>) -> Result<(), ApiError> {
    let all = outcomes.len();
    let mut failed =
        outcomes.into_iter().filter_map(|(place, outcome)| Some((place, outcome.err()?)));
    let Some((place, first)) = failed.next() else { return Ok(()) };
    let problem =
        |pointer, error: &ApiError| Problem { pointer, detail: error.detail().to_owned() };
    let mut errors = vec![problem(place, &first)];
    errors.extend(failed.map(|(place, error)| problem(place, &error)));
    let detail = format!(
        "{} of {all} writes failed: {}; retry the request, which skips what is already applied",
        errors.len(),
        first.detail()
    );
    Err(ApiError::new(first.kind(), detail).with_errors(errors))
}
