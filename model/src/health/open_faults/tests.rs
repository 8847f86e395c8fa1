//! Tests of how faults open and end.

use std::sync::Arc;

use crate::{
    HealthStatus, Metrics, Millis, Outcome, Policy, Resource, ResourceSpec, ResourceType, Severity,
    ShardTime, WallTime,
    facts::{MAX_SUBJECTS, Subject, SubjectRole},
    fault::{Ending, FAULT_RULES},
    health::{Health, Input},
    observation::{Fault, SourceObservation},
    threshold::Threshold,
};

const DAY: u64 = 24 * 60;

/// A resource that gets one input per minute. Two failures count, and `used` is limited to 80 and 95.
struct Host {
    row: Resource,
    minute: u64,
}

impl Host {
    fn new() -> Self {
        let limit = Threshold { warning: Some(80.0), critical: Some(95.0), ..Threshold::default() };
        let policy = Policy {
            failures: 2,
            successes: 1,
            stale_after: Millis::from_secs(180),
            thresholds: [("used".to_owned(), limit)].into(),
            flapping: None,
        };
        let spec = ResourceSpec::fed("host:db1".parse().unwrap(), ResourceType::Host, "db1", "all");
        Self { row: Resource::detached(Arc::new(ResourceSpec { policy, ..spec })), minute: 0 }
    }

    /// Returns true if the input is published.
    fn observe(&mut self, input: &Input) -> bool {
        self.minute += 1;
        if let Input::Observed(_, metrics) | Input::Seen(SourceObservation { metrics, .. }) = input
        {
            self.row.state.metrics = metrics.clone();
        }
        let now = self.minute * 60_000;
        self.row.observe(ShardTime(now), WallTime(now.cast_signed()), input).is_some()
    }

    fn open(&self) -> Vec<String> {
        let name = |fault: crate::fault::OpenFault| {
            let note = if fault.is_measured { "" } else { "?" };
            format!("{}:{}{note}", fault.code, fault.subject.unwrap_or_default())
        };
        self.row.faults().into_iter().map(name).collect()
    }

    fn endings(&mut self) -> Vec<Ending> {
        self.row.take_unpublished_endings().into_iter().map(|ended| ended.how).collect()
    }
}

fn mounts(all: &[(&str, f64)]) -> Input {
    let mut metrics = Metrics::default().with("used", all[0].1);
    let subject = |&(name, value): &(&str, f64)| Subject {
        metric: "used".to_owned(),
        name: name.to_owned(),
        value,
        ..Subject::default()
    };
    metrics.facts_mut().subjects = all.iter().map(subject).collect();
    Input::Observed(Outcome::passed(), metrics)
}

/// Returns a result that counts one part per letter. A single one is beyond the limits.
fn units(names: &str) -> Input {
    const WEIGHT: f64 = 100.0;
    let subject = |name: String, role, value| Subject {
        metric: "used".to_owned(),
        name,
        value,
        role,
        ..Subject::default()
    };
    let hint = subject(names.to_owned(), SubjectRole::Hint, 0.0);
    let parts = names.chars().map(|name| subject(name.into(), SubjectRole::Counted, WEIGHT));
    let mut metrics = Metrics::default().with("used", names.chars().map(|_| WEIGHT).sum());
    metrics.facts_mut().subjects = [hint].into_iter().chain(parts).take(MAX_SUBJECTS).collect();
    Input::Observed(Outcome::passed(), metrics)
}

fn failure(reason: &str, codes: &[&str]) -> Input {
    let mut metrics = Metrics::default();
    let fault = |code: &&str| Fault::new(code, *code).critical(Millis(0));
    metrics.facts_mut().faults = codes.iter().map(fault).collect();
    Input::Observed(Outcome::critical(reason), metrics)
}

fn passed() -> Input {
    Input::Observed(Outcome::passed(), Metrics::default())
}

fn full(volume: &str) -> Fault {
    Fault::new("full:critical", format!("{volume} is full")).about(volume).critical(Millis(0))
}

fn seen(faults: impl IntoIterator<Item = Fault>) -> Input {
    let faults = faults.into_iter().collect();
    Input::Seen(SourceObservation { faults, ..SourceObservation::default() })
}

#[test]
fn refused_that_turns_into_timed_out_is_the_same_fault() {
    let mut host = Host::new();
    host.observe(&failure("refused", &[]));
    assert_eq!(host.open(), [""; 0]);
    host.observe(&failure("refused", &[]));
    let since = host.row.faults()[0].since;
    assert!(!host.observe(&failure("timed out", &[])));
    let faults = host.row.faults();
    assert_eq!((faults.len(), faults[0].since, &*faults[0].text), (1, since, "timed out"));
    host.observe(&passed());
    assert_eq!(host.endings(), [Ending::Recovered]);
    assert_eq!(host.endings(), [], "one event carries it");
}

