//! `GET …/clusters/{cluster_id}/health`: the aggregated health of a monitored cluster.

use api_types::cluster::ClusterHealthView;
use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::rollup::ClusterHealth;

use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    path::NamePath,
    query::Query,
    state::ApiState,
};

/// Returns the aggregated health of a monitored cluster.
#[utoipa::path(
    get, path = "/api/v1/infrastructure/clusters/{cluster_id}/health", tag = "resources",
    operation_id = "getClusterHealth",
    params(
        ("cluster_id" = String, Path, description = "The `cluster_id` of the cluster's resources", min_length = 1, max_length = 200, pattern = r"^[^\x00-\x1f\x7f-\x9f]+$"),
        ("consistency" = Option<String>, Query, description = "`linearizable` (the default) or `stale`", pattern = "^(linearizable|stale)$"),
        ("partial" = Option<String>, Query, description = "`allow`: return partial results if shards are unavailable", pattern = "^allow$"),
    ),
    responses((status = 200, description = "The cluster's health", body = ClusterHealthView))
)]
pub(crate) async fn get_cluster_health(
    RequestContext(api): RequestContext,
    NamePath(cluster_id): NamePath,
    query: Query,
) -> Result<Response, ApiError> {
    let (stamp, health) = aggregate_health(&api, &cluster_id, query).await?;
    Ok((stamp, Json(ClusterHealthView::from(health))).into_response())
}

/// Parses the query and aggregates the cluster's health. Shared with gRPC.
pub(crate) async fn aggregate_health(
    api: &ApiState,
    cluster_id: &str,
    mut query: Query,
) -> Result<(Stamp, ClusterHealth), ApiError> {
    let (consistency, partial) = (query.consistency(), query.partial());
    query.finish()?;
    let within = api.caller().scope().selector();
    let read = api.shards().cluster_health(cluster_id, within, consistency, partial).await?;
    let stamp = Stamp::of(&read);
    let health = read.value.ok_or_else(|| {
        let detail = format!("no resource has the cluster_id {cluster_id:?}");
        ApiError::new(Kind::NotFound, detail).with_headers(stamp.headers())
    })?;
    Ok((stamp, health))
}
