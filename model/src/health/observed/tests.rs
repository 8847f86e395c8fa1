//! Tests of the timers of observed faults.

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
    let mut health = Health::with_rules(crate::health::RULES);
    for (minute, input) in steps {
        health.observe(&policy(), at(*minute), input);
    }
    health
}

fn silent_node() -> Fault {
    let steps = Fault::new("ready", "silent").warning(Millis(0));
    steps.critical(minutes(5))
}

fn seen(error: Fault) -> Input {
    Input::Seen(SourceObservation::default().with(error))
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
fn fault_duration_before_the_first_observation_counts() {
    let old = health(&[(60, seen(silent_node().lasting(minutes(7))))]);
    assert_eq!(old.status(), HealthStatus::Critical);
    let new_shard = health(&[(0, seen(silent_node().lasting(minutes(7))))]);
    assert_eq!(new_shard.status(), HealthStatus::Critical, "the shard is younger than the fault");
    let young = health(&[(60, seen(silent_node().lasting(minutes(2))))]);
    assert_eq!((young.status(), young.next_step()), (HealthStatus::Warning, Some(at(63))));
}

#[test]
fn failed_source_keeps_the_last_status_and_recovery_restores_it() {
    let blind = Input::Silent("the API server does not answer".to_owned());
    let hidden = health(&[(0, seen(silent_node())), (1, blind.clone())]);
    assert_eq!(hidden.status(), HealthStatus::Unknown);
    let listed = "the API server does not answer; before that WARNING: silent";
    assert_eq!(hidden.reason(), listed);
    assert_eq!(hidden.next_step(), Some(ShardTime(0)));
    let back = health(&[(0, seen(silent_node())), (1, blind), (6, Input::Still)]);
    assert_eq!(back.status(), HealthStatus::Critical, "the hold time kept running");
}

#[test]
fn resource_has_a_cause_only_without_a_fault_of_its_own() {
    let node: ResourceId = "node:prod:n1".parse().unwrap();
    let follows = Fault::new("node", "n1 is silent").warning(Millis(0)).because(node.clone());
    let own = Fault::new("image", "cannot pull").warning(Millis(0));
    let alone = health(&[(0, seen(follows.clone()))]);
    assert_eq!(alone.cause().map(|cause| &cause.resource), Some(&node));
    let both = SourceObservation::default().with(follows).with(own);
    assert_eq!(health(&[(0, Input::Seen(both))]).cause(), None);
}

#[test]
fn identical_reasons_are_listed_once() {
    let short = |name: &str| Fault::new(name, "0 of 3 available").warning(Millis(0));
    let both = SourceObservation::default().with(short("few")).with(short("none"));
    assert_eq!(health(&[(0, Input::Seen(both))]).reason(), "0 of 3 available");
}

#[test]
fn repeated_observation_is_recognized() {
    let observation = SourceObservation::healthy("3 of 3 available").with(silent_node());
    let health = health(&[(0, Input::Seen(observation.clone()))]);
    let tracked =
        |span| SourceObservation::healthy("3 of 3 available").with(silent_node().lasting(span));
    assert!(
        health.matches_observation(&observation, at(0))
            && health.matches_observation(&tracked(minutes(9)), at(9))
    );
    assert!(!health.matches_observation(&tracked(minutes(9)), at(0)), "it started earlier");
    assert!(!health.matches_observation(&SourceObservation::healthy("3 of 3 available"), at(0)));
}
