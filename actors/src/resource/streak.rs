//! Predicts from earlier results whether a result can change a resource's health.
//!
//! Invariant: in doubt, a result is urgent. One that is not cannot change the health, because the health has already
//! settled on results of its kind (`Health::observe`).

use model::{HealthStatus, Millis, Outcome, Policy, Severity};
use raft::ReportBody;

use crate::{declared::ScheduledResource, report::Urgency};

/// The kind of a check result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum ResultKind {
    Passed,
    Failed(Severity),
}

impl ResultKind {
    /// Returns the kind of a report; `None` if it has no result for the target.
    pub(super) fn of(body: &ReportBody) -> Option<Self> {
        body.outcome().map(|outcome| match outcome {
            Outcome::Passed { .. } => Self::Passed,
            Outcome::Failed { severity, .. } => Self::Failed(*severity),
        })
    }
}

/// A streak of consecutive results of the same kind.
#[derive(Debug, Clone, Copy)]
pub(super) struct ResultStreak {
    kind: ResultKind,
    consecutive: u32,
    /// Time of the last result by the boot clock, which includes suspend time, as the shard's staleness timer does.
    last_result_at: Millis,
}

impl ResultStreak {
    /// Initialises the streak from the stored health: a pass of a healthy resource is not urgent.
    pub(super) fn at_start(resource: &ScheduledResource, now: Millis) -> Self {
        let healthy = resource.status == HealthStatus::Healthy;
        let consecutive = if healthy { u32::MAX } else { 0 };
        Self { kind: ResultKind::Passed, consecutive, last_result_at: now }
    }

    /// Returns the urgency of a report made at `now`.
    pub(super) fn urgency(&self, policy: &Policy, body: &ReportBody, now: Millis) -> Urgency {
        let Some(result_kind) = ResultKind::of(body) else {
            // A slot without a result changes nothing, unless the resource is to show the reason.
            let displayed =
                matches!(body, ReportBody::Parked { .. } | ReportBody::Unchecked { .. });
            return if displayed { Urgency::Immediate } else { Urgency::None };
        };
        // Thresholds and flap detection depend on values and time, not only on the kind of result.
        let by_kind = policy.thresholds.is_empty() && policy.flapping.is_none();
        // Of two results close together only one counts, which happens once at the start of a schedule.
        let settled =
            self.consecutive >= policy.failures.max(policy.successes).saturating_mul(2) - 1;
        // The first result after the resource became stale changes its health.
        let stale_limit = policy.stale_after.0 - policy.stale_after.0 / 8;
        let is_fresh = now.0.saturating_sub(self.last_result_at.0) < stale_limit;
        let known = by_kind && settled && is_fresh && result_kind == self.kind;
        if known { Urgency::None } else { Urgency::Immediate }
    }

    /// Records a result.
    pub(super) fn record(&mut self, result_kind: ResultKind, now: Millis) {
        let consecutive =
            if result_kind == self.kind { self.consecutive.saturating_add(1) } else { 1 };
        *self = Self { kind: result_kind, consecutive, last_result_at: now };
    }
}

#[cfg(test)]
mod tests {
    use model::{
        Metrics, Miss, ShardTime, WallTime,
        health::{Health, Input},
    };
    use proptest::prelude::*;

    use super::*;

    fn policy(failures: u32, successes: u32) -> Policy {
        let (thresholds, flapping) = (Default::default(), None);
        Policy { failures, successes, stale_after: Millis(30_000), thresholds, flapping }
    }

    fn result(outcome: Outcome) -> ReportBody {
        let (metrics, observed_at) = (Metrics::default(), WallTime(0));
        ReportBody::Result { outcome, metrics, observed_at }
    }

    fn any_outcome() -> impl Strategy<Value = Outcome> {
        prop_oneof![
            4 => Just(Outcome::passed()),
            2 => Just(Outcome::critical("down")),
            1 => Just(Outcome::warning("slow")),
        ]
    }

    proptest! {
        #[test]
        fn non_urgent_result_never_changes_health(
            failures in 1u32..4,
            successes in 1u32..4,
            outcomes in prop::collection::vec(any_outcome(), 1..60),
        ) {
            let (policy, mut health) = (policy(failures, successes), Health::default());
            let mut streak = ResultStreak { kind: ResultKind::Passed, consecutive: 0, last_result_at: Millis(0) };
            for (second, outcome) in (0..).zip(outcomes) {
                let (now, body) = (Millis(second * 1_000), result(outcome.clone()));
                let urgency = streak.urgency(&policy, &body, now);
                let input = Input::Checked(outcome, Metrics::default(), Millis(1_000));
                let change = health.observe(&policy, ShardTime(now.0), &input);
                prop_assert!(change.is_none() || urgency == Urgency::Immediate, "{change:?}");
                streak.record(ResultKind::of(&body).expect("the report is a result"), now);
            }
        }
    }

    #[test]
    fn repeated_pass_is_not_urgent_but_a_failure_is() {
        let streak =
            ResultStreak { kind: ResultKind::Passed, consecutive: 3, last_result_at: Millis(0) };
        let judge = |outcome, at| streak.urgency(&policy(1, 2), &result(outcome), Millis(at));
        assert_eq!(judge(Outcome::passed(), 10_000), Urgency::None);
        assert_eq!(judge(Outcome::critical("down"), 10_000), Urgency::Immediate);
        assert_eq!(
            judge(Outcome::passed(), 29_000),
            Urgency::Immediate,
            "the resource may have become stale"
        );
    }

    #[test]
    fn result_is_always_urgent_with_flap_detection() {
        let streak =
            ResultStreak { kind: ResultKind::Passed, consecutive: 9, last_result_at: Millis(0) };
        let flapping = Some(model::spec::Flapping { changes: 4, window: Millis(60_000) });
        let held = Policy { flapping, ..policy(1, 1) };
        let body = result(Outcome::passed());
        assert_eq!(streak.urgency(&held, &body, Millis(1_000)), Urgency::Immediate);
    }

    #[test]
    fn missed_slot_is_not_urgent_but_parking_is() {
        let streak =
            ResultStreak { kind: ResultKind::Passed, consecutive: 0, last_result_at: Millis(0) };
        let judge = |body| streak.urgency(&policy(1, 1), &body, Millis(0));
        assert_eq!(judge(ReportBody::Missed { reason: Miss::Overload }), Urgency::None);
        assert_eq!(
            judge(ReportBody::Parked { detail: "it crashed".to_owned() }),
            Urgency::Immediate
        );
    }
}
