//! Incidents and explanations, as clients see them.

use std::collections::BTreeMap;

use alerts::{Explanation, Incident};
use serde::Serialize;
use utoipa::ToSchema;

/// The alerts of one cause, and what was done about them.
#[derive(Serialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = Incident)]
#[graphql(name = "Incident")]
pub(crate) struct IncidentView {
    /// They are numbered from 1.
    id: u64,
    /// `open`, `acknowledged` or `resolved`.
    state: &'static str,
    /// A resource, or the name of an alert with where it fires.
    cause: String,
    /// The summary of its most severe alert.
    title: String,
    /// The label `severity` of that one.
    severity: String,
    /// When the first alert fired.
    #[schema(format = DateTime)]
    started_at: String,
    /// When the last one ended.
    #[schema(required, format = DateTime)]
    ended_at: Option<String>,
    /// How many alerts fire now.
    firing: usize,
    /// The first 20 of its alerts.
    alerts: Vec<MemberView>,
    /// The most resources that followed from it at once.
    impact: usize,
    /// The first 10 of them.
    affected: Vec<String>,
    /// Who has taken it.
    #[schema(required)]
    acknowledged_by: Option<String>,
    /// From the annotation `runbook_url` or `runbook`.
    #[schema(required)]
    runbook: Option<String>,
    /// The receivers that a notification has reached.
    notified: Vec<String>,
    /// What happened; empty in lists.
    timeline: Vec<MomentView>,
    /// The last five incidents of the same cause before it; empty in lists.
    similar: Vec<u64>,
}

/// An alert of an incident.
#[derive(Serialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentAlert)]
#[graphql(name = "IncidentAlert")]
struct MemberView {
    /// Its id, as in Alertmanager.
    fingerprint: String,
    /// Its labels.
    labels: BTreeMap<String, String>,
    /// When it first fired.
    #[schema(format = DateTime)]
    fired_at: String,
}

/// A line of a timeline.
#[derive(Serialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentMoment)]
#[graphql(name = "IncidentMoment")]
struct MomentView {
    /// When.
    #[schema(format = DateTime)]
    at: String,
    /// What, for people.
    text: String,
    /// How often within a minute.
    times: u64,
}

impl IncidentView {
    pub(super) fn listed(incident: Incident) -> Self {
        Self::whole(Incident { timeline: Vec::new(), ..incident }, &[])
    }

    pub(crate) fn whole(incident: Incident, similar: &[Incident]) -> Self {
        let state = incident.state();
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
#[derive(Serialize, ToSchema)]
#[schema(as = WhyNot)]
pub(crate) struct WhyView {
    /// What holds of the resource, if the id is one, and of the answer.
    pub(super) remarks: Vec<String>,
    /// At most 20 alerts that are pending, firing or have just ended.
    pub(super) alerts: Vec<ExplanationView>,
    /// The last five incidents that had such an alert, with their timelines.
    pub(super) incidents: Vec<IncidentView>,
}

/// What stands between an alert and those who would be told.
#[derive(Serialize, ToSchema)]
#[schema(as = AlertExplanation)]
pub(super) struct ExplanationView {
    /// Its id, as in Alertmanager.
    fingerprint: String,
    /// Its labels.
    labels: BTreeMap<String, String>,
    /// `pending`, `firing` or `resolved`.
    state: &'static str,
    /// For people.
    reasons: Vec<String>,
}

impl From<Explanation> for ExplanationView {
    fn from(Explanation { fingerprint, labels, state, reasons }: Explanation) -> Self {
        Self { fingerprint: fingerprint.to_string(), labels, state, reasons }
    }
}

/// A stretch in which one receiver is on call.
#[derive(Serialize, ToSchema)]
#[schema(as = Shift)]
pub(crate) struct ShiftView {
    /// The schedule.
    pub(super) schedule: String,
    /// Who is on call.
    pub(super) receiver: String,
    /// Until when.
    #[schema(format = DateTime)]
    pub(super) until: String,
    /// The same in the schedule's time zone, for people.
    pub(super) until_local: String,
    /// Who is on call then.
    pub(super) next: String,
}
