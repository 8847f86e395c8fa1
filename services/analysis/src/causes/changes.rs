//! Describes and orders the recorded changes.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, HashSet},
};

use api_types::causes::RecordedChangeView;
use changes::Target;
use model::{
    HealthStatus, Resource, ResourceType, WallTime,
    event::{Event, EventKind},
};
use raft::{ConfigVersion, MaintenanceView, Shards};
use series::Scope;
use topology::Topology;

use super::Period;

const MAX_CHANGES: usize = 50;
/// A rollout or scaling is dated by the first sample that shows it, which can be two steps of 15 s later.
const SAMPLING_DELAY_MILLIS: i64 = 30_000;

/// The kinds of change. If the list is truncated, the last ones are dropped first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum ChangeKind {
    /// One from [`changes`], which names its kind itself.
    Stored,
    Rollout,
    Configuration,
    Scaling,
    Maintenance,
    Restart,
    Health,
    Declaration,
}

struct Change<'a> {
    at: i64,
    kind: ChangeKind,
    resource_id: Option<String>,
    summary: String,
    related: bool,
    stored: Option<&'a changes::Change>,
}

/// The changes of a period.
pub(super) struct Changes<'a> {
    topology: &'a Topology,
    period: Period,
    /// The resources with the symptom and their dependencies, by id.
    related: HashSet<&'a str>,
    related_rows: Vec<&'a Resource>,
    all: Vec<Change<'a>>,
}

impl<'a> Changes<'a> {
    pub(super) fn new(topology: &'a Topology, related: &[usize], period: Period) -> Self {
        let related_rows: Vec<&Resource> = related.iter().map(|at| &*topology.rows[*at]).collect();
        let related = related_rows.iter().map(|row| row.id().as_str()).collect();
        Self { topology, period, related, related_rows, all: Vec::new() }
    }

    /// Adds a change of a resource, unless it is outside the period.
    pub(super) fn add(&mut self, at: i64, kind: ChangeKind, id: &str, summary: String) {
        if self.period.contains(at) {
            let related = self.related.contains(id);
            self.all.push(Change {
                at,
                kind,
                resource_id: Some(id.to_owned()),
                summary,
                related,
                stored: None,
            });
        }
    }

    /// Adds a stored change. `alerts` are the labels of an incident's alerts, which need not belong to a resource.
    pub(super) fn add_stored(&mut self, change: &'a changes::Change, alerts: &[&alerts::Labels]) {
        let mut summary = change.title.clone();
        let related = match &change.target {
            Target::Resource { id, .. } => self.related.contains(id.as_str()),
            Target::Selector(selector) => {
                if !selector.is_empty() {
                    summary.push_str(&format!(" ({selector})"));
                }
                let scope = Scope::new(selector);
                alerts.iter().any(|labels| {
                    scope.includes(|name| labels.get(name).map_or("", String::as_str))
                }) || self.related_rows.iter().any(|row| selector.contains(&row.spec))
            }
        };
        if !change.by.is_empty() {
            summary.push_str(&format!(", by {}", change.by));
        }
        self.all.push(Change {
            at: change.at.0,
            kind: ChangeKind::Stored,
            resource_id: change.target.resource_id().map(ToString::to_string),
            summary,
            related,
            stored: Some(change),
        });
    }

    /// Adds events, given oldest first. The pods that a workload created and removed count as one change.
    pub(super) fn add_events(&mut self, events: &[Event]) {
        let mut churn = BTreeMap::<usize, (i64, usize, usize)>::new();
        let end = self.period.changes_to;
        for event in events.iter().filter(|event| event.time.0 <= end) {
            let id = event.resource_id.as_str();
            let is_churn = matches!(event.kind, EventKind::Declared | EventKind::Removed);
            if let Some(workload) = self.topology.workload_of(id).filter(|_| is_churn) {
                let (_, created, removed) = churn.entry(workload).or_insert((event.time.0, 0, 0));
                *(if event.kind == EventKind::Declared { created } else { removed }) += 1;
            } else if let Some((kind, summary)) = self.describe(event) {
                self.add(event.time.0, kind, id, summary);
            }
        }
        for (workload, (at, created, removed)) in churn {
            let summary = format!("pods: {created} created, {removed} removed");
            self.add(
                at,
                ChangeKind::Declaration,
                self.topology.rows[workload].id().as_str(),
                summary,
            );
        }
    }

    /// Returns `None` for routine events, and for the health of resources that cannot have caused the symptom.
    fn describe(&self, event: &Event) -> Option<(ChangeKind, String)> {
        let is_related = self.related.contains(event.resource_id.as_str());
        let is_routine = event.resource_type == ResourceType::KubernetesPod && !is_related;
        let declaration =
            |text: &str| (!is_routine).then(|| (ChangeKind::Declaration, text.to_owned()));
        match event.kind {
            EventKind::Declared => declaration("was added"),
            EventKind::Removed => declaration("was removed"),
            EventKind::Changed if event.change.is_some() => None,
            EventKind::Changed => declaration("its declaration changed"),
            EventKind::Action => None,
            EventKind::StatusUpdated => {
                let (from, to) = (event.previous?, event.status);
                // The declaration comes first, and then the message that caused it, if there is one.
                let is_provisioned =
                    event.lifecycle == model::lifecycle::LifecycleOrigin::Provisioned;
                let first = if is_provisioned { 3 } else { 2 };
                let is_first_result = to == HealthStatus::Healthy && event.sequence.0 <= first;
                let is_planned =
                    to == HealthStatus::Maintenance || from == HealthStatus::Maintenance;
                let kind = if is_planned { ChangeKind::Maintenance } else { ChangeKind::Health };
                let is_listed = (is_related || self.related.is_empty()) && !is_first_result;
                let summary = format!("{from} to {to}: {}", event.reason);
                is_listed.then(|| (kind, summary.trim_end_matches(": ").to_owned()))
            }
        }
    }

