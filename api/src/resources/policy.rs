//! `GET …/resources/{id}/policy`: the policy that determines a resource's health status.

use api_types::resources::policy::PolicyView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{Kinds, Policy, ResourceId, decode::Problem};
use raft::{Consistency, Row};

use super::find;
use crate::{
    access::RequestContext, error::ApiError, headers::Stamp, path::ResourcePath, query::Query,
    state::ApiState,
};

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
    Ok((stamp, policy_view(&row, api.kinds())))
}

/// Formats a warning with its path, such as `thresholds.cpu: never fires`.
fn format_warning(concern: &Problem) -> String {
    let path = concern.pointer.trim_start_matches('/').replace('/', ".");
    let path = path.replace("~1", "/").replace("~0", "~");
    format!("{path}: {}", concern.detail)
}

fn policy_view(row: &Row, kinds: Kinds) -> PolicyView {
    let Policy { failures, successes, stale_after, thresholds, flapping } =
        &row.resource.spec.policy;
    PolicyView {
        generation: row.resource.identity.generation.0,
        failures: *failures,
        successes: *successes,
        stale_after: *stale_after,
        thresholds: serde_json::json!(thresholds),
        flapping: serde_json::json!(flapping),
        concerns: row.resource.spec.warnings(kinds).iter().map(format_warning).collect(),
    }
}
