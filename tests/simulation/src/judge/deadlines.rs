//! The rules for the messages that must have arrived by now.

use super::{Judge, LAG, MAX_BACKOFF, Rule, Violation, inboxes::Place};
use crate::world::{Id, Inbox, Inhibition, Seconds, Severity, World};

/// Two checks, `group_wait` and a margin. It is well below `group_interval`.
pub(super) const NOTIFY_WITHIN: Seconds = 90;
/// The wait for the checks of a parent, or the time to recover after it.
pub(super) const PARENT_WAIT: Seconds = 90;
/// Everything but the outage of a resource may wait this long for its group's next notification.
const GROUP_INTERVAL: Seconds = 300;
/// The time until a resource is stale, and the minute for which it may be unchecked.
const BLIND_WAIT: Seconds = 90;
pub(super) const CLOSE_WITHIN: Seconds = GROUP_INTERVAL + 2 * LAG;

impl Judge {
    pub(crate) fn check_deadlines(&mut self, world: &World) -> Result<(), Violation> {
        self.check_survivor(world)?;
        if !world.has_quorum() {
            return Ok(());
        }
        self.check_restored_outages(world.now)?;
        for id in world.targets.keys().copied() {
            let case = &self.cases[&id];
            match (case.blind_since, case.severity()) {
                (Some(_), _) => self.check_blindness(id, world)?,
                (None, Some(severity)) => self.check_outage(id, severity, world)?,
                (None, None) => self.check_closure(id, world)?,
            }
        }
        Ok(())
    }

    /// Checks that nothing is left open once everything is repaired and the monitor has nothing more to send.
    pub(crate) fn conclude(&mut self) -> Result<(), Violation> {
        let open = self.inboxes.all().next().map(|(place, _)| place);
        let open = open.or_else(|| self.survivor.first_open());
        self.counts.require(Rule::Closure, open.is_none(), || format!("{open:?} is never closed"))
    }

    /// Returns the time for which nothing has happened that may delay a notification about a resource.
    fn steady_for(&self, id: Id, world: &World) -> Seconds {
        let case = &self.cases[&id];
        let losses = world.losses.values().map(|(_, until)| until + MAX_BACKOFF);
        let changed_at = case.changed_at.max(self.surroundings_changed_at(id));
        let wait = if case.target.parent.is_some() { PARENT_WAIT } else { 0 };
        world.now.saturating_sub(losses.fold(changed_at + wait, Seconds::max))
    }

    fn check_outage(&mut self, id: Id, severity: Severity, world: &World) -> Result<(), Violation> {
        let now = world.now;
        let case = &self.cases[&id];
        let Some(inbox) = self.routes.inbox(case.target.owner, severity) else { return Ok(()) };
        let root = self.root_cause(id, now);
        let is_muted = case.is_muted(now) || self.cases[&root].is_in_maintenance(now);
        if is_muted || self.steady_for(id, world) < NOTIFY_WITHIN {
            return Ok(());
        }
        let is_warning = severity == Severity::Warning;
        let is_held = is_warning && case.has_been(Severity::Critical, now);
        let mut own = false;
        let mut is_covered = false;
        for (place, alert) in self.inboxes.all().filter(|(_, one)| one.severity >= Some(severity)) {
            if place.about == id {
                own |= place.inbox == inbox || is_held;
            } else if root != id && self.root_cause(place.about, now) == root {
                // A warning is not worth a notification if anyone knows of its cause.
                is_covered |= place.inbox == inbox || is_warning;
            }
            let inhibits = self.routes.inhibition == Inhibition::All
                && alert.severity == Some(Severity::Critical)
                && self.cases[&place.about].target.owner == case.target.owner;
            is_covered |= is_warning && inhibits && place.about != id;
        }
        self.counts.require(Rule::Delivery, own || is_covered, || {
            format!("{id:?} is {severity:?} at {now} s, but {inbox:?} does not know")
        })?;
        if is_covered || root != id {
            return Ok(());
        }
        self.check_new_faults(id)
    }

    fn check_new_faults(&mut self, id: Id) -> Result<(), Violation> {
        let case = &self.cases[&id];
        for (part, fault) in &case.faults {
            // A receiver that takes over a known outage may have heard of its faults before.
            let Some(new_at) = fault.new_at.filter(|at| *at > self.reconfigured_at) else {
                continue;
            };
            if fault.has_been_lesser && self.routes.inhibition != Inhibition::None {
                continue;
            }
            let inbox = self.routes.inbox(case.target.owner, fault.severity);
            // A lesser fault may be part of the message for a worse one.
            let counts = |place: &Place| {
                place.about == id && (Some(place.inbox) == inbox || fault.has_been_lesser)
            };
            let alerts = self.inboxes.all().filter(|(place, _)| counts(place));
            let mut alerted = alerts.flat_map(|(_, alert)| &alert.alerted);
            let is_told = alerted.any(|(at, text)| *at >= new_at && text.contains(part.name()));
            self.counts.require(Rule::NewFault, is_told, || {
                format!("no one at {inbox:?} was alerted of {part:?} of {id:?}, new at {new_at} s")
            })?;
        }
        Ok(())
    }

    fn check_blindness(&mut self, id: Id, world: &World) -> Result<(), Violation> {
        let now = world.now;
        let case = &self.cases[&id];
        // Behind a cause, a missing result is a symptom of that outage.
        let is_explained = self.root_cause(id, now) != id;
        let is_due = self.steady_for(id, world) >= BLIND_WAIT + GROUP_INTERVAL + LAG;
        if case.is_muted(now) || is_explained || !is_due {
            return Ok(());
        }
        // Version 0.4.0 notifies only the operators.
        let is_owner_due = world.upgraded_at.is_some_and(|at| now >= at + GROUP_INTERVAL + LAG);
        let owner = self.routes.inbox(case.target.owner, Severity::Critical);
        for inbox in owner.filter(|_| is_owner_due).into_iter().chain([Inbox::Operators]) {
            let mut open = self.inboxes.all().map(|(place, _)| place);
            let is_known = open.any(|one| one.inbox == inbox && one.about == id && !one.is_outage);
            self.counts.require(Rule::Blindness, is_known, || {
                format!("{id:?} cannot be checked at {now} s, but {inbox:?} does not know")
            })?;
        }
        Ok(())
    }

    fn check_closure(&mut self, id: Id, world: &World) -> Result<(), Violation> {
        let Some((place, _)) = self.inboxes.all().find(|(place, _)| place.about == id) else {
            return Ok(());
        };
        // A pager closes a key only as a whole.
        let shares_key = |other: &&Place| {
            place.inbox.deduplicates() && other.inbox == place.inbox && other.key == place.key
        };
        let others = self.inboxes.all().map(|(other, _)| other).filter(shares_key);
        let fine_for = others.map(|other| {
            let case = &self.cases[&other.about];
            let goes_on =
                case.severity().is_some() || !other.is_outage && case.blind_since.is_some();
            if goes_on { 0 } else { self.steady_for(other.about, world) }
        });
        // A new leader sends no good news before it has seen the resources, and may miss the group's turn.
        let waited = self.steady_for(id, world).min(world.now - world.crashed_at);
        let waited = fine_for.fold(waited, Seconds::min);
        let is_in_time = waited < CLOSE_WITHIN;
        self.counts.require(Rule::Closure, is_in_time, || {
            format!("{id:?} is fine at {} s, but still open at {:?}", world.now, place.inbox)
        })
    }
}
