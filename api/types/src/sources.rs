//! Sources that discover resources.

use std::collections::BTreeMap;

use model::WallTime;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{resources::metrics::MetricsView, schema::health_status_schema};

/// A discovery source, which finds resources and reports their health.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Source)]
pub struct SourceView {
    /// Source name.
    pub name: String,
    /// Source kind, such as `kubernetes`.
    pub kind: String,
    /// Id of the resource that represents the source. Discovered resources have this id in `managed_by`.
    #[schema(examples("source:prod"))]
    pub resource_id: String,
    /// Health status of the source itself: HEALTHY, WARNING, CRITICAL, UNKNOWN or MAINTENANCE.
    #[schema(schema_with = health_status_schema)]
    pub health_status: String,
    /// Reason for the health status.
    pub reason: String,
    /// Time of the last check of the source.
    #[schema(value_type = String, format = DateTime)]
    pub last_updated: WallTime,
    /// Number of managed resources by health status.
    pub resources: BTreeMap<String, u64>,
    /// Metrics of the source itself.
    pub metrics: MetricsView,
}
