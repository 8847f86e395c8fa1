//! The truth: what is broken, what people have asked for, and the messages that arrive.
//!
//! Invariant: nothing here uses the product's types, so the judge can read all of it.

mod changes;
pub(crate) mod machines;
mod routes;
pub(crate) mod shifts;

use std::collections::BTreeMap;

pub(crate) use changes::{Configuration, Edit, Layer, Plan};
pub(crate) use routes::{Inbox, Inhibition, Paging, Routes};

/// Time for which the monitor has been running with a quorum, unless it is that of [`World::clock`]. A restore sets
/// it back to that of the backup.
pub(crate) type Seconds = u64;

/// The interval of every check, and the resolution of the clock.
pub(crate) const TICK: Seconds = 10;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Team {
    Shop,
    Bank,
    /// Its alerts are routed to no one on purpose.
    Lab,
}

/// Every team uses the same names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Name {
    /// A machine, which checks itself.
    Db,
    /// A service, which the nodes probe.
    Api,
    /// Another service.
    Web,
    /// A job, which reports only when its result changes.
    Job,
}

/// A resource, and the team that created it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Id(pub(crate) Name, pub(crate) Team);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Severity {
    Warning,
    Critical,
}

/// Something that can break on its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    /// The response of a service, or the result of a job.
    Response,
    Raid,
    Unit,
    VarMount,
    /// It has a threshold of its own, and may vanish.
    DataMount,
    /// It comes and goes by nature.
    PodMount,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Presence {
    #[default]
    Present,
    /// It cannot be measured, and no one knows why.
    Vanished,
    /// It is gone for good: by nature, by a person's word, or for a day.
    Gone,
}

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Condition {
    pub(crate) fault: Option<Severity>,
    pub(crate) presence: Presence,
}

/// The way in which a service fails while its fault is critical.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Symptom {
    #[default]
    Refused,
    TimedOut,
    ServerError,
    /// It resets two of three connections from every node.
    Intermittent,
}

#[derive(Debug, Clone)]
pub(crate) struct Target {
    pub(crate) owner: Team,
    pub(crate) is_declared: bool,
    /// True while no node can run its check.
    pub(crate) is_blind: bool,
    /// True from a skipped day until its next check.
    pub(crate) is_overdue: bool,
    pub(crate) parent: Option<Id>,
    pub(crate) parts: BTreeMap<Part, Condition>,
    pub(crate) symptom: Symptom,
    pub(crate) silenced_until: Seconds,
    pub(crate) maintenance_until: Seconds,
    pub(crate) acknowledged_at: Option<Seconds>,
}

/// The state of one probing node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NodeState {
    Working,
    /// Its own network stack reports that there is no route.
    NoRoute,
    /// Its packets are dropped on the way, which looks like a target that is down.
    CutOff,
    /// It stands still during each check.
    Pausing,
}

/// The way in which a team's receivers fail.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Loss {
    Refused,
    RequestLost,
    ResponseLost,
}

/// The cluster stands still without a quorum, and one node monitors by itself.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Quorum {
    /// The duration of the present loss, if there is one.
    pub(crate) lost_for: Option<Seconds>,
    /// The duration of all losses and of all that restores have discarded, which `now` does not count.
    lost_in_total: Seconds,
    pub(crate) regained_at: Option<Seconds>,
}

#[derive(Debug, Clone)]
pub(crate) struct World {
    pub(crate) now: Seconds,
    /// The days that were skipped, which `now` does not count.
    pub(crate) days: u32,
    pub(crate) day_skipped_at: Option<Seconds>,
    pub(crate) targets: BTreeMap<Id, Target>,
    /// The first node leads the shard. At most one node is faulty.
    pub(crate) nodes: [NodeState; 3],
    pub(crate) routes: Routes,
    /// The failure of each team's receivers, and its end.
    pub(crate) losses: BTreeMap<Team, (Loss, Seconds)>,
    /// `None` while a node of version 0.4.0 is in the cluster.
    pub(crate) upgraded_at: Option<Seconds>,
    /// True if the alerting leader will crash after its next message, before it has stored the outcome.
    pub(crate) is_crash_due: bool,
    pub(crate) crashed_at: Seconds,
    pub(crate) quorum: Quorum,
    pub(crate) configuration: Configuration,
    /// The world at the time of a backup that has not been restored yet.
    pub(crate) backup: Option<Box<Self>>,
}

/// A message as its receiver sees it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Message {
    pub(crate) inbox: Inbox,
    /// The deduplication key.
    pub(crate) key: String,
    /// The key that a webhook sees, which several deduplication keys may share.
    pub(crate) group_key: String,
    pub(crate) lines: Vec<Line>,
    /// False if it says that everything under its key is over.
    pub(crate) is_open: bool,
    /// False if its sender never learned that it arrived.
    pub(crate) is_confirmed: bool,
    /// True if all of its alerts have the label `unconfirmed_by`.
    pub(crate) is_from_survivor: bool,
}

/// One alert of a message.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Line {
    pub(crate) about: Id,
    /// `None` if it says that the resource cannot be checked.
    pub(crate) severity: Option<Severity>,
    pub(crate) is_firing: bool,
    pub(crate) summary: String,
}

