//! Decides when a resource that cannot be checked shows the reason.
//!
//! Invariant: each reason is reported once, and for a resource with a known health only after that has become stale.

use kit::Finding;
use model::{HealthStatus, Millis, Miss, Policy};

use crate::declared::Declared;

/// Tracks the last result and the last reported reason.
#[derive(Debug, Clone, Default)]
pub(super) struct Silence {
    /// Time of the last result by the boot clock; `None` if the health is unknown.
    heard: Option<Millis>,
    /// True if the current spec is known to have produced a result.
    proven: bool,
    told: Option<Reason>,
}

/// The reason why there is no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reason {
    miss: Miss,
    detail: Box<str>,
}

impl Silence {
    /// Initialises the state from the stored health.
    pub(super) fn at_start(resource: &Declared, now: Millis) -> Self {
        let known = resource.status != HealthStatus::Unknown;
        Self { heard: known.then_some(now), proven: known, told: None }
    }

    /// Handles a spec update: the known health stays valid, but the new spec has yet to produce a result.
    pub(super) fn redeclared(&mut self) {
        (self.proven, self.told) = (false, None);
    }

    /// Records a result.
    pub(super) fn end(&mut self, now: Millis) {
        *self = Self { heard: Some(now), proven: true, told: None };
    }

    /// Records that a reason was reported.
    pub(super) fn tell(&mut self, reason: Reason) {
        self.told = Some(reason);
    }

    /// Returns the reason to report for a probe result, if any.
    pub(super) fn broken_by(
        &self,
        finding: &Finding,
        policy: &Policy,
        now: Millis,
    ) -> Option<Reason> {
        let Finding::Missed { reason: miss, detail } = finding else { return None };
        let by_declaration = match miss {
            Miss::Secret | Miss::NoProber => true,
            Miss::Resolver | Miss::NoRoute | Miss::Permission | Miss::Crashed => false,
            _ => return None,
        };
        let reason = Reason { miss: *miss, detail: detail.as_str().into() };
        let known = match &self.told {
            // Compare only the kind: messages about external causes contain timings, which change with each slot.
            Some(told) if !by_declaration => told.miss == reason.miss,
            told => told.as_ref() == Some(&reason),
        };
        let quiet = self.heard.is_none_or(|at| now.0.saturating_sub(at.0) > policy.stale_after.0);
        let due = quiet || (by_declaration && !self.proven);
        (due && !known).then_some(reason)
    }
}

impl Reason {
    /// Returns the reason under which the slot counts as missed.
    pub(super) fn miss(&self) -> Miss {
        self.miss
    }

    /// Returns the health reason that the resource shows.
    pub(super) fn shown(&self) -> String {
        format!("cannot be checked: {}", self.detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missed(reason: Miss, detail: &str) -> Finding {
        Finding::Missed { reason, detail: detail.to_owned() }
    }

    fn policy() -> Policy {
        let (thresholds, flapping) = (Default::default(), None);
        Policy { failures: 1, successes: 1, stale_after: Millis(30_000), thresholds, flapping }
    }

    #[test]
    fn what_is_wrong_with_a_new_declaration_is_told_at_once_and_once() {
        let mut silence = Silence::default();
        let no_file = missed(Miss::Secret, "cannot read token");
        let told = silence.broken_by(&no_file, &policy(), Millis(0)).expect("the reason is new");
        assert_eq!(told.shown(), "cannot be checked: cannot read token");
        silence.tell(told);
        assert_eq!(silence.broken_by(&no_file, &policy(), Millis(99_000)), None);
        let other = missed(Miss::Secret, "token does not hold a token on one line");
        assert!(silence.broken_by(&other, &policy(), Millis(99_000)).is_some());
        assert_eq!(silence.broken_by(&missed(Miss::Overload, "busy"), &policy(), Millis(0)), None);
    }

    #[test]
    fn a_resource_that_was_checked_says_why_not_only_once_it_is_stale() {
        let mut silence = Silence::default();
        silence.end(Millis(0));
        for reason in [Miss::Secret, Miss::Crashed, Miss::Resolver] {
            let finding = missed(reason, "no answer in 812 ms");
            assert_eq!(silence.broken_by(&finding, &policy(), Millis(20_000)), None);
            let told = silence.broken_by(&finding, &policy(), Millis(31_000));
            silence.tell(told.expect("the resource is stale"));
        }
        let again = missed(Miss::Resolver, "no answer in 809 ms");
        assert_eq!(silence.broken_by(&again, &policy(), Millis(32_000)), None);
        silence.redeclared();
        assert!(
            silence.broken_by(&missed(Miss::NoProber, "no host"), &policy(), Millis(0)).is_some()
        );
    }
}
