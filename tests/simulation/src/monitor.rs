//! The product: a shard and an alerting leader, driven through their synchronous steps.

mod changes;
mod checks;
mod leader;
pub(crate) mod machines;
mod receivers;
pub(crate) mod shifts;
mod survivor;

use std::{collections::BTreeMap, sync::Arc};

use alerts::{Now, Window};
use model::{
    Millis, Outcome, Owner, Resource, ResourceId, ResourceSpec, ShardId, WallTime,
    fault::FAULT_RULES, health::RULES, machine::Machines, maintenance::Maintenance,
};
use pager::steps::Replica;
use raft::{
    Command, Dismissal, JobEvent, MemoryShard, Precondition, Registration, Removal, Reply, Report,
    ReportBody,
};

use crate::{
    operation::{Event, Operation},
    world::{Id, Message, Name, Part, Seconds, TICK, World},
};
use changes::Backup;
use checks::{Checks, resource_id};
use leader::Leader;
use survivor::Survivor;

const IN_MEMORY: &str = "the shard reads only what it has written";
/// Longer than any mute, and than a fault stays open without a measurement.
const A_DAY: Millis = Millis::from_secs(25 * 3_600);

pub(crate) struct Monitor {
    shard: Shard,
    checks: BTreeMap<Id, Checks>,
    leader: Leader,
    windows: u64,
    survivor: Survivor,
    /// The time for which the shard and the leader have been standing still without a quorum.
    downtime: Millis,
    backup: Option<Backup>,
}

struct Shard(MemoryShard, Shared);

/// What a node knows beyond one shard. Empty except in the histories of [`machines`].
#[derive(Default)]
struct Shared {
    machines: Arc<Machines>,
    windows: Vec<Window>,
}

impl Monitor {
    pub(crate) fn start(world: &World) -> Self {
        let rules = if world.is_upgraded() { RULES } else { FAULT_RULES - 1 };
        let shard = Shard::bootstrap(rules);
        let leader = Leader::start(&shard, world.routes);
        let mut monitor = Self {
            shard,
            checks: BTreeMap::new(),
            leader,
            windows: 0,
            survivor: Survivor::default(),
            downtime: Millis(0),
            backup: None,
        };
        for id in world.targets.keys() {
            monitor.declare(*id, world);
        }
        monitor
    }

    /// Passes on the operations that people perform. `world` already shows the effect. Returns false if the monitor
    /// rejects the operation.
    pub(crate) fn request(&mut self, operation: Operation, world: &World) -> bool {
        match operation {
            Operation::On(id, event) => return self.request_for(id, event, world),
            Operation::Reload(routes) => self.leader.reload(&self.shard, routes),
            Operation::Restart => self.restart(Millis(0)),
            Operation::DayPasses => self.restart(A_DAY),
            Operation::Upgrade => drop(self.shard.apply(Command::RaiseRules(RULES))),
            Operation::Rejoin => self.rejoin(),
            Operation::Configure(..) => self.roll_out(world, None),
            Operation::RollBack(steps) => self.roll_out(world, Some(steps)),
            Operation::BackUp => self.back_up(),
            Operation::Restore => self.restore(world),
            Operation::Wait(_)
            | Operation::LoseQuorum
            | Operation::Node(..)
            | Operation::ReceiversFail(..)
            | Operation::Crash => {}
        }
        true
    }

    fn request_for(&mut self, id: Id, event: Event, world: &World) -> bool {
        match event {
            Event::Acknowledge => return self.leader.acknowledge(&self.shard, &resource_id(id)),
            Event::Dismiss(part) => return self.dismiss(id, part),
            Event::Declare | Event::HandOver(_) | Event::DependOn(_) => self.declare(id, world),
            Event::Remove => self.remove(id),
            Event::Silence(seconds) => self.leader.silence(&self.shard, &resource_id(id), seconds),
            Event::Maintenance(seconds) => self.start_maintenance(id, seconds),
            Event::Fault(..)
            | Event::Outage(_)
            | Event::Recovery(_)
            | Event::Vanish(_)
            | Event::Return(_)
            | Event::Blind
            | Event::Sighted => {}
        }
        true
    }

    /// Checks every resource once, and returns the messages that arrive.
    pub(crate) fn tick(&mut self, world: &mut World) -> Vec<Message> {
        let mut messages = Vec::new();
        if world.has_quorum() {
            messages.extend(self.tick_cluster(world));
        } else {
            self.downtime = Millis(self.downtime.0 + Millis::from_secs(TICK).0);
            let runs = self.reports_of_jobs(world);
            let now = self.shard.now().after(self.downtime);
            self.survivor.watch(&self.shard, &self.leader, runs, now);
        }
        let now = self.shard.now().after(self.downtime);
        messages.extend(self.survivor.pass(&self.shard, &self.leader, world, now));
        messages
    }

