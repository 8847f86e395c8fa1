//! Incidents and explanations, as clients see them.

use std::collections::BTreeMap;

use alerts::{Explanation, Incident};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The alerts of one cause, and what was done about them.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = Incident)]
#[graphql(name = "Incident")]
pub struct IncidentView {
    /// They are numbered from 1.
    pub id: u64,
    /// `open`, `acknowledged` or `resolved`.
    pub state: String,
    /// A resource, or the name of an alert with where it fires.
    pub cause: String,
    /// The summary of its most severe alert.
    pub title: String,
    /// The label `severity` of that one.
    pub severity: String,
    /// When the first alert fired.
    #[schema(format = DateTime)]
    pub started_at: String,
    /// When the last one ended.
    #[schema(required, format = DateTime)]
    pub ended_at: Option<String>,
    /// How many alerts fire now.
    pub firing: usize,
    /// The first 20 of its alerts.
    pub alerts: Vec<MemberView>,
    /// The most resources that followed from it at once.
    pub impact: usize,
    /// The first 10 of them.
    pub affected: Vec<String>,
    /// Who has taken it.
    #[schema(required)]
    pub acknowledged_by: Option<String>,
    /// From the annotation `runbook_url` or `runbook`.
    #[schema(required)]
    pub runbook: Option<String>,
    /// The receivers that a notification has reached.
    pub notified: Vec<String>,
    /// What happened; empty in lists.
    pub timeline: Vec<MomentView>,
    /// The last five incidents of the same cause before it; empty in lists.
    pub similar: Vec<u64>,
}

/// An alert of an incident.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentAlert)]
#[graphql(name = "IncidentAlert")]
pub struct MemberView {
    /// Its id, as in Alertmanager.
    pub fingerprint: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// When it first fired.
    #[schema(format = DateTime)]
    pub fired_at: String,
}

/// A line of a timeline.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentMoment)]
#[graphql(name = "IncidentMoment")]
pub struct MomentView {
    /// When.
    #[schema(format = DateTime)]
    pub at: String,
    /// What, for people.
    pub text: String,
    /// How often within a minute.
    pub times: u64,
}

impl IncidentView {
    pub(super) fn listed(incident: Incident) -> Self {
        Self::whole(Incident { timeline: Vec::new(), ..incident }, &[])
    }

    pub(crate) fn whole(incident: Incident, similar: &[Incident]) -> Self {
        let state = incident.state().to_owned();
        let alerts = incident.alerts.into_iter().map(|one| MemberView {
            fingerprint: one.fingerprint.to_string(),
            labels: one.labels,
            fired_at: one.fired.to_string(),
        });
        let timeline = incident.timeline.into_iter().map(|one| MomentView {
            at: one.at.to_string(),
            text: one.text,
            times: one.times,
        });
        Self {
            id: incident.id,
            state,
            cause: incident.cause,
            title: incident.title,
            severity: incident.severity,
            started_at: incident.started.to_string(),
            ended_at: incident.ended.map(|ended| ended.wall.to_string()),
            firing: incident.firing,
            alerts: alerts.collect(),
            impact: incident.impact,
            affected: incident.affected,
            acknowledged_by: incident.taken_by,
            runbook: incident.runbook,
            notified: incident.notified.into_iter().collect(),
            timeline: timeline.collect(),
            similar: similar.iter().map(|one| one.id).collect(),
        }
    }
}

/// Somebody takes an incident.
#[derive(ToSchema)]
#[schema(as = Acknowledgement)]
#[expect(dead_code, reason = "it only describes the body")]
pub(super) struct AcknowledgementView {
    /// Who; a caller that the node knows is named by its credentials instead.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    by: Option<String>,
    /// What they say.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    comment: Option<String>,
    /// After so many seconds all are told again; not before it is resolved if absent.
    #[schema(minimum = 1, maximum = 31_536_000)]
    for_seconds: Option<u64>,
}

/// Why somebody was told, or was not.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = WhyNot)]
pub struct WhyView {
    /// What holds of the resource, if the id is one, and of the answer.
    pub remarks: Vec<String>,
    /// At most 20 alerts that are pending, firing or have just ended.
    pub alerts: Vec<ExplanationView>,
    /// The last five incidents that had such an alert, with their timelines.
    pub incidents: Vec<IncidentView>,
}

/// What stands between an alert and those who would be told.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = AlertExplanation)]
pub struct ExplanationView {
    /// Its id, as in Alertmanager.
    pub fingerprint: String,
    /// Its labels.
    pub labels: BTreeMap<String, String>,
    /// `pending`, `firing` or `resolved`.
    pub state: String,
    /// For people.
    pub reasons: Vec<String>,
}

impl From<Explanation> for ExplanationView {
    fn from(Explanation { fingerprint, labels, state, reasons }: Explanation) -> Self {
        Self { fingerprint: fingerprint.to_string(), labels, state: state.to_owned(), reasons }
    }
}

/// A stretch in which one receiver is on call.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Shift)]
pub struct ShiftView {
    /// The schedule.
    pub schedule: String,
    /// Who is on call.
    pub receiver: String,
    /// Until when.
    #[schema(format = DateTime)]
    pub until: String,
    /// The same in the schedule's time zone, for people.
    pub until_local: String,
    /// Who is on call then.
    pub next: String,
}
