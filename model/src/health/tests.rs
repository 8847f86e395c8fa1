use proptest::prelude::*;

use super::*;
use crate::{
    Millis,
    spec::Flapping,
    threshold::{Direction, Threshold},
};

fn policy() -> Policy {
    Policy {
        failures: 2,
        successes: 1,
        stale_after: Millis::from_secs(30),
        thresholds: BTreeMap::new(),
        flapping: None,
    }
}

fn cpu_limit() -> Threshold {
    Threshold {
        warning: Some(85.0),
        critical: Some(95.0),
        direction: Direction::Above,
        hysteresis: 5.0,
        hold: Millis(0),
        ..Default::default()
    }
}

fn pass() -> Input {
    Input::Observed(Outcome::passed(), Metrics::default())
}

fn fail(reason: &str) -> Input {
    Input::Observed(Outcome::critical(reason), Metrics::default())
}

fn warn(reason: &str) -> Input {
    Input::Observed(Outcome::warning(reason), Metrics::default())
}

fn cpu(value: f64) -> Input {
    let metrics = Metrics { cpu_usage_percent: Some(value), ..Metrics::default() };
    Input::Observed(Outcome::passed(), metrics)
}

/// Returns the reported status after each input, one second apart.
fn run(policy: &Policy, inputs: &[Input]) -> (Health, Vec<&'static str>) {
    let mut health = Health::default();
    let mut displayed = Vec::new();
    for (second, input) in (0..).zip(inputs) {
        health.observe(policy, ShardTime(second * 1_000), input);
        displayed.push(health.status().as_str());
    }
    (health, displayed)
}

#[test]
fn it_takes_consecutive_failures_to_fall_and_one_pass_to_recover() {
    let (health, displayed) =
        run(&policy(), &[pass(), fail("a"), pass(), fail("b"), fail("refused")]);
    assert_eq!(displayed, ["HEALTHY", "HEALTHY", "HEALTHY", "HEALTHY", "CRITICAL"]);
    assert_eq!(health.reason(), "refused");
}

#[test]
fn a_new_resource_stays_unknown_until_its_failures_count() {
    let (_, displayed) = run(&policy(), &[fail("a"), fail("b"), pass()]);
    assert_eq!(displayed, ["UNKNOWN", "CRITICAL", "HEALTHY"]);
}

#[test]
fn warnings_in_a_row_are_warning_and_criticals_win() {
    let (_, displayed) =
        run(&policy(), &[pass(), warn("w"), warn("w"), fail("c"), fail("c"), warn("w")]);
    assert_eq!(displayed, ["HEALTHY", "HEALTHY", "WARNING", "WARNING", "CRITICAL", "WARNING"]);
}

#[test]
fn threshold_determines_the_status_of_a_passing_check() {
    let mut policy = policy();
    policy.thresholds.insert("cpu_usage_percent".to_owned(), cpu_limit());
    let (health, displayed) = run(&policy, &[cpu(50.0), cpu(91.24), pass(), cpu(96.0), cpu(79.0)]);
    assert_eq!(displayed, ["HEALTHY", "WARNING", "WARNING", "CRITICAL", "HEALTHY"]);
    assert_eq!(health.reason(), "");
    let (health, _) = run(&policy, &[cpu(91.24)]);
    assert_eq!(health.reason(), "cpu_usage_percent 91.2 above 85");
}

#[test]
fn stale_resource_is_unknown_and_its_streaks_reset() {
    let silent = Input::Silent("no result for 30s".to_owned());
    let (health, displayed) =
        run(&policy(), &[pass(), fail("a"), silent.clone(), fail("b"), pass()]);
    assert_eq!(displayed, ["HEALTHY", "HEALTHY", "UNKNOWN", "UNKNOWN", "HEALTHY"]);
    assert_eq!(health.reason(), "");
    assert_eq!(run(&policy(), &[pass(), silent]).0.reason(), "no result for 30s");
}

#[test]
fn maintenance_overlays_the_status_without_changing_it() {
    let began = Input::MaintenanceBegan("upgrade".to_owned());
    let inputs = [pass(), began, fail("x"), fail("x"), Input::MaintenanceEnded];
    let (health, displayed) = run(&policy(), &inputs);
    assert_eq!(displayed, ["HEALTHY", "MAINTENANCE", "MAINTENANCE", "MAINTENANCE", "CRITICAL"]);
    assert_eq!(health.reason(), "x");
    assert_eq!(run(&policy(), &inputs[..2]).0.reason(), "maintenance upgrade");
}

#[test]
fn flapping_holds_the_worst_until_it_is_calm() {
    let mut policy = policy();
    policy.failures = 1;
    policy.flapping = Some(Flapping { changes: 4, window: Millis::from_secs(10) });
    let mut inputs = Vec::new();
    for _ in 0..3 {
        inputs.extend([pass(), fail("down")]);
    }
    inputs.extend(std::iter::repeat_n(pass(), 12));
    let (health, displayed) = run(&policy, &inputs);
    assert_eq!(displayed[..4], ["HEALTHY", "CRITICAL", "HEALTHY", "CRITICAL"]);
    assert_eq!(displayed[4..8], ["CRITICAL"; 4]);
    assert_eq!(displayed.last(), Some(&"HEALTHY"));
    assert!(!health.is_flapping());
}

#[test]
fn flapping_holds_the_worst_of_all_changes_and_not_of_the_last() {
    let mut policy = policy();
    policy.failures = 1;
    policy.flapping = Some(Flapping { changes: 4, window: Millis::from_secs(10) });
    let (_, displayed) = run(&policy, &[pass(), fail("down"), pass(), warn("slow"), pass()]);
    assert_eq!(displayed, ["HEALTHY", "CRITICAL", "HEALTHY", "WARNING", "CRITICAL"]);
}

