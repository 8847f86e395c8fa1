//! The node that monitors by itself without a quorum: the product's steps on a copy of the shard, and its own sender.

use std::sync::Arc;

use alerts::{Dispatcher, Now};
use model::{Outcome, Resource, ResourceId, ShardId, Term, WallTime, health::RULES};
use pager::{
    CheckResult,
    steps::{self, Coverage, HealthPass, LoneNode, Replica, UnconfirmedPass},
};
use raft::{Command, JobEvent, ReportBody, ShardCopy};

use super::{
    Shard,
    checks::{Checks, resource_id},
    leader::{Leader, MAX_ROUNDS, ROUND},
};
use crate::world::{Message, Name, Seconds, World};

/// The times of the product's `unstored/quorum.rs`: until a node pages, and until it trusts a quorum that has returned.
const PAGE_AFTER: Seconds = 20;
const STABLE_AFTER: Seconds = 15;

#[derive(Default)]
pub(super) struct Survivor {
    pipeline: Option<Pipeline>,
    unconfirmed: UnconfirmedPass,
    sender: Dispatcher,
    /// The reports of jobs that wait for the quorum.
    spool: Vec<Command>,
}

/// The state that is discarded after a rejoin.
struct Pipeline {
    copy: LocalCopy,
    dispatcher: Dispatcher,
    health: HealthPass,
    since: WallTime,
}

struct LocalCopy(ShardCopy);

impl Survivor {
    /// Starts the pipeline if necessary, and takes the reports of jobs that cannot be committed.
    pub(super) fn watch(
        &mut self,
        shard: &Shard,
        leader: &Leader,
        reports: Vec<(ResourceId, Outcome)>,
        now: Now,
    ) {
        let pipeline = self.pipeline.get_or_insert_with(|| Pipeline::start(shard, leader, now));
        for (job, outcome) in reports {
            let report = JobEvent::Finished(outcome.clone()).into_command(job.clone());
            pipeline.copy.0.apply(now.wall, report);
            let late = JobEvent::Late { at: now.wall, outcome: Some(outcome) };
            self.spool.push(late.into_command(job));
        }
    }

    pub(super) fn take_spool(&mut self) -> Vec<Command> {
        std::mem::take(&mut self.spool)
    }

    /// Checks, decides and sends. Returns the messages that arrive.
    pub(super) fn pass(
        &mut self,
        shard: &Shard,
        leader: &Leader,
        world: &World,
        now: Now,
    ) -> Vec<Message> {
        let coverage = coverage(world);
        if coverage == Coverage::Cluster && self.pipeline.take().is_some() {
            self.unconfirmed = UnconfirmedPass::default();
        }
        if self.is_idle() {
            return Vec::new();
        }
        let settings = &leader.receivers.settings;
        let records = leader.records();
        if let Some(Pipeline { copy, dispatcher, health, .. }) = &mut self.pipeline {
            shard.0.update_local_copy(&mut copy.0);
            copy.run_checks(&mut self.unconfirmed, world, now.wall);
            dispatcher.read_silences(&records);
            health.run_without_sending(dispatcher, &*copy, settings, now);
        }
        let empty = Dispatcher::default();
        let mut node = LoneNode {
            coverage,
            since: None,
            resources: shard,
            pipeline: &empty,
            stored: &leader.dispatcher,
        };
        if let Some(pipeline) = &self.pipeline {
            node.since = Some(pipeline.since);
            node.resources = &pipeline.copy;
            node.pipeline = &pipeline.dispatcher;
        }
        self.sender.read_silences(&records);
        self.unconfirmed.run(&mut self.sender, &node, settings, now);
        self.send(shard, leader, now)
    }

    pub(super) fn is_idle(&self) -> bool {
        self.pipeline.is_none()
            && self.sender.alerts().all(|(_, alert)| alert.active.is_none())
            && self.sender.groups().next().is_none()
    }

    fn send(&mut self, shard: &Shard, leader: &Leader, mut now: Now) -> Vec<Message> {
        let config = leader.receivers.settings.dispatch.for_unconfirmed();
        self.sender.advance(&config, now);
        let mut arrived = Vec::new();
        for _ in 0..MAX_ROUNDS {
            for mut notification in self.sender.due_notifications(&config, now) {
                arrived.push(leader.receivers.render(&mut notification, shard));
                let receipt = notification.receipt.with_outcome(alerts::Outcome::Sent);
                self.sender.record_outcome(&receipt, now);
            }
            now = now.after(ROUND);
        }
        arrived
    }
}

fn coverage(world: &World) -> Coverage {
    match (world.quorum.lost_for, world.rejoined_for()) {
        (Some(time), _) if time >= PAGE_AFTER => Coverage::Survivors,
        (Some(_), _) => Coverage::Undecided,
        (None, Some(time)) if time < STABLE_AFTER => Coverage::Undecided,
        (None, _) => Coverage::Cluster,
    }
}

impl Pipeline {
    fn start(shard: &Shard, leader: &Leader, now: Now) -> Self {
        let settings = &leader.receivers.settings;
        let (dispatcher, _) =
            steps::take_over(shard, &leader.records(), settings, Term(0), String::new(), now);
        Self {
            copy: LocalCopy(shard.0.local_copy()),
            dispatcher,
            health: HealthPass::default(),
            since: shard.now().wall,
        }
    }
}

impl LocalCopy {
    fn run_checks(&mut self, unconfirmed: &mut UnconfirmedPass, world: &World, now: WallTime) {
        self.0.apply(now, Command::Tick);
        for id in world.targets.keys().filter(|id| id.0 != Name::Job) {
            let Some(checked) = self.0.resource(&resource_id(*id)) else { continue };
            let body = Checks::default().run(*id, world, now);
            self.0.observe(now, &checked, &body);
            if let ReportBody::Result { outcome, .. } = body
                && let Some(row) = self.0.resource(checked.id())
            {
                // Only peers and a mass failure would ask whether it was reached.
                unconfirmed.observe(&row, CheckResult { outcome, is_unreachable: false });
            }
        }
    }
}

impl Replica for LocalCopy {
    fn rules_version(&self) -> u32 {
        RULES
    }

    fn shard_count(&self) -> u32 {
        1
    }

    fn resource(&self, id: &ResourceId) -> Option<Arc<Resource>> {
        self.0.resource(id)
    }

    fn unhealthy(&self, _: ShardId) -> Vec<Arc<Resource>> {
        self.0.unhealthy()
    }

    fn confirmed_now(&self) -> Option<WallTime> {
        None
    }
}
