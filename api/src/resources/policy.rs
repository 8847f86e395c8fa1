//! `GET …/resources/{id}/policy`: the rules by which a resource is judged.

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{Kinds, Millis, Policy, ResourceId, decode::Problem};
use raft::{Consistency, Row};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::find;
use crate::{
    access::Asked,
    error::ApiError,
    headers::Stamp,
    path::ResourcePath,
    query::Query,
    state::ApiState,
    view::{FlappingView, ThresholdView},
};

/// The rules by which a resource is judged, all defaults filled in, as its declaration writes them.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ResourcePolicy)]
pub struct PolicyView {
    /// The declaration that they are of.
    pub generation: u64,
    /// Failed checks in a row before the health falls.
    pub failures: u32,
    /// Passed checks in a row before it recovers.
    pub successes: u32,
    /// Silence longer than this is UNKNOWN.
    #[schema(value_type = String, examples("30s"))]
    pub stale_after: Millis,
    /// Limits by metric.
    #[schema(value_type = std::collections::BTreeMap<String, ThresholdView>)]
    pub thresholds: serde_json::Value,
    /// When changes are one condition; null where that is not looked for.
    #[schema(value_type = Option<FlappingView>, required)]
    pub flapping: serde_json::Value,
    /// What of the declaration does nothing, such as a limit on a metric that the check does not have.
    pub concerns: Vec<String>,
}

/// Reads the rules by which a resource is judged.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/resources/{id}/policy", tag = "resources",
    operation_id = "getResourcePolicy",
    params(
        ("id" = String, Path, description = "The resource's id", max_length = 200,
            pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
    ),
    responses((status = 200, description = "The policy in force", body = PolicyView))
)]
pub(crate) async fn get_resource_policy(
    Asked(api): Asked,
    ResourcePath(id): ResourcePath,
    mut query: Query,
) -> Result<Response, ApiError> {
    let consistency = query.consistency();
    query.finish()?;
    let (stamp, policy) = policy(&api, &id, consistency).await?;
    Ok((stamp, Json(policy)).into_response())
}

/// The policy in force, and where the answer stands.
pub(crate) async fn policy(
    api: &ApiState,
    id: &ResourceId,
    consistency: Consistency,
) -> Result<(Stamp, PolicyView), ApiError> {
    let (stamp, row) = find(api, id, consistency).await?;
    Ok((stamp, PolicyView::of(&row, api.kinds())))
}

/// A concern with its place, such as `thresholds.cpu: never fires`.
fn told(concern: &Problem) -> String {
    let place = concern.pointer.trim_start_matches('/').replace('/', ".");
    let place = place.replace("~1", "/").replace("~0", "~");
    format!("{place}: {}", concern.detail)
}

impl PolicyView {
    fn of(row: &Row, kinds: Kinds) -> Self {
        let Policy { failures, successes, stale_after, thresholds, flapping } =
            &row.resource.spec.policy;
        Self {
            generation: row.resource.identity.generation.0,
            failures: *failures,
            successes: *successes,
            stale_after: *stale_after,
            thresholds: serde_json::json!(thresholds),
            flapping: serde_json::json!(flapping),
            concerns: row.resource.spec.concerns(kinds).iter().map(told).collect(),
        }
    }
}
