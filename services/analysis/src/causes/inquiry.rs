//! Gathers the inputs of a request, and builds its response.

use std::collections::{BTreeMap, HashSet};

use alerts::{HEALTH_ALERT_NAME, Incident, NAME};
use analysis::HOUR;
use api_types::causes::{CausesView, SuspectView};
use changes::{Change, INVENTORY, Visibility, newest_first};
use history::QueryContext;
use model::{WallTime, change::ROLLOUT, event::Event};
use raft::{ConfigVersion, MaintenanceView, ReadError, Shards};
use series::Scope;
use tokio::time::timeout;
use topology::Topology;

use super::{
    CausesError, MAX_RANGE, PART_TIMEOUT, Period, Subject,
    changes::Changes,
    events,
    scraped::Scraped,
    series::{MAX_RESOURCES, Reader},
    subject,
    suspects::Candidates,
    versions,
};
use crate::settings::ChosenSeries;

const TOO_MANY_EVENTS: &str =
    "There are too many events, so the oldest are omitted; use a shorter time range.";
const EXPIRED: &str =
    "Events are retained for 7 days, so older changes of health and declarations may be missing.";
const NO_QUORUM: &str = "Configuration versions and maintenance windows are unavailable.";
const FOREIGN_CAUSE: &str = "The cause is a resource outside your scope.";
const NO_CHANGE: &str = "No change was recorded in this period.";
const NO_RESOURCE: &str = "The incident's alerts name no known resource, so only failures shortly before it are suspects.";
const NO_SUSPECT: &str = "No suspect: no other failure and no unusual metric was found.";

/// A request, with the inputs that must be read asynchronously.
pub(super) struct Inquiry {
    shards: Shards,
    pub(super) scope: Scope,
    pub(super) subject: Subject,
    period: Period,
    events: Vec<Event>,
    configurations: Vec<ConfigVersion>,
    windows: Vec<MaintenanceView>,
    notes: Vec<&'static str>,
    chosen: Vec<ChosenSeries>,
}

impl Inquiry {
    pub(super) async fn gather(
        shards: Shards,
        scope: Scope,
        subject: Subject,
        period: Period,
        chosen: Vec<ChosenSeries>,
    ) -> Result<Self, ReadError> {
        let (mut events, is_complete) = events::read(&shards, period).await?;
        events.retain(|event| is_in_scope(&shards, &scope, event));
        // These may need a quorum, which an outage may have taken away.
        let read = async { tokio::try_join!(shards.config_history(), shards.maintenance()) };
        let read = timeout(PART_TIMEOUT, read).await.ok().and_then(Result::ok);
        let notes = [
            (!is_complete).then_some(TOO_MANY_EVENTS),
            (period.from < shards.now().0 - MAX_RANGE - HOUR).then_some(EXPIRED),
            read.is_none().then_some(NO_QUORUM),
        ];
        let notes = notes.into_iter().flatten().collect();
        let (configurations, mut windows) =
            read.map(|(versions, windows)| (versions, windows.value)).unwrap_or_default();
        windows.retain(|window| window.within.implies(scope.selector()));
        Ok(Self { shards, scope, subject, period, events, configurations, windows, notes, chosen })
    }

    /// Builds the response, except for similar incidents. It must run on a blocking thread.
    pub(super) fn run(&self, context: Option<QueryContext<'_>>) -> Result<CausesView, CausesError> {
        let topology = Topology::within(&self.shards, self.scope.selector());
        let symptoms = subject::symptoms(&self.subject, &topology)?;
        let related = subject::related(&topology, &symptoms);
        let reader = context.map(|mut context| {
            context.bounds.scope = self.scope.clone();
            Reader::new(context, self.period)
        });
        let mut notes: Vec<String> = self.notes.iter().map(|note| (*note).to_owned()).collect();
        let is_unplaced = symptoms.is_empty() && matches!(self.subject, Subject::Incident(_));
        notes.extend(is_unplaced.then(|| NO_RESOURCE.to_owned()));
        let mut causes =
            related.iter().filter_map(|at| topology.rows[*at].state.suppressed_by.as_ref());
        if !self.scope.is_all() && causes.any(|(id, _)| topology.position(id.as_str()).is_none()) {
            notes.push(FOREIGN_CAUSE.to_owned());
        }
        // Suspects go first, because the search for changes reads all resources, and may use up the time.
        let mut candidates = self.candidates(&topology, &related);
        if let Some(reader) = reader.as_ref().filter(|_| !related.is_empty()) {
            candidates.scraped =
                Scraped::read(reader, &topology, &related, &self.chosen, &mut notes);
        }
        let mut suspects = candidates.rank(&symptoms, reader.as_ref(), &mut notes);
        suspects.retain(|suspect| !self.only_repeats_alert(suspect));
        let stored = self.stored_changes();
        let mut changes = self.changes(&topology, &related, &stored, reader.as_ref());
        if let Subject::Incident(incident) = &self.subject {
            changes.retain_candidates(&failed_resources(incident));
        }
        let (changes, total_changes) = changes.into_views();
        // A listed change is itself a candidate.
        notes.extend((suspects.is_empty() && total_changes == 0).then(|| NO_SUSPECT.to_owned()));
        notes.extend((total_changes == 0).then(|| NO_CHANGE.to_owned()));
        notes.extend(reader.into_iter().flat_map(Reader::into_notes));
        Ok(CausesView {
            incident: if let Subject::Incident(one) = &self.subject { Some(one.id) } else { None },
            from: WallTime(self.period.from).to_string(),
            to: WallTime(self.period.to).to_string(),
            resources: symptoms.iter().map(|at| topology.rows[*at].id().to_string()).collect(),
            changes,
            total_changes,
            suspects,
            similar: Vec::new(),
            notes,
            names: BTreeMap::new(),
        })
    }

