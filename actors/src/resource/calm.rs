//! Predicts from earlier results whether a result can change a resource's health.
//!
//! Invariant: in doubt, a result is urgent. One that is not cannot change the health, because the health has already
//! settled on results of its kind (`Health::observe`).

use model::{HealthStatus, Millis, Outcome, Policy, Severity};
use raft::ReportBody;

use crate::{declared::Declared, report::News};

/// The kind of a check result.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Passed,
    Failed(Severity),
}

impl Kind {
    /// Returns the kind of a report; `None` if it has no result for the target.
    pub(super) fn of(body: &ReportBody) -> Option<Self> {
        match body {
            ReportBody::Result { outcome: Outcome::Passed { .. }, .. } => Some(Self::Passed),
            ReportBody::Result { outcome: Outcome::Failed { severity, .. }, .. } => {
                Some(Self::Failed(*severity))
            }
            ReportBody::Missed { .. }
            | ReportBody::CaughtUp { .. }
            | ReportBody::Parked { .. }
            | ReportBody::Unchecked { .. } => None,
        }
    }
}

/// A streak of consecutive results of the same kind.
#[derive(Debug, Clone, Copy)]
pub(super) struct Calm {
    kind: Kind,
    in_a_row: u32,
    /// Time of the last result by the boot clock, which includes suspend time, as the shard's staleness timer does.
    heard: Millis,
}

impl Calm {
    /// Initialises the streak from the stored health: a pass of a healthy resource is not urgent.
    pub(super) fn at_start(resource: &Declared, now: Millis) -> Self {
        let healthy = resource.status == HealthStatus::Healthy;
        let in_a_row = if healthy { u32::MAX } else { 0 };
        Self { kind: Kind::Passed, in_a_row, heard: now }
    }

    /// Returns the urgency of a report made at `now`.
    pub(super) fn judge(&self, policy: &Policy, body: &ReportBody, now: Millis) -> News {
        let Some(kind) = Kind::of(body) else {
            // A slot without a result changes nothing, unless the resource is to show the reason.
            let shown = matches!(body, ReportBody::Parked { .. } | ReportBody::Unchecked { .. });
            return if shown { News::Possible } else { News::None };
        };
        // Thresholds and flap detection depend on values and time, not only on the kind of result.
        let by_kind = policy.thresholds.is_empty() && policy.flapping.is_none();
        // Of two results close together only one counts, which happens once at the start of a schedule.
        let settled = self.in_a_row >= policy.failures.max(policy.successes).saturating_mul(2) - 1;
        // The first result after the resource became stale changes its health.
        let silence = policy.stale_after.0 - policy.stale_after.0 / 8;
        let heard = now.0.saturating_sub(self.heard.0) < silence;
        let known = by_kind && settled && heard && kind == self.kind;
        if known { News::None } else { News::Possible }
    }

    /// Records a result.
    pub(super) fn record(&mut self, kind: Kind, now: Millis) {
        let in_a_row = if kind == self.kind { self.in_a_row.saturating_add(1) } else { 1 };
        *self = Self { kind, in_a_row, heard: now };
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
        fn what_is_no_news_never_changes_a_health(
            failures in 1u32..4,
            successes in 1u32..4,
            outcomes in prop::collection::vec(any_outcome(), 1..60),
        ) {
            let (policy, mut health) = (policy(failures, successes), Health::default());
            let mut calm = Calm { kind: Kind::Passed, in_a_row: 0, heard: Millis(0) };
            for (second, outcome) in (0..).zip(outcomes) {
                let (now, body) = (Millis(second * 1_000), result(outcome.clone()));
                let news = calm.judge(&policy, &body, now);
                let input = Input::Checked(outcome, Metrics::default(), Millis(1_000));
                let change = health.observe(&policy, ShardTime(now.0), &input);
                prop_assert!(change.is_none() || news == News::Possible, "{change:?}");
                calm.record(Kind::of(&body).expect("the report is a result"), now);
            }
        }
    }

    #[test]
    fn a_pass_like_those_before_is_no_news_and_a_failure_is() {
        let calm = Calm { kind: Kind::Passed, in_a_row: 3, heard: Millis(0) };
        let judge = |outcome, at| calm.judge(&policy(1, 2), &result(outcome), Millis(at));
        assert_eq!(judge(Outcome::passed(), 10_000), News::None);
        assert_eq!(judge(Outcome::critical("down"), 10_000), News::Possible);
        assert_eq!(judge(Outcome::passed(), 29_000), News::Possible, "the resource may have become stale");
    }

    #[test]
    fn a_result_of_a_resource_with_limits_is_always_news() {
        let calm = Calm { kind: Kind::Passed, in_a_row: 9, heard: Millis(0) };
        let flapping = Some(model::spec::Flapping { changes: 4, window: Millis(60_000) });
        let held = Policy { flapping, ..policy(1, 1) };
        let body = result(Outcome::passed());
        assert_eq!(calm.judge(&held, &body, Millis(1_000)), News::Possible);
    }

    #[test]
    fn a_missed_slot_is_no_news_and_parking_is() {
        let calm = Calm { kind: Kind::Passed, in_a_row: 0, heard: Millis(0) };
        let judge = |body| calm.judge(&policy(1, 1), &body, Millis(0));
        assert_eq!(judge(ReportBody::Missed { reason: Miss::Overload }), News::None);
        assert_eq!(judge(ReportBody::Parked { detail: "it crashed".to_owned() }), News::Possible);
    }
}
