//! The faults that a source observes on a resource, and their durations. Hold times continue across failovers.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::{Health, HealthStatus};
use crate::{
    Metrics, Millis, Outcome, Policy, Resource, ShardTime, WallTime,
    sighting::{Cause, Fault, Sighting},
};

/// Tolerance for clock skew and delays in a fault's start time.
const EARLIER: Millis = Millis::from_secs(60);

/// The last observation, with the progress of each fault.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Seen {
    note: String,
    faults: Vec<Lasting>,
}

/// A fault and its duration, which may exceed the age of the shard's clock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Lasting {
    fault: Fault,
    /// The fault's duration when it was last observed.
    lasted: Millis,
    seen: ShardTime,
    /// The number of its steps that have been reached.
    reached: usize,
}

impl Lasting {
    fn of(fault: Fault, former: &[Self], now: ShardTime) -> Self {
        let known = former.iter().find(|lasting| lasting.fault.name == fault.name);
        let lasted = known.map_or(fault.lasted, |known| known.lasted_by(now).max(fault.lasted));
        Self { fault, lasted, seen: now, reached: 0 }
    }

    fn lasted_by(&self, now: ShardTime) -> Millis {
        Millis(self.lasted.0.saturating_add(now.since(self.seen).0))
    }

    /// Returns true if `fault` is the same fault and did not start much earlier than recorded.
    fn is(&self, fault: &Fault, now: ShardTime) -> bool {
        let known = Millis(self.lasted_by(now).0.saturating_add(EARLIER.0));
        self.fault.says_as(fault) && fault.lasted <= known
    }

    fn go_on(&mut self, now: ShardTime) {
        let lasted = self.lasted_by(now);
        self.reached = self.fault.steps.iter().take_while(|step| step.after <= lasted).count();
    }

    /// Returns the status that the fault currently causes, if any.
    fn status(&self) -> Option<HealthStatus> {
        let last = self.reached.checked_sub(1)?;
        self.fault.steps.get(last).map(|step| step.status)
    }

    /// Returns the time and status of the fault's next step.
    fn next(&self) -> Option<(ShardTime, HealthStatus)> {
        let step = self.fault.steps.get(self.reached)?;
        let left = Millis(step.after.0.saturating_sub(self.lasted.0));
        Some((self.seen.plus(left), step.status))
    }
}

impl Seen {
    fn after(former: Option<&Self>, sighting: &Sighting, now: ShardTime) -> Self {
        let former = former.map_or(&[][..], |seen| &seen.faults);
        let faults = sighting.faults.iter().map(|fault| Lasting::of(fault.clone(), former, now));
        Self { note: sighting.note.clone(), faults: faults.collect() }
    }

    fn go_on(&mut self, now: ShardTime) {
        self.faults.iter_mut().for_each(|lasting| lasting.go_on(now));
    }

    /// Returns the faults that affect the status, worst first.
    fn counting(&self) -> Vec<(HealthStatus, &Fault)> {
        let counting = self.faults.iter().filter_map(|one| Some((one.status()?, &one.fault)));
        let mut counting: Vec<_> =
            counting.filter(|(status, _)| *status != HealthStatus::Healthy).collect();
        counting.sort_by_key(|(status, _)| std::cmp::Reverse(rank(*status)));
        counting
    }

    /// Returns the combined status of all faults.
    pub(super) fn status(&self) -> HealthStatus {
        self.counting().first().map_or(HealthStatus::Healthy, |(status, _)| *status)
    }

    /// Returns the time, status and reason of each fault's next step.
    pub(super) fn awaited(&self) -> impl Iterator<Item = (ShardTime, HealthStatus, &str)> {
        self.faults.iter().filter_map(|lasting| {
            let (at, status) = lasting.next()?;
            Some((at, status, lasting.fault.reason.as_str()))
        })
    }

    /// Returns the distinct reasons, worst first.
    pub(super) fn reasons(&self) -> impl Iterator<Item = String> {
        let mut told = BTreeSet::new();
        let reasons = self.counting().into_iter().map(|(_, fault)| fault.reason.clone());
        reasons.filter(move |reason| told.insert(reason.clone()))
    }

    /// Returns the name and status of each active fault, independent of its wording.
    pub(super) fn wrong(&self) -> Vec<(Box<str>, HealthStatus)> {
        self.counting().into_iter().map(|(status, fault)| (fault.name.clone(), status)).collect()
    }
}

