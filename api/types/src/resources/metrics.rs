//! A resource's metrics and their history. A metric that was not measured is null, not 0.

use std::{collections::BTreeMap, sync::Arc};

use async_graphql::{Json, SimpleObject};
use model::{Metrics, Pairs};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The metric history of a resource.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = ResourceSeries)]
pub struct SeriesView {
    /// Resource id.
    pub resource_id: String,
    /// Time series by metric, as pairs of Unix seconds and value.
    #[schema(value_type = BTreeMap<String, Vec<Vec<f64>>>)]
    pub series: BTreeMap<String, Vec<(serde_json::Number, f64)>>,
    /// Reasons why members, or samples from before the local retention, are missing.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// For an `infrastructure_id`: the type of the infrastructure, such as `nginx_cluster`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub infrastructure_type: Option<String>,
    /// For an `infrastructure_id`: each of its resources, by id. `series` is that of only one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<MemberSeriesView>,
}

/// The metric history of one resource of an infrastructure.
#[derive(Debug, Serialize, ToSchema)]
#[schema(as = MemberSeries)]
pub struct MemberSeriesView {
    /// Resource id.
    pub resource_id: String,
    /// Display name.
    pub name: String,
    /// Time series by metric, as pairs of Unix seconds and value.
    #[schema(value_type = BTreeMap<String, Vec<Vec<f64>>>)]
    pub series: BTreeMap<String, Vec<(serde_json::Number, f64)>>,
}

/// Metrics of a resource.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, ToSchema, SimpleObject)]
#[schema(as = ResourceMetrics)]
#[graphql(name = "Metrics")]
pub struct MetricsView {
    /// CPU usage: 0 to 100 for a host. Can exceed 100 if it is measured relative to one core.
    #[schema(required)]
    pub cpu_usage_percent: Option<f64>,
    /// Memory usage, 0 to 100.
    #[schema(required)]
    pub memory_usage_percent: Option<f64>,
    /// Usage of the fullest disk, 0 to 100.
    #[schema(required)]
    pub disk_usage_percent: Option<f64>,
    /// Bytes received and sent per second.
    #[schema(required)]
    pub network_io_bytes_per_sec: Option<f64>,
    /// Number of running pods.
    #[schema(required)]
    pub pod_count: Option<u64>,
    /// Number of ready replicas.
    #[schema(required)]
    pub ready_replicas: Option<u64>,
    /// All other metrics, by name.
    #[schema(value_type = std::collections::BTreeMap<String, f64>)]
    pub extra: Json<Arc<Pairs<f64>>>,
}

impl MetricsView {
    /// Converts stored metrics.
    pub fn of(metrics: &Metrics) -> Self {
        Self {
            cpu_usage_percent: metrics.cpu_usage_percent,
            memory_usage_percent: metrics.memory_usage_percent,
            disk_usage_percent: metrics.disk_usage_percent,
            network_io_bytes_per_sec: metrics.network_io_bytes_per_sec,
            pod_count: metrics.pod_count,
            ready_replicas: metrics.ready_replicas,
            extra: Json(Arc::clone(&metrics.extra)),
        }
    }
}
