//! The course of one resource, as far as a check could see it.

use std::collections::BTreeMap;

use super::{IMPROVEMENT_HOLD, LAG};
use crate::world::{Part, Presence, Seconds, Severity, TICK, Target, World};

/// Time after which a fault that comes back, or an outage that gets worse again, is certainly new.
pub(super) const MEMORY: Seconds = IMPROVEMENT_HOLD + 2 * LAG;

#[derive(Debug, Clone, Copy)]
pub(super) struct Fault {
    pub(super) severity: Severity,
    since: Seconds,
    /// The time at which it reached its severity, or at which the monitor last had to learn that anew.
    pub(super) reached_at: Seconds,
    /// Its start, if someone must be alerted although the resource is already known to fail.
    pub(super) new_at: Option<Seconds>,
    /// True if the resource has had a worse fault during this one, or shortly before.
    pub(super) has_been_lesser: bool,
}

#[derive(Debug, Clone)]
pub(super) struct Case {
    pub(super) target: Target,
    /// The open faults. They stay as they are while they cannot be measured.
    pub(super) faults: BTreeMap<Part, Fault>,
    /// The last time at which each part had a fault of at least each severity.
    seen_at: BTreeMap<(Part, Severity), Seconds>,
    pub(super) failing_since: Option<Seconds>,
    pub(super) blind_since: Option<Seconds>,
    pub(super) last_blind_at: Option<Seconds>,
    /// The last time at which the monitor was blind or discarded its results.
    interrupted_at: Option<Seconds>,
    /// True once it has had a result whose faults are told apart. Those of the first one all count as known.
    is_tracked: bool,
    pub(super) fault_ended_at: Option<Seconds>,
    /// The last measured recovery of a fault.
    pub(super) recovered_at: Option<Seconds>,
    pub(super) removed_at: Option<Seconds>,
    /// The last change of any kind.
    pub(super) changed_at: Seconds,
    /// The last change that may notify all receivers of the resource.
    pub(super) news_at: Seconds,
    /// The last change that may notify only the receivers of warnings.
    pub(super) minor_news_at: Seconds,
}

impl Case {
    pub(super) fn new(target: &Target) -> Self {
        Self {
            target: target.clone(),
            faults: BTreeMap::new(),
            seen_at: BTreeMap::new(),
            failing_since: None,
            blind_since: None,
            last_blind_at: None,
            interrupted_at: None,
            is_tracked: false,
            fault_ended_at: None,
            recovered_at: None,
            removed_at: None,
            changed_at: 0,
            news_at: 0,
            minor_news_at: 0,
        }
    }

    pub(super) fn severity(&self) -> Option<Severity> {
        self.faults.values().map(|fault| fault.severity).max()
    }

    /// Returns the time since which one and the same fault has been there to see.
    pub(super) fn faulty_since(&self) -> Option<Seconds> {
        // A dismissal needs no check, so it also ends a fault while the monitor is blind.
        let is_there = |part: &Part| self.target.parts[part].presence != Presence::Gone;
        let remaining = self.faults.iter().filter(|(part, _)| is_there(part));
        let oldest = remaining.map(|(_, fault)| fault.since).min()?;
        Some(oldest.max(self.failing_since?))
    }

    /// Returns true if it has lately had a fault of at least this severity.
    pub(super) fn has_been(&self, severity: Severity, now: Seconds) -> bool {
        self.seen_at.iter().any(|((_, seen), at)| *seen == severity && now <= at + MEMORY)
    }

    pub(super) fn has_failed_after(&self, time: Seconds) -> bool {
        self.seen_at.values().any(|at| *at > time)
    }

    pub(super) fn is_in_maintenance(&self, now: Seconds) -> bool {
        self.target.is_declared && now < self.target.maintenance_until
    }

    pub(super) fn is_muted(&self, now: Seconds) -> bool {
        now < self.target.muted_until()
    }

