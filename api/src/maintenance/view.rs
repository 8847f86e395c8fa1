//! A maintenance window as clients see it.

use raft::MaintenanceView;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::Window;

/// A maintenance window.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = Maintenance)]
#[graphql(name = "Maintenance")]
pub struct WindowView {
    /// Its name.
    pub name: String,
    /// Resources with matching labels.
    #[schema(required)]
    pub selector: Option<String>,
    /// Resources by id.
    pub resource_ids: Vec<String>,
    /// When it begins.
    #[schema(format = DateTime)]
    pub starts_at: String,
    /// When it ends.
    #[schema(format = DateTime)]
    pub ends_at: String,
    /// Why.
    pub reason: String,
    /// Raised with every change.
    pub version: u64,
    /// Shards that have not taken it over yet.
    pub missing_shards: Vec<u32>,
    /// How many resources there are that it covers.
    pub covers: u64,
    /// Ids that it names and that no resource has yet; one that is declared later is covered, too.
    pub unknown_ids: Vec<String>,
    /// Only in the response to a PUT whose `starts_at` is in the past: that time does not count for uptime.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[graphql(skip)]
    pub warning: Option<String>,
}

impl WindowView {
    pub(crate) fn of(window: Window) -> Self {
        let Window { found, covers, unknown } = window;
        let MaintenanceView { window, version, missing, .. } = found;
        Self {
            name: window.name,
            selector: window.selector.map(|selector| selector.to_string()),
            resource_ids: window.resource_ids.iter().map(ToString::to_string).collect(),
            starts_at: window.starts_at.to_string(),
            ends_at: window.ends_at.to_string(),
            reason: window.reason,
            version,
            missing_shards: missing.iter().map(|shard| shard.0).collect(),
            covers,
            unknown_ids: unknown.iter().map(ToString::to_string).collect(),
            warning: None,
        }
    }

    pub(super) fn with_warning(self, warning: Option<String>) -> Self {
        Self { warning, ..self }
    }
}

/// A maintenance window as it is asked for: `selector`, `resource_ids` or both.
#[derive(ToSchema)]
#[schema(as = MaintenanceRequest, examples(json!({
    "selector": "team=shop", "ends_at": "2026-11-21T12:00:00Z", "reason": "database upgrade"
})))]
#[expect(dead_code, reason = "describes what the model's decoder reads")]
pub(crate) struct WindowRequest {
    /// Resources with matching labels.
    selector: Option<String>,
    /// Resources by id.
    resource_ids: Option<Vec<String>>,
    /// When it begins; now where absent. Time in the past does not count as maintenance.
    #[schema(value_type = Option<String>, format = DateTime)]
    starts_at: Option<String>,
    /// When it ends.
    #[schema(value_type = String, format = DateTime)]
    ends_at: String,
    /// Why.
    reason: Option<String>,
}