#[test]
fn a_second_fault_of_a_check_needs_its_own_failures_and_an_outage_ends_none() {
    let mut host = Host::new();
    host.observe(&failure("lag", &["lag"]));
    host.observe(&failure("lag", &["lag"]));
    assert!(!host.observe(&failure("both", &["lag", "slots"])));
    assert!(host.observe(&failure("both", &["lag", "slots"])));
    assert_eq!(host.open(), ["lag:", "slots:"]);
    host.observe(&failure("refused", &[]));
    assert_eq!(host.open(), ["lag:?", "slots:?"]);
    host.observe(&failure("lag", &["lag"]));
    assert_eq!((host.open(), host.endings()), (vec!["lag:".to_owned()], vec![Ending::Recovered]));
}

#[test]
fn a_standing_warning_does_not_become_critical_while_another_fault_improves() {
    let result = |raid: Option<Severity>| {
        let mut metrics = Metrics::default();
        let fault = |code: &str, severity| match severity {
            Severity::Warning => Fault::new(code, code).warning(Millis(0)),
            Severity::Critical => Fault::new(code, code).critical(Millis(0)),
        };
        metrics.facts_mut().faults.push(fault("unit", Severity::Warning));
        metrics.facts_mut().faults.extend(raid.map(|severity| fault("raid", severity)));
        let is_critical = raid == Some(Severity::Critical);
        let outcome =
            if is_critical { Outcome::critical("raid") } else { Outcome::warning("unit") };
        Input::Observed(outcome, metrics)
    };
    for improved in [Some(Severity::Warning), None] {
        let mut host = Host::new();
        Arc::make_mut(&mut host.row.spec).policy.successes = 2;
        (0..2).for_each(|_| _ = host.observe(&result(Some(Severity::Critical))));
        for expected in [vec!["raid"], vec![]] {
            host.observe(&result(improved));
            let faults = host.row.faults();
            let critical = faults.iter().filter(|fault| fault.severity == Severity::Critical);
            assert_eq!(critical.map(|fault| &*fault.code).collect::<Vec<_>>(), expected);
        }
    }
}

#[test]
fn a_change_between_one_fault_and_its_parts_is_no_news() {
    let mut whole = Metrics::default();
    whole.facts_mut().is_coarse = true;
    let mut part = Metrics::default();
    part.facts_mut().faults.push(full("/"));
    for (first, second) in [(&whole, &part), (&part, &whole)] {
        let mut host = Host::new();
        for metrics in [first, first, second, second] {
            host.observe(&Input::Observed(Outcome::critical("full"), metrics.clone()));
        }
        let faults = host.row.faults();
        let measured = faults.iter().filter(|fault| fault.is_measured);
        assert_eq!(measured.map(|fault| fault.is_news).collect::<Vec<_>>(), [false]);
    }
}

#[test]
fn each_mount_beyond_a_limit_is_a_fault() {
    let mut host = Host::new();
    host.observe(&mounts(&[("/var", 97.0), ("/data", 40.0)]));
    let fault = &host.row.faults()[0];
    assert_eq!((fault.value, fault.limit), (Some(97.0), Some(95.0)));
    assert!(host.observe(&mounts(&[("/data", 99.0), ("/var", 97.0)])));
    assert_eq!(host.open(), ["used:/var", "used:/data"]);
    host.observe(&mounts(&[("/data", 99.0), ("/var", 20.0)]));
    assert_eq!(host.endings(), [Ending::Recovered]);
    host.observe(&mounts(&[("/var", 20.0)]));
    assert_eq!(host.endings(), [Ending::Removed], "nothing shows that /data has room");
}

#[test]
fn the_parts_that_a_list_has_no_room_for_share_one_fault() {
    let mut host = Host::new();
    host.observe(&units("abcdefg"));
    assert!(host.observe(&units("abcdefgh")));
    assert_eq!(host.open()[7..], ["used:"]);
    assert!(host.row.faults()[7].is_news);
    host.observe(&units("bcdefgh"));
    assert_eq!((host.open().len(), host.endings()), (7, vec![Ending::Recovered]));
    assert!(!host.row.faults()[6].is_news, "h has already been notified");
}

#[test]
fn a_part_that_another_displaces_from_the_list_has_not_recovered() {
    let mut host = Host::new();
    host.observe(&units("bcdefgh"));
    host.observe(&units("abcdefgh"));
    assert!(host.open().contains(&"used:h?".to_owned()));
    assert_eq!(host.endings(), []);
    host.observe(&units("abcdefg"));
    assert_eq!((host.open().len(), host.endings()), (7, vec![Ending::Recovered; 2]));
}

