//! Incidents: the alerts that share a cause, and a timeline of the response.

mod notes;
mod redact;
mod report;
mod sources;
mod statistics;
mod teams;
mod timeline;

use std::collections::{BTreeMap, BTreeSet};

use model::{Millis, ShardTime, WallTime, fault::OpenFault};
use serde::{Deserialize, Serialize};

use crate::{
    Alert, Dispatcher, Fingerprint, Labels, Level, MuteSummary, NAME, Now, Reader, Summary, labels,
};
pub use notes::Note;
pub use report::Findings;
pub use sources::AlertSource;
pub use statistics::{CauseStatistics, SourceStatistics, Statistics, TeamStatistics};
pub use teams::TeamLabels;
pub use timeline::{AlertChange, TimelineEntry, TimelineEvent};

/// Maximum number of alerts listed.
const MAX_LISTED_ALERTS: usize = 20;
/// Maximum length of a title.
const MAX_TITLE_CHARS: usize = 300;

/// One cause, from its first alert until its last alert is resolved.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Incident {
    /// Sequential number, starting at 1.
    pub id: u64,
    /// A resource id, or an alert name followed by its cluster, namespace, service and job.
    pub cause: String,
    /// The summary of its most severe alert.
    pub title: String,
    /// The data from which the title is rendered for a team. Version 0.4.0 does not store this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub summary: Option<Summary>,
    /// Id of that alert. Version 0.4.0 does not store this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title_alert: Option<Fingerprint>,
    /// Digest of the codes and subjects of the faults that the title describes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub title_faults: Option<Fingerprint>,
    /// The severity of that alert.
    pub severity: String,
    /// The [`crate::rules::Rule::origin`] of that alert, if a rule raised it. Version 0.3.0 does not store this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// Time at which the first alert fired.
    pub started: WallTime,
    /// Time at which the last alert was resolved.
    pub ended: Option<Now>,
    /// Number of firing alerts.
    pub firing: usize,
    /// Its first alerts, up to a limit.
    pub alerts: Vec<IncidentAlert>,
    /// Peak number of affected resources.
    pub impact: usize,
    /// The first few affected resources.
    pub affected: Vec<String>,
    /// User who acknowledged it last.
    pub taken_by: Option<String>,
    /// Time of the first acknowledgement.
    pub taken_at: Option<WallTime>,
    /// Set for each query, if all its firing alerts are muted.
    #[serde(skip)]
    pub muted: Option<MuteSummary>,
    /// From the annotation `runbook_url` or `runbook`.
    pub runbook: Option<String>,
    /// The receivers that a notification has reached.
    pub notified: BTreeSet<String>,
    /// Events in chronological order.
    pub timeline: Vec<TimelineEntry>,
    /// The other resources that its texts name, each with its last known labels, which decide after its deletion who
    /// may read its id.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub mentioned: BTreeMap<String, Option<model::Labels>>,
    /// The labels that all its alerts have in common, including the unlisted alerts. An empty value means that none has
    /// the label. Version 0.3.0 does not store this.
    pub shared: Labels,
    /// Names of the labels in which an alert must agree with the others to join.
    pub split_by: BTreeSet<String>,
    /// Number of delivered firing notifications, by the start of their quarter of an hour.
    pub pages: Vec<(WallTime, u64)>,
    /// The faults and rules behind its alerts, each with the number of those notifications that were about it. Version
    /// 0.4.0 does not store this.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sources: Vec<(AlertSource, u64)>,
    /// The person who is responsible for it.
    pub assignee: Option<String>,
    /// Notes in chronological order.
    pub notes: Vec<Note>,
    /// Id of the request that opened it, if it was opened by hand.
    pub opening: Option<String>,
    /// True for the record that replaces an incident after its retention. It has only `id` and `started`.
    pub is_deleted: bool,
    /// The name of the machine that it is about, if that has several views. Version 0.4.0 does not store this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub machine: Option<String>,
    /// Describes a root cause outside the reader's scope. Set for each query.
    #[serde(skip)]
    pub outside_cause: Option<String>,
}

/// An alert of an incident.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncidentAlert {
    /// Id of the alert.
    pub fingerprint: Fingerprint,
    /// Labels of the alert.
    pub labels: Labels,
    /// Time at which it first fired.
    pub fired: WallTime,
}

/// Alerts with the same name belong to different incidents if one of these labels differs.
pub(crate) const SCOPE_LABELS: [&str; 4] = ["cluster", "namespace", "service", "job"];

/// Returns the key shared by alerts that belong to the same incident.
pub(crate) fn cause_of(alert: &Alert) -> String {
    if alert.origin == Dispatcher::MANUAL {
        return alert.labels.get("resource_id").map_or(alert.summary(), String::as_str).to_owned();
    }
    if alert.label("health_status") == "UNKNOWN" && !alert.is_outage() {
        return "resources that cannot be checked".to_owned();
    }
    let scopes = SCOPE_LABELS.into_iter().filter_map(|name| alert.labels.get(name));
    let named = || scopes.fold(alert.label(NAME).to_owned(), |all, scope| format!("{all} {scope}"));
    alert.labels.get("resource_id").cloned().unwrap_or_else(named)
}

impl Incident {
    /// Returns the author and the time of its current acknowledgement.
    #[must_use]
    pub fn acknowledgement(&self) -> Option<(&str, WallTime)> {
        let by = self.taken_by.as_deref()?;
        let latest = self
            .timeline
            .iter()
            .rfind(|entry| matches!(entry.event, Some(TimelineEvent::Acknowledged { .. })));
        Some((by, latest.map(|entry| entry.at).or(self.taken_at)?))
    }

