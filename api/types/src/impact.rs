//! The response of `GET /api/v1/analysis/impact`.
//!
//! The query names what is assumed to be down, with at least one of `resource_id=ID,ID` (may be repeated), `node=NAME`,
//! `zone=ZONE` and `selector=SELECTOR`. As in a maintenance window, they add up. `limit` (default 100, at most 1,000)
//! bounds the list. An unknown id, node or zone gives 404; a selector that matches nothing gives an empty result.
//! `from` and `to` give the time of the outage, so that maintenance windows that overlap it are considered.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The consequences if some resources were down.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Impact)]
pub struct ImpactView {
    /// Number of resources that are assumed to be down. They are not part of the other counts, or of `affected`.
    pub selected: usize,
    /// Ids of the first 20 of them.
    pub selected_ids: Vec<String>,
    /// Number of other resources that would be down.
    pub down: usize,
    /// Number of resources that would keep working, with less capacity or redundancy.
    pub degraded: usize,
    /// Number of resources that could no longer be monitored.
    pub unmonitored: usize,
    /// The affected resources, up to `limit`: down, then degraded, then unmonitored; direct dependents first. Pods
    /// follow all other resources.
    pub affected: Vec<AffectedResourceView>,
}

/// A resource that would be affected.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AffectedResource)]
pub struct AffectedResourceView {
    /// Resource id.
    pub resource_id: String,
    /// Resource type.
    pub resource_type: String,
    /// `down`, `degraded` or `unmonitored`.
    pub effect: String,
    /// The reason, in words.
    #[schema(examples("depends on shop-db"))]
    pub reason: String,
    /// The resource through which it is affected; null if that is outside the caller's scope.
    #[schema(required)]
    pub through: Option<String>,
}
