//! Decides which outages a node pages while it has no quorum.
//!
//! Invariant: these alerts carry the node's name in [`UNCONFIRMED_BY`], so they never share a key with the alerts of the
//! cluster or of another node. None is reported as recovered without a result that says so.

mod checks;
mod findings;
mod mass_failure;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{Alert, DesiredAlert, Dispatcher, Fingerprint, Level, Now, UNCONFIRMED_BY, labels};
pub use checks::CheckResult;
use checks::LocalCheck;
use findings::Finding;
pub(crate) use findings::Findings;
use model::{HealthStatus, Millis, NodeId, Resource, ResourceId, ShardId};
use raft::MaintenanceView;

use super::{
    ResourceView,
    causes::Causes,
    desired_alert, has_recovered, outage_level,
    representatives::{RecipientCache, Selection},
    text,
};
use crate::Settings;

const ORIGIN: &str = "unconfirmed";
/// Time for the other checks and the peers to report, before a failure is paged.
const SETTLE_TIME: Millis = Millis::from_secs(10);

/// The party that pages for a resource.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Coverage {
    Cluster,
    /// No new alert is raised, and open ones stay open.
    Undecided,
    Survivors,
}

/// The inputs of one pass.
pub(crate) struct Situation<'a> {
    pub(crate) node: NodeId,
    pub(crate) node_name: &'a str,
    pub(crate) settings: &'a Settings,
    /// True if the cluster covers every resource.
    pub(crate) is_stable: bool,
    pub(crate) coverage: &'a dyn Fn(&ResourceId) -> Coverage,
    /// The replica's resources that are not HEALTHY.
    pub(crate) unhealthy: Vec<Arc<Resource>>,
    pub(crate) lookup: &'a dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
    pub(crate) windows: &'a [MaintenanceView],
    /// The level at which the cluster has paged each open outage, by resource id.
    pub(crate) notified: &'a BTreeMap<String, Level>,
    pub(crate) peers: &'a [(NodeId, Findings)],
    pub(crate) now: Now,
}

/// This node's knowledge beyond its replica.
#[derive(Default)]
pub(crate) struct Unconfirmed {
    /// See [`Findings::led_shards`].
    pub(crate) led_shards: BTreeSet<ShardId>,
    checks: BTreeMap<ResourceId, LocalCheck>,
    /// The levels of the outages in the latest pass, whichever node pages them.
    outages: BTreeMap<ResourceId, Level>,
    firing: BTreeSet<ResourceId>,
    mass_failure: Option<Finding>,
}

impl Unconfirmed {
    pub(crate) fn reset(&mut self) {
        *self = Self { led_shards: std::mem::take(&mut self.led_shards), ..Self::default() };
    }

    pub(crate) fn raise(&mut self, dispatcher: &mut Dispatcher, situation: &Situation<'_>) {
        let rows = self.unhealthy(situation);
        let uncovered =
            rows.iter().filter(|row| (situation.coverage)(row.id()) != Coverage::Cluster);
        self.outages =
            uncovered.filter_map(|row| Some((row.id().clone(), outage_level(row)?))).collect();
        let summarized = self.raise_mass_failure(dispatcher, &rows, situation);
        let mut causes = Causes::of(rows.iter());
        let selection =
            Selection::new(dispatcher, situation.settings, situation.now).without_quorum();
        selection.apply(&mut causes, rows.iter(), &mut RecipientCache::default());
        let resources = ResourceView {
            unhealthy: Vec::new(),
            is_complete: false,
            lookup: situation.lookup,
            is_upgraded: true,
            recovered_at: None,
        };
        let mut wanted = BTreeSet::new();
        for row in rows.iter().filter(|row| self.pages(row, &summarized, situation)) {
            let effect = causes.take(row);
            let desired =
                desired_alert(row, &effect, &resources, situation.settings, situation.now);
            wanted.extend(dispatcher.raise_one(ORIGIN, situation.mark(desired), situation.now));
        }
        let others = dispatcher
            .entries_of(ORIGIN)
            .filter(|(id, alert)| alert.active.is_some() && !wanted.contains(id));
        for id in others.map(|(id, _)| id).collect::<Vec<_>>() {
            self.continue_or_resolve(dispatcher, id, situation);
        }
        let firing = dispatcher.alerts_of(ORIGIN).filter(|alert| alert.is_firing());
        self.firing = firing.filter_map(|alert| alert.label("resource_id").parse().ok()).collect();
    }

    fn pages(
        &self,
        row: &Resource,
        summarized: &BTreeSet<ResourceId>,
        situation: &Situation<'_>,
    ) -> bool {
        let id = row.id();
        let Some(level) = self.outages.get(id) else { return false };
        if self.firing.contains(id) {
            return !situation.is_refuted(id, *level);
        }
        let peers = situation.findings_about(id);
        self.is_new(id, *level, situation)
            && !summarized.contains(id)
            && self.finding(id).is_some_and(|own| own.prevails(situation.node, peers))
    }

    /// True for a failure that the cluster has not paged, and will not.
    fn is_new(&self, id: &ResourceId, level: Level, situation: &Situation<'_>) -> bool {
        let is_notified = situation.notified.get(id.as_str()).is_some_and(|paged| *paged >= level);
        let is_relapse = self.checks.get(id).is_some_and(|check| check.has_recovered);
        (situation.coverage)(id) == Coverage::Survivors && (is_relapse || !is_notified)
    }

    fn continue_or_resolve(
        &self,
        dispatcher: &mut Dispatcher,
        id: Fingerprint,
        situation: &Situation<'_>,
    ) {
        let Some(alert) = dispatcher.alert(id) else { return };
        let resource = alert.label("resource_id").parse().ok();
        let row = resource.and_then(|resource| self.row(&resource, situation));
        let is_removed = row.is_none();
        let mut annotations =
            match row.filter(|row| alert.is_firing() && !self.is_over(alert, row, situation)) {
                None => text::resolved_annotations(alert, is_removed, situation.now.wall),
                Some(row) if (situation.coverage)(row.id()) == Coverage::Cluster => {
                    let summary = format!(
                        "the alert for {} is withdrawn; the cluster pages if the outage continues",
                        crate::display::name(&row)
                    );
                    labels([("summary", summary)])
                }
                Some(row) => {
                    let is_muted = row.status() == HealthStatus::Maintenance;
                    return dispatcher.set_suppression(
                        id,
                        is_muted.then_some(alerts::Suppression::Maintenance),
                        false,
                    );
                }
            };
        situation.mark_summary(&mut annotations);
        dispatcher.resolve(id, annotations, is_removed, situation.now);
    }

    /// The replica's HEALTHY counts only if it is newer than the outage.
    fn is_over(&self, alert: &Alert, row: &Resource, situation: &Situation<'_>) -> bool {
        let passes = self.checks.get(row.id()).and_then(LocalCheck::level) == Some(Level::UNRANKED);
        passes
            || situation.is_refuted(row.id(), Level::WARNING)
            || has_recovered(row) && Some(row.state.health_since) > alert.outage_since
    }
}

impl Situation<'_> {
    fn mark(&self, mut desired: DesiredAlert) -> DesiredAlert {
        desired.labels.insert(UNCONFIRMED_BY.to_owned(), self.node_name.to_owned());
        desired.pending_for = desired.pending_for.max(SETTLE_TIME);
        self.mark_summary(&mut desired.annotations);
        desired
    }

    fn mark_summary(&self, annotations: &mut alerts::Labels) {
        if let Some(summary) = annotations.get_mut("summary") {
            *summary =
                format!("[unconfirmed, seen by {} without a quorum] {summary}", self.node_name);
        }
    }
}
