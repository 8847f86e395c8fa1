//! Executes the plan of a bulk declaration concurrently, retrying transient failures.

use std::time::Duration;

use api_types::resources::ResourceChange;
use futures_util::{StreamExt, stream};
use model::{ResourceId, ResourceSpec, decode::Problem};
use raft::{Committed, Precondition, ProposeError, Registration, Rejection, Removal, Reply};
use tokio::time::{Instant, sleep, timeout_at};

use super::plan::Plan;
use crate::{
    error::{ApiError, Kind, rejection_error},
    resources::write::{OWNER, audited, unexpected},
    state::ApiState,
};

/// Maximum number of concurrent writes.
const MAX_CONCURRENT_WRITES: usize = 256;
/// Timeout for the whole plan.
const PLAN_TIMEOUT: Duration = Duration::from_secs(60);
/// Delay before retrying a write.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// Declares the resources first, and removes others only if all declarations succeeded.
pub(super) async fn apply_plan(api: &ApiState, plan: &Plan) -> Result<(), ApiError> {
    let until = Instant::now() + PLAN_TIMEOUT;
    let is_to_do = |place: &usize| plan.declared[*place].1 != ResourceChange::Unchanged;
    let places: Vec<usize> = (0..plan.declared.len()).filter(is_to_do).collect();
    let writes = stream::iter(places).map(|place| async move {
        (format!("/{place}"), declare(api, &plan.declared[place].0, until).await)
    });
    check_outcomes(writes.buffer_unordered(MAX_CONCURRENT_WRITES).collect().await)?;
    let removals = stream::iter(0..plan.removed.len()).map(|place| async move {
        let (id, generation) = &plan.removed[place];
        (String::new(), remove(api, id, *generation, until).await)
    });
    check_outcomes(removals.buffer_unordered(MAX_CONCURRENT_WRITES).collect().await)
}

async fn declare(api: &ApiState, spec: &ResourceSpec, until: Instant) -> Result<(), ApiError> {
    let write = || {
        let precondition = Precondition::None;
        let registration = Registration { spec: spec.clone(), owner: OWNER, precondition };
        api.shards().with_audit(audited(api, &spec.id, Some(spec))).declare(registration, None)
    };
    with_retries(&spec.id, until, write).await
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
        api.shards().with_audit(audited(api, id, None)).remove(removal, None)
    };
    with_retries(id, until, write).await
}

/// Retries a write until its outcome is known. This is safe because declaring and removing are idempotent.
async fn with_retries<W>(
    id: &ResourceId,
    until: Instant,
    write: impl Fn() -> W,
) -> Result<(), ApiError>
where
    W: Future<Output = Result<Committed, ProposeError>>,
{
    loop {
        let error = match timeout_at(until, write()).await {
            Ok(Ok(response)) => return outcome(id, &response.reply),
            Ok(Err(error @ ProposeError::DiskFull { .. })) => return Err(error.into()),
            Ok(Err(error)) => error,
            Err(_) => return Err(ApiError::new(Kind::Unavailable, "the write timed out")),
        };
        if Instant::now() + RETRY_DELAY >= until {
            return Err(error.into());
        }
        sleep(RETRY_DELAY).await;
    }
}

fn outcome(id: &ResourceId, reply: &Reply) -> Result<(), ApiError> {
    match reply {
        Reply::Declared { .. } | Reply::Removed { .. } => Ok(()),
        // The resource is already gone, removed by an earlier attempt or by another client.
        Reply::Rejected(Rejection::NotFound | Rejection::Precondition(None)) => Ok(()),
        Reply::Rejected(found) => Err(rejection_error(found, id)),
        other => Err(unexpected(other)),
    }
}

fn check_outcomes(outcomes: Vec<(String, Result<(), ApiError>)>) -> Result<(), ApiError> {
    let all = outcomes.len();
    let mut failed =
        outcomes.into_iter().filter_map(|(place, outcome)| Some((place, outcome.err()?)));
    let Some((place, first)) = failed.next() else { return Ok(()) };
    let problem = |pointer, error: &ApiError| Problem::new(pointer, error.detail().to_owned());
    let mut errors = vec![problem(place, &first)];
    errors.extend(failed.map(|(place, error)| problem(place, &error)));
    let detail = format!(
        "{} of {all} writes failed: {}; retry the request, which skips what is already applied",
        errors.len(),
        first.detail()
    );
    Err(ApiError::new(first.kind(), detail).with_errors(errors))
}
