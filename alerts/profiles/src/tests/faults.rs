//! The subjects of faults, and the ways in which faults end.

use std::sync::Arc;

use model::{
    HealthStatus::{Critical, Healthy, Unknown, Warning},
    ShardTime,
    fault::Ending,
    health::Input,
    observation::{Fault, SourceObservation},
};
use serde_json::{Value, json};
use series::STALE;

use super::{SERVER, World, decode};

const DATA: &str = "mq_volume mount=/data";
const LOGS: &str = "mq_volume mount=/logs";
const POD: &str = "mq_volume mount=/pods/7";
const ROOT: &str = "mq_volume mount=/";

fn profile(rule: &Value) -> Value {
    json!({"name": "mq", "match": ["mq_up"], "resources": [
        {"kind": "server", "discover": "mq_up", "rules": [rule]},
    ]})
}

fn with_rule(rule: &Value, page: &[(&'static str, f64)]) -> World {
    let mut world = World::with_entries(&[profile(rule)], "");
    world.run(5, page);
    world
}

fn volume_rule() -> Value {
    json!({"name": "full", "expr": "mq_volume", "warning": "> 80", "critical": "> 95", "for": "1m",
        "transient": "/pods/.*", "reason": "{{ $labels.mount }} is full"})
}

fn volumes() -> World {
    with_rule(&volume_rule(), &[(ROOT, 10.0), (DATA, 10.0), (LOGS, 10.0), (POD, 10.0)])
}

fn status(world: &World) -> model::HealthStatus {
    world.row(SERVER).health().status()
}

fn not_monitored(world: &World) -> Vec<&str> {
    let faults = world.row(SERVER).report.observation.faults.iter();
    faults.filter(|fault| fault.is_not_monitored()).map(|fault| fault.reason.as_str()).collect()
}

fn tell_shard(world: &mut World, input: &Input) {
    let now = world.now;
    let row = world.rows.0.get_mut(SERVER).unwrap();
    Arc::make_mut(&mut row.stored).observe(ShardTime(now.0.cast_unsigned()), now, input);
}

#[test]
fn each_subject_has_its_own_fault_with_its_value_and_limit() {
    let mut world = volumes();
    world.run(5, &[(DATA, 99.0), (LOGS, 85.0)]);
    assert_eq!(world.faults(SERVER), ["full /data", "full /logs"]);
    let faults = world.row(SERVER).stored.faults();
    let numbers: Vec<_> = faults.iter().map(|fault| (fault.value, fault.limit)).collect();
    assert_eq!(numbers, [(Some(99.0), Some(95.0)), (Some(85.0), Some(80.0))]);

    world.run(1, &[(DATA, 10.0)]);
    assert_eq!(world.faults(SERVER), ["full /logs"]);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
}

#[test]
fn subjects_that_fail_in_turn_do_not_add_up_to_one_for() {
    let mut world = volumes();
    for (next, previous) in [(DATA, ROOT), (LOGS, DATA), (ROOT, LOGS), (DATA, ROOT)] {
        world.run(3, &[(next, 99.0), (previous, 10.0)]);
        assert_eq!(status(&world), Healthy);
    }
}

#[test]
fn a_vanished_subject_keeps_its_fault_across_an_election_and_a_dead_exporter() {
    let mut world = volumes();
    world.run(5, &[(DATA, 99.0)]);
    world.run(10, &[(DATA, STALE)]);
    world.change_leader();
    world.run(10, &[]);
    assert_eq!(status(&world), Critical);
    world.run(3, &[("up", 0.0)]);
    assert_eq!(status(&world), Unknown);
    world.run(10, &[("up", 1.0)]);
    assert_eq!(status(&world), Critical);
    assert_eq!(world.faults(SERVER), ["full /data?"]);
    assert_eq!(world.endings(SERVER), []);

    world.run(1, &[(DATA, 10.0)]);
    assert_eq!(status(&world), Healthy);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
}

#[test]
fn a_dismissed_or_pending_fault_of_a_vanished_subject_is_dropped() {
    let mut world = volumes();
    world.run(5, &[(DATA, 99.0)]);
    world.run(2, &[(DATA, STALE), (LOGS, 99.0)]);
    world.run(8, &[(LOGS, STALE)]);
    assert_eq!(world.faults(SERVER), ["full /data?"]);

    tell_shard(
        &mut world,
        &Input::Dismissed("full".into(), Some("/data".into()), model::Metrics::default(), None),
    );
    world.run(2, &[]);
    assert_eq!(status(&world), Healthy);
    assert_eq!(world.row(SERVER).report.observation.faults, []);
    assert_eq!(world.endings(SERVER), [Ending::Dismissed]);
}

#[test]
fn a_ratio_of_gauges_that_turns_into_nan_is_no_recovery() {
    let mut rule = volume_rule();
    rule["expr"] = "mq_volume * mq_volume / mq_volume".into();
    let mut world = with_rule(&rule, &[(DATA, 99.0), (LOGS, 0.0)]);
    world.run(8, &[(DATA, 0.0)]);
    assert_eq!(world.faults(SERVER), ["full /data?"]);
    world.run(1, &[(DATA, 10.0)]);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
}

#[test]
fn a_measured_recovery_counts_while_another_rule_has_no_data() {
    let mut world = World::healthy();
    world.run(6, &[("mq_errors", 1.0)]);
    world.run(2, &[("mq_disk", STALE)]);
    assert_eq!(world.faults(SERVER), ["errors"]);
    world.run(3, &[("mq_errors", 0.0)]);
    assert_eq!(status(&world), Unknown);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
}

#[test]
fn the_fault_of_a_transient_subject_ends_as_removed_at_once() {
    let mut world = volumes();
    world.run(5, &[(POD, 99.0)]);
    world.run(1, &[(POD, STALE)]);
    assert_eq!(status(&world), Healthy);
    assert_eq!(world.endings(SERVER), [Ending::Removed]);
    world.run(15, &[]);
    assert_eq!(world.row(SERVER).report.observation.faults, []);
}

#[test]
fn a_disabled_rule_or_an_ignored_series_is_no_recovery() {
    for setting in [json!({"disable": ["full"]}), json!({"ignore_series": "mount=\"/data\""})] {
        let mut world = volumes();
        world.run(5, &[(DATA, 99.0)]);
        let adjustment = json!({"name": "quiet", "adjusts": "mq", "overrides": [setting]});
        let jobs = world.catalog.jobs.clone();
        world.catalog = decode(&[adjustment, profile(&volume_rule())]).0;
        world.catalog.jobs = jobs;
        world.change_leader();
        world.run(1, &[]);
        assert_eq!(world.endings(SERVER), [Ending::Removed], "{setting}");
    }
}

#[test]
fn a_filtering_rule_recovers_only_for_a_subject_that_has_its_input() {
    let rule = json!({"name": "full", "expr": "mq_volume > 50", "optional": true,
        "input": "mq_volume", "critical": "> 95", "reason": "full"});
    let mut world = with_rule(&rule, &[(DATA, 99.0), (LOGS, 99.0)]);
    world.run(3, &[(DATA, 10.0), (LOGS, STALE)]);
    assert_eq!(world.faults(SERVER), ["full /logs?"]);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
    assert!(not_monitored(&world).is_empty());
}

#[test]
fn an_alarm_that_has_a_series_only_while_it_is_active_recovers() {
    let rule = json!({"name": "alarm", "expr": "mq_alarm", "optional": true, "if_present": true,
        "critical": "> 0", "reason": "alarm"});
    let mut world = with_rule(&rule, &[("mq_alarm kind=disk", 1.0)]);
    world.run(5, &[("mq_alarm kind=disk", STALE)]);
    assert_eq!(world.endings(SERVER), [Ending::Recovered]);
    assert!(not_monitored(&world).is_empty());
}

#[test]
fn a_rule_without_its_input_is_not_monitored_but_one_without_a_result_is() {
    let rule = json!({"name": "drops", "expr": "mq_drops > 5", "optional": true,
        "warning": "> 0", "reason": "drops"});
    let mut world = with_rule(&rule, &[]);
    assert_eq!(status(&world), Healthy);
    assert_eq!(not_monitored(&world), ["the rule drops: no series of mq_drops"]);
    world.run(5, &[("mq_drops", 0.0)]);
    assert!(not_monitored(&world).is_empty());
}

#[test]
fn a_window_opens_a_fault_only_while_it_goes_on_and_then_holds_it() {
    let rule = json!({"name": "errors", "expr": "max_over_time(mq_errors[5m])", "latest": "mq_errors",
        "warning": "> 0", "for": "1m", "reason": "errors"});
    let mut world = with_rule(&rule, &[]);
    world.run(2, &[("mq_errors", 1.0)]);
    for _ in 0..10 {
        world.run(1, &[("mq_errors", 0.0)]);
        assert_eq!(status(&world), Healthy);
    }
    world.run(1, &[("mq_errors", 1.0)]);
    assert_eq!(status(&world), Warning, "the second burst does not wait for `for` again");
    world.run(10, &[("mq_errors", 0.0)]);
    assert_eq!(status(&world), Warning);
}

#[test]
fn a_symptom_opens_only_if_it_outlasts_its_cause_by_its_for() {
    let mut profile = profile(&volume_rule());
    let symptom = json!({"name": "errors", "expr": "mq_errors", "critical": "> 0", "for": "2m",
        "explained_by": ["full"], "reason": "errors"});
    profile["resources"][0]["rules"].as_array_mut().unwrap().push(symptom);
    let mut world = World::with_entries(&[profile], "");
    world.run(15, &[(DATA, 99.0), ("mq_errors", 1.0)]);
    assert_eq!(world.faults(SERVER), ["full /data"]);
    world.run(7, &[(DATA, 85.0)]);
    assert_eq!(world.faults(SERVER), ["full /data"]);
    world.run(3, &[]);
    assert_eq!(world.faults(SERVER), ["errors", "full /data"]);
}

#[test]
fn subjects_beyond_the_limit_share_one_fault_that_outlasts_the_listed_ones() {
    let mounts: Vec<&'static str> =
        (10..40).map(|number| &*format!("mq_volume mount=/v{number}").leak()).collect();
    let set = |mounts: &[&'static str], value| mounts.iter().map(|one| (*one, value)).collect();
    let full: Vec<_> = set(&mounts, 99.0);
    let mut world = volumes();
    world.run(5, &full);
    assert_eq!(world.faults(SERVER).len(), 11);

    world.run(1, &set(&mounts[..29], 10.0));
    assert_eq!(world.faults(SERVER), ["full (others)"]);
    world.run(1, &[(mounts[29], 10.0)]);
    assert_eq!(status(&world), Healthy);
}

#[test]
fn a_fault_that_was_stored_without_a_subject_continues_with_one() {
    let mut world = volumes();
    let stored = Fault::new("full:critical", "/data is full").critical(model::Millis(60_000));
    let seen = SourceObservation::default().with(stored.lasting(model::Millis(600_000)));
    tell_shard(&mut world, &Input::Seen(seen));
    world.change_leader();
    for _ in 0..8 {
        world.run(1, &[(DATA, 99.0)]);
        assert_eq!(world.faults(SERVER), ["full /data"]);
    }
    assert_eq!(world.endings(SERVER), []);
    assert!(!world.row(SERVER).stored.faults()[0].is_news);
}

#[test]
fn mistakes_in_the_keys_for_subjects_and_inputs_are_named() {
    for (key, value, expected) in [
        ("input", json!("mq_up"), "`optional: true`"),
        ("explained_by", json!(["later"]), "no earlier rule `later`"),
        ("subject", json!("mount"), "expected a list"),
        ("latest", json!("mq_up[1m]"), "instant vector"),
    ] {
        let mut rule = volume_rule();
        rule[key] = value;
        let (_, problems) = decode(&[profile(&rule)]);
        assert!(matches!(&problems[..], [one] if one.contains(expected)), "{key}: {problems:?}");
    }
}
