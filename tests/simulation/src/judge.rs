//! Decides whether the messages that arrive keep the rules of paging.
//!
//! Invariant: it knows only the world and the messages. Its times are the promises of the manual, with a margin for the
//! resolution of the clock.

mod case;
mod changes;
mod deadlines;
mod inboxes;
pub(crate) mod machines;
mod messages;
pub(crate) mod shifts;
mod survivor;

use std::collections::BTreeMap;

use crate::world::{Id, Inhibition, Routes, Seconds, World};
use case::Case;
use changes::Changes;
use inboxes::Inboxes;
use survivor::Survivor;

/// Time in which the monitor notices a change of a target, and may send messages that do not reflect it yet.
const LAG: Seconds = 60;
/// Time for which an improved outage stays with the receivers that were paged for it.
const IMPROVEMENT_HOLD: Seconds = 300;
/// The longest delay before a failed notification is retried.
const MAX_BACKOFF: Seconds = 60;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rule {
    /// Every fault reaches its owner in time, unless it is muted or routed to no one.
    Delivery,
    /// A new fault alerts someone, even on an acknowledged resource.
    NewFault,
    /// Only a measurement is good news.
    Evidence,
    /// Whatever is over is closed at its receivers.
    Closure,
    /// Blindness is reported to the owner and to the monitor's operators.
    Blindness,
    /// A known fault or cause does not page again, and a mute holds.
    OnePage,
    /// No one is paged for something that did not happen.
    NoFalsePage,
    /// A team cannot change another team's pages.
    Isolation,
    /// The plan of a version names the receivers that are then paged.
    Plan,
    /// An outage that outlasts a restore alerts its owner again, even if the backup has it acknowledged.
    Restore,
}

#[derive(Debug)]
pub(crate) struct Violation {
    pub(crate) rule: Rule,
    pub(crate) text: String,
}

/// The number of times that each rule applied.
#[derive(Debug, Default)]
pub(crate) struct Counts(BTreeMap<Rule, usize>);

pub(crate) struct Judge {
    cases: BTreeMap<Id, Case>,
    inboxes: Inboxes,
    survivor: Survivor,
    changes: Changes,
    routes: Routes,
    /// The last change of a route, an owner or a dependency.
    reconfigured_at: Seconds,
    counts: Counts,
}

impl Rule {
    /// The rules that need neither a version nor a backup.
    pub(crate) const BASIC: [Self; 8] = [
        Self::Delivery,
        Self::NewFault,
        Self::Evidence,
        Self::Closure,
        Self::Blindness,
        Self::OnePage,
        Self::NoFalsePage,
        Self::Isolation,
    ];
}

impl Counts {
    pub(crate) fn add(&mut self, rule: Rule, count: usize) {
        *self.0.entry(rule).or_default() += count;
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        for (rule, count) in &other.0 {
            self.add(*rule, *count);
        }
    }

    pub(crate) fn of(&self, rule: Rule) -> usize {
        self.0.get(&rule).copied().unwrap_or_default()
    }

    fn require(
        &mut self,
        rule: Rule,
        holds: bool,
        describe: impl FnOnce() -> String,
    ) -> Result<(), Violation> {
        self.add(rule, 1);
        if holds { Ok(()) } else { Err(Violation { rule, text: describe() }) }
    }
}

impl Judge {
    pub(crate) fn new(world: &World) -> Self {
        Self {
            cases: world.targets.iter().map(|(id, target)| (*id, Case::new(target))).collect(),
            inboxes: Inboxes::default(),
            survivor: Survivor::default(),
            changes: Changes::default(),
            routes: world.routes,
            reconfigured_at: 0,
            counts: Counts::default(),
        }
    }

    pub(crate) fn into_counts(self) -> Counts {
        self.counts
    }

    /// Notes what people have done, which takes effect at once.
    pub(crate) fn observe_requests(&mut self, world: &World) {
        self.changes.drop_expectations();
        self.observe_backup(world);
        if std::mem::replace(&mut self.routes, world.routes) != world.routes {
            self.reconfigured_at = world.now;
        }
        for (id, case) in &mut self.cases {
            let target = &world.targets[id];
            if target.owner != case.target.owner || target.parent != case.target.parent {
                self.reconfigured_at = world.now;
            }
            if target.acknowledged_at != case.target.acknowledged_at {
                self.inboxes.acknowledge(*id);
            }
            case.observe_requests(target, world.now);
        }
        if world.upgraded_at == Some(world.now) {
            self.observe_upgrade(world.now);
        }
    }

    /// Version 0.4.0 stores only the start of a status. So after the upgrade, an outage that has changed its status may
    /// count as later than its responding parent's, and so as a problem of its own.
    fn observe_upgrade(&mut self, now: Seconds) {
        let may_be_separated = |case: &Case| {
            let parent = case.target.parent.map(|parent| &self.cases[&parent]);
            case.failing_since.is_some_and(|since| case.changed_at > since)
                && parent.is_some_and(|one| one.cuts_off_dependents(now) && one.still_responds(now))
        };
        let separated = self.cases.iter().filter(|(_, case)| may_be_separated(case));
        for id in separated.map(|(id, _)| *id).collect::<Vec<_>>() {
            self.cases.entry(id).and_modify(|case| case.note_news(now));
        }
    }

    /// Notes what a check can see at this time.
    pub(crate) fn observe_targets(&mut self, world: &World) {
        self.survivor.observe(world);
        if !world.has_quorum() {
            return;
        }
        for case in self.cases.values_mut() {
            case.observe(world);
        }
        self.changes.keep_unchanged(&self.cases, world.now);
    }

    /// Returns a resource and its ancestors.
    fn lineage(&self, id: Id) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), |id| self.cases[id].target.parent)
    }

    /// Returns a resource, and each ancestor whose outage or maintenance explains the one before it.
    fn causes(&self, id: Id, now: Seconds) -> impl Iterator<Item = Id> {
        std::iter::successors(Some(id), move |id| {
            let case = &self.cases[id];
            let parent = case.target.parent.filter(|_| !case.is_in_maintenance(now))?;
            let cause = &self.cases[&parent];
            (cause.cuts_off_dependents(now) && !cause.is_unrelated_to(case, now)).then_some(parent)
        })
    }

    fn root_cause(&self, id: Id, now: Seconds) -> Id {
        self.causes(id, now).last().unwrap_or(id)
    }

    /// Returns the time of the last change elsewhere that may have changed who is notified of a resource.
    fn surroundings_changed_at(&self, id: Id) -> Seconds {
        let top = self.lineage(id).last();
        let is_related = |other: Id| {
            self.routes.inhibition == Inhibition::All
                || top != Some(id) && self.lineage(other).last() == top
        };
        let related = self.cases.iter().filter(|(other, _)| **other != id && is_related(**other));
        related.map(|(_, case)| case.changed_at).fold(self.reconfigured_at, Seconds::max)
    }
}
