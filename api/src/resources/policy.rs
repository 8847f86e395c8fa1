//! `GET …/resources/{id}/policy`: the policy that determines a resource's health status.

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
    access::RequestContext,
    error::ApiError,
    headers::Stamp,
    path::ResourcePath,
    query::Query,
    state::ApiState,
    view::{FlappingView, ThresholdView},
};

/// The effective policy that determines a resource's health status, with all defaults applied, in the format of a
/// declaration.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ResourcePolicy)]
pub struct PolicyView {
    /// Generation of the declaration.
    pub generation: u64,
    /// Number of consecutive failed checks before the health status worsens.
    pub failures: u32,
    /// Number of consecutive passed checks before it recovers.
    pub successes: u32,
    /// The resource becomes UNKNOWN after this long without an observation.
    #[schema(value_type = String, examples("30s"))]
    pub stale_after: Millis,
    /// Thresholds by metric name.
    #[schema(value_type = std::collections::BTreeMap<String, ThresholdView>)]
    pub thresholds: serde_json::Value,
    /// Flap detection settings; null if it is disabled.
    #[schema(value_type = Option<FlappingView>, required)]
    pub flapping: serde_json::Value,
    /// Warnings about settings that have no effect, such as a threshold on a metric that the check does not report.
    pub concerns: Vec<String>,
}

/// Returns the policy that determines a resource's health status.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/resources/{id}/policy", tag = "resources",
    operation_id = "getResourcePolicy",
    params(
        ("id" = String, Path, description = "Resource id", max_length = 200,
            pattern = "^[A-Za-z0-9._:@-]{1,200}$"),
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
    ),
    responses((status = 200, description = "The effective policy", body = PolicyView))
)]
pub(crate) async fn get_resource_policy(
    RequestContext(api): RequestContext,
    ResourcePath(id): ResourcePath,
    mut query: Query,
) -> Result<Response, ApiError> {
    let consistency = query.consistency();
    query.finish()?;
    let (stamp, policy) = policy(&api, &id, consistency).await?;
    Ok((stamp, Json(policy)).into_response())
}

/// Returns the effective policy and the consistency headers.
pub(crate) async fn policy(
    api: &ApiState,
    id: &ResourceId,
    consistency: Consistency,
) -> Result<(Stamp, PolicyView), ApiError> {
    let (stamp, row) = find(api, id, consistency).await?;
    Ok((stamp, PolicyView::of(&row, api.kinds())))
}

/// Formats a warning with its path, such as `thresholds.cpu: never fires`.
fn format_warning(concern: &Problem) -> String {
    let path = concern.pointer.trim_start_matches('/').replace('/', ".");
    let path = path.replace("~1", "/").replace("~0", "~");
    format!("{path}: {}", concern.detail)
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
            concerns: row.resource.spec.warnings(kinds).iter().map(format_warning).collect(),
        }
    }
}
