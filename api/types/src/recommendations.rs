//! Recommendations.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Recommendations, most urgent first.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RecommendationList)]
pub struct RecommendationListView {
    /// The time at which the history was last examined. Null until the first analysis has finished.
    #[schema(format = DateTime, required)]
    pub computed_at: Option<String>,
    /// The recommendations.
    pub recommendations: Vec<RecommendationView>,
    /// The number of recommendations that match, including those beyond `limit`.
    pub total: usize,
    /// The reasons why recommendations may be missing, such as a cloud source that did not respond.
    pub warnings: Vec<String>,
    /// The saving of the recommendations that actions have applied. Absent if none has a price, or with a filter.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub applied: Option<AppliedSavingView>,
}

/// The sum of the retained runs that have changed the requests of Kubernetes workloads.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = AppliedSaving)]
pub struct AppliedSavingView {
    /// The number of runs.
    pub runs: usize,
    /// The estimated saving in 30 days, by currency, at today's rates and numbers of pods. Negative for an added cost.
    pub saving_per_month: BTreeMap<String, f64>,
}

/// A recommended action and its evidence.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Recommendation)]
pub struct RecommendationView {
    /// `failure` (a sign of coming failure), `requests` (of a Kubernetes workload), `size` (of a host or container) or
    /// `waste` (a cloud resource).
    pub kind: String,
    /// For `failure`: `memory_growth`, `restarts` or `smart`. For `requests`: `oom_killed`, `too_low`, `too_high` or
    /// `not_enough_data`. For `size`: `too_low`, `too_high`, `no_limit` or `not_enough_data`.
    /// For `waste`: `unattached`, `idle` or `oversized`.
    pub finding: String,
    /// `warning` if something may fail, otherwise `info`.
    pub severity: String,
    /// The resource. Null if the series belong to none, such as those of a scraped exporter.
    #[schema(required)]
    pub resource_id: Option<String>,
    /// The name of the workload, container, host or drive, such as `deployment/shop`.
    pub subject: String,
    /// The Kubernetes cluster: the `cluster` label of the series.
    #[schema(required)]
    pub cluster: Option<String>,
    /// The Kubernetes namespace.
    #[schema(required)]
    pub namespace: Option<String>,
    /// The finding in one line.
    pub summary: String,
    /// The observations that support the finding, one sentence each.
    pub evidence: Vec<String>,
    /// The action to take.
    pub action: String,
    /// For `requests` and `size`: the values to change.
    pub changes: Vec<RequestChangeView>,
    /// A strategic merge patch that makes the changes, as JSON text.
    #[schema(required)]
    pub patch: Option<String>,
    /// The `kubectl patch` command that applies the patch, quoted for a POSIX shell.
    #[schema(required)]
    pub command: Option<String>,
    /// For `waste` and `requests`: the estimated saving in 30 days, by currency. Negative for an added cost, and empty if
    /// the cost is unknown.
    pub saving_per_month: BTreeMap<String, f64>,
}

/// A change to a container's request or limit.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = RequestChange)]
pub struct RequestChangeView {
    /// The container's name in a Kubernetes workload; otherwise empty.
    pub container: String,
    /// `requests.cpu`, `requests.memory`, `limits.cpu`, `limits.memory`, or a host's `size.cpu` or `size.memory`.
    pub field: String,
    /// The current quantity, such as `500m` or `256Mi`. Null if none is set.
    #[schema(required)]
    pub current: Option<String>,
    /// The recommended quantity.
    pub recommended: String,
}
