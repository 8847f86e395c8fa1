//! A suppressed resource gets its own event if it does not recover with its parent.

use model::{
    HealthStatus, Metrics, Millis, Outcome, Owner, Revision, WallTime,
    diagnosis::{Diagnosis, Member},
    health::RULES,
};

use super::{Command, Harness};
use crate::command::{ParentStatus, Precondition, Removal, ReportBody};

/// Sets up a resource that fails while its parent is down. The parent recovers after 10 s.
fn left_behind() -> Harness {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(RULES));
    log.declare("db");
    log.redeclare("db", |spec| {
        spec.depends_on = vec!["router".parse().unwrap()];
        spec.policy.failures = 1;
        spec.policy.stale_after = Millis::from_secs(10_000);
    });
    parent(&mut log, Some(Revision(7)));
    check(&mut log, 5, false);
    assert!(log.events().last().unwrap().suppressed_by.is_some());
    log.at(10_000);
    parent(&mut log, None);
    log
}

fn parent(log: &mut Harness, down: Option<Revision>) {
    let parent = "router".parse().unwrap();
    log.apply(Command::Parents(vec![ParentStatus { parent, down }]));
}

fn check(log: &mut Harness, second: u64, is_healthy: bool) {
    let outcome = if is_healthy { Outcome::passed() } else { Outcome::critical("refused") };
    let body =
        ReportBody::Result { outcome, metrics: Metrics::default(), observed_at: WallTime(0) };
    log.at(second * 1_000).report("db", body);
}

#[test]
fn semantics_5_redundant_parents_suppress_only_while_all_are_down() {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(RULES));
    log.declare("db");
    log.redeclare("db", |spec| {
        spec.depends_on_any = vec!["a".parse().unwrap(), "b".parse().unwrap()];
        spec.policy.failures = 1;
    });
    check(&mut log, 5, false);
    let mut cause_after = |parent: &str, down: Option<Revision>| {
        log.apply(Command::Parents(vec![ParentStatus { parent: parent.parse().unwrap(), down }]));
        log.reload();
        log.resource("db").state.suppressed_by.clone().map(|(id, _)| id.to_string())
    };
    assert_eq!(cause_after("a", Some(Revision(7))), None);
    assert_eq!(cause_after("b", Some(Revision(8))).as_deref(), Some("a"));
    assert_eq!(cause_after("b", None), None);
}

#[test]
fn semantics_5_a_resource_that_does_not_recover_with_its_parent_gets_one_event() {
    let mut log = left_behind();
    let before = log.events().len();
    for second in [20, 40, 69] {
        check(&mut log, second, false);
    }
    assert_eq!(log.events().len(), before, "the grace period has not ended");
    log.reload();
    for second in [71, 90, 200] {
        check(&mut log, second, false);
        log.reload();
    }
    let events = log.events().split_off(before);
    assert_eq!(events.len(), 1, "{events:?}");
    assert_eq!(
        (events[0].status, events[0].suppressed_by.as_ref()),
        (HealthStatus::Critical, None)
    );
    assert_eq!(events[0].reason, "no longer explained by another resource: refused");
    assert!(log.state.suppressed.is_empty());
}

#[test]
fn semantics_5_a_resource_that_recovers_or_is_suppressed_again_gets_no_event() {
    let mut log = left_behind();
    check(&mut log, 30, true);
    let recovered = log.events().len();
    check(&mut log, 200, true);
    assert_eq!(log.events().len(), recovered);
    let mut log = left_behind();
    let before = log.events().len();
    log.at(30_000);
    parent(&mut log, Some(Revision(9)));
    check(&mut log, 200, false);
    log.reload();
    assert_eq!(log.events().len(), before);
    log.apply(Command::Remove(Removal {
        id: "db".parse().unwrap(),
        owner: Owner::Api,
        precondition: Precondition::None,
    }));
    assert!(log.state.suppressed.is_empty());
    log.reload();
}

/// Sets up a replica that fails because its primary is down.
fn behind_dead_primary() -> Harness {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(RULES));
    log.declare("db");
    log.redeclare("db", |spec| {
        spec.policy.failures = 1;
        spec.policy.stale_after = Millis::from_secs(10_000);
    });
    let diagnosis = Diagnosis {
        is_reachable: true,
        cause: Some(("primary".parse().unwrap(), Revision(7))),
        member: Some(Member { is_replica: true, ..Member::default() }),
        ..Diagnosis::default()
    };
    let body = ReportBody::Diagnosed {
        outcome: Outcome::critical("not streaming"),
        metrics: Metrics::default(),
        observed_at: WallTime(0),
        diagnosis: diagnosis.into(),
    };
    log.at(5_000).report("db", body);
    log
}

#[test]
fn semantics_5_a_diagnosed_cause_suppresses_until_the_target_itself_fails() {
    let mut log = behind_dead_primary();
    let cause = log.events().pop().unwrap().suppressed_by;
    assert_eq!(cause, Some(("primary".parse().unwrap(), Revision(7))));
    log.reload();
    for second in [20, 100] {
        check(&mut log, second, false);
    }
    let last = log.events().pop().unwrap();
    assert_eq!((last.status, last.suppressed_by), (HealthStatus::Critical, None));
    let row = log.state.resources.values().next().unwrap();
    let diagnosis = row.state.diagnosis.as_ref().unwrap();
    assert!(!diagnosis.is_reachable && diagnosis.member.as_ref().unwrap().is_replica);
}