    fn tick_cluster(&mut self, world: &mut World) -> Vec<Message> {
        self.shard.0.advance(Millis::from_secs(TICK)).expect(IN_MEMORY);
        let now = self.shard.now();
        for (job, outcome) in self.reports_of_jobs(world) {
            self.shard.apply(JobEvent::Finished(outcome).into_command(job));
        }
        let mut reports = Vec::new();
        for id in world.targets.keys().filter(|id| id.0 != Name::Job) {
            let run = || self.checks.entry(*id).or_default().run(*id, world, now.wall);
            reports.extend(self.shard.report(&resource_id(*id), run));
        }
        self.shard.apply(Command::Observe(reports));
        self.shard.0.follow_parents().expect(IN_MEMORY);
        self.leader.pass(&self.shard, world)
    }

    /// Returns true if every resource is healthy, and no receiver is owed a notification.
    pub(crate) fn is_idle(&self) -> bool {
        self.shard.0.unhealthy().is_empty() && self.leader.is_idle() && self.survivor.is_idle()
    }

    fn reports_of_jobs(&mut self, world: &World) -> Vec<(ResourceId, Outcome)> {
        let mut reports = Vec::new();
        for (id, job) in world.targets.iter().filter(|(id, _)| id.0 == Name::Job) {
            let outcome = self.checks.entry(*id).or_default().report(job);
            reports.extend(outcome.map(|outcome| (resource_id(*id), outcome)));
        }
        reports
    }

    fn rejoin(&mut self) {
        self.restart(self.downtime);
        self.downtime = Millis(0);
        for report in self.survivor.take_spool() {
            self.shard.apply(report);
        }
    }

    fn declare(&mut self, id: Id, world: &World) {
        self.shard.register(checks::spec(id, &world.targets[&id]));
    }

    fn remove(&mut self, id: Id) {
        let removal =
            Removal { id: resource_id(id), owner: Owner::Api, precondition: Precondition::None };
        let reply = self.shard.apply(Command::Remove(removal));
        assert!(matches!(reply, Reply::Removed { .. }), "{reply:?}");
    }

    fn dismiss(&mut self, id: Id, part: Part) -> bool {
        let resource = resource_id(id);
        let faults = self.shard.resource(&resource).map(|row| row.faults()).unwrap_or_default();
        let Some(fault) = faults.into_iter().find(|fault| fault.text.contains(part.name())) else {
            return false;
        };
        let dismissal = Dismissal { resource, code: fault.code, subject: fault.subject };
        let reply = self.shard.apply(Command::DismissFault(Box::new(dismissal)));
        assert_eq!(reply, Reply::Done, "the fault of a vanished part can be dismissed");
        true
    }

    fn start_maintenance(&mut self, id: Id, seconds: Seconds) {
        let now = self.shard.now().wall;
        let name = resource_id(id).to_string();
        let window = Maintenance {
            name: name.clone(),
            selector: None,
            resource_ids: [resource_id(id)].into(),
            starts_at: now,
            ends_at: now.plus(Millis::from_secs(seconds)),
            reason: String::new(),
            reach: Default::default(),
        };
        self.windows += 1;
        let version = self.windows;
        self.shard.apply(Command::AdoptMaintenance { name, version, window: Some(window) });
    }

    fn restart(&mut self, downtime: Millis) {
        self.shard.0.restart(downtime).expect(IN_MEMORY);
        self.checks.values_mut().for_each(Checks::forget_attempts);
        self.leader.restart(&self.shard, self.shard.now());
    }
}

impl Shard {
    fn bootstrap(rules: u32) -> Self {
        let wall = WallTime::parse_rfc3339("2027-01-04T08:00:00Z").expect("it is a time");
        Self(MemoryShard::bootstrap(rules, wall).expect(IN_MEMORY), Shared::default())
    }

    fn register(&mut self, spec: ResourceSpec) {
        let registration =
            Registration { spec, owner: Owner::Api, precondition: Precondition::None };
        let reply = self.apply(Command::Register(Box::new(registration)));
        assert!(matches!(reply, Reply::Declared { .. }), "{reply:?}");
    }

    /// Runs the check of a resource that has a slot now.
    fn report(&self, id: &ResourceId, run: impl FnOnce() -> ReportBody) -> Option<Report> {
        let row = self.0.resource(id)?;
        let epoch = row.state.ledger.epoch();
        let slot = epoch.current(self.0.time())?;
        Some(Report {
            resource: row.id().clone(),
            incarnation: row.identity.incarnation,
            generation: row.identity.generation.0,
            term: self.0.term().0,
            epoch: epoch.number,
            slot,
            body: run(),
        })
    }

    fn apply(&mut self, command: Command) -> Reply {
        self.0.apply(command).expect(IN_MEMORY)
    }

    fn now(&self) -> Now {
        Now { time: self.0.time(), wall: self.0.wall() }
    }
}

impl Replica for Shard {
    fn rules_version(&self) -> u32 {
        self.0.rules_version()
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
        Some(self.0.wall())
    }

    fn teams(&self) -> Arc<model::team::Teams> {
        receivers::teams()
    }

    fn restored_at(&self) -> Option<WallTime> {
        self.0.restored_at()
    }

    fn machines(&self) -> Arc<Machines> {
        Arc::clone(&self.1.machines)
    }

    fn windows(&self) -> Vec<Window> {
        self.1.windows.clone()
    }
}
