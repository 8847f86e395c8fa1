//! API representations of incidents and explanations.

use std::collections::BTreeMap;

use alerts::{Explanation, Incident};
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{links::LinkView, mute::MuteView};

/// The alerts that share one root cause, and the response to them.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = Incident)]
#[graphql(name = "Incident")]
pub struct IncidentView {
    /// Incident number, starting at 1.
    pub id: u64,
    /// `open`, `acknowledged` or `resolved`.
    pub state: String,
    /// The root cause: a resource id, or an alert name with the location where it fires.
    pub cause: String,
    /// The name of the machine that it is about, if that has several views. `cause` is then the first view to alert.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// Summary of the most severe alert.
    pub title: String,
    /// The `severity` label of the most severe alert.
    pub severity: String,
    /// Time at which the first alert fired.
    #[schema(format = DateTime)]
    pub started_at: String,
    /// Time at which the last alert was resolved; null until then.
    #[schema(required, format = DateTime)]
    pub ended_at: Option<String>,
    /// Number of alerts that are currently firing.
    pub firing: usize,
    /// The first 20 alerts.
    pub alerts: Vec<MemberView>,
    /// Peak number of resources affected at the same time.
    pub impact: usize,
    /// Ids of the first 10 affected resources.
    pub affected: Vec<String>,
    /// The user who acknowledged the incident.
    #[schema(required)]
    pub acknowledged_by: Option<String>,
    /// Set if all its firing alerts are muted.
    #[schema(required)]
    pub muted: Option<MuteView>,
    /// Value of the `runbook_url` or `runbook` annotation.
    #[schema(required)]
    pub runbook: Option<String>,
    /// The receivers that were successfully notified.
    pub notified: Vec<String>,
    /// The reason why no one has been notified of an open incident, and when that will change.
    #[graphql(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub not_notified: Option<String>,
    /// Set with `not_notified`. True if nothing is in the way: a notification is scheduled, or is being sent.
    #[graphql(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub is_notification_pending: Option<bool>,
    /// Links to logs and traces. Only the request for a single incident returns them.
    #[graphql(skip)]
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub links: Vec<LinkView>,
    /// Timeline of the incident; empty in lists.
    pub timeline: Vec<MomentView>,
    /// Numbers of the five previous incidents with the same cause; empty in lists.
    pub similar: Vec<u64>,
    /// The person who is responsible for the incident.
    #[schema(required)]
    pub assignee: Option<String>,
    /// Notes of the responders, oldest first; empty in lists.
    pub notes: Vec<NoteView>,
    /// True if the incident was opened by hand. It then stays open until it is closed.
    pub is_manual: bool,
    /// Says that the root cause is outside the caller's scope, and who was notified of it. Only the request for a
    /// single open incident returns it.
    #[graphql(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub outside_cause: Option<String>,
    /// Display names of its resources, by id. Where one is missing, show the id.
    #[graphql(skip)]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub names: BTreeMap<String, String>,
    /// The rule of its most severe alert, unless that has been deleted. Lists do not return it.
    #[graphql(skip)]
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub rule: Option<IncidentRuleView>,
}

/// The alerting rule of an incident, as it is configured now.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = IncidentRule)]
pub struct IncidentRuleView {
    /// Name of the rule group; null if the group is outside the caller's scope.
    #[schema(required)]
    pub group: Option<String>,
    /// Name of the alert.
    pub name: String,
    /// The query.
    pub expr: String,
    /// True if the query is for a log store, and not in PromQL.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_on_logs: bool,
    /// Value of `for`.
    pub for_seconds: u64,
    /// The labels that the rule adds to those of a series, with their values in the incident.
    pub labels: BTreeMap<String, String>,
    /// The `scope` of the group; null if it has none, or if `group` is null.
    #[schema(required)]
    pub scope: Option<String>,
}

/// A responder's note on an incident.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentNote)]
#[graphql(name = "IncidentNote")]
pub struct NoteView {
    /// Time at which it was written.
    #[schema(format = DateTime)]
    pub at: String,
    /// Its author.
    pub by: String,
    /// Its text, which may have several lines.
    pub text: String,
    /// True if it describes work that remains after the incident.
    pub follow_up: bool,
}

/// An alert of an incident.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentAlert)]
#[graphql(name = "IncidentAlert")]
pub struct MemberView {
    /// Alert fingerprint, as in Alertmanager.
    pub fingerprint: String,
    /// Labels of the alert.
    pub labels: BTreeMap<String, String>,
    /// Time at which the alert first fired.
    #[schema(format = DateTime)]
    pub fired_at: String,
}

/// An entry in an incident's timeline.
#[derive(Serialize, Deserialize, ToSchema, async_graphql::SimpleObject)]
#[schema(as = IncidentMoment)]
#[graphql(name = "IncidentMoment")]
pub struct MomentView {
    /// Time of the entry.
    #[schema(format = DateTime)]
    pub at: String,
    /// Human-readable description.
    pub text: String,
    /// Number of occurrences within a minute.
    pub times: u64,
}

impl IncidentView {
    /// Converts an incident without its timeline and notes.
    pub fn summary(incident: Incident) -> Self {
        Self::detailed(Incident { timeline: Vec::new(), notes: Vec::new(), ..incident }, &[])
    }

