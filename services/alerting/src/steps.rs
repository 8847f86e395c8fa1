//! The decisions of the alerting leader as synchronous steps, without I/O or a clock of their own.
//!
//! The leader runs them on its replicas, and the paging simulation on a shard in memory.

mod downtime;

use std::{
    collections::BTreeSet,
    ops::Range,
    sync::{Arc, LazyLock},
};

use alerts::{Channel, Dispatcher, Notification, Now, Scope, Window};
use downtime::DowntimePass;
use model::{
    Metrics, NodeId, Outcome, Resource, ResourceId, ShardId, ShardTime, Term, WallTime,
    machine::{MACHINE_RULES, Machines},
};
use raft::Shards;

pub use crate::health::unconfirmed::Coverage;
use crate::{
    Settings, UPGRADED_RULES_VERSION,
    health::{
        HealthAlerts, ResourceView, prepare_for_receiver,
        unconfirmed::{CheckResult, ClusterAlerts, Obstacle, Situation, Unconfirmed},
    },
};

/// Read access to the replicated state that decisions depend on.
pub trait Replica {
    /// Returns the rules version that all nodes support.
    fn rules_version(&self) -> u32;
    /// Returns the number of shards.
    fn shard_count(&self) -> u32;
    /// Returns a resource.
    fn resource(&self, id: &ResourceId) -> Option<Arc<Resource>>;
    /// Returns the resources of a shard that are not HEALTHY.
    fn unhealthy(&self, shard: ShardId) -> Vec<Arc<Resource>>;
    /// Returns the latest long period without a quorum.
    fn own_outage(&self) -> Option<Range<ShardTime>> {
        None
    }
    /// Returns the time that has certainly been reached, if it is known.
    fn confirmed_now(&self) -> Option<WallTime>;
    /// Returns a time just after the cluster's last restore, if there was one.
    fn restored_at(&self) -> Option<WallTime> {
        None
    }
    /// Returns the machines to which the resources belong.
    fn machines(&self) -> Arc<Machines> {
        Arc::default()
    }
    /// Returns the teams.
    fn teams(&self) -> Arc<model::team::Teams> {
        Arc::default()
    }
    /// Returns the pauses and maintenance windows.
    fn windows(&self) -> Vec<Window> {
        Vec::new()
    }
    /// Returns a number that changes with [`Self::windows`]. Without one, each pass reads them again.
    fn windows_version(&self) -> Option<u64> {
        None
    }
}

impl Replica for Shards {
    fn rules_version(&self) -> u32 {
        Self::rules_version(self)
    }

    fn shard_count(&self) -> u32 {
        Self::shard_count(self)
    }

    fn resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.local_resource(id)
    }

    fn unhealthy(&self, shard: ShardId) -> Vec<Arc<Resource>> {
        self.local_unhealthy(shard)
    }

    fn own_outage(&self) -> Option<Range<ShardTime>> {
        self.meta_outage()
    }

    fn confirmed_now(&self) -> Option<WallTime> {
        Self::confirmed_now(self)
    }

    fn restored_at(&self) -> Option<WallTime> {
        // The first incarnation is 1. Each later one is the time of its restore, rounded down to seconds.
        let seconds = Some(self.cluster().incarnation).filter(|number| *number > 1)?;
        Some(WallTime(seconds.saturating_add(1).saturating_mul(1_000).cast_signed()))
    }

    fn machines(&self) -> Arc<Machines> {
        Self::machines(self)
    }

    fn teams(&self) -> Arc<model::team::Teams> {
        Self::teams(self)
    }

    fn windows(&self) -> Vec<Window> {
        let windows = self.local_maintenance().into_iter().map(|view| Window {
            scope: Scope::new(&view.within),
            maintenance: view.window,
            recurrence: view.recurrence,
        });
        windows.collect()
    }

    fn windows_version(&self) -> Option<u64> {
        Some(self.maintenance_version())
    }
}

/// Returns the machines whose views share their alerts and incidents. There are none while a node of version 0.4.0 may
/// become leader, which would page for each view.
#[must_use]
pub fn machines_of(replica: &dyn Replica) -> Arc<Machines> {
    // Callers detect a change of the machines by their address.
    static NONE: LazyLock<Arc<Machines>> = LazyLock::new(Arc::default);
    if replica.rules_version() >= MACHINE_RULES { replica.machines() } else { NONE.clone() }
}

/// Builds a new leader's dispatcher from the stored records. Also returns the keys of those that cannot be decoded.
///
/// `secret` is used for acknowledgement links unless one is already stored.
#[must_use]
pub fn take_over(
    replica: &dyn Replica,
    records: &[(String, Arc<[u8]>)],
    settings: &Settings,
    term: Term,
    secret: String,
    now: Now,
) -> (Dispatcher, Vec<String>) {
    let has_mixed_versions = replica.rules_version() < UPGRADED_RULES_VERSION;
    let (mut dispatcher, undecodable) =
        Dispatcher::load_for_cluster(records, &settings.dispatch, now, has_mixed_versions);
    dispatcher.take_over(term.0, secret, now);
    dispatcher.share_incidents_of(machines_of(replica));
    if let Some(at) = replica.restored_at() {
        dispatcher.resume_after_restore(at, now);
    }
    (dispatcher, undecodable)
}

