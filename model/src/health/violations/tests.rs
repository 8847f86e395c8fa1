//! Tests of subjects that can no longer be measured.

use std::sync::Arc;

use crate::{
    HealthStatus, Metrics, Millis, Outcome, Policy, Resource, ResourceSpec, ResourceType,
    ShardTime, WallTime,
    facts::{self, Subject},
    fault::{Ending, FAULT_RULES},
    health::{Estimates, Health, Input},
    threshold::Threshold,
};

const DAY: u64 = 24 * 60;
const FULLEST: &str = "used";
const OF_DATA: &str = "used:_data";

/// A resource that gets one input per minute. Its metrics are limited to 80 and 95, for one minute.
struct Host {
    row: Resource,
    minute: u64,
}

impl Host {
    /// Returns a host on which this result has made a threshold CRITICAL.
    fn after(rules: u32, result: &Input) -> Self {
        let limit = Threshold {
            warning: Some(80.0),
            critical: Some(95.0),
            hold: Millis::from_secs(60),
            ..Threshold::default()
        };
        let policy = Policy {
            failures: 1,
            successes: 1,
            stale_after: Millis::from_secs(180),
            thresholds: [FULLEST, "used:*"].map(|metric| (metric.to_owned(), limit)).into(),
            flapping: None,
        };
        let spec = ResourceSpec::fed("host:db1".parse().unwrap(), ResourceType::Host, "db1", "all");
        let mut row = Resource::detached(Arc::new(ResourceSpec { policy, ..spec }));
        row.state.health = Health::with_rules(rules);
        let mut host = Self { row, minute: 0 };
        host.observe(result);
        host.observe(result);
        assert_eq!(host.row.status(), HealthStatus::Critical);
        host
    }

    /// Returns a host whose full `/data` has just vanished.
    fn without_data() -> Self {
        let mut host = Self::after(FAULT_RULES, &mounts(&[("/data", 97.0), ("/", 20.0)], &[]));
        host.observe(&mounts(&[("/", 20.0)], &["/data"]));
        host
    }

    fn observe(&mut self, input: &Input) {
        self.minute += 1;
        if let Input::Observed(_, metrics) = input {
            self.row.state.metrics = metrics.clone();
        }
        let now = self.minute * 60_000;
        self.row.observe(ShardTime(now), WallTime(now.cast_signed()), input);
    }

    fn endings(&mut self) -> Vec<Ending> {
        self.row.take_unpublished_endings().into_iter().map(|ended| ended.how).collect()
    }
}

fn metrics_of(metric: &str, mounts: &[(&str, f64)]) -> Metrics {
    let mut metrics = Metrics::default().with(metric, mounts[0].1);
    let subject = |&(name, value): &(&str, f64)| Subject {
        metric: metric.to_owned(),
        name: name.to_owned(),
        value,
        ..Subject::default()
    };
    metrics.facts_mut().subjects = mounts.iter().map(subject).collect();
    metrics
}

fn mounts(measured: &[(&str, f64)], unmeasured: &[&str]) -> Input {
    let mut metrics = metrics_of(FULLEST, measured);
    metrics.facts_mut().unmeasured = unmeasured.iter().map(|name| (*name).to_owned()).collect();
    Input::Observed(Outcome::passed(), metrics)
}

/// Returns a result with a full `/data` in a metric of its own, as a reader of these rules gets it.
fn full_data(rules: u32) -> Input {
    let mut outcome = Outcome::passed();
    let mut metrics = metrics_of(OF_DATA, &[("/data", 97.0)]);
    facts::for_rules(&mut outcome, &mut metrics, rules);
    Input::Observed(outcome, metrics)
}

#[test]
fn a_full_mount_that_vanishes_keeps_its_fault_for_a_day() {
    let mut host = Host::without_data();
    let later = mounts(&[("/", 20.0)], &["/data"]);
    host.minute += DAY - 3;
    host.observe(&later);
    let faults = host.row.faults();
    assert_eq!((faults.len(), faults[0].id()), (1, (FULLEST, Some("/data"))));
    assert!(!faults[0].is_measured);
    assert_eq!(host.row.status(), HealthStatus::Critical);
    assert!(host.row.state.health.reason().ends_with("(/data) (not measured any more)"));
    host.observe(&later);
    assert_eq!((host.row.status(), host.endings()), (HealthStatus::Healthy, vec![Ending::NoData]));
}

#[test]
fn a_vanished_mount_ends_as_the_next_input_shows() {
    let dismissal = Host::without_data().row.dismissal(FULLEST, Some("/data"));
    for (input, ending) in [
        (mounts(&[("/data", 30.0), ("/", 20.0)], &[]), Ending::Recovered),
        (mounts(&[("/", 20.0)], &[]), Ending::Removed),
        (dismissal, Ending::Dismissed),
    ] {
        let mut host = Host::without_data();
        host.observe(&input);
        assert_eq!((host.row.status(), host.endings()), (HealthStatus::Healthy, vec![ending]));
        host.observe(&mounts(&[("/", 20.0)], &["/data"]));
        assert_eq!(host.row.status(), HealthStatus::Healthy);
    }
}

