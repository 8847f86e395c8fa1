//! The response of `GET /api/v1/analysis/causes`.
//!
//! The query is either `incident=NUMBER`, or `from=TIME` with an optional `to=TIME` (default: now) and an optional
//! `resource_id=ID`. Times are RFC 3339, and at most seven days apart. An unknown incident or resource gives 404.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// What changed around an incident or within a time range.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Causes)]
pub struct CausesView {
    /// Number of the incident; null for a time range.
    #[schema(required)]
    pub incident: Option<u64>,
    /// Start of the period that was searched for changes.
    #[schema(format = DateTime)]
    pub from: String,
    /// End of that period. The changes of an incident end at its start, except for related ones in `/api/v1/changes`.
    #[schema(format = DateTime)]
    pub to: String,
    /// Ids of up to 20 resources that show the symptom. Empty if the request concerns no particular resource.
    pub resources: Vec<String>,
    /// Up to 50 recorded changes: those of related resources first. In each group, changes of health and of declarations
    /// come last; otherwise the newest is first. An incident lists only changes that may have caused it.
    pub changes: Vec<RecordedChangeView>,
    /// Number of changes that were found, including those that are not listed.
    pub total_changes: usize,
    /// Up to three likely causes, the most likely first.
    pub suspects: Vec<SuspectView>,
    /// Up to five earlier incidents, the most similar first.
    pub similar: Vec<SimilarIncidentView>,
    /// Sentences that explain an empty or incomplete part, such as too little history.
    pub notes: Vec<String>,
    /// Display names of the resources, by id. Where one is missing, show the id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, String>,
}

impl CausesView {
    /// Describes the likely causes, the most likely first: the changes that are one, and then the suspects.
    #[must_use]
    pub fn likely_causes(&self, describe: impl Fn(&RecordedChangeView) -> String) -> Vec<String> {
        let changes = self.changes.iter().filter(|change| change.is_likely_cause).map(describe);
        let suspects = self.suspects.iter().map(|one| {
            let name = self.names.get(&one.resource_id).unwrap_or(&one.resource_id);
            format!("{name}: {}", one.summary)
        });
        changes.chain(suspects).collect()
    }
}

/// A change that was recorded, as opposed to one that is inferred from metrics.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = RecordedChange)]
pub struct RecordedChangeView {
    /// Time of the change.
    #[schema(format = DateTime)]
    pub at: String,
    /// `rollout`, `scaling`, `restart`, `configuration`, `declaration`, `maintenance`, `health`, or the kind of a change
    /// in `/api/v1/changes`.
    pub kind: String,
    /// The resource that changed; null for a configuration version, a maintenance window or a selector.
    #[schema(required)]
    pub resource_id: Option<String>,
    /// Description of the change, without the resource's id.
    #[schema(examples("replicas changed from 3 to 1"))]
    pub summary: String,
    /// True if the change concerns a resource with the symptom, or one that it depends on.
    pub related: bool,
    /// True for the last related deployment, rollout or other change in `/api/v1/changes` before an incident.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_likely_cause: bool,
    /// The link that was recorded with it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub url: Option<String>,
}

/// A likely cause.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Suspect)]
pub struct SuspectView {
    /// The resource.
    pub resource_id: String,
    /// The evidence, as a sentence without the resource's id.
    #[schema(examples("latency_ms rose from 4.1 to 950; shop depends on it"))]
    pub summary: String,
    /// The metric that deviated most; null if the evidence is only the resource's health.
    #[schema(required)]
    pub metric: Option<String>,
    /// The median of the metric before the period.
    #[schema(required)]
    pub usual: Option<f64>,
    /// The value of the metric that deviated most within the period.
    #[schema(required)]
    pub value: Option<f64>,
    /// Start of the deviation, or of the failure.
    #[schema(format = DateTime)]
    pub since: String,
    /// Ids along the dependencies, from this resource to the one with the symptom. Empty if there is no such resource.
    pub path: Vec<String>,
}

/// An earlier incident that resembles this one.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = SimilarIncident)]
pub struct SimilarIncidentView {
    /// Incident number.
    pub id: u64,
    /// Summary of its most severe alert.
    pub title: String,
    /// Time at which its first alert fired.
    #[schema(format = DateTime)]
    pub started_at: String,
    /// Its duration in seconds; null if it is still open.
    #[schema(required)]
    pub duration_seconds: Option<u64>,
    /// The similarity, in words.
    #[schema(examples("same cause: shop-db"))]
    pub reason: String,
}
