//! Decides which alerts of its own pipeline a node sends while it cannot commit.
//!
//! Invariant: these alerts carry the node's name in [`UNCONFIRMED_BY`], so they never share a key with the alerts of the
//! cluster or of another node. None is reported as recovered without a result that says so.

mod findings;
mod handover;
mod mass_failure;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use alerts::{
    Alert, DesiredAlert, Dispatcher, Episode, Fingerprint, Level, Muter, Now, Suppression,
    UNCONFIRMED_BY, labels,
};
pub use findings::CheckResult;
pub(crate) use findings::Findings;
use findings::{Finding, LatestCheck};
pub(crate) use handover::ClusterAlerts;
use model::{HealthStatus, Millis, NodeId, Resource, ResourceId, ShardId, ShardTime, WallTime};

use super::{has_recovered, text};
use crate::Settings;

const ORIGIN: &str = "unconfirmed";
/// Time for the other checks and the peers to report, before a failure is paged.
const SETTLE_TIME: Millis = Millis::from_secs(10);

/// The party that pages for a resource, or for the rules.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Coverage {
    /// The node can commit, so the cluster pages.
    Cluster,
    /// Nothing new is sent, and open alerts stay open.
    Undecided,
    /// The nodes that cannot commit page.
    Survivors,
}

/// The reason that a node cannot commit.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Obstacle {
    NoQuorum,
    FullDisk,
}

/// The inputs of one pass.
pub(crate) struct Situation<'a> {
    pub(crate) node: NodeId,
    pub(crate) node_name: &'a str,
    pub(crate) settings: &'a Settings,
    pub(crate) obstacle: Obstacle,
    /// The time since which this node cannot commit. `None` if the cluster covers everything.
    pub(crate) since: Option<WallTime>,
    /// Takes `None` for the rules.
    pub(crate) coverage: &'a dyn Fn(Option<&ResourceId>) -> Coverage,
    /// Returns a resource from the local copy.
    pub(crate) lookup: &'a dyn Fn(&ResourceId) -> Option<Arc<Resource>>,
    /// The dispatcher of this node's pipeline.
    pub(crate) pipeline: &'a Dispatcher,
    pub(crate) cluster: ClusterAlerts<'a>,
    pub(crate) peers: &'a [(NodeId, Findings)],
    pub(crate) now: Now,
}

/// An alert of the pipeline that fires, and is not the cluster's to send.
struct Candidate<'a> {
    identity: Fingerprint,
    alert: &'a Alert,
    /// `None` for the alert of a rule.
    resource: Option<ResourceId>,
    is_muted: bool,
}

/// This node's knowledge beyond its local copy.
#[derive(Default)]
pub(crate) struct Unconfirmed {
    /// See [`Findings::led_shards`].
    pub(crate) led_shards: BTreeSet<ShardId>,
    checks: BTreeMap<ResourceId, LatestCheck>,
    /// The levels of the outages in the latest pass, whichever node pages them.
    outages: BTreeMap<ResourceId, Level>,
    /// The outages that the cluster has paged, and that have not changed since.
    paged_outages: BTreeSet<ResourceId>,
    /// The alerts of rules that this node would page.
    rule_alerts: BTreeMap<Fingerprint, Finding>,
    firing: BTreeSet<ResourceId>,
    /// The views that this node leaves to another view of their machine, which passes on a peer.
    left_to_peers: BTreeSet<ResourceId>,
    /// The state of each alert of the pipeline when the cluster, or this node, last paged it.
    paged_by_cluster: BTreeMap<Fingerprint, Episode>,
    paged_here: BTreeMap<Fingerprint, Episode>,
    /// The time until which each open page waits for the cluster, by [`Alert::source_identity`].
    handover_deadlines: BTreeMap<Fingerprint, ShardTime>,
    mass_failure: Option<Finding>,
}

impl Unconfirmed {
    pub(crate) fn reset(&mut self) {
        *self = Self { led_shards: std::mem::take(&mut self.led_shards), ..Self::default() };
    }

