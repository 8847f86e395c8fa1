//! Pending problems: those whose hold time has not elapsed yet.

use super::{Health, HealthStatus, limits::violation, severity_status};
use crate::{Metrics, Millis, Policy, Resource, ShardTime, WallTime, threshold::Threshold};

/// The status that a resource will get if a current problem persists.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Pending {
    /// The future status.
    pub status: HealthStatus,
    /// The time at which it will apply.
    pub at: WallTime,
    /// The problem.
    pub reason: String,
}

impl Resource {
    /// Returns the problems that do not affect the status yet or will escalate, soonest first. The result depends only
    /// on the row, so it is stable until the row changes.
    #[must_use]
    pub fn pending(&self) -> Vec<Pending> {
        let state = &self.state;
        let mut awaited = state.health.awaited(&self.spec.policy, &state.metrics);
        awaited.sort_by_key(|(at, ..)| *at);
        let shown = |at: ShardTime| state.last_updated.plus(at.since(state.heard));
        let awaited = awaited.into_iter();
        awaited.map(|(at, status, reason)| Pending { status, at: shown(at), reason }).collect()
    }
}

impl Health {
    /// Returns the pending problems. There are none while the resource is stale or in a maintenance window.
    fn awaited(
        &self,
        policy: &Policy,
        metrics: &Metrics,
    ) -> Vec<(ShardTime, HealthStatus, String)> {
        if self.mute || self.maintenance.is_some() {
            return Vec::new();
        }
        let faults = self.seen.iter().flat_map(|seen| seen.awaited());
        let faults = faults.map(|(at, status, reason)| (at, status, reason.to_owned()));
        let violated = self.thresholds.iter().filter(|(_, state)| state.warning_since.is_some());
        let limits =
            violated.filter_map(|(name, state)| Some((name, state, policy.limit_of(name)?)));
        let limits = limits.flat_map(|(name, state, limit)| {
            let immediate = Threshold { hold: Millis(0), ..*limit };
            state.awaited(limit).map(move |(level, at)| {
                let reason = violation(name, metrics.get(name), &immediate, level);
                (at, severity_status(Some(level)), reason)
            })
        });
        faults.chain(limits).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        health::{Input, RULES},
        sighting::{Fault, Sighting},
        threshold::Direction,
    };

    fn minutes(minutes: u64) -> Millis {
        Millis(minutes * 60_000)
    }

    fn policy() -> Policy {
        let limit = Threshold {
            warning: Some(85.0),
            critical: Some(95.0),
            direction: Direction::Above,
            hysteresis: 0.0,
            hold: minutes(5),
        };
        Policy {
            failures: 1,
            successes: 1,
            stale_after: minutes(1),
            thresholds: [("cpu_usage_percent".to_owned(), limit)].into(),
            flapping: None,
        }
    }

    /// Returns the pending problems of a resource after these observations, one per minute.
    fn pending(sightings: &[Sighting]) -> Vec<(u64, HealthStatus, String)> {
        let mut health = Health::by(RULES);
        for (minute, sighting) in (0..).zip(sightings) {
            let now = ShardTime(minutes(minute).0);
            health.observe(&policy(), now, &Input::Seen(sighting.clone()));
        }
        let metrics = sightings.last().map(|last| last.metrics.clone()).unwrap_or_default();
        let awaited = health.awaited(&policy(), &metrics).into_iter();
        awaited.map(|(at, status, reason)| (at.0 / 60_000, status, reason)).collect()
    }

    #[test]
    fn a_fault_is_pending_until_its_last_step() {
        let silent = Fault::new("ready", "silent").warning(minutes(1)).critical(minutes(5));
        let seen = |times: usize| vec![Sighting::default().with(silent.clone()); times];
        let told = |at, status| vec![(at, status, "silent".to_owned())];
        assert_eq!(pending(&seen(1)), told(1, HealthStatus::Warning));
        assert_eq!(pending(&seen(2)), told(5, HealthStatus::Critical));
        assert_eq!(pending(&seen(6)), []);
    }

    #[test]
    fn a_limit_is_pending_while_its_time_runs() {
        let busy = |percent| Sighting {
            metrics: Metrics { cpu_usage_percent: Some(percent), ..Metrics::default() },
            ..Sighting::default()
        };
        let warning = (5, HealthStatus::Warning, "cpu_usage_percent 96 above 85".to_owned());
        let critical = (6, HealthStatus::Critical, "cpu_usage_percent 96 above 95".to_owned());
        assert_eq!(pending(&[busy(90.0), busy(96.0)]), [warning, critical.clone()]);
        assert_eq!(pending(&[busy(50.0), busy(96.0)]), [critical], "both levels are due at the same time");
        assert_eq!(pending(&[busy(90.0), busy(50.0)]), []);
    }

    #[test]
    fn nothing_is_pending_of_what_nobody_sees_or_somebody_works_on() {
        let fault = Sighting::default().with(Fault::new("image", "no").warning(minutes(5)));
        for input in [Input::Silent("blind".to_owned()), Input::MaintenanceBegan("w".to_owned())] {
            let mut health = Health::by(RULES);
            health.observe(&policy(), ShardTime(0), &Input::Seen(fault.clone()));
            health.observe(&policy(), ShardTime(1), &input);
            assert_eq!(health.awaited(&policy(), &Metrics::default()), []);
        }
    }
}