/// Turns the health of resources into alerts. It caches its results, so new settings need a new one.
#[derive(Default)]
pub struct HealthPass {
    health: HealthAlerts,
    downtime: DowntimePass,
}

impl HealthPass {
    /// Raises and resolves the alerts of the shards in `caught_up`, and decides which notifications are due.
    pub fn run(
        &mut self,
        dispatcher: &mut Dispatcher,
        replica: &dyn Replica,
        caught_up: &BTreeSet<ShardId>,
        settings: &Settings,
        now: Now,
    ) {
        let resources = ResourceView {
            unhealthy: caught_up.iter().map(|shard| (*shard, replica.unhealthy(*shard))).collect(),
            is_complete: caught_up.len() == replica.shard_count() as usize,
            lookup: &|id| replica.resource(id),
            is_upgraded: replica.rules_version() >= UPGRADED_RULES_VERSION,
            own_outage: replica.own_outage(),
            machines: machines_of(replica),
        };
        dispatcher.set_mixed_versions(!resources.is_upgraded);
        dispatcher.follows_up = replica.rules_version() >= crate::FOLLOW_UP_RULES;
        dispatcher.mutes_for_all = replica.rules_version() < raft::CONFIG_RULES;
        self.health.omits_copies = replica.rules_version() < model::fault::FAULT_RULES;
        dispatcher.follow_machines(|| replica.machines());
        dispatcher.charge_to(replica.teams());
        self.health.raise(dispatcher, &resources, settings, now);
        self.downtime.run(dispatcher, replica, settings, now);
        dispatcher.confirm_time(replica.confirmed_now().unwrap_or_default());
        dispatcher.advance(&settings.dispatch, now);
    }

    /// True if a window has changed since the last pass. Nothing may be sent before the next one.
    #[must_use]
    pub fn has_outdated_windows(&self, replica: &dyn Replica) -> bool {
        self.downtime.has_outdated_windows(replica)
    }

    /// Like [`Self::run`] for all shards of a local copy. Its notifications count as sent, and nothing is stored.
    pub fn run_without_sending(
        &mut self,
        dispatcher: &mut Dispatcher,
        copy: &dyn Replica,
        settings: &Settings,
        now: Now,
    ) {
        let all: BTreeSet<_> = (0..copy.shard_count()).map(ShardId).collect();
        self.run(dispatcher, copy, &all, settings, now);
        // Which alert represents others depends on who has been notified.
        for due in dispatcher.due_notifications(&settings.dispatch, now) {
            dispatcher.record_outcome(&due.receipt.with_outcome(alerts::Outcome::Sent), now);
        }
        dispatcher.take_changes();
    }

    /// Returns the parents for which the last pass needs an extra check, which must begin after `now`. A caller that
    /// runs none leaves outages waiting for the scheduled checks of their parents.
    pub fn start_parent_checks(&mut self, now: WallTime) -> Vec<Arc<Resource>> {
        self.health.parent_checks.start(now)
    }

    /// Gives the next pass the result of such a check, or `None` if it could not run.
    pub fn record_parent_check(&mut self, parent: &Resource, result: Option<&(Outcome, Metrics)>) {
        self.health.parent_checks.record(parent, result);
    }
}

/// The state of a node that has lost its quorum and reaches no peer, or that has rejoined since.
pub struct LoneNode<'a> {
    /// The party that pages, for all resources.
    pub coverage: Coverage,
    /// The time since which it cannot commit.
    pub since: Option<WallTime>,
    /// Its local copy, or without one its replica.
    pub resources: &'a dyn Replica,
    /// The dispatcher of [`HealthPass::run_without_sending`].
    pub pipeline: &'a Dispatcher,
    /// The cluster's alerts.
    pub stored: &'a Dispatcher,
}

/// Derives the unconfirmed alerts of a [`LoneNode`]. Discarding the local copy needs a new one.
#[derive(Default)]
pub struct UnconfirmedPass(Unconfirmed);

impl UnconfirmedPass {
    /// Records a check of the node's own. `row` already has its result.
    pub fn observe(&mut self, row: &Resource, result: CheckResult) {
        self.0.observe(row, Some(result));
    }

    /// Raises and resolves the alerts in `sender`, the dispatcher from which the node sends.
    pub fn run(
        &mut self,
        sender: &mut Dispatcher,
        node: &LoneNode<'_>,
        settings: &Settings,
        now: Now,
    ) {
        let situation = Situation {
            node: NodeId(1),
            node_name: "n1",
            settings,
            obstacle: Obstacle::NoQuorum,
            since: node.since,
            coverage: &|_| node.coverage,
            lookup: &|id| node.resources.resource(id),
            pipeline: node.pipeline,
            cluster: ClusterAlerts::of(node.stored),
            peers: &[],
            now,
        };
        sender.follow_machines(|| node.resources.machines());
        sender.charge_to(node.resources.teams());
        self.0.raise(sender, &situation);
    }
}

/// Words a notification for its receiver, and returns the channel to send it through. `None` if that is no longer
/// configured.
pub fn prepare<'a>(
    notification: &mut Notification,
    replica: &dyn Replica,
    settings: &'a Settings,
) -> Option<&'a Channel> {
    let channel = &settings.integrations.get(&notification.receipt.channel)?.channel;
    for (_, alert) in &mut notification.alerts {
        prepare_for_receiver(alert, &channel.scope, &|id| replica.resource(id));
    }
    Some(channel)
}
