//! The situation as clients see it.

use async_graphql::SimpleObject;
use model::HealthStatus;
use serde::Serialize;
use utoipa::ToSchema;

use crate::view::Health;

/// What is wrong, as one node knows it.
#[derive(Debug, Serialize, ToSchema, SimpleObject)]
#[schema(as = Situation)]
#[graphql(name = "Situation")]
pub(crate) struct SituationView {
    /// Now, by the node's clock.
    #[schema(format = DateTime)]
    pub(super) at: String,
    /// For how long the node may have missed changes. Do not trust what is old.
    pub(super) age_ms: u64,
    #[serde(flatten)]
    #[graphql(flatten)]
    pub(super) facts: Facts,
}

/// What of a situation does not change by itself.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationFacts)]
pub(crate) struct Facts {
    /// The cluster's name.
    pub(super) cluster: String,
    /// All resources.
    pub(super) counts: Counts,
    /// How many causes there are.
    pub(super) problems: usize,
    /// How many of them nobody has taken.
    pub(super) unowned: usize,
    /// The health of the worst of them; HEALTHY if there is none.
    pub(super) worst: Health,
    /// False while the alerts cannot be read: then problems and their owners may be missing.
    pub(super) alerts_known: bool,
    /// The twelve that matter most.
    pub(super) causes: Vec<Cause>,
    /// By region and type; at most 400, those with trouble first.
    pub(super) cells: Vec<Cell>,
    /// The last transitions, the latest first.
    pub(super) changes: Vec<Transition>,
    /// The share of the checks of the last five minutes that were made, 0 to 1; null if that is not known.
    #[schema(required)]
    pub(super) coverage: Option<f64>,
    /// The monitor's own nodes; none for a caller with a selector.
    pub(super) nodes: Vec<Node>,
}

/// How many resources have each health.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, ToSchema, SimpleObject)]
#[serde(rename_all = "UPPERCASE")]
#[schema(as = HealthCounts)]
#[graphql(name = "HealthCounts")]
pub(crate) struct Counts {
    /// HEALTHY ones.
    pub(super) healthy: usize,
    /// Those in WARNING.
    pub(super) warning: usize,
    /// CRITICAL ones.
    pub(super) critical: usize,
    /// UNKNOWN ones.
    pub(super) unknown: usize,
    /// Those in MAINTENANCE.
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

/// A resource, several of one type with the same trouble, or an incident of alerts that belong to no resource.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationCause)]
pub(crate) struct Cause {
    /// How bad it is.
    pub(super) health_status: Health,
    /// The resource that has had it longest; of an incident its cause.
    pub(super) subject: String,
    /// The type of the resources; null of an incident.
    #[schema(required)]
    pub(super) resource_type: Option<String>,
    /// How many resources have it.
    pub(super) resources: usize,
    /// How many more follow from these.
    pub(super) followers: usize,
    /// Why.
    pub(super) reason: String,
    /// Since when.
    #[schema(format = DateTime)]
    pub(super) since: String,
    /// What best sets these resources apart from the healthy ones, such as `zone=eu-1b`.
    #[schema(required)]
    pub(super) place: Option<String>,
    /// The label `team`, if they share it.
    #[schema(required)]
    pub(super) team: Option<String>,
    /// Who has taken it.
    #[schema(required)]
    pub(super) acknowledged_by: Option<String>,
    /// The receivers that a notification has reached.
    pub(super) notified: Vec<String>,
    /// The first 100 of its open incidents; none for a caller with a selector.
    pub(super) incidents: Vec<u64>,
}

/// The resources of one type in one region.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationCell)]
pub(crate) struct Cell {
    /// The region; empty of resources without one.
    pub(super) region: String,
    /// The type.
    pub(super) resource_type: String,
    /// How they are.
    pub(super) counts: Counts,
    /// Each of them, if the fleet has at most 1,000.
    pub(super) resources: Vec<Mark>,
}

/// A resource on the map.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationMark)]
pub(crate) struct Mark {
    /// Which.
    pub(super) resource_id: String,
    /// How it is.
    pub(super) health_status: Health,
}

/// A change of health.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationTransition)]
pub(crate) struct Transition {
    /// When.
    #[schema(format = DateTime)]
    pub(super) at: String,
    /// Of which resource.
    pub(super) resource_id: String,
    /// Its health from then on.
    pub(super) health_status: Health,
    /// Why.
    pub(super) reason: String,
}

/// A node of the monitor.
#[derive(Debug, Clone, Serialize, ToSchema, SimpleObject)]
#[schema(as = SituationNode)]
#[graphql(name = "MonitorNode")]
pub(crate) struct Node {
    /// Its name.
    pub(super) name: String,
    /// Where clients reach it.
    pub(super) api: String,
    /// Whether it has answered this node; null if it was not asked yet.
    #[schema(required)]
    pub(super) answers: Option<bool>,
}
