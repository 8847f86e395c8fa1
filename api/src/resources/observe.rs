//! `POST …/resources/{id}/observations`: ingests one observation of a resource with a `push` check.

use api_types::{
    problem::ProblemView,
    resources::observation::{Observation, Receipt},
};
use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use model::Millis;
use raft::{Command, Push, Rejection, Reply};

use super::{
    check_in_scope, observation, short_name,
    write::{Written, unexpected},
};
use crate::{
    access::RequestContext,
    body::JsonBody,
    error::{ApiError, Kind},
    headers::IdempotencyKey,
    path::ResourcePath,
    query::NoQuery,
    state::ApiState,
};

/// Maximum number of times that an observation without a timestamp is moved after the previous one. Concurrent
/// observations can make several retries necessary.
const MAX_RETRIES: u32 = 10;

/// Ingests an observation of a resource with a `push` check. Returns once it is durable.
#[utoipa::path(
    post, path = "/api/v1/infrastructure/resources/{id}/observations", tag = "resources",
    operation_id = "pushObservation", request_body = Observation,
    params(
        ("id" = String, Path, description = "Resource id, or a unique short name such as `backup` for `service:backup`", max_length = 200,
            pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key within 10 minutes returns the original response", pattern = "^[!-~]{1,200}$"),
    ),
    responses(
        (status = 202, description = "The observation was accepted", body = Receipt),
        (status = 409, description = "The resource has no `push` check, or a newer observation was already accepted", body = ProblemView,
            content_type = "application/problem+json"),
        (status = 422, description = "`observed_at` is more than 5 minutes in the future", body = ProblemView,
            content_type = "application/problem+json"),
    )
)]
pub(crate) async fn push_observation(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    key: IdempotencyKey,
    _: NoQuery,
    body: Result<JsonBody, ApiError>,
) -> Result<Response, ApiError> {
    let JsonBody(body) = body.map_err(suggest_ping)?;
    let id = short_name::resolve(&api, &id).await?;
    check_in_scope(&api, &id)?;
    let mut push = observation::read(&id, &body, api.shards().now())?;
    let write = async {
        let mut retries = 0;
        loop {
            let name =
                if retries == 0 { "observe".to_owned() } else { format!("observe-{retries}") };
            let request = key.request(&name, id.as_str(), &body);
            let response = api.shards().push(push.clone(), request).await?;
            match &response.reply {
                // The client gave no timestamp, so this is not really older: node clocks differ, and two observations
                // can arrive in the same millisecond.
                Reply::Rejected(Rejection::Older(last))
                    if retries < MAX_RETRIES && !observation::has_timestamp(&body) =>
                {
                    push.observed_at = last.plus(Millis(1));
                    retries += 1;
                }
                _ => return Ok(response),
            }
        }
    };
    let written = Written::of(&api, &key, &id, write).await;
    let Written { applied: response, headers } =
        written.inspect_err(|error| apply_if_uncommitted(&api, &push, error))?;
    let observed_at = push.observed_at;
    match response.reply {
        Reply::Pushed { revision } => {
            let receipt = Receipt { resource_id: id, observed_at, revision };
            Ok((StatusCode::ACCEPTED, headers, Json(receipt)).into_response())
        }
        other => Err(unexpected(&other).with_headers(headers)),
    }
}

/// A request without JSON usually comes from a crontab line.
fn suggest_ping(error: ApiError) -> ApiError {
    let detail = "send uncompressed JSON with `Content-Type: application/json`, or use the resource's `ping_url`, \
        which takes any GET or POST";
    if error.kind() == Kind::MediaType { ApiError::new(Kind::MediaType, detail) } else { error }
}

/// Lets this node page from memory for a report that failed because nothing can be committed.
pub(super) fn apply_if_uncommitted(api: &ApiState, push: &Push, error: &ApiError) {
    if matches!(error.kind(), Kind::Unavailable | Kind::OutcomeUnknown | Kind::DiskFull) {
        let shard = api.shards().shard_of(&push.resource);
        api.shards().apply_locally(shard, Command::Push(Box::new(push.clone())));
    }
}
