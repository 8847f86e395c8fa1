//! The steps of a history, and their effect on the world.
//!
//! To add one, give it a variant, an effect here, and a weight in `generate.rs`. If a person has to tell the monitor,
//! add that to `Monitor::request`. The judge never sees an operation, only the world that results.

use crate::world::{
    Edit, Id, Layer, Loss, NodeState, Part, Presence, Routes, Seconds, Severity, Symptom, TICK,
    Target, Team, World,
};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Operation {
    Wait(Seconds),
    /// Something happens to one resource.
    On(Id, Event),
    /// One node gets this state, and the others work.
    Node(usize, NodeState),
    ReceiversFail(Team, Loss, Seconds),
    Reload(Routes),
    /// The shard and the alerting leader restart from their stored records.
    Restart,
    /// The alerting leader crashes after its next message.
    Crash,
    /// The last node of version 0.4.0 is upgraded.
    Upgrade,
    /// The monitor is stopped for a day, which is far cheaper than running a day of checks.
    DayPasses,
    /// Nothing can be committed, and one node monitors by itself.
    LoseQuorum,
    /// The quorum returns, and the node replays the reports of jobs.
    Rejoin,
    /// The configuration gets a new version.
    Configure(Layer, Edit),
    /// It returns to the version that is this many before the active one.
    RollBack(usize),
    BackUp,
    /// The cluster is replaced by its backup.
    Restore,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    /// A fault starts, worsens or improves.
    Fault(Part, Severity),
    /// A service goes down, or its outage shows in another way.
    Outage(Symptom),
    Recovery(Part),
    Vanish(Part),
    Return(Part),
    Dismiss(Part),
    Blind,
    Sighted,
    Remove,
    Declare,
    HandOver(Team),
    DependOn(Id),
    Acknowledge,
    Silence(Seconds),
    Maintenance(Seconds),
}

/// Time that the monitor gets to notice that a subject has vanished.
const NOTICE_TIME: Seconds = 60;
/// The quorum does not flap: the node has discarded its copy before the next loss.
const MIN_QUORUM_TIME: Seconds = 30;

impl Operation {
    /// Returns the resources that it names.
    pub(crate) fn resources(self) -> Vec<Id> {
        match self {
            Self::On(id, Event::DependOn(parent)) => vec![id, parent],
            Self::On(id, _) | Self::Configure(_, Edit::Declare(id, _) | Edit::Remove(id)) => {
                vec![id]
            }
            _ => Vec::new(),
        }
    }

    /// Returns the time that passes after it.
    pub(crate) fn duration(self) -> Seconds {
        match self {
            Self::Wait(seconds) => seconds,
            Self::On(_, Event::Vanish(_)) => NOTICE_TIME,
            // A resource forgets after a day how a fault has ended, so the leader must see that before one passes.
            Self::On(_, Event::Dismiss(_)) => TICK,
            _ => 0,
        }
    }

    /// Returns false if it makes no sense now. It is then skipped, so that every part of a history is a history.
    pub(crate) fn is_possible(self, world: &World) -> bool {
        match self {
            Self::Rejoin => !world.has_quorum(),
            Self::On(_, Event::Fault(..) | Event::Outage(_) | Event::Recovery(_)) => true,
            // No request can be stored, and the other troubles are not simulated meanwhile.
            _ if !world.has_quorum() => false,
            Self::LoseQuorum => {
                world.is_upgraded()
                    && world.rejoined_for().is_none_or(|time| time >= MIN_QUORUM_TIME)
            }
            // The API cannot change what the configuration declares.
            Self::On(id, Event::Remove | Event::HandOver(_) | Event::DependOn(_))
                if world.configuration.declares(id) =>
            {
                false
            }
            Self::Configure(_, Edit::Remove(id)) => world.configuration.declares(id),
            Self::RollBack(steps) => steps <= world.configuration.number(),
            Self::BackUp => world.backup.is_none(),
            Self::Restore => world.backup.is_some(),
            Self::On(id, event) => event.is_possible(id, &world.targets[&id], world),
            Self::Upgrade => !world.is_upgraded(),
            _ => true,
        }
    }

