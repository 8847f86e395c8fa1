//! `/api/v1/changes`: deployments, business events, rollouts, failovers and inventory summaries.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Maximum length of a title, as for the reason of a resource.
pub const MAX_TITLE_BYTES: usize = 300;
/// Maximum length of a description: about 25 lines of a commit message.
pub const MAX_DESCRIPTION_BYTES: usize = 2_000;

/// A change to record. Without `selector` and `resource_id`, it concerns everything in the caller's scope.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewChange {
    /// One line of at most 300 bytes.
    #[schema(min_length = 1, max_length = 300, examples("Deploy shop 1.4.2"))]
    pub title: String,
    /// Label selector of the resources that it concerns. The caller's own selector is added.
    #[schema(format = "label-selector", min_length = 1, max_length = 1024, examples("team=shop"))]
    pub selector: Option<String>,
    /// The one resource that it concerns, instead of `selector`.
    #[schema(pattern = "^[A-Za-z0-9._:@-]{1,200}$")]
    pub resource_id: Option<String>,
    /// A word of your choice, except `inventory`. Default: `deployment`.
    #[schema(pattern = "^[a-z0-9_-]{1,32}$")]
    pub kind: Option<String>,
    /// Further text, at most 2,000 bytes.
    #[schema(max_length = 2000)]
    pub description: Option<String>,
    /// A link, such as to the run of a pipeline.
    #[schema(max_length = 1024, pattern = "^https?://")]
    pub url: Option<String>,
    /// Time of the change, within the last 400 days. Default: now.
    #[schema(format = DateTime)]
    pub at: Option<String>,
}

/// A recorded change.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ChangeRecord)]
pub struct ChangeRecordView {
    /// Its id.
    pub id: String,
    /// Time of the change.
    #[schema(format = DateTime)]
    pub at: String,
    /// The word that its author chose, or `rollout`, `failover`, `inventory` or a lifecycle action.
    pub kind: String,
    /// One line.
    pub title: String,
    /// The resources that it concerns; empty for all, and null for a single resource.
    #[schema(required)]
    pub selector: Option<String>,
    /// The single resource that it concerns, which may no longer exist.
    #[schema(required)]
    pub resource_id: Option<String>,
    /// The labels that the selector fixes, or that the resource had at that time.
    pub labels: BTreeMap<String, String>,
    /// The user, token or other initiator; empty if unknown.
    pub by: String,
    /// Further text.
    #[schema(required)]
    pub description: Option<String>,
    /// A link.
    #[schema(required)]
    pub url: Option<String>,
    /// The number of resources by type, for the kind `inventory`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub counts: BTreeMap<String, u64>,
    /// True if the caller may delete it.
    pub can_delete: bool,
}

/// A page of changes.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = ChangeList)]
pub struct ChangeListView {
    /// The changes, newest first.
    pub items: Vec<ChangeRecordView>,
    /// The value of the parameter `continue` for the next page; null on the last one.
    #[schema(required)]
    pub next: Option<String>,
    /// The reason why recent changes may be missing.
    #[schema(required)]
    pub warning: Option<String>,
}