    pub(super) fn cuts_off_dependents(&self, now: Seconds) -> bool {
        self.severity() == Some(Severity::Critical) || self.is_in_maintenance(now)
    }

    /// Returns true if it is CRITICAL only in parts, as a machine with a full disk is.
    pub(super) fn still_responds(&self, now: Seconds) -> bool {
        !self.target.parts.contains_key(&Part::Response) && !self.is_in_maintenance(now)
    }

    /// Returns true if it still responds, and had all of its faults long before a dependent began to fail.
    pub(super) fn is_unrelated_to(&self, dependent: &Self, now: Seconds) -> bool {
        let began = dependent.faults.values().map(|fault| fault.since).min();
        let is_older = |fault: &Fault| Some(fault.reached_at + MEMORY) < began;
        self.still_responds(now) && self.faults.values().all(is_older)
    }

    pub(super) fn observe_requests(&mut self, target: &Target, now: Seconds) {
        let known = &self.target;
        let is_mute_changed = target.silenced_until != known.silenced_until
            || target.maintenance_until != known.maintenance_until;
        if is_mute_changed || target.is_declared != known.is_declared {
            self.note_news(now);
        }
        if now < target.maintenance_until {
            // A skipped day can end the window before a check falls into it.
            self.interrupted_at = Some(now);
        }
        if target.is_declared && !self.target.is_declared {
            // The next check measures it, and may find that its earlier faults are over.
            self.recovered_at = Some(now);
        }
        if !target.is_declared {
            self.removed_at = Some(now);
            self.faults.clear();
            self.failing_since = None;
            self.blind_since = None;
        }
        if target.acknowledged_at != self.target.acknowledged_at {
            // The person has seen the resource as it is now.
            self.faults.values_mut().for_each(|fault| fault.new_at = None);
        }
        self.target = target.clone();
    }

    pub(super) fn observe(&mut self, world: &World) {
        let now = world.now;
        if [self.target.silenced_until, self.target.maintenance_until].contains(&now) {
            self.note_news(now);
        }
        if !self.target.is_declared {
            return;
        }
        if self.target.is_blind != self.blind_since.is_some() {
            self.blind_since = self.target.is_blind.then_some(now);
            self.changed_at = now;
        }
        if self.target.is_blind || now <= self.target.maintenance_until {
            self.interrupted_at = Some(now);
            // The monitor may not have seen the end of a recent fault before it lost sight of it.
            let recent = self.seen_at.values_mut().filter(|at| now <= **at + MEMORY);
            recent.for_each(|at| *at = now);
        }
        if self.interrupted_at == Some(now) || !world.are_faults_tracked() {
            self.faults.values_mut().for_each(|fault| fault.reached_at = now);
        }
        if self.target.is_blind {
            self.last_blind_at = Some(now);
        } else {
            self.measure(world);
            let is_settled = self.interrupted_at.is_none_or(|at| now > at + TICK);
            // A pass that awaits its confirmation leaves the status as it was, without faults.
            let is_recovering = self.faults.is_empty() && self.fault_ended_at == Some(now);
            self.is_tracked |= world.upgraded_at.is_some() && is_settled && !is_recovering;
        }
    }

