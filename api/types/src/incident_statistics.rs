//! API representation of the statistics of incidents.

use std::collections::BTreeMap;

use alerts::TeamStatistics;
use serde::{Deserialize, Serialize};
use utoipa::{ToSchema, openapi::schema::Object};

use crate::schema::extensible_enum;

/// Statistics of the incidents that started in one period.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = IncidentStatistics)]
pub struct StatisticsView {
    /// The month in which the period starts, such as `2027-01`.
    pub month: String,
    /// Start of the period.
    #[serde(default)]
    #[schema(required, format = DateTime)]
    pub from: String,
    /// End of the period (exclusive).
    #[serde(default)]
    #[schema(required, format = DateTime)]
    pub to: String,
    /// The label by which incidents are grouped.
    pub by: String,
    /// The time zone of the month and of the nights.
    pub time_zone: String,
    /// False if incidents of this period may no longer be retained, so that the numbers are too low.
    pub is_complete: bool,
    /// One item per value of the label.
    pub items: Vec<TeamStatisticsView>,
    /// Display names of the resources, by id. Where one is missing, show the id.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, String>,
}

/// Statistics of the incidents that share a label value.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = TeamIncidentStatistics)]
pub struct TeamStatisticsView {
    /// The value of the label; null for incidents without it, or with several values.
    #[schema(required)]
    pub team: Option<String>,
    /// Number of incidents.
    pub incidents: u64,
    /// Number of incidents that were acknowledged.
    pub acknowledged: u64,
    /// Median time from the start to the first acknowledgement; null if none was acknowledged.
    #[schema(required)]
    pub median_seconds_to_acknowledge: Option<u64>,
    /// Median duration of the resolved incidents; null if none is resolved.
    #[schema(required)]
    pub median_seconds_to_resolve: Option<u64>,
    /// Number of firing notifications that reached a receiver.
    pub pages: u64,
    /// Number of those from 22:00 to 07:00.
    pub pages_at_night: u64,
    /// The five causes with the most pages.
    pub noisiest: Vec<NoisyCauseView>,
    /// The ten faults and rules with the most pages. A notification about several counts for each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub noisiest_alerts: Vec<NoisyAlertView>,
}

/// The incidents and pages of one fault or rule.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = NoisyAlert)]
pub struct NoisyAlertView {
    /// The kind of thing that raised the alerts.
    #[schema(schema_with = kind_schema)]
    pub kind: NoisyKind,
    /// The code of the fault, the name of the rule or alert, or the id of the resource.
    pub name: String,
    /// The resource of a fault; null for a rule, whose pages count together for all resources.
    #[schema(required)]
    pub resource_id: Option<String>,
    /// The subject of a fault, such as a mount.
    #[schema(required)]
    pub subject: Option<String>,
    /// The group of a rule; null if the rule no longer exists, or if the group is outside the caller's scope.
    #[schema(required)]
    pub rule_group: Option<String>,
    /// Number of incidents in which it took part.
    pub incidents: u64,
    /// Number of firing notifications about it that reached a receiver.
    pub pages: u64,
}

/// The kind of thing that raised an alert.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NoisyKind {
    /// A fault of a resource, which an adjustment can change.
    Fault,
    /// An alerting rule.
    Rule,
    /// A resource whose faults are not known, as in an incident of version 0.4.0.
    Resource,
    /// Any other alert, such as a posted one.
    Alert,
}

fn kind_schema() -> Object {
    let kinds = ["fault", "rule", "resource", "alert"];
    extensible_enum("The kind of thing that raised the alerts", kinds.into_iter())
}

/// The incidents and pages of one cause.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = NoisyCause)]
pub struct NoisyCauseView {
    /// The `cause` of the incidents.
    pub cause: String,
    /// Number of incidents.
    pub incidents: u64,
    /// Number of firing notifications that reached a receiver.
    pub pages: u64,
}

impl From<TeamStatistics> for TeamStatisticsView {
    fn from(team: TeamStatistics) -> Self {
        let noisiest = team.noisiest.into_iter().map(|one| NoisyCauseView {
            cause: one.cause,
            incidents: one.incidents,
            pages: one.pages,
        });
        Self {
            team: team.team,
            incidents: team.incidents,
            acknowledged: team.acknowledged,
            median_seconds_to_acknowledge: team.time_to_acknowledge.map(|time| time.0 / 1_000),
            median_seconds_to_resolve: team.time_to_resolve.map(|time| time.0 / 1_000),
            pages: team.pages,
            pages_at_night: team.pages_at_night,
            noisiest: noisiest.collect(),
            // These depend on the caller's scope, so the handler adds them.
            noisiest_alerts: Vec::new(),
        }
    }
}