impl Team {
    pub(crate) const ALL: [Self; 3] = [Self::Shop, Self::Bank, Self::Lab];

    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Shop => "shop",
            Self::Bank => "bank",
            Self::Lab => "lab",
        }
    }
}

impl Name {
    pub(crate) const ALL: [Self; 4] = [Self::Db, Self::Api, Self::Web, Self::Job];

    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Db => "db",
            Self::Api => "api",
            Self::Web => "web",
            Self::Job => "job",
        }
    }

    pub(crate) fn parts(self) -> &'static [Part] {
        match self {
            Self::Db => &[Part::Raid, Part::Unit, Part::VarMount, Part::DataMount, Part::PodMount],
            Self::Api | Self::Web | Self::Job => &[Part::Response],
        }
    }
}

impl Part {
    /// Returns the word by which a reader recognizes it. A service has no parts to tell apart.
    pub(crate) fn name(self) -> &'static str {
        match self {
            Self::Response => "",
            Self::Raid => "md0",
            Self::Unit => "cron.service",
            Self::VarMount => "/var",
            Self::DataMount => "/data",
            Self::PodMount => "/pods/7f3a",
        }
    }
}

impl Target {
    pub(crate) fn healthy(Id(name, owner): Id) -> Self {
        Self {
            owner,
            is_declared: true,
            is_blind: false,
            is_overdue: false,
            parent: None,
            parts: name.parts().iter().map(|part| (*part, Condition::default())).collect(),
            symptom: Symptom::default(),
            silenced_until: 0,
            maintenance_until: 0,
            acknowledged_at: None,
        }
    }

    pub(crate) fn is_watched(&self) -> bool {
        self.is_declared && !self.is_blind
    }

    pub(crate) fn muted_until(&self) -> Seconds {
        self.silenced_until.max(self.maintenance_until)
    }

    pub(crate) fn is_intermittent(&self) -> bool {
        let response = self.parts.get(&Part::Response).and_then(|response| response.fault);
        response == Some(Severity::Critical) && self.symptom == Symptom::Intermittent
    }

    pub(crate) fn part_mut(&mut self, part: Part) -> &mut Condition {
        self.parts.get_mut(&part).expect("operations name only the parts of their resource")
    }
}

impl World {
    pub(crate) fn new(ids: impl Iterator<Item = Id>, routes: Routes, is_upgraded: bool) -> Self {
        Self {
            now: 0,
            days: 0,
            day_skipped_at: None,
            targets: ids.map(|id| (id, Target::healthy(id))).collect(),
            nodes: [NodeState::Working; 3],
            routes,
            losses: BTreeMap::new(),
            upgraded_at: is_upgraded.then_some(0),
            is_crash_due: false,
            crashed_at: 0,
            quorum: Quorum::default(),
            configuration: Configuration::new(routes),
            backup: None,
        }
    }

    /// Lets one tick pass.
    pub(crate) fn advance(&mut self) {
        let Some(lost_for) = &mut self.quorum.lost_for else {
            self.now += TICK;
            for target in self.targets.values_mut() {
                target.is_overdue &= !target.is_watched() || self.now <= target.maintenance_until;
            }
            return;
        };
        *lost_for += TICK;
        self.quorum.lost_in_total += TICK;
        // A mute runs out although `now` stands still.
        for target in self.targets.values_mut() {
            for until in [&mut target.silenced_until, &mut target.maintenance_until] {
                if *until > self.now {
                    *until -= TICK;
                }
            }
        }
    }

    /// Returns the time, including that without a quorum.
    pub(crate) fn clock(&self) -> Seconds {
        self.now + self.quorum.lost_in_total
    }

    pub(crate) fn has_quorum(&self) -> bool {
        self.quorum.lost_for.is_none()
    }

    /// Returns the time since the end of the last loss of the quorum. `None` before the first one, and during each.
    pub(crate) fn rejoined_for(&self) -> Option<Seconds> {
        self.quorum.regained_at.filter(|_| self.has_quorum()).map(|at| self.now - at)
    }

    pub(crate) fn is_upgraded(&self) -> bool {
        self.upgraded_at.is_some()
    }

    /// Version 0.4.0 does not tell the faults of a resource apart, so that begins with the first result after it.
    pub(crate) fn are_faults_tracked(&self) -> bool {
        self.upgraded_at.is_some_and(|at| self.now > at + TICK)
    }

    pub(crate) fn target_mut(&mut self, id: Id) -> &mut Target {
        self.targets.get_mut(&id).expect("the world has every resource that its history names")
    }

    /// Returns the failure that a message to this inbox meets now.
    pub(crate) fn loss_at(&self, inbox: Inbox) -> Option<Loss> {
        let (loss, until) = self.losses.get(&inbox.team()?)?;
        (self.now < *until).then_some(*loss)
    }

    /// Repairs everything, and brings back the mounts that have vanished.
    pub(crate) fn heal(&mut self) {
        self.nodes = [NodeState::Working; 3];
        for target in self.targets.values_mut() {
            target.is_blind = false;
            target.parts.values_mut().for_each(|condition| *condition = Condition::default());
        }
        for (_, until) in self.losses.values_mut() {
            *until = self.now.min(*until);
        }
    }
}
