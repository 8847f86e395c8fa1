//! `POST …/observations`: ingests a batch of observations.
//!
//! Invariant: if any observation is malformed, none is ingested. Observations of the same resource are ingested in
//! order, unless some use its id and others its short name.

use std::collections::BTreeMap;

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
use serde::Serialize;
use serde_json::Value;
use tokio::time::Instant;
use utoipa::ToSchema;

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

/// An observation with the id of its resource.
#[derive(ToSchema)]
#[schema(as = ResourceObservation, examples(json!({
    "resource_id": "job:backup", "outcome": "ok", "metrics": {"cpu_usage_percent": 12.5},
    "observed_at": "2026-11-21T10:00:00Z"
})))]
#[expect(dead_code, reason = "describes what `read` reads")]
pub(crate) struct OneOfMany {
    /// Resource id.
    #[schema(pattern = "^[A-Za-z0-9._:@-]{1,200}$")]
    resource_id: String,
    /// `ok`, `warning` or `critical`.
    #[schema(pattern = "^(ok|warning|critical)$")]
    outcome: String,
    /// Human-readable reason; truncated to 300 bytes.
    message: Option<String>,
    /// Measured values by name: the six standard metrics and at most 64 others.
    #[schema(schema_with = observation::metrics_schema)]
    metrics: Option<BTreeMap<String, f64>>,
    /// Time of the observation. Must be later than the previous one, not before 1970, and at most 5 minutes in the
    /// future. Default: now, or just after the previous observation.
    #[schema(value_type = Option<String>, format = DateTime)]
    observed_at: Option<String>,
}

/// Result of a batch of observations.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ObservationsReceipt)]
pub(crate) struct ManyView {
    /// Number of accepted observations. Each is durable on a majority of replicas.
    accepted: usize,
    /// The rejected observations.
    refused: Vec<RefusedView>,
}

/// A rejected observation.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = RefusedObservation)]
pub(crate) struct RefusedView {
    /// Zero-based position in the request.
    index: usize,
    /// Resource id.
    #[schema(value_type = String)]
    resource_id: ResourceId,
    /// The HTTP status that the observation would have received on its own. Retry later on 429, 503 and 507.
    status: u16,
    /// Kind of the error, as in the `type` of problem details.
    r#type: String,
    /// Explanation of the error and how to fix it.
    detail: String,
}

/// Ingests a batch of observations of resources with a `push` check. Returns once they are durable. Set `observed_at`
/// on each to make retrying the whole request safe: duplicates are rejected with 409.
#[utoipa::path(
    post, path = "/api/v1/infrastructure/observations", tag = "resources",
    operation_id = "pushObservations", request_body = [OneOfMany],
    responses(
        (status = 202, description = "The observations were accepted, except those listed in `refused`", body = ManyView),
        (status = 409, description = "None was accepted: newer observations exist, or the resources have no `push` check",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
        (status = 422, description = "None was accepted: `observed_at` is more than 5 minutes in the future",
            body = crate::error::ProblemView, content_type = "application/problem+json"),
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
    let rejected = rejected.into_iter().map(RefusedView::from).collect();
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
    let errors = rejected.into_iter().map(|(index, _, error)| Problem {
        pointer: format!("/{index}"),
        detail: error.detail().to_owned(),
    });
    let detail = format!("none of {all} observations was accepted: {}", first.detail());
    ApiError::new(first.kind(), detail).with_errors(errors.collect())
}

impl From<RejectedObservation> for RefusedView {
    fn from((index, resource_id, error): RejectedObservation) -> Self {
        let (status, kind) = (error.status().as_u16(), error.kind().uri());
        Self { index, resource_id, status, r#type: kind, detail: error.detail().to_owned() }
    }
}
