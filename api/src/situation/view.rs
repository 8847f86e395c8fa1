//! API representation of the situation.

use async_graphql::SimpleObject;
use model::HealthStatus;
use serde::Serialize;
use utoipa::ToSchema;

use crate::view::Health;

/// A summary of current problems, as seen by one node.
#[derive(Debug, Serialize, ToSchema, SimpleObject)]
#[schema(as = Situation)]
#[graphql(name = "Situation")]
pub(crate) struct SituationView {
    /// Current time, by the node's clock.
    #[schema(format = DateTime)]
    pub(super) at: String,
    /// How stale the data may be, in milliseconds. Do not rely on data with a high age.
    pub(super) age_ms: u64,
    #[serde(flatten)]
    #[graphql(flatten)]
    pub(super) facts: Facts,
}

/// The parts of a situation that do not depend on the current time.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationFacts)]
pub(crate) struct Facts {
    /// The cluster's name.
    pub(super) cluster: String,
    /// Counts of all resources.
    pub(super) counts: Counts,
    /// Number of causes.
    pub(super) problems: usize,
    /// Number of unacknowledged causes.
    pub(super) unowned: usize,
    /// Health status of the worst cause; HEALTHY if there is none.
    pub(super) worst: Health,
    /// False if alerts are unavailable. Problems and their owners may then be missing.
    pub(super) alerts_known: bool,
    /// The 12 most important causes.
    pub(super) causes: Vec<Cause>,
    /// Resources by region and type. If there are more than 400 cells, those with problems are preferred.
    pub(super) cells: Vec<Cell>,
    /// The latest transitions, newest first.
    pub(super) changes: Vec<Transition>,
    /// Fraction of scheduled checks that ran in the last five minutes, from 0 to 1; null if unknown.
    #[schema(required)]
    pub(super) coverage: Option<f64>,
    /// Bellwether's own nodes; empty for a caller with a selector.
    pub(super) nodes: Vec<Node>,
}

/// Number of resources by health status.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema, SimpleObject)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = HealthCounts)]
#[graphql(name = "HealthCounts")]
pub(crate) struct Counts {
    /// Number of HEALTHY resources.
    pub(super) healthy: usize,
    /// Number of resources in WARNING.
    pub(super) warning: usize,
    /// Number of CRITICAL resources.
    pub(super) critical: usize,
    /// Number of UNKNOWN resources.
    pub(super) unknown: usize,
    /// Number of resources in MAINTENANCE.
    pub(super) maintenance: usize,
}

impl Counts {
    pub(super) fn add(&mut self, status: HealthStatus) {
        *match status {
            HealthStatus::Healthy => &mut self.healthy,
            HealthStatus::Warning => &mut self.warning,
            HealthStatus::Critical => &mut self.critical,
            HealthStatus::Unknown => &mut self.unknown,
            HealthStatus::Maintenance => &mut self.maintenance,
        } += 1;
    }
}

/// A root cause: one resource, several resources of one type with the same problem, or an incident whose alerts belong
/// to no resource.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationCause)]
pub(crate) struct Cause {
    /// Severity, as a health status.
    pub(super) health_status: Health,
    /// The resource that has had the problem longest, or the cause of the incident.
    pub(super) subject: String,
    /// Type of the resources; null for an incident.
    #[schema(required)]
    pub(super) resource_type: Option<String>,
    /// Number of resources with this problem.
    pub(super) resources: usize,
    /// Number of other resources that are affected because they depend on these.
    pub(super) followers: usize,
    /// Reason for the health status.
    pub(super) reason: String,
    /// Start of the problem.
    #[schema(format = DateTime)]
    pub(super) since: String,
    /// The attribute that best distinguishes these resources from healthy ones, such as `zone=eu-1b`.
    #[schema(required)]
    pub(super) place: Option<String>,
    /// The `team` label, if all of the resources have the same one.
    #[schema(required)]
    pub(super) team: Option<String>,
    /// The user who acknowledged the problem.
    #[schema(required)]
    pub(super) acknowledged_by: Option<String>,
    /// The receivers that were successfully notified.
    pub(super) notified: Vec<String>,
    /// Numbers of up to 100 open incidents; empty for a caller with a selector.
    pub(super) incidents: Vec<u64>,
}

/// The resources of one type in one region.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationCell)]
pub(crate) struct Cell {
    /// Region; empty for resources without one.
    pub(super) region: String,
    /// Resource type.
    pub(super) resource_type: String,
    /// Number of resources by health status.
    pub(super) counts: Counts,
    /// The individual resources; listed only if there are at most 1,000 in total.
    pub(super) resources: Vec<Mark>,
}

/// A resource on the map.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationMark)]
pub(crate) struct Mark {
    /// Resource id.
    pub(super) resource_id: String,
    /// Health status.
    pub(super) health_status: Health,
}

/// A change of health status.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationTransition)]
pub(crate) struct Transition {
    /// Time of the change.
    #[schema(format = DateTime)]
    pub(super) at: String,
    /// Resource id.
    pub(super) resource_id: String,
    /// New health status.
    pub(super) health_status: Health,
    /// Reason for the change.
    pub(super) reason: String,
}

/// A Bellwether node.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationNode)]
#[graphql(name = "MonitorNode")]
pub(crate) struct Node {
    /// Node name.
    pub(super) name: String,
    /// Address of the HTTP API.
    pub(super) api: String,
    /// True if the node is reachable from this node; null if that is not known yet.
    #[schema(required)]
    pub(super) answers: Option<bool>,
}
