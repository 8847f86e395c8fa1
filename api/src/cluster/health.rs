//! `GET …/clusters/{cluster_id}/health`: the aggregated health of a monitored cluster.

use axum::{
    Json,
    response::{IntoResponse, Response},
};
use model::{HealthStatus, rollup::ClusterHealth};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    access::RequestContext,
    error::{ApiError, Kind},
    headers::Stamp,
    path::NamePath,
    query::Query,
    state::ApiState,
    view::health_status_schema,
};

/// The health of a monitored cluster.
#[derive(Serialize, ToSchema)]
#[schema(as = ClusterHealth)]
pub(crate) struct ClusterHealthView {
    /// The `cluster_id` of the cluster's resources.
    cluster_id: String,
    /// Cluster name, or the id if it has no name.
    cluster_name: String,
    /// HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE.
    #[schema(schema_with = health_status_schema)]
    overall_health: HealthStatus,
    /// Number of nodes.
    node_count: u64,
    /// Number of HEALTHY nodes.
    healthy_nodes: u64,
    /// Number of pods.
    pod_count: u64,
    /// Number of HEALTHY pods.
    running_pods: u64,
}

impl From<ClusterHealth> for ClusterHealthView {
    fn from(health: ClusterHealth) -> Self {
        Self {
            cluster_id: health.cluster_id,
            cluster_name: health.cluster_name,
            overall_health: health.overall_health,
            node_count: health.node_count,
            healthy_nodes: health.healthy_nodes,
            pod_count: health.pod_count,
            running_pods: health.running_pods,
        }
    }
}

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