    pub(crate) fn raise(&mut self, dispatcher: &mut Dispatcher, situation: &Situation<'_>) {
        let sent: BTreeSet<_> = dispatcher.delivered().into_keys().collect();
        self.left_to_peers = situation.views_with_refuted_lead();
        let candidates = self.candidates(situation);
        let summarized = self.raise_mass_failure(dispatcher, &sent, situation);
        self.rule_alerts.clear();
        let mut wanted = BTreeSet::new();
        for candidate in &candidates {
            let open = dispatcher.firing_about(candidate.identity).map(|(id, _)| id);
            if self.pages(candidate, open.is_some(), &summarized, situation) {
                let sent = open.filter(|id| sent.contains(id));
                wanted.extend(self.raise_one(dispatcher, candidate, sent, situation));
            }
        }
        let sources: BTreeMap<_, _> =
            situation.pipeline.alerts().map(|(_, alert)| (alert.identity(), alert)).collect();
        let others = dispatcher
            .entries_of(ORIGIN)
            .filter(|(id, alert)| alert.active.is_some() && !wanted.contains(id));
        for id in others.map(|(id, _)| id).collect::<Vec<_>>() {
            self.continue_or_resolve(dispatcher, id, sent.contains(&id), &sources, situation);
        }
        self.paged_by_cluster.retain(|identity, _| sources.contains_key(identity));
        self.paged_here.retain(|identity, _| sources.contains_key(identity));
        self.handover_deadlines.retain(|identity, _| dispatcher.firing_about(*identity).is_some());
        let firing = dispatcher.alerts_of(ORIGIN).filter(|alert| alert.is_firing());
        self.firing = firing.filter_map(resource_of).collect();
    }

    /// Also updates `outages` and `paged_outages`.
    fn candidates<'a>(&mut self, situation: &Situation<'a>) -> Vec<Candidate<'a>> {
        let pipeline = situation.pipeline;
        let muter = Muter::new(pipeline, &situation.settings.dispatch, situation.now.wall);
        self.outages.clear();
        self.paged_outages.clear();
        let mut all = Vec::new();
        for (id, alert) in pipeline.alerts().filter(|(_, alert)| alert.is_firing()) {
            let (identity, resource) = (alert.identity(), resource_of(alert));
            let is_paged = self.is_paged_by_cluster(alert, situation);
            let is_judged = match &resource {
                Some(id) => !situation.is_overdue(id) || self.firing.contains(id),
                None => alert.origin.starts_with("rule/"),
            };
            if !is_judged || (situation.coverage)(resource.as_ref()) == Coverage::Cluster {
                continue;
            }
            if let Some(resource) = resource.as_ref().filter(|_| !alert.is_lesser()) {
                self.outages.insert(resource.clone(), alert.level);
                self.paged_outages.extend(is_paged.then(|| resource.clone()));
            }
            if !is_paged {
                all.push(Candidate {
                    identity,
                    alert,
                    resource,
                    is_muted: muter.decide(Some(id), alert, None).withholds(),
                });
            }
        }
        all
    }

    /// A relapse or a new fault is not what the cluster has paged.
    fn is_paged_by_cluster(&mut self, alert: &Alert, situation: &Situation<'_>) -> bool {
        let identity = alert.identity();
        if situation.cluster.has_paged(identity, alert.level) || alert.taken_by.is_some() {
            self.paged_by_cluster.entry(identity).or_insert(alert.episode());
        }
        self.paged_by_cluster.get(&identity) == Some(&alert.episode())
    }

    fn pages(
        &mut self,
        candidate: &Candidate<'_>,
        is_firing: bool,
        summarized: &BTreeSet<ResourceId>,
        situation: &Situation<'_>,
    ) -> bool {
        let Candidate { identity, alert, resource, is_muted } = candidate;
        if *is_muted && !is_firing {
            return false;
        }
        let Some(id) = resource else {
            let own =
                Finding { level: alert.level, is_checked: true, is_unreachable: false, is_firing };
            self.rule_alerts.insert(*identity, own);
            return is_firing
                || own.prevails(situation.node, situation.findings_of_rule(*identity));
        };
        if self.firing.contains(id) {
            return !situation.is_refuted(id, alert.level);
        }
        let peers = situation.findings_about(id);
        !summarized.contains(id)
            && self.finding(id).is_some_and(|own| own.prevails(situation.node, peers))
    }

    /// `sent` is the id of the unconfirmed alert, if a receiver has it already.
    fn raise_one(
        &mut self,
        dispatcher: &mut Dispatcher,
        candidate: &Candidate<'_>,
        sent: Option<Fingerprint>,
        situation: &Situation<'_>,
    ) -> Option<Fingerprint> {
        let is_held = (situation.coverage)(candidate.resource.as_ref()) != Coverage::Survivors;
        if is_held && sent.is_some() {
            return sent;
        }
        let mut desired = DesiredAlert {
            annotations: with_summary(candidate.alert),
            ..candidate.alert.to_unconfirmed()
        };
        desired = situation.mark(desired, is_held);
        if candidate.is_muted {
            desired.suppression = Some(Suppression::Other("it is muted".to_owned()));
        }
        let id = dispatcher.raise_one(ORIGIN, desired, situation.now)?;
        let episode = candidate.alert.episode();
        let previous = self.paged_here.insert(candidate.identity, episode);
        if sent.is_some() && previous.is_some_and(|previous| previous != episode) {
            dispatcher.notify_again(id);
        }
        Some(id)
    }

    fn continue_or_resolve(
        &mut self,
        dispatcher: &mut Dispatcher,
        id: Fingerprint,
        is_sent: bool,
        sources: &BTreeMap<Fingerprint, &Alert>,
        situation: &Situation<'_>,
    ) {
        let Some(alert) = dispatcher.alert(id) else { return };
        let resource = resource_of(alert);
        let row = resource.as_ref().and_then(situation.lookup);
        let is_removed = resource.is_some() && row.is_none();
        let source = alert.source_identity().and_then(|identity| sources.get(&identity));
        let ended = source.filter(|source| {
            source.ended.zip(alert.active).is_some_and(|(ended, active)| ended.wall >= active.wall)
        });
        let (mut annotations, is_removed) = if let Some(source) = ended {
            (with_summary(source), source.is_removed)
        } else if !alert.is_firing()
            || is_removed
            || row.as_ref().is_some_and(|row| self.is_over(alert, row, situation))
        {
            (
                text::resolved_annotations(alert, row.as_deref(), is_removed, situation.now.wall),
                is_removed,
            )
        } else if (situation.coverage)(resource.as_ref()) == Coverage::Cluster {
            if is_sent && self.awaits_cluster(alert, row.as_deref(), situation) {
                // Muted, because it cannot be acknowledged, and so must neither repeat nor escalate.
                let reason = Suppression::Other("the cluster is taking it over".to_owned());
                dispatcher.set_suppression(id, Some(reason), false);
                return;
            }
            let name = row.map_or_else(
                || alert.label(alerts::NAME).to_owned(),
                |row| crate::display::name(&row),
            );
            let has_paged = |identity| situation.cluster.has_paged(identity, alert.level);
            let reason = if alert.source_identity().is_some_and(has_paged) {
                "the outage continues, and the cluster has paged for it"
            } else {
                "the cluster pages if the outage continues"
            };
            let summary = format!("the alert for {name} is withdrawn; {reason}");
            (labels([("summary", summary)]), false)
        } else {
            // The cluster or a peer has paged it meanwhile, or this node has restarted and has no result yet.
            return;
        };
        situation.mark_summary(&mut annotations);
        dispatcher.resolve(id, annotations, is_removed, situation.now);
    }

    /// Covers the endings that the pipeline cannot report: a peer's check passes, or this node has restarted. The
    /// replica's HEALTHY counts only if it is newer than the outage.
    fn is_over(&self, alert: &Alert, row: &Resource, situation: &Situation<'_>) -> bool {
        let passes = self.checks.get(row.id()).and_then(LatestCheck::level)
            == Some(Level::UNRANKED)
            && row.pending().is_empty();
        let is_newer =
            handover::has_passed(row, alert) && Some(row.state.health_since) > alert.outage_since;
        situation.is_refuted(row.id(), Level::WARNING) || has_recovered(row) && (passes || is_newer)
    }
}