    /// True if the only evidence against a suspect is the failure that the incident is about.
    fn only_repeats_alert(&self, suspect: &SuspectView) -> bool {
        let Subject::Incident(incident) = &self.subject else { return false };
        let mut names = incident.alerts.iter().filter_map(|alert| alert.labels.get(NAME));
        suspect.metric.is_none()
            && suspect.resource_id == incident.cause
            && names.any(|name| name == HEALTH_ALERT_NAME)
    }

    /// Returns the related resources, or else all, starting with those that have events.
    fn candidates<'a>(&self, topology: &'a Topology, related: &[usize]) -> Candidates<'a> {
        if !related.is_empty() {
            return Candidates::new(topology, related.to_vec(), &self.events, self.period);
        }
        let all = distinct(self.with_events(topology).chain(0..topology.rows.len()));
        let candidates =
            Candidates::new(topology, all, &self.events, self.period).without_symptom(self.period);
        match self.subject {
            Subject::Incident(_) => candidates.failing_before(self.period),
            Subject::Resource(_) | Subject::Everything => candidates,
        }
    }

    fn stored_changes(&self) -> Vec<Change> {
        let mut visibility = Visibility::new(&self.shards, self.scope.selector());
        let end = match &self.subject {
            Subject::Incident(incident) => incident.ended.map_or(WallTime::MAX, |ended| ended.wall),
            Subject::Resource(_) | Subject::Everything => WallTime(self.period.to),
        };
        let all = newest_first(&self.shards, WallTime(self.period.from)..=end);
        all.filter(|one| one.kind != INVENTORY && visibility.includes(one)).collect()
    }

    fn changes<'a>(
        &self,
        topology: &'a Topology,
        related: &[usize],
        stored: &'a [Change],
        reader: Option<&Reader<'_>>,
    ) -> Changes<'a> {
        let mut changes = Changes::new(topology, related, self.period);
        let alerts: Vec<_> = match &self.subject {
            Subject::Incident(incident) => incident.alerts.iter().map(|one| &one.labels).collect(),
            Subject::Resource(_) | Subject::Everything => Vec::new(),
        };
        for change in stored {
            changes.add_stored(change, &alerts);
        }
        changes.add_events(&self.events);
        changes.add_configurations(&self.configurations);
        changes.add_windows(&self.windows, &self.shards);
        let Some(reader) = reader else { return changes };
        // A new version comes with an event: a changed label, or new pods.
        let mut with_events = distinct(self.with_events(topology));
        // The history shows the rollouts that no shard detects, such as those of custom controllers.
        let rollouts = stored.iter().filter(|one| one.kind == ROLLOUT);
        let recorded: HashSet<_> = rollouts.filter_map(|one| one.target.resource_id()).collect();
        with_events.retain(|at| !recorded.contains(topology.rows[*at].id()));
        let is_related: HashSet<&usize> = related.iter().collect();
        let (own, others): (Vec<usize>, Vec<usize>) =
            with_events.iter().partition(|at| is_related.contains(at));
        for at in own.into_iter().chain(others).take(MAX_RESOURCES) {
            versions::add_rollouts(reader, topology, at, &mut changes);
        }
        let rows: Vec<_> = related.iter().map(|at| &*topology.rows[*at]).collect();
        versions::add_steps(reader, &rows, &mut changes);
        changes
    }

    /// Returns the resource of each event, newest first. A workload stands for its pods.
    fn with_events(&self, topology: &Topology) -> impl Iterator<Item = usize> {
        let ids = self.events.iter().rev().map(|event| event.resource_id.as_str());
        ids.filter_map(|id| topology.workload_of(id).or_else(|| topology.position(id)))
    }
}

/// Returns the ids of the resources whose health alerts belong to an incident.
fn failed_resources(incident: &Incident) -> Vec<&str> {
    let all = incident.alerts.iter().map(|alert| &alert.labels);
    let health =
        all.filter(|labels| labels.get(NAME).is_some_and(|name| name == HEALTH_ALERT_NAME));
    health.filter_map(|labels| labels.get("resource_id")).map(String::as_str).collect()
}

/// An event that has no labels counts as one of the resource that has its id now.
fn is_in_scope(shards: &Shards, scope: &Scope, event: &Event) -> bool {
    if scope.is_all() {
        return true;
    }
    let row = shards.local_resource(&event.resource_id);
    match &event.description {
        Some(description) => description.labels_with(row.as_deref()).is_within(scope.selector()),
        None => row.is_some_and(|row| scope.selector().contains(&row.spec)),
    }
}

fn distinct(positions: impl Iterator<Item = usize>) -> Vec<usize> {
    let mut seen = HashSet::new();
    positions.filter(|at| seen.insert(*at)).collect()
}
