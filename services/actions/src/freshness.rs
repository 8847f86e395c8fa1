//! Decides if a stored health or alert still describes the present.
//!
//! Both outlast an outage of the monitor, so that it pages no one. That is too little evidence for a restart.

use std::collections::BTreeMap;

use alerts::Now;
use model::{
    HealthStatus, Millis, Outcome, Resource, ShardTime, WallTime, health::Input,
    spec::FEED_INTERVAL,
};
use pager::Evaluations;

/// Allows for batching, replication and the difference between the nodes' clocks.
const TOLERANCE: Millis = Millis::from_secs(10);
/// After an outage, rules read the samples from before it until the next scrape. This is Prometheus's default interval.
const SCRAPE_DELAY: Millis = Millis::from_secs(60);
/// Time for the alerts of an evaluation to reach the replica, from which actions read them.
const STORE_DELAY: Millis = Millis::from_secs(5);

/// Returns true if the next result for a resource is overdue.
pub(crate) fn is_stale(row: &Resource, feed_reported_at: Option<WallTime>, now: WallTime) -> bool {
    let spec = &row.spec;
    let updated = row.state.last_updated;
    if spec.check.feed().is_some() {
        feed_reported_at.is_none_or(|at| now > at.plus(FEED_INTERVAL).plus(TOLERANCE))
    } else if spec.check.is_probed() {
        now > updated.plus(spec.interval).plus(spec.timeout).plus(TOLERANCE)
    } else {
        // For a heartbeat, the absence of a report is itself the finding.
        spec.check.heartbeat().is_none() && now.since(updated) > spec.policy.stale_after
    }
}

/// Returns true if the last check has passed, and the status only awaits the remaining `successes`.
pub(crate) fn is_recovering(row: &Resource) -> bool {
    let state = &row.state;
    let is_failing =
        matches!(state.health.beneath(), HealthStatus::Warning | HealthStatus::Critical);
    let has_passed = || state.health.has_passed();
    if !is_failing || row.spec.check.feed().is_some() || !has_passed() {
        return false;
    }
    // A passing check can still exceed a threshold, which only the health rules can tell.
    let mut health = state.health.clone();
    let repeated = Input::Observed(Outcome::passed(), state.metrics.clone());
    for _ in 0..row.spec.policy.successes {
        health.observe(&row.spec.policy, state.heard, &repeated);
    }
    health.beneath() < state.health.beneath()
}

/// The origins of the rules without a recent, successful evaluation, each with the last time that this was so.
#[derive(Default)]
pub(crate) struct StaleRules(BTreeMap<String, ShardTime>);

impl StaleRules {
    pub(crate) fn update(
        &mut self,
        settings: &pager::Settings,
        evaluations: &Evaluations,
        outage_ended: Option<ShardTime>,
        now: Now,
    ) {
        let outage_ended = outage_ended.map(|at| now.wall.minus(now.time.since(at)));
        self.0.retain(|_, at| now.time.since(*at) < STORE_DELAY);
        for (number, group) in settings.rules.iter().enumerate() {
            let interval = group.interval.unwrap_or(settings.evaluation_interval);
            let evaluated = evaluations.groups.get(&number);
            let is_fresh =
                evaluated.is_some_and(|(at, _)| is_recent(*at, interval, outage_ended, now.wall));
            for rule in &group.rules {
                if !is_fresh || evaluations.errors.contains_key(&rule.origin) {
                    self.0.insert(rule.origin.clone(), now.time);
                }
            }
        }
    }

    pub(crate) fn contains(&self, origin: &str) -> bool {
        self.0.contains_key(origin)
    }
}

fn is_recent(
    evaluated: WallTime,
    interval: Millis,
    outage_ended: Option<WallTime>,
    now: WallTime,
) -> bool {
    now <= evaluated.plus(interval).plus(TOLERANCE)
        && outage_ended.is_none_or(|ended| evaluated >= ended.plus(SCRAPE_DELAY))
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use model::{
        Metrics, ResourceId, ResourceSpec, ResourceType,
        check::{CheckSpec, RunsOn},
    };

    use super::*;

    fn at(seconds: i64) -> WallTime {
        WallTime(seconds * 1_000)
    }

    fn discovered() -> ResourceSpec {
        ResourceSpec::fed(ResourceId::from_natural("service:a"), ResourceType::Service, "a", "all")
    }

    fn probed() -> Resource {
        let mut spec = discovered();
        spec.check = CheckSpec::new("tcp", &serde_json::json!({}), RunsOn::Anywhere);
        spec.interval = Millis::from_secs(60);
        spec.timeout = Millis::from_secs(5);
        spec.policy.successes = 3;
        Resource::detached(Arc::new(spec))
    }

    #[test]
    fn a_result_is_stale_once_the_next_is_overdue() {
        assert!(!is_stale(&probed(), None, at(70)));
        assert!(is_stale(&probed(), None, at(80)));
    }

    #[test]
    fn an_unchanged_discovered_resource_is_as_fresh_as_its_feed() {
        let row = Resource::detached(Arc::new(discovered()));
        assert!(!is_stale(&row, Some(at(895)), at(900)));
        assert!(is_stale(&row, Some(at(860)), at(900)));
        assert!(is_stale(&row, None, at(0)));
    }

    #[test]
    fn one_passed_check_is_a_recovery_until_another_fails() {
        let mut row = probed();
        for outcome in [Outcome::critical("down"), Outcome::passed(), Outcome::critical("down")] {
            let has_passed = outcome.is_passed();
            let input = Input::Observed(outcome, Metrics::default());
            row.state.health.observe(&row.spec.policy, ShardTime(0), &input);
            assert_eq!(row.status(), HealthStatus::Critical);
            assert_eq!(is_recovering(&row), has_passed);
        }
    }

    #[test]
    fn an_evaluation_counts_if_it_is_recent_and_saw_samples_from_after_an_outage() {
        let interval = Millis::from_secs(30);
        assert!(is_recent(at(300), interval, Some(at(200)), at(330)));
        assert!(!is_recent(at(300), interval, Some(at(290)), at(301)));
        assert!(!is_recent(at(300), interval, None, at(400)));
    }
}
