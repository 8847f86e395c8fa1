//! Incidents: the alerts that share a cause, and a timeline of the response.

mod notes;
mod report;
mod statistics;
mod teams;

use std::collections::BTreeSet;

use model::{Millis, ShardTime, WallTime};
use serde::{Deserialize, Serialize};

use crate::{Alert, Dispatcher, Fingerprint, Labels, Level, NAME, Now};
pub use notes::Note;
pub use report::Findings;
pub use statistics::{CauseStatistics, Statistics, TeamStatistics};
pub use teams::TeamLabels;

/// Maximum number of timeline entries. Beyond it, the oldest entries after the first twenty are dropped.
const MAX_TIMELINE_ENTRIES: usize = 100;
/// Maximum number of alerts listed.
const MAX_LISTED_ALERTS: usize = 20;
/// Identical timeline entries within this window are counted instead of repeated.
const MERGE_WINDOW: Millis = Millis::from_secs(60);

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
    /// From the annotation `runbook_url` or `runbook`.
    pub runbook: Option<String>,
    /// The receivers that a notification has reached.
    pub notified: BTreeSet<String>,
    /// Events in chronological order.
    pub timeline: Vec<TimelineEntry>,
    /// The labels that all its alerts have in common, including the unlisted alerts. An empty value means that none has
    /// the label. Version 0.3.0 does not store this.
    pub shared: Labels,
    /// Names of the labels in which an alert must agree with the others to join.
    pub split_by: BTreeSet<String>,
    /// Number of delivered firing notifications, by the start of their quarter of an hour.
    pub pages: Vec<(WallTime, u64)>,
    /// The person who is responsible for it.
    pub assignee: Option<String>,
    /// Notes in chronological order.
    pub notes: Vec<Note>,
    /// Id of the request that opened it, if it was opened by hand.
    pub opening: Option<String>,
    /// True for the record that replaces an incident after its retention. It has only `id` and `started`.
    pub is_deleted: bool,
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

/// An entry in an incident's timeline.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    /// Time of the event.
    pub at: WallTime,
    /// Description of the event.
    pub text: String,
    /// Number of occurrences within a minute.
    pub times: u64,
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
        self.retitle(alert);
        if self.ended.take().is_some() {
            self.taken_by = None;
        }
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
        self.add_to_timeline(
            now.wall,
            &format!("fired: {}", if is_named { alert.summary() } else { alert.label(NAME) }),
        );
    }

    fn retitle(&mut self, alert: &Alert) {
        if self.title.is_empty() || Level::of(alert.label("severity")) > Level::of(&self.severity) {
            (self.title, self.severity) =
                (format!("{:.300}", alert.summary()), alert.label("severity").to_owned());
            self.rule = alert.origin.starts_with("rule/").then(|| alert.origin.clone());
        }
    }

    /// Updates the labels of one of its alerts.
    pub(crate) fn relabel(&mut self, fingerprint: Fingerprint, alert: &Alert) {
        self.retitle(alert);
        for incident_alert in self
            .alerts
            .iter_mut()
            .filter(|incident_alert| incident_alert.fingerprint == fingerprint)
        {
            incident_alert.labels.clone_from(&alert.labels);
        }
    }

    pub(crate) fn leave(&mut self, alert: &Alert, now: Now) {
        let what = if alert.is_outage() { alert.summary() } else { alert.label(NAME) };
        self.remove_firing(&format!("resolved: {what}"), now);
    }

    /// Counts one firing alert less, and ends the incident if it was the last.
    pub(crate) fn remove_firing(&mut self, text: &str, now: Now) {
        self.firing = self.firing.saturating_sub(1);
        self.ended = Some(now).filter(|_| self.firing == 0);
        self.add_to_timeline(now.wall, text);
    }

    pub(crate) fn add_to_timeline(&mut self, at: WallTime, text: &str) {
        let text = format!("{text:.500}");
        let mut recent = self
            .timeline
            .iter_mut()
            .rev()
            .take(2)
            .filter(|entry| at.since(entry.at) < MERGE_WINDOW);
        // Entries are not merged across a change of an alert's state.
        let is_state_change = |entry: &TimelineEntry| {
            ["fired", "resolved", "got worse", "improved"]
                .iter()
                .any(|prefix| entry.text.starts_with(prefix))
        };
        match recent.find(|entry| entry.text == text || is_state_change(entry)) {
            Some(same) if same.text == text => same.times += 1,
            _ => self.timeline.push(TimelineEntry { at, text, times: 1 }),
        }
        if self.timeline.len() > MAX_TIMELINE_ENTRIES {
            self.timeline.remove(MAX_TIMELINE_ENTRIES / 5);
        }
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