    /// Adds configuration versions. Their files, authors and contents need the admin role, so they are omitted.
    pub(super) fn add_configurations(&mut self, versions: &[ConfigVersion]) {
        for version in versions.iter().filter(|one| self.period.contains(one.loaded_at.0)) {
            let declared = |row: &&Resource| {
                row.identity.owner.is_configuration()
                    && row.identity.config_version == version.version
            };
            self.all.push(Change {
                at: version.loaded_at.0,
                kind: ChangeKind::Configuration,
                resource_id: None,
                summary: format!(
                    "Bellwether's configuration version {} became active",
                    version.version
                ),
                related: self.related_rows.iter().any(declared),
                stored: None,
            });
        }
    }

    /// Adds the maintenance windows that were active at some time in the period.
    pub(super) fn add_windows(&mut self, windows: &[MaintenanceView], shards: &Shards) {
        let machines = shards.machines();
        for view in windows {
            let window = &view.window;
            if window.starts_at.0 > self.period.to || window.ends_at.0 < self.period.from {
                continue;
            }
            let covers = |row: &&Resource| view.covers(&machines, row.id(), row.spec.all_labels());
            let summary = format!("maintenance window {} started: {}", window.name, window.reason);
            self.all.push(Change {
                at: window.starts_at.0,
                kind: ChangeKind::Maintenance,
                resource_id: None,
                summary: summary.trim_end_matches(": ").to_owned(),
                related: self.related_rows.iter().any(covers),
                stored: None,
            });
        }
    }

    /// Removes what cannot have caused an incident. `failed` are the ids of the resources whose outage it is.
    pub(super) fn retain_candidates(&mut self, failed: &[&str]) {
        let is_placed = !self.related.is_empty();
        self.all.retain(|change| match change.kind {
            // The dependency on what was deployed may be undeclared.
            ChangeKind::Stored | ChangeKind::Rollout => true,
            ChangeKind::Health
                if change.resource_id.as_deref().is_some_and(|id| failed.contains(&id)) =>
            {
                false
            }
            ChangeKind::Maintenance => change.related,
            ChangeKind::Configuration
            | ChangeKind::Scaling
            | ChangeKind::Restart
            | ChangeKind::Health
            | ChangeKind::Declaration => change.related || !is_placed,
        });
    }

    /// Returns the changes to list, and the number of all.
    pub(super) fn into_views(mut self) -> (Vec<RecordedChangeView>, usize) {
        let is_later = |change: &Change<'_>| change.earliest_time() > self.period.changes_to;
        // A pipeline may record its deployment only when it has finished, and a rollback explains a recovery.
        self.all.retain(|change| !is_later(change) || (change.related && change.stored.is_some()));
        let total = self.all.len();
        self.all.sort_by_key(|change| {
            (!change.related, change.kind, is_later(change), Reverse(change.at))
        });
        self.all.truncate(MAX_CHANGES);
        // A flapping check must not push a rollout off the screen.
        self.all.sort_by_key(|one| {
            (!one.related, one.kind >= ChangeKind::Health, is_later(one), Reverse(one.at))
        });
        let is_deployment = |one: &Change<'_>| one.related && one.kind <= ChangeKind::Rollout;
        let likely_cause = self.all.iter().position(|one| is_deployment(one) && !is_later(one));
        let likely_cause = likely_cause.filter(|_| self.period.is_estimated());
        let view = |(place, change): (usize, Change<'_>)| {
            let Change { at, kind, resource_id, summary, related, stored } = change;
            RecordedChangeView {
                at: WallTime(at).to_string(),
                kind: stored.map_or(kind.as_str(), |one| one.kind.as_str()).to_owned(),
                url: stored.and_then(|one| one.url.clone()),
                resource_id,
                summary,
                related,
                is_likely_cause: likely_cause == Some(place),
            }
        };
        (self.all.into_iter().enumerate().map(view).collect(), total)
    }
}

impl Change<'_> {
    /// Returns the time from which it may have taken effect. Only a likely cause gets the benefit of the doubt.
    fn earliest_time(&self) -> i64 {
        let is_sampled = matches!(self.kind, ChangeKind::Rollout | ChangeKind::Scaling);
        if is_sampled && self.related { self.at - SAMPLING_DELAY_MILLIS } else { self.at }
    }
}

impl ChangeKind {
    const fn as_str(self) -> &'static str {
        match self {
            Self::Stored => "change",
            Self::Rollout => "rollout",
            Self::Configuration => "configuration",
            Self::Scaling => "scaling",
            Self::Maintenance => "maintenance",
            Self::Restart => "restart",
            Self::Health => "health",
            Self::Declaration => "declaration",
        }
    }
}