    pub(crate) fn apply(self, world: &mut World) {
        let now = world.now;
        match self {
            Self::Wait(_) | Self::Restart => {}
            Self::On(id, event) => event.apply(world.target_mut(id), now),
            Self::Node(node, state) => {
                world.nodes.fill(NodeState::Working);
                world.nodes[node] = state;
            }
            Self::ReceiversFail(team, loss, seconds) => {
                world.losses.insert(team, (loss, now + seconds));
            }
            Self::Reload(routes) => world.routes = routes,
            Self::Crash => world.is_crash_due = true,
            Self::Upgrade => world.upgraded_at = Some(now),
            Self::LoseQuorum => world.quorum.lost_for = Some(0),
            Self::Rejoin => {
                world.quorum.lost_for = None;
                world.quorum.regained_at = Some(now);
            }
            Self::Configure(layer, edit) => world.configure(layer, edit),
            Self::RollBack(steps) => world.roll_back(steps),
            Self::BackUp => world.backup = Some(Box::new(world.clone())),
            Self::Restore => world.restore(),
            Self::DayPasses => {
                world.days += 1;
                world.day_skipped_at = Some(now);
                world.targets.values_mut().for_each(|target| age_by_a_day(target, now));
            }
        }
    }
}

impl Event {
    fn is_possible(self, id: Id, target: &Target, world: &World) -> bool {
        let presence = |part: Part| target.parts[&part].presence;
        match self {
            Self::Fault(..) | Self::Outage(_) | Self::Recovery(_) => true,
            Self::Blind => !target.is_blind,
            Self::Sighted => target.is_blind,
            // Version 0.4.0 takes a vanished mount for a recovered one. One that was last measured a day ago is gone.
            Self::Vanish(part) => {
                world.are_faults_tracked()
                    && !target.is_overdue
                    && target.is_watched()
                    && presence(part) == Presence::Present
            }
            Self::Return(part) => presence(part) != Presence::Present,
            Self::Dismiss(part) => target.is_declared && presence(part) == Presence::Vanished,
            Self::Declare => !target.is_declared,
            Self::HandOver(team) => target.is_declared && team != target.owner,
            // The order of ids rules out cycles.
            Self::DependOn(parent) => target.is_declared && parent < id,
            Self::Remove | Self::Acknowledge | Self::Silence(_) | Self::Maintenance(_) => {
                target.is_declared
            }
        }
    }

    fn apply(self, target: &mut Target, now: Seconds) {
        match self {
            Self::Fault(part, severity) => target.part_mut(part).fault = Some(severity),
            Self::Outage(symptom) => {
                target.symptom = symptom;
                target.part_mut(Part::Response).fault = Some(Severity::Critical);
            }
            Self::Recovery(part) => target.part_mut(part).fault = None,
            Self::Vanish(part @ Part::PodMount) | Self::Dismiss(part) => {
                target.part_mut(part).presence = Presence::Gone;
            }
            Self::Vanish(part) => target.part_mut(part).presence = Presence::Vanished,
            Self::Return(part) => target.part_mut(part).presence = Presence::Present,
            Self::Blind => target.is_blind = true,
            Self::Sighted => target.is_blind = false,
            Self::Remove => target.is_declared = false,
            Self::Declare => target.is_declared = true,
            Self::HandOver(team) => target.owner = team,
            Self::DependOn(parent) => target.parent = Some(parent),
            Self::Acknowledge => target.acknowledged_at = Some(now),
            Self::Silence(seconds) => target.silenced_until = now + seconds,
            Self::Maintenance(seconds) => target.maintenance_until = now + seconds,
        }
    }
}

fn age_by_a_day(target: &mut Target, now: Seconds) {
    target.is_overdue = true;
    target.silenced_until = target.silenced_until.min(now);
    target.maintenance_until = target.maintenance_until.min(now);
    for condition in target.parts.values_mut() {
        if condition.presence == Presence::Vanished {
            condition.presence = Presence::Gone;
        }
    }
}
