//! Decides when a resource that cannot be checked shows the reason.
//!
//! Invariant: each reason is reported once, and for a resource with a known health only after that has become stale.

use kit::ProbeResult;
use model::{HealthStatus, Millis, Miss, Policy};

use crate::declared::ScheduledResource;

/// Tracks the last result and the last reported reason.
#[derive(Debug, Clone, Default)]
pub(super) struct UncheckableState {
    /// Time of the last result by the boot clock; `None` if the health is unknown.
    last_result_at: Option<Millis>,
    /// True if the current spec is known to have produced a result.
    proven: bool,
    reported: Option<Reason>,
}

/// The reason why there is no result.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reason {
    miss: Miss,
    detail: Box<str>,
}

impl UncheckableState {
    /// Initialises the state from the stored health.
    pub(super) fn at_start(resource: &ScheduledResource, now: Millis) -> Self {
        let known = resource.status != HealthStatus::Unknown;
        Self { last_result_at: known.then_some(now), proven: known, reported: None }
    }

    /// Handles a spec update: the known health stays valid, but the new spec has yet to produce a result.
    pub(super) fn on_spec_update(&mut self) {
        (self.proven, self.reported) = (false, None);
    }

    /// Records a result.
    pub(super) fn on_result(&mut self, now: Millis) {
        *self = Self { last_result_at: Some(now), proven: true, reported: None };
    }

    /// Records that a reason was reported.
    pub(super) fn on_reported(&mut self, reason: Reason) {
        self.reported = Some(reason);
    }

    /// Returns the reason to report for a probe result, if any.
    pub(super) fn reason_to_report(
        &self,
        result: &ProbeResult,
        policy: &Policy,
        now: Millis,
    ) -> Option<Reason> {
        let ProbeResult::Missed { reason: miss, detail } = result else { return None };
        let by_declaration = match miss {
            Miss::Secret | Miss::NoProber => true,
            Miss::Resolver | Miss::NoRoute | Miss::Permission | Miss::Crashed => false,
            _ => return None,
        };
        let reason = Reason { miss: *miss, detail: detail.as_str().into() };
        let known = match &self.reported {
            // Compare only the kind: messages about external causes contain timings, which change with each slot.
            Some(reported) if !by_declaration => reported.miss == reason.miss,
            reported => reported.as_ref() == Some(&reason),
        };
        let is_stale =
            self.last_result_at.is_none_or(|at| now.0.saturating_sub(at.0) > policy.stale_after.0);
        let due = is_stale || (by_declaration && !self.proven);
        (due && !known).then_some(reason)
    }
}

impl Reason {
    /// Returns the reason under which the slot counts as missed.
    pub(super) fn miss(&self) -> Miss {
        self.miss
    }

    /// Returns the health reason that the resource shows.
    pub(super) fn message(&self) -> String {
        format!("cannot be checked: {}", self.detail)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn missed(reason: Miss, detail: &str) -> ProbeResult {
        ProbeResult::Missed { reason, detail: detail.to_owned() }
    }

    fn policy() -> Policy {
        let (thresholds, flapping) = (Default::default(), None);
        Policy { failures: 1, successes: 1, stale_after: Millis(30_000), thresholds, flapping }
    }

    #[test]
    fn error_in_a_new_spec_is_reported_immediately_and_once() {
        let mut state = UncheckableState::default();
        let no_file = missed(Miss::Secret, "cannot read token");
        let reported =
            state.reason_to_report(&no_file, &policy(), Millis(0)).expect("the reason is new");
        assert_eq!(reported.message(), "cannot be checked: cannot read token");
        state.on_reported(reported);
        assert_eq!(state.reason_to_report(&no_file, &policy(), Millis(99_000)), None);
        let other = missed(Miss::Secret, "token does not hold a token on one line");
        assert!(state.reason_to_report(&other, &policy(), Millis(99_000)).is_some());
        assert_eq!(
            state.reason_to_report(&missed(Miss::Overload, "busy"), &policy(), Millis(0)),
            None
        );
    }

    #[test]
    fn previously_checked_resource_reports_the_reason_only_when_stale() {
        let mut state = UncheckableState::default();
        state.on_result(Millis(0));
        for reason in [Miss::Secret, Miss::Crashed, Miss::Resolver] {
            let result = missed(reason, "no answer in 812 ms");
            assert_eq!(state.reason_to_report(&result, &policy(), Millis(20_000)), None);
            let reported = state.reason_to_report(&result, &policy(), Millis(31_000));
            state.on_reported(reported.expect("the resource is stale"));
        }
        let again = missed(Miss::Resolver, "no answer in 809 ms");
        assert_eq!(state.reason_to_report(&again, &policy(), Millis(32_000)), None);
        state.on_spec_update();
        assert!(
            state
                .reason_to_report(&missed(Miss::NoProber, "no host"), &policy(), Millis(0))
                .is_some()
        );
    }
}