/// Ranks a status by severity, for combining concurrent statuses.
pub(super) fn rank(status: HealthStatus) -> u8 {
    match status {
        HealthStatus::Healthy => 0,
        HealthStatus::Maintenance => 1,
        HealthStatus::Unknown => 2,
        HealthStatus::Warning => 3,
        HealthStatus::Critical => 4,
    }
}

impl Resource {
    /// Returns true if the source has already reported the same observation and metrics, as of wall time `now`.
    #[must_use]
    pub fn is_known(&self, sighting: &Sighting, now: WallTime) -> bool {
        let state = &self.state;
        let now = state.heard.plus(now.since(state.last_updated));
        state.metrics == sighting.metrics && state.health.sees(sighting, now)
    }
}

impl Health {
    /// Returns true during maintenance that a person has announced, by a window or by an annotation. A source also
    /// shows MAINTENANCE by itself, for example while an autoscaler removes a node.
    #[must_use]
    pub fn is_announced_maintenance(&self) -> bool {
        let mut faults = self.seen.iter().flat_map(|seen| seen.counting());
        self.maintenance.is_some() || faults.any(|(_, fault)| &*fault.name == Fault::ANNOUNCED)
    }

    pub(super) fn sighted(&mut self, policy: &Policy, now: ShardTime, sighting: &Sighting) {
        let seen = Seen::after(self.seen.as_deref(), sighting, now);
        self.seen = Some(Box::new(seen));
        let gone = self.measure(policy, now, &sighting.metrics);
        self.look(policy, now, &sighting.metrics, gone);
    }

    /// Handles an unchanged observation: hold times advance, and a stale resource becomes known again.
    pub(super) fn still(&mut self, policy: &Policy, now: ShardTime) {
        if self.seen.is_some() {
            self.look(policy, now, &Metrics::default(), Vec::new());
        }
    }

    fn look(&mut self, policy: &Policy, now: ShardTime, metrics: &Metrics, gone: Vec<String>) {
        let Some(seen) = &mut self.seen else { return };
        seen.go_on(now);
        let (status, message) = (seen.status(), seen.note.clone());
        self.streak.record(policy, &Outcome::Passed { message }, true);
        self.mute = false;
        if self.awaits_check {
            self.maintain(None);
        }
        let by_limits = self.raw_condition();
        let raw = if rank(by_limits) > rank(status) { by_limits } else { status };
        self.beneath = self.flaps.settle(policy.flapping, now, raw);
        self.reason = self.explain(policy, metrics, raw, gone);
    }

    /// Returns the time at which the next fault escalates without a new observation, or time zero if the resource is
    /// stale.
    #[must_use]
    pub fn next_step(&self) -> Option<ShardTime> {
        let seen = self.seen.as_ref()?;
        if self.mute {
            return Some(ShardTime(0));
        }
        seen.awaited().map(|(at, ..)| at).min()
    }

    /// Returns true if this equals the last observation and the resource has not been stale since.
    #[must_use]
    pub fn sees(&self, sighting: &Sighting, now: ShardTime) -> bool {
        let Some(seen) = self.seen.as_ref().filter(|_| !self.mute) else { return false };
        let mut pairs = seen.faults.iter().zip(&sighting.faults);
        seen.note == sighting.note
            && seen.faults.len() == sighting.faults.len()
            && pairs.all(|(lasting, fault)| lasting.is(fault, now))
    }

    /// Returns the resource that causes all of this resource's worst faults, or `None` if it has an equally bad fault
    /// of its own.
    #[must_use]
    pub fn cause(&self) -> Option<&Cause> {
        let counting = self.seen.as_ref()?.counting();
        let (worst, first) = counting.first()?;
        let by_limits = self.thresholds.values().any(|state| state.level.is_some());
        let follow = counting
            .iter()
            .take_while(|(status, _)| status == worst)
            .all(|(_, f)| f.because.is_some());
        if follow && !by_limits && !self.mute { first.because.as_ref() } else { None }
    }