/// The summary carries the mark, and a rule need not have one.
fn with_summary(alert: &Alert) -> alerts::Labels {
    let mut annotations = alert.annotations.clone();
    annotations.entry("summary".to_owned()).or_insert_with(|| alert.summary().to_owned());
    annotations
}

/// Returns the resource of an outage.
fn resource_of(alert: &Alert) -> Option<ResourceId> {
    alert.is_outage().then(|| alert.label("resource_id").parse().ok()).flatten()
}

impl Situation<'_> {
    /// Another node may be receiving the reports of a job that seems silent here.
    fn is_overdue(&self, id: &ResourceId) -> bool {
        (self.lookup)(id).is_some_and(|row| {
            row.status() == HealthStatus::Unknown && row.spec.check.ttl().is_some()
        })
    }

    /// An alert that `is_held` is not sent, but its time to settle runs.
    fn mark(&self, mut desired: DesiredAlert, is_held: bool) -> DesiredAlert {
        desired.labels.insert(UNCONFIRMED_BY.to_owned(), self.node_name.to_owned());
        desired.pending_for = desired.pending_for.max(SETTLE_TIME);
        desired.suppression =
            is_held.then(|| Suppression::Other("the cluster may be able to page".to_owned()));
        if let Some(summary) = desired.annotations.get_mut("summary")
            && let Some(since) = self.since.filter(|_| self.obstacle == Obstacle::NoQuorum)
        {
            let since = since.readable();
            *summary = format!("{summary} (cut off since {since}; it knows of no newer mute)");
        }
        self.mark_summary(&mut desired.annotations);
        desired
    }

    fn mark_summary(&self, annotations: &mut alerts::Labels) {
        let obstacle = match self.obstacle {
            Obstacle::NoQuorum => "without a quorum",
            Obstacle::FullDisk => "with a full disk",
        };
        if let Some(summary) = annotations.get_mut("summary") {
            *summary = format!("[unconfirmed, seen by {} {obstacle}] {summary}", self.node_name);
        }
    }
}