#[test]
fn a_limit_is_not_violated_while_its_metric_is_missing() {
    let mut policy = Policy { stale_after: Millis::from_secs(2), ..policy() };
    let limit = Threshold { hold: Millis::from_secs(3), ..cpu_limit() };
    policy.thresholds.insert("cpu_usage_percent".to_owned(), limit);
    let (_, displayed) = run(&policy, &[cpu(96.0), pass(), pass(), pass(), cpu(96.0), cpu(96.0)]);
    assert_eq!(displayed, ["HEALTHY"; 6]);
    let (_, displayed) = run(&policy, &[cpu(96.0), pass(), cpu(96.0), cpu(96.0)]);
    assert_eq!(displayed[3], "CRITICAL", "a briefly missing metric does not restart the hold time");
    let (_, displayed) = run(&policy, &[cpu(96.0), cpu(96.0), cpu(96.0), cpu(96.0), pass()]);
    assert_eq!(displayed[3..], ["CRITICAL"; 2], "an active level stays");
}

fn any_input() -> impl Strategy<Value = Input> {
    prop_oneof![
        4 => Just(pass()),
        4 => "[a-z]{0,8}".prop_map(|reason| fail(&reason)),
        2 => "[a-z]{0,8}".prop_map(|reason| warn(&reason)),
        4 => any::<f64>().prop_map(cpu),
        5 => any_but_observed(),
    ]
}

/// Generates the inputs other than check results.
pub(crate) fn any_but_observed() -> impl Strategy<Value = Input> {
    prop_oneof![
        Just(Input::Silent("silent".to_owned())),
        Just(Input::Parked("crashed".to_owned())),
        "[a-z]{1,4}".prop_map(Input::MaintenanceBegan),
        Just(Input::MaintenanceEnded),
        Just(Input::Redeclared),
    ]
}

fn any_policy() -> impl Strategy<Value = Policy> {
    (1u32..4, 1u32..4, any::<bool>(), any::<bool>()).prop_map(
        |(failures, successes, limits, flaps)| {
            let mut policy = policy();
            (policy.failures, policy.successes) = (failures, successes);
            if limits {
                policy.thresholds.insert("cpu_usage_percent".to_owned(), cpu_limit());
            }
            policy.flapping =
                flaps.then_some(Flapping { changes: 3, window: Millis::from_secs(10) });
            policy
        },
    )
}

#[test]
fn only_a_repeated_result_within_the_limits_is_steady() {
    let mut policy = policy();
    policy.thresholds.insert("cpu_usage_percent".to_owned(), cpu_limit());
    let after = |earlier: &[Input], next| is_steady(&run(&policy, earlier).0, &policy, &next);
    assert!(after(&[cpu(10.0)], cpu(80.0)) && after(&[fail("a"), fail("a")], fail("a")));
    assert!(!after(&[], pass()) && !after(&[pass()], fail("a")) && !after(&[cpu(10.0)], cpu(90.0)));
    assert!(!after(&[pass(), fail("a")], pass()), "it ends a streak of failures");
    let window = Input::MaintenanceBegan("upgrade".to_owned());
    assert!(!after(&[window, fail("a"), fail("a")], fail("a")), "the window may end first");
}

fn is_steady(health: &Health, policy: &Policy, input: &Input) -> bool {
    matches!(input, Input::Observed(outcome, metrics) if health.is_steady_with(policy, outcome, metrics))
}

proptest! {
    #[test]
    fn a_steady_result_changes_no_health(
        policy in any_policy(),
        inputs in prop::collection::vec(prop_oneof![9 => any_input(), 1 => Just(Input::MaintenanceOver)], 0..60),
    ) {
        let mut health = Health::with_rules(RULES);
        for (second, input) in (0..).zip(&inputs) {
            let (is_steady, before) = (is_steady(&health, &policy, input), health.beneath());
            let change = health.observe(&policy, ShardTime(second * 1_000), input);
            prop_assert!(!is_steady || change.is_none() && health.beneath() == before);
        }
    }

    #[test]
    fn a_change_is_reported_exactly_when_the_shown_status_changes(
        policy in any_policy(), inputs in prop::collection::vec(any_input(), 0..60),
    ) {
        let mut health = Health::default();
        for (second, input) in (0..).zip(&inputs) {
            let before = health.status();
            let change = health.observe(&policy, ShardTime(second * 1_000), input);
            let after = health.status();
            prop_assert_eq!(change, (before != after).then_some(Change { from: before, to: after }));
            prop_assert_ne!(health.beneath(), HealthStatus::Maintenance);
            prop_assert!(health.reason().len() <= crate::outcome::MAX_REASON + 100);
        }
    }

    #[test]
    fn replaying_the_same_inputs_gives_the_same_bytes(
        policy in any_policy(), inputs in prop::collection::vec(any_input(), 0..60),
    ) {
        let once = postcard::to_vec(&run(&policy, &inputs).0).unwrap();
        let twice = postcard::to_vec(&run(&policy, &inputs).0).unwrap();
        prop_assert_eq!(once, twice);
    }

    #[test]
    fn the_monitors_own_fault_is_unknown_and_never_the_targets(
        policy in any_policy(), inputs in prop::collection::vec(any_input(), 0..30),
    ) {
        let (mut health, _) = run(&policy, &inputs);
        health.observe(&policy, ShardTime(1_000_000), &Input::Parked("probe crashed".to_owned()));
        prop_assert_eq!(health.beneath(), HealthStatus::Unknown);
    }
}