#[test]
fn a_mount_that_returns_full_has_the_same_fault() {
    let mut host = Host::without_data();
    let since = host.row.faults()[0].since;
    host.observe(&mounts(&[("/data", 97.0), ("/", 20.0)], &[]));
    let fault = host.row.faults().remove(0);
    assert_eq!((fault.since, fault.is_measured, host.endings()), (since, true, Vec::new()));
    assert_eq!(host.row.status(), HealthStatus::Critical);
}

#[test]
fn a_vanished_mount_that_had_space_delays_no_recovery() {
    let mut host = Host::after(FAULT_RULES, &mounts(&[("/", 97.0), ("/data", 20.0)], &[]));
    host.observe(&mounts(&[("/", 20.0)], &["/data"]));
    assert_eq!(host.row.status(), HealthStatus::Healthy);
    assert_eq!(host.endings(), [Ending::Recovered]);
}

#[test]
fn the_metric_of_a_containers_mount_is_removed_with_it() {
    let mut metrics = metrics_of(OF_DATA, &[("/data", 97.0)]);
    metrics.facts_mut().subjects[0].is_transient = true;
    let mut host = Host::after(FAULT_RULES, &Input::Observed(Outcome::passed(), metrics));
    host.observe(&mounts(&[("/", 20.0)], &[]));
    assert_eq!((host.row.status(), host.endings()), (HealthStatus::Healthy, vec![Ending::Removed]));
}

#[test]
fn a_metric_without_a_value_still_names_its_subject_whichever_version_reported_it() {
    let maintenance = [Input::MaintenanceBegan("w".to_owned()), Input::MaintenanceOver];
    for rules in [FAULT_RULES - 1, FAULT_RULES] {
        for between in [&[][..], &maintenance[..], &[Input::Silent(String::new())][..]] {
            let mut host = Host::after(rules, &full_data(rules));
            host.row.set_rules(FAULT_RULES);
            for input in between {
                host.observe(input);
            }
            host.observe(&mounts(&[("/", 20.0)], &[]));
            for text in [host.row.faults().remove(0).text, host.row.state.health.reason()] {
                assert!(text.contains("(/data)"), "{rules}, {between:?}: {text}");
            }
        }
    }
}

#[test]
fn dismissing_one_mount_of_a_stale_host_recovers_no_other() {
    let both = mounts(&[("/data", 99.0), ("/", 97.0)], &[]);
    let mut host = Host::after(FAULT_RULES, &both);
    host.observe(&both);
    host.observe(&Input::Silent(String::new()));
    for (mount, open) in [("/", 1), ("/data", 0)] {
        host.observe(&host.row.dismissal(FULLEST, Some(mount)));
        assert_eq!((host.endings(), host.row.faults().len()), (vec![Ending::Dismissed], open));
    }
    host.observe(&mounts(&[("/boot", 20.0)], &["/", "/data"]));
    assert_eq!(host.row.status(), HealthStatus::Healthy);
}

#[test]
fn dismissing_the_worst_mount_of_a_metric_without_values_leaves_the_level_of_the_other() {
    let full = mounts(&[("/data", 99.0), ("/var", 85.0)], &[]);
    let mut host = Host::after(FAULT_RULES, &full);
    host.observe(&full);
    host.observe(&Input::Observed(Outcome::passed(), Metrics::default()));
    for (mount, status) in [("/data", HealthStatus::Warning), ("/var", HealthStatus::Healthy)] {
        assert!(host.row.state.health.reason().contains(mount));
        host.observe(&host.row.dismissal(FULLEST, Some(mount)));
        assert_eq!((host.endings(), host.row.status()), (vec![Ending::Dismissed], status));
    }
}

#[test]
fn violations_survive_both_encodings_and_reach_no_older_agent() {
    let mut host = Host::without_data();
    host.row.state.health.set_estimates(&Estimates::default(), ShardTime(0));
    let health = &host.row.state.health;
    assert_eq!(health.estimates(), None);
    let bytes = postcard::to_vec(health).unwrap();
    assert_eq!(postcard::from_bytes::<Health>(&bytes).unwrap(), *health);
    let json = serde_json::to_string(health).unwrap();
    assert_eq!(serde_json::from_str::<Health>(&json).unwrap(), *health);

    let older = host.row.for_rules(FAULT_RULES - 1).state.health;
    let json = serde_json::to_string(&older).unwrap();
    assert!(!json.contains("additions") && !json.contains("estimates"), "{json}");
}