#[test]
fn a_mount_that_leaves_a_full_list_recovers_only_if_the_last_one_has_space() {
    for (last, endings) in [(96.0, vec![]), (20.0, vec![Ending::Recovered])] {
        let mut host = Host::new();
        host.observe(&mounts(&[("/var", 96.0)]));
        let mut others = ["/a", "/b", "/c", "/d", "/e", "/f", "/g", "/h"].map(|name| (name, 99.0));
        others[MAX_SUBJECTS - 1].1 = last;
        host.observe(&mounts(&others));
        assert_eq!(host.endings(), endings);
    }
}

#[test]
fn an_unmeasured_fault_of_a_failing_check_ends_after_a_day_unless_the_target_is_down() {
    let mut metrics = Metrics::default();
    let fault = |code| Fault::new(code, code).critical(Millis(0));
    metrics.facts_mut().faults = vec![fault("lag"), fault("slots").unmeasured()];
    let partial = Input::Observed(Outcome::critical("lag"), metrics);
    for (later, endings) in [(partial, vec![Ending::NoData]), (failure("refused", &[]), vec![])] {
        let mut host = Host::new();
        (0..2).for_each(|_| _ = host.observe(&failure("both", &["lag", "slots"])));
        (0..DAY).for_each(|_| _ = host.observe(&later));
        assert!(host.open().contains(&"slots:?".to_owned()));
        host.observe(&later);
        assert_eq!(host.endings(), endings);
    }
}

#[test]
fn a_threshold_without_values_stays_open_for_a_day_or_until_it_is_dismissed() {
    for is_dismissed in [false, true] {
        let mut host = Host::new();
        host.observe(&mounts(&[("/var", 97.0)]));
        (1..DAY).for_each(|_| _ = host.observe(&passed()));
        assert_eq!(host.open(), ["used:/var?"]);
        assert_eq!(host.row.status(), HealthStatus::Critical);
        assert!(host.row.state.health.reason().ends_with("(not measured any more)"));
        let dismissal = host.row.dismissal("used", Some("/var"));
        host.observe(&if is_dismissed { dismissal } else { passed() });
        let expected = if is_dismissed { Ending::Dismissed } else { Ending::NoData };
        assert_eq!((host.row.status(), host.endings()), (HealthStatus::Healthy, vec![expected]));
    }
}

#[test]
fn the_faults_of_a_source_end_as_it_reports() {
    let mut host = Host::new();
    host.observe(&seen(["C:", "D:", "E:"].map(full)));
    let later = seen([full("C:").unmeasured(), full("D:").ended(Ending::Removed)]);
    host.observe(&later);
    assert_eq!(host.open(), ["full:C:?"]);
    assert_eq!(host.endings(), [Ending::Removed, Ending::Recovered]);
    assert_eq!(host.row.state.health.next_step(), Some(ShardTime((2 + DAY) * 60_000)));
    host.minute += DAY - 2;
    host.observe(&later);
    assert_eq!(host.row.status(), HealthStatus::Critical, "repeating it does not restart the day");
    host.observe(&Input::Still);
    assert_eq!((host.row.status(), host.endings()), (HealthStatus::Healthy, vec![Ending::NoData]));
    assert!(!host.observe(&later));
}

#[test]
fn a_fault_survives_the_outage_of_its_exporter_with_its_timer() {
    let slow = Fault::new("full", "full").about("C:").critical(Millis::from_secs(120));
    let mut host = Host::new();
    (0..3).for_each(|_| _ = host.observe(&seen([slow.clone()])));
    let before = host.row.faults();
    let down = Fault::new("exporter", "down").then(Millis(0), HealthStatus::Unknown);
    host.observe(&seen([down, Fault::new("full", "full").about("C:").unmeasured()]));
    assert_eq!(host.row.status(), HealthStatus::Unknown);
    assert_eq!(host.open(), ["full:C:?"]);
    host.observe(&seen([slow]));
    assert_eq!((host.row.faults(), host.endings()), (before, Vec::new()));
}

#[test]
fn exact_faults_after_an_upgrade_are_no_news() {
    let coarse = [
        (
            Input::Observed(Outcome::critical("lag"), Metrics::default()),
            failure("lag", &["a", "b"]),
        ),
        (
            seen([Fault::new("full:critical", "two are full").critical(Millis(0))]),
            seen(["C:", "D:"].map(full)),
        ),
        (
            Input::Observed(Outcome::passed(), Metrics::default().with("used", 99.0)),
            mounts(&[("/data", 99.0), ("/var", 97.0)]),
        ),
    ];
    for (old, new) in coarse {
        let mut host = Host::new();
        host.row.state.health = Health::with_rules(FAULT_RULES - 1);
        host.observe(&old);
        host.observe(&old);
        assert_eq!(host.row.state.faults, None, "older replicas would not store them");
        host.row.set_rules(FAULT_RULES);
        host.observe(&new);
        let news: Vec<_> = host.row.faults().iter().map(|fault| fault.is_news).collect();
        assert_eq!((news, host.endings()), (vec![false; 2], Vec::new()), "{new:?}");
    }
}
