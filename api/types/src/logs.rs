//! Lines and counts from log stores.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// An entry of `history.log_stores`.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = LogStore)]
pub struct LogStoreView {
    /// Its name.
    pub name: String,
    /// `vlogs`, `loki` or `elasticsearch`.
    #[serde(rename = "type")]
    pub dialect: String,
}

/// The lines of a resource or an incident.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Logs)]
pub struct LogsView {
    /// Start of the time range.
    pub from: String,
    /// End of the time range.
    pub to: String,
    /// One result for each store that has a query for it.
    pub results: Vec<LogResultView>,
}

/// The lines from one store.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = LogResult)]
pub struct LogResultView {
    /// Name of the store.
    pub store: String,
    /// The query.
    pub query: String,
    /// The caller's selector, if it has narrowed the query.
    #[schema(required)]
    pub scope: Option<String>,
    /// The newest lines, newest first.
    pub lines: Vec<LogLineView>,
    /// True if the time range has earlier lines.
    pub has_more: bool,
    /// The reason why the lines are unknown.
    #[schema(required)]
    pub error: Option<String>,
}

/// A log line, redacted and truncated. It is untrusted text.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = LogLine)]
pub struct LogLineView {
    /// Its time.
    pub at: String,
    /// Its message.
    pub text: String,
    /// Its other fields, as `name="value"`.
    pub fields: String,
}

/// The number of lines over time.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = LogVolume)]
pub struct LogVolumeView {
    /// Start of the first step.
    pub from: String,
    /// Length of a step.
    pub step_seconds: u64,
    /// The number of lines in each step. The last step may not have ended.
    pub counts: Vec<f64>,
}

/// One result of a rule's query.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = LogCount)]
pub struct LogCountView {
    /// The fields by which lines were grouped.
    pub labels: BTreeMap<String, String>,
    /// The number, or `NaN`.
    pub value: String,
}