    /// True if an alert that fires now joins this incident. A relapse within five minutes does.
    pub(crate) fn accepts_alerts(&self, now: ShardTime) -> bool {
        !self.is_manual()
            && self.ended.is_none_or(|ended| now.since(ended.time) < Millis::from_secs(300))
    }

    /// True if it was opened by hand.
    #[must_use]
    pub fn is_manual(&self) -> bool {
        self.opening.is_some()
    }

    pub(crate) fn join(&mut self, fingerprint: Fingerprint, alert: &Alert, now: Now) {
        self.count_for_sources(AlertSource::of(alert), 0);
        if self.ended.take().is_some() {
            self.taken_by = None;
            // The former title describes a fault that has ended.
            self.title.clear();
        }
        if self.machine.is_some() {
            self.note_further_problem(alert);
        }
        self.retitle(fingerprint, alert);
        self.firing += 1;
        let runbook =
            ["runbook_url", "runbook"].into_iter().find_map(|name| alert.annotations.get(name));
        self.runbook = self.runbook.take().or_else(|| runbook.cloned());
        let is_named = self.alerts.len() < MAX_LISTED_ALERTS;
        if is_named
            && self.alerts.iter().all(|incident_alert| incident_alert.fingerprint != fingerprint)
        {
            self.alerts.push(IncidentAlert {
                fingerprint,
                labels: alert.labels.clone(),
                fired: now.wall,
            });
        }
        let summary = if is_named { Summary::of(alert) } else { Summary::plain(alert.label(NAME)) };
        self.add_to_timeline(now.wall, TimelineEvent::Fired(summary));
    }

    /// Treats an alert that joins the incident of a machine as a resource's new fault: it needs an acknowledgement, and
    /// gives the title unless it is less severe.
    fn note_further_problem(&mut self, alert: &Alert) {
        self.taken_by.take_if(|_| alert.taken_by.is_none());
        let is_own_problem =
            alert.is_outage() && !alert.is_lesser() && alert.reported_by().is_none();
        if is_own_problem && alert.label("severity") == self.severity {
            self.title.clear();
        }
    }

    /// Renews the title of a machine's incident after a further view has failed, which can change the diagnosis.
    pub(crate) fn follow_diagnosis(&mut self, fingerprint: Fingerprint, alert: &Alert) {
        if self.machine.is_some() && self.title_alert == Some(fingerprint) {
            self.set_title(alert);
        }
    }

    fn retitle(&mut self, fingerprint: Fingerprint, alert: &Alert) {
        if self.title.is_empty() || Level::of(alert.label("severity")) > Level::of(&self.severity) {
            self.set_title(alert);
            self.title_alert = Some(fingerprint);
            alert.label("severity").clone_into(&mut self.severity);
            self.rule = alert.origin.starts_with("rule/").then(|| alert.origin.clone());
        }
    }

    /// Renews the title if a fault of its alert has opened or ended. Returns true if it has. A fault that only improves
    /// keeps the title of its peak.
    pub(crate) fn follow_faults(
        &mut self,
        fingerprint: Fingerprint,
        alert: &Alert,
        open: &[OpenFault],
    ) -> bool {
        if self.title_alert != Some(fingerprint) {
            return false;
        }
        let names = open.iter().map(|fault| {
            (format!("{} {}", fault.code, fault.subject.as_deref().unwrap_or_default()), "open")
        });
        let digest = Fingerprint::of(&labels(names));
        let has_changed = self.title_faults.replace(digest) != Some(digest);
        if has_changed {
            self.set_title(alert);
        }
        has_changed
    }

    fn set_title(&mut self, alert: &Alert) {
        let summary = Summary::of(alert);
        self.title = format!("{:.MAX_TITLE_CHARS$}", summary.render(Reader::UNRESTRICTED));
        self.summary = Some(summary);
    }

    /// Updates the labels of one of its alerts.
    pub(crate) fn relabel(&mut self, fingerprint: Fingerprint, alert: &Alert) {
        self.retitle(fingerprint, alert);
        for incident_alert in self
            .alerts
            .iter_mut()
            .filter(|incident_alert| incident_alert.fingerprint == fingerprint)
        {
            incident_alert.labels.clone_from(&alert.labels);
        }
    }

    pub(crate) fn leave(&mut self, alert: &Alert, now: Now) {
        let summary =
            if alert.is_outage() { Summary::of(alert) } else { Summary::plain(alert.label(NAME)) };
        self.remove_firing(TimelineEvent::Resolved(summary), now);
    }

    /// Counts one firing alert less, and ends the incident if it was the last.
    pub(crate) fn remove_firing(&mut self, event: TimelineEvent, now: Now) {
        self.firing = self.firing.saturating_sub(1);
        self.ended = (self.firing == 0).then_some(now);
        self.add_to_timeline(now.wall, event);
    }

    /// Returns the title without the words that name the resource or contain a digit.
    #[must_use]
    pub fn symptom(&self) -> String {
        let name = self.cause.rsplit(':').next().unwrap_or_default();
        let is_common = |word: &&str| {
            let last = word.trim_end_matches(':').rsplit(':').next();
            !word.bytes().any(|byte| byte.is_ascii_digit()) && last != Some(name)
        };
        // The title of a health alert starts with a display name, which can have any words.
        let statuses = [" is CRITICAL", " is WARNING", " is UNKNOWN"];
        let start = statuses.iter().filter_map(|status| self.title.find(status)).min();
        self.title[start.unwrap_or(0)..]
            .split_whitespace()
            .filter(is_common)
            .collect::<Vec<_>>()
            .join(" ")
    }

    /// Returns `open`, `acknowledged` or `resolved`.
    #[must_use]
    pub fn state(&self) -> &'static str {
        match (&self.ended, &self.taken_by) {
            (Some(_), _) => "resolved",
            (None, Some(_)) => "acknowledged",
            (None, None) => "open",
        }
    }
}