    fn measure(&mut self, world: &World) {
        let now = world.now;
        let is_resuming = self.interrupted_at.is_some_and(|at| now <= at + 3 * TICK);
        if is_resuming && self.target.is_intermittent() {
            // One pass decides when nothing else is known, and this target passes now and then.
            self.recovered_at = Some(now);
            self.failing_since = None;
            self.note_news(now);
        }
        let before = self.severity();
        for (part, condition) in self.target.parts.clone() {
            let known = self.faults.get(&part).map(|fault| fault.severity);
            let current = match condition.presence {
                Presence::Present => condition.fault,
                Presence::Vanished => known,
                Presence::Gone => None,
            };
            if current != known {
                self.changed_at = now;
            }
            match current {
                Some(severity) if current > known => self.worsen(part, severity, before, world),
                Some(severity) if current < known => {
                    let since = self.faults[&part].since;
                    self.faults.insert(
                        part,
                        Fault {
                            severity,
                            since,
                            reached_at: now,
                            new_at: None,
                            has_been_lesser: true,
                        },
                    );
                }
                None if known.is_some() => {
                    self.faults.remove(&part);
                    self.fault_ended_at = Some(now);
                    if condition.presence == Presence::Present {
                        self.recovered_at = Some(now);
                    }
                }
                Some(_) | None => {}
            }
        }
        // A recovery that began just before an interruption is confirmed only now.
        if is_resuming && self.faults.is_empty() && self.recovered_at.is_some() {
            self.recovered_at = Some(now);
        }
        if self.severity() < before {
            self.minor_news_at = now + IMPROVEMENT_HOLD;
        }
        // The faults of the first result after the upgrade take the severity of the status, which improves only later.
        let is_improving = |((part, seen), at): (&(Part, Severity), &Seconds)| {
            let severity = self.faults.get(part).map(|fault| fault.severity);
            now <= at + TICK && *seen == Severity::Critical && severity < Some(*seen)
        };
        let inherits_critical = world.upgraded_at.is_some()
            && !self.is_tracked
            && self.seen_at.iter().any(is_improving);
        for (part, fault) in &self.faults {
            let severity = if inherits_critical { Severity::Critical } else { fault.severity };
            self.seen_at.insert((*part, Severity::Warning), now);
            self.seen_at.insert((*part, severity), now);
        }
        if self.has_been(Severity::Critical, now) {
            let warnings = self.faults.values_mut().filter(|it| it.severity == Severity::Warning);
            warnings.for_each(|fault| fault.has_been_lesser = true);
        }
        self.failing_since = self.severity().map(|_| self.failing_since.unwrap_or(now));
    }

    fn worsen(&mut self, part: Part, severity: Severity, before: Option<Severity>, world: &World) {
        let now = world.now;
        let is_known = self.is_remembered(part, severity, now);
        if Some(severity) < before {
            self.minor_news_at = self.minor_news_at.max(now);
        } else {
            self.note_news(now);
        }
        let is_new = world.are_faults_tracked() && self.is_tracked && !is_known;
        let new_at = is_new.then_some(now);
        let since = self.faults.get(&part).map_or(now, |fault| fault.since);
        self.faults.insert(
            part,
            Fault { severity, since, reached_at: now, new_at, has_been_lesser: false },
        );
    }

    /// Returns true if a fault that starts now may be taken for the one that this part had a moment ago.
    fn is_remembered(&self, part: Part, severity: Severity, now: Seconds) -> bool {
        let Some(seen_at) = self.seen_at.get(&(part, severity)).copied() else { return false };
        let acknowledged_at = self.target.acknowledged_at.unwrap_or_default();
        let was_over_when_acknowledged = acknowledged_at > seen_at + 2 * TICK;
        now <= seen_at + MEMORY
            && !was_over_when_acknowledged
            && !(severity == Severity::Critical && self.is_held_by_warnings(part, now))
    }

    /// Returns true if an acknowledged outage is over, and only its warnings have kept the alert from being resolved.
    fn is_held_by_warnings(&self, part: Part, now: Seconds) -> bool {
        let Some(acknowledged_at) = self.target.acknowledged_at else { return false };
        let is_lately = |at: &Seconds| now <= at + 3 * TICK;
        let has_seen =
            |other: Part, severity| self.seen_at.get(&(other, severity)).is_some_and(is_lately);
        acknowledged_at >= self.news_at + LAG
            && !self.faults.is_empty()
            && self.faults.values().all(|fault| fault.since + LAG <= acknowledged_at)
            && !has_seen(part, Severity::Warning)
            && !self.target.parts.keys().any(|other| has_seen(*other, Severity::Critical))
    }

    pub(super) fn note_news(&mut self, now: Seconds) {
        self.changed_at = now;
        self.news_at = now;
    }
}