    /// Converts an incident with its timeline and the incidents similar to it.
    pub fn detailed(incident: Incident, similar: &[Incident]) -> Self {
        let state = incident.state().to_owned();
        let is_manual = incident.is_manual();
        let notes = incident.notes.into_iter().map(|one| NoteView {
            at: one.at.to_string(),
            by: one.by,
            text: one.text,
            follow_up: one.is_follow_up,
        });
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
            machine: incident.machine,
            title: incident.title,
            severity: incident.severity,
            started_at: incident.started.to_string(),
            ended_at: incident.ended.map(|ended| ended.wall.to_string()),
            firing: incident.firing,
            alerts: alerts.collect(),
            impact: incident.impact,
            affected: incident.affected,
            acknowledged_by: incident.taken_by,
            muted: incident.muted.map(Into::into),
            runbook: incident.runbook,
            notified: incident.notified.into_iter().collect(),
            not_notified: None,
            is_notification_pending: None,
            links: Vec::new(),
            timeline: timeline.collect(),
            similar: similar.iter().map(|one| one.id).collect(),
            assignee: incident.assignee,
            notes: notes.collect(),
            is_manual,
            outside_cause: incident.outside_cause,
            names: BTreeMap::new(),
            rule: None,
        }
    }
}

/// Request to acknowledge an incident.
#[derive(ToSchema)]
#[schema(as = Acknowledgement)]
#[serde(deny_unknown_fields)]
pub struct AcknowledgementView {
    /// Name of the user. Ignored for authenticated callers, whose own name is used.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
    /// Free-form comment.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub comment: Option<String>,
    /// Seconds after which the acknowledgement expires and receivers are notified again. Default: it lasts until the
    /// incident is resolved.
    #[schema(minimum = 1, maximum = 31_536_000)]
    pub for_seconds: Option<u64>,
}

/// Request to open an incident by hand.
#[derive(ToSchema)]
#[schema(as = IncidentOpening)]
#[serde(deny_unknown_fields)]
pub struct OpeningView {
    /// The problem in one line.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub title: String,
    /// The `severity` label. Default: `critical`.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 50)]
    pub severity: Option<String>,
    /// Up to 30 labels, which select the routes. A caller's selector adds its own.
    pub labels: Option<BTreeMap<String, String>>,
    /// Name of the user. Ignored for authenticated callers, whose own name is used.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
}

/// Request to close an incident that was opened by hand.
#[derive(ToSchema)]
#[schema(as = IncidentClosing)]
#[serde(deny_unknown_fields)]
pub struct ClosingView {
    /// Comment for the timeline.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 300)]
    pub comment: Option<String>,
    /// Name of the user. Ignored for authenticated callers, whose own name is used.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
}

/// Request to add a note to an incident.
#[derive(ToSchema)]
#[schema(as = NewIncidentNote)]
#[serde(deny_unknown_fields)]
pub struct NewNoteView {
    /// The text, which may have several lines.
    #[schema(min_length = 1, max_length = 4_000)]
    pub text: String,
    /// True if it describes work that remains after the incident. Default: false.
    pub follow_up: Option<bool>,
    /// Name of the user. Ignored for authenticated callers, whose own name is used.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
}

/// Request to set the assignee of an incident.
#[derive(ToSchema)]
#[schema(as = IncidentAssignment)]
#[serde(deny_unknown_fields)]
pub struct AssignmentView {
    /// Any name, or null for nobody.
    #[schema(required, pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub assignee: Option<String>,
    /// Name of the user. Ignored for authenticated callers, whose own name is used.
    #[schema(pattern = r"^[^\x00-\x1f\x7f-\x9f]+$", max_length = 100)]
    pub by: Option<String>,
}

/// Explains why a notification was or was not sent.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = WhyNot)]
pub struct WhyView {
    /// Notes on the resource or rule with this id, and on the state of the node.
    pub remarks: Vec<String>,
    /// Up to 20 matching alerts that are pending, firing or recently resolved.
    pub alerts: Vec<ExplanationView>,
    /// The last five incidents with a matching alert, including their timelines.
    pub incidents: Vec<IncidentView>,
}

/// The notification status of one alert.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = AlertExplanation)]
pub struct ExplanationView {
    /// Alert fingerprint, as in Alertmanager.
    pub fingerprint: String,
    /// Labels of the alert.
    pub labels: BTreeMap<String, String>,
    /// `pending`, `firing` or `resolved`.
    pub state: String,
    /// Human-readable reasons why receivers are or are not notified.
    pub reasons: Vec<String>,
    /// Set if a pending or firing alert is muted on all its routes.
    #[schema(required)]
    pub muted: Option<MuteView>,
}

impl From<Explanation> for ExplanationView {
    fn from(Explanation { fingerprint, labels, state, reasons, muted }: Explanation) -> Self {
        Self {
            fingerprint: fingerprint.to_string(),
            labels,
            state: state.to_owned(),
            reasons,
            muted: muted.map(Into::into),
        }
    }
}

/// An on-call shift.
#[derive(Serialize, Deserialize, ToSchema)]
#[schema(as = Shift)]
pub struct ShiftView {
    /// Schedule name.
    pub schedule: String,
    /// The receiver that is on call; empty if no one is.
    pub receiver: String,
    /// End of the shift.
    #[schema(format = DateTime)]
    pub until: String,
    /// End of the shift in the schedule's time zone, formatted for display.
    pub until_local: String,
    /// The receiver that is on call next.
    pub next: String,
    /// The uncovered hours in the next 7 days.
    pub uncovered: Vec<crate::on_call::UncoveredView>,
}
