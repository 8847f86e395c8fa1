//! `POST …/observations`: ingests a batch of observations.
//!
//! Invariant: if any observation is malformed, none is ingested. Observations of the same resource are ingested in
//! order, unless some use its id and others its short name.

use std::collections::BTreeMap;

use api_types::{
    problem::ProblemView,
    resources::observation::{ManyView, OneOfMany, RefusedView},
};
use axum::{
    Json,
    http::StatusCode,
    response::{IntoResponse, Response},
};
use futures_util::{StreamExt, stream};
use model::{
    ResourceId,
    decode::{Problem, Problems, child, resource_id},
};
use serde_json::Value;
use tokio::time::Instant;

use super::{observation, observe_by_time};
use crate::{
    access::RequestContext,
    body::JsonBody,
    error::{ApiError, Kind},
    headers::Stamp,
    query::NoQuery,
    state::ApiState,
};

/// Maximum number of resources processed concurrently.
const MAX_CONCURRENT_RESOURCES: usize = 256;

/// Ingests a batch of observations of resources with a `push` check. Returns once they are durable. Set `observed_at`
/// on each to make retrying the whole request safe: duplicates are rejected with 409.
#[utoipa::path(
    post, path = "/api/v1/infrastructure/observations", tag = "resources",
    operation_id = "pushObservations", request_body = [OneOfMany],
    responses(
        (status = 202, description = "The observations were accepted, except those listed in `refused`", body = ManyView),
        (status = 409, description = "None was accepted: newer observations exist, or the resources have no `push` check",
            body = ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "None was accepted: `observed_at` is more than 5 minutes in the future",
            body = ProblemView, content_type = "application/problem+json"),
    )
)]
pub(crate) async fn push_observations(
    RequestContext(api): RequestContext,
    _: NoQuery,
    JsonBody(body): JsonBody,
) -> Result<Response, ApiError> {
    let observations = read(&api, body)?;
    let all: usize = observations.values().map(Vec::len).sum();
    let rejected = ingest_all(&api, observations).await;
    if all > 0 && rejected.len() == all {
        return Err(all_rejected(rejected));
    }
    let accepted = all - rejected.len();
    let rejected = rejected.into_iter().map(refused_view).collect();
    let stamp = Stamp::committed(api.local_revision());
    Ok((StatusCode::ACCEPTED, stamp, Json(ManyView { accepted, refused: rejected }))
        .into_response())
}

/// An observation with its index in the request.
type IndexedObservation = (usize, Value);
type RejectedObservation = (usize, ResourceId, ApiError);

/// Validates all observations and groups them by resource, preserving their order.
fn read(
    api: &ApiState,
    body: Value,
) -> Result<BTreeMap<ResourceId, Vec<IndexedObservation>>, ApiError> {
    let Value::Array(items) = body else {
        return Err(ApiError::invalid_at("", "expected a list of observations"));
    };
    let (problems, now) = (Problems::default(), api.shards().now());
    let mut found: BTreeMap<ResourceId, Vec<IndexedObservation>> = BTreeMap::new();
    for (index, mut item) in items.into_iter().enumerate() {
        let pointer = format!("/{index}");
        let Some(id) = item.as_object_mut().map(|fields| fields.remove("resource_id")) else {
            problems.report(pointer, "expected an observation with its `resource_id`");
            continue;
        };
        match resource_id(&id.unwrap_or_default()) {
            Ok(id) => {
                observation::check(&id, &item, now, &pointer, &problems);
                found.entry(id).or_default().push((index, item));
            }
            Err(detail) => problems.report(child(&pointer, "resource_id"), detail),
        }
    }
    if problems.is_empty() { Ok(found) } else { Err(ApiError::from_problems(problems)) }
}

/// Processes different resources concurrently. Returns the rejections in request order.
async fn ingest_all(
    api: &ApiState,
    observations: BTreeMap<ResourceId, Vec<IndexedObservation>>,
) -> Vec<RejectedObservation> {
    let _in_progress = api.commit_delay().enter(observations.len()).await;
    let until = Instant::now() + api.limits().write_timeout();
    let each = observations.into_iter().map(|(id, observations)| async move {
        let mut rejected: Vec<RejectedObservation> = Vec::new();
        // After a retryable failure, skip this resource's later observations. Timestamps must increase, so accepting
        // one would make the retry impossible.
        let mut blocked_by: Option<ApiError> = None;
        for (index, observation) in observations {
            let ingested = match &blocked_by {
                Some(error) => Err(error.clone()),
                None => ingest_one(api, &id, &observation, until).await,
            };
            if let Err(error) = ingested {
                blocked_by = blocked_by
                    .or_else(|| (error.kind() == Kind::Unavailable).then(|| error.clone()));
                rejected.push((index, id.clone(), error));
            }
        }
        rejected
    });
    let mut rejected: Vec<RejectedObservation> =
        stream::iter(each).buffer_unordered(MAX_CONCURRENT_RESOURCES).concat().await;
    rejected.sort_by_key(|(index, ..)| *index);
    rejected
}

async fn ingest_one(
    api: &ApiState,
    id: &ResourceId,
    observation: &Value,
    until: Instant,
) -> Result<(), ApiError> {
    let late = || ApiError::new(Kind::Unavailable, "timed out; send it again");
    if Instant::now() >= until {
        return Err(late());
    }
    let ingested = tokio::time::timeout_at(until, observe_by_time(api, id, observation));
    ingested.await.unwrap_or_else(|_| Err(late()))
}

/// Builds the error for a batch that was rejected entirely, which a 202 would hide.
fn all_rejected(rejected: Vec<RejectedObservation>) -> ApiError {
    let (all, first) = (rejected.len(), rejected[0].2.clone());
    let errors = rejected
        .into_iter()
        .map(|(index, _, error)| Problem::new(format!("/{index}"), error.detail().to_owned()));
    let detail = format!("none of {all} observations was accepted: {}", first.detail());
    ApiError::new(first.kind(), detail).with_errors(errors.collect())
}

fn refused_view((index, resource_id, error): RejectedObservation) -> RefusedView {
    let (status, kind) = (error.status().as_u16(), error.kind().uri());
    RefusedView { index, resource_id, status, r#type: kind, detail: error.detail().to_owned() }
}