    /// Appends the last known status to the reason for a source that has failed.
    pub(super) fn last_seen(&self, reason: &str) -> String {
        if self.seen.is_none() || self.mute {
            return reason.to_owned();
        }
        let before = if self.reason.is_empty() { "" } else { ": " };
        format!("{reason}; before that {}{before}{}", self.beneath, self.reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{ResourceId, health::Input};

    fn policy() -> Policy {
        Policy {
            failures: 1,
            successes: 1,
            stale_after: Millis::from_secs(60),
            thresholds: Default::default(),
            flapping: None,
        }
    }

    fn at(minute: u64) -> ShardTime {
        ShardTime(minute * 60_000)
    }

    fn minutes(minutes: u64) -> Millis {
        Millis(minutes * 60_000)
    }

    fn health(steps: &[(u64, Input)]) -> Health {
        let mut health = Health::by(crate::health::RULES);
        for (minute, input) in steps {
            health.observe(&policy(), at(*minute), input);
        }
        health
    }

    fn silent_node() -> Fault {
        let steps = Fault::new("ready", "silent").warning(Millis(0));
        steps.critical(minutes(5))
    }

    fn seen(fault: Fault) -> Input {
        Input::Seen(Sighting::default().with(fault))
    }

    #[test]
    fn a_fault_counts_once_it_has_lasted_however_it_is_worded() {
        let pull = |reason: &str| seen(Fault::new("image", reason).warning(minutes(5)));
        let one = health(&[(0, pull("ErrImagePull")), (3, pull("ImagePullBackOff"))]);
        assert_eq!((one.status(), one.next_step()), (HealthStatus::Healthy, Some(at(5))));
        let later = health(&[(0, pull("a")), (3, pull("b")), (5, Input::Still)]);
        assert_eq!((later.status(), later.reason().as_str()), (HealthStatus::Warning, "b"));
        assert_eq!(later.next_step(), None);
    }

    #[test]
    fn what_has_lasted_before_it_was_seen_counts() {
        let old = health(&[(60, seen(silent_node().lasting(minutes(7))))]);
        assert_eq!(old.status(), HealthStatus::Critical);
        let new_shard = health(&[(0, seen(silent_node().lasting(minutes(7))))]);
        assert_eq!(new_shard.status(), HealthStatus::Critical, "the shard is younger than the fault");
        let young = health(&[(60, seen(silent_node().lasting(minutes(2))))]);
        assert_eq!((young.status(), young.next_step()), (HealthStatus::Warning, Some(at(63))));
    }

    #[test]
    fn a_blind_source_hides_nothing_and_its_sight_brings_all_back() {
        let blind = Input::Silent("the API server does not answer".to_owned());
        let hidden = health(&[(0, seen(silent_node())), (1, blind.clone())]);
        assert_eq!(hidden.status(), HealthStatus::Unknown);
        let told = "the API server does not answer; before that WARNING: silent";
        assert_eq!(hidden.reason(), told);
        assert_eq!(hidden.next_step(), Some(ShardTime(0)));
        let back = health(&[(0, seen(silent_node())), (1, blind), (6, Input::Still)]);
        assert_eq!(back.status(), HealthStatus::Critical, "the hold time kept running");
    }

    #[test]
    fn it_follows_from_another_only_where_it_has_no_fault_of_its_own() {
        let node: ResourceId = "node:prod:n1".parse().unwrap();
        let follows = Fault::new("node", "n1 is silent").warning(Millis(0)).because(node.clone());
        let own = Fault::new("image", "cannot pull").warning(Millis(0));
        let alone = health(&[(0, seen(follows.clone()))]);
        assert_eq!(alone.cause().map(|cause| &cause.resource), Some(&node));
        let both = Sighting::default().with(follows).with(own);
        assert_eq!(health(&[(0, Input::Seen(both))]).cause(), None);
    }

    #[test]
    fn faults_in_the_same_words_are_told_once() {
        let short = |name: &str| Fault::new(name, "0 of 3 available").warning(Millis(0));
        let both = Sighting::default().with(short("few")).with(short("none"));
        assert_eq!(health(&[(0, Input::Seen(both))]).reason(), "0 of 3 available");
    }

    #[test]
    fn the_same_sighting_again_is_no_news() {
        let sighting = Sighting::well("3 of 3 available").with(silent_node());
        let health = health(&[(0, Input::Seen(sighting.clone()))]);
        let lasting = |span| Sighting::well("3 of 3 available").with(silent_node().lasting(span));
        assert!(health.sees(&sighting, at(0)) && health.sees(&lasting(minutes(9)), at(9)));
        assert!(!health.sees(&lasting(minutes(9)), at(0)), "it started earlier");
        assert!(!health.sees(&Sighting::well("3 of 3 available"), at(0)));
    }
}
