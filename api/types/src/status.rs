//! Status pages and their incidents.

use model::WallTime;
use serde::{Deserialize, Serialize};
use utoipa::{ToSchema, openapi};

use crate::schema::one_of;

/// The states of a public incident.
pub const STATES: [&str; 4] = ["investigating", "identified", "monitoring", "resolved"];

/// The impacts of a public incident.
pub const IMPACTS: [&str; 3] = ["none", "degraded", "outage"];

/// A status page, for operators.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = StatusPage)]
pub struct StatusPageView {
    /// Name in the public URL, `/status/NAME`.
    pub name: String,
    /// Heading.
    pub title: String,
    /// Public names of the components.
    pub components: Vec<String>,
    /// Open incidents, then those resolved in the last 90 days.
    pub incidents: Vec<StatusIncidentView>,
    /// Likely mistakes in the configuration. They are not public.
    pub warnings: Vec<String>,
    /// `api` or `config`.
    #[serde(default)]
    pub managed_by: String,
    /// A file, or `config apply`; null for `api`.
    pub declared_in: Option<String>,
    /// The selector of the team that it belongs to.
    pub scope: Option<String>,
    /// Changes with each save; null unless the API owns the page.
    pub version: Option<String>,
}

/// A public update. Omitted fields keep their previous values.
#[derive(ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StatusUpdateRequest {
    /// Plain text.
    #[schema(max_length = 4_000)]
    pub message: String,
    /// Headline. Required for a new incident.
    #[schema(max_length = 200)]
    pub title: Option<String>,
    /// One of [`STATES`].
    #[schema(schema_with = states)]
    pub state: Option<String>,
    /// One of [`IMPACTS`].
    #[schema(schema_with = impacts)]
    pub impact: Option<String>,
    /// Public names of the affected components.
    #[schema(max_items = 200)]
    pub components: Option<Vec<String>>,
}

fn states() -> openapi::Object {
    one_of("Progress. Initially `investigating`", STATES.into_iter())
}

fn impacts() -> openapi::Object {
    one_of("Effect on the displayed status. Initially `degraded`", IMPACTS.into_iter())
}

/// An incident that an operator has published on a status page.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = StatusIncident)]
pub struct StatusIncidentView {
    /// Random id, unrelated to the incidents of alerting.
    pub id: String,
    /// Headline.
    pub title: String,
    /// State of the latest update.
    pub state: String,
    /// `none`, `degraded` or `outage`.
    pub impact: String,
    /// Public names of the affected components.
    pub components: Vec<String>,
    /// The updates, newest first.
    pub updates: Vec<StatusUpdateView>,
}

/// One update of a public incident.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = StatusUpdate)]
pub struct StatusUpdateView {
    /// Time of publication.
    #[schema(value_type = String, format = DateTime)]
    pub at: WallTime,
    /// `investigating`, `identified`, `monitoring` or `resolved`.
    pub state: String,
    /// Plain text.
    pub message: String,
}

impl StatusIncidentView {
    /// Returns true until the incident is resolved.
    pub fn is_open(&self) -> bool {
        self.state != "resolved"
    }

    /// Returns the time of the latest update.
    pub fn updated_at(&self) -> WallTime {
        self.updates.first().map_or(WallTime(0), |update| update.at)
    }
}
