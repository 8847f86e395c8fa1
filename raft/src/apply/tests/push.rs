//! Tests of when the `ttl` of a push check expires, and of the resulting reason.

use model::{
    CheckSpec, HealthStatus, Metrics, Millis, Miss, Outcome,
    check::RunsOn,
    health::{PUSH_RULES, RULES},
    slots::SlotResult,
    threshold::{Direction, Threshold},
};
use serde_json::json;

use super::{Command, Harness};
use crate::command::{Push, ReportBody};

const MINUTE: u64 = 60_000;
const HOUR: u64 = 60 * MINUTE;
const DAY: u64 = 24 * HOUR;

fn set_ttl(log: &mut Harness, ttl: u64) {
    let ttl = Millis(ttl);
    log.redeclare("job", |spec| {
        spec.check = CheckSpec::new("push", &json!({ "ttl": ttl }), RunsOn::Reported(ttl));
        spec.policy.stale_after = ttl;
    });
}

fn job(rules: u32, ttl: u64) -> Harness {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(rules));
    log.declare_push("job");
    set_ttl(&mut log, ttl);
    log
}

fn report(log: &mut Harness, at: u64, outcome: Outcome, metrics: Metrics) {
    log.at(at).apply(Command::Tick);
    let (resource, observed_at) = ("job".parse().unwrap(), log.state.head.wall);
    log.apply(Command::Push(Box::new(Push { resource, outcome, metrics, observed_at })));
}

fn is_overdue(log: &mut Harness, at: u64) -> bool {
    log.at(at).apply(Command::Tick);
    log.resource("job").is_overdue()
}

fn reason(log: &Harness) -> String {
    log.resource("job").state.health.reason()
}

#[test]
fn semantics_2_weekly_failovers_neither_restart_nor_shorten_a_ttl_of_90_days() {
    for has_reported in [true, false] {
        let mut log = job(RULES, 90 * DAY);
        if has_reported {
            report(&mut log, MINUTE, Outcome::passed(), Metrics::default());
        }
        for _ in 0..12 {
            assert!(!is_overdue(&mut log, 7 * DAY - 2_000));
            log.reload();
            log.new_term(2_000);
        }
        assert!(!is_overdue(&mut log, 6 * DAY - 1));
        assert!(is_overdue(&mut log, 6 * DAY + MINUTE));
        assert_eq!(log.status("job"), HealthStatus::Unknown);
        let end = if has_reported {
            "; the last report was ok"
        } else {
            "; this check has never reported"
        };
        assert_eq!(reason(&log), format!("no report for 90d{end}"));
    }
}

#[test]
fn semantics_2_a_job_gets_as_long_to_report_as_the_shard_was_down() {
    for (downtime, grace) in [(2_000, MINUTE), (3 * HOUR, 3 * HOUR), (9 * DAY, DAY + 1_000)] {
        let mut log = job(RULES, DAY);
        report(&mut log, MINUTE, Outcome::passed(), Metrics::default());
        assert!(!is_overdue(&mut log, DAY + MINUTE - 1_000));
        log.new_term(downtime);
        // A second failover must not cut the grace period of the first.
        log.new_term(0);
        log.reload();
        assert!(!is_overdue(&mut log, grace - 1), "down for {downtime} ms");
        assert!(is_overdue(&mut log, grace), "down for {downtime} ms");
    }
}

#[test]
fn semantics_2_a_job_gets_as_long_to_report_as_the_disk_was_full() {
    let mut log = job(RULES, DAY);
    report(&mut log, MINUTE, Outcome::passed(), Metrics::default());
    assert!(!is_overdue(&mut log, DAY));
    for hours in [1, 2] {
        log.at(DAY + hours * HOUR).apply(Command::DiskWasFull);
        log.reload();
    }
    assert!(!is_overdue(&mut log, DAY + 4 * HOUR - 1));
    assert!(is_overdue(&mut log, DAY + 4 * HOUR));
}

#[test]
fn semantics_2_a_crash_loop_postpones_a_deadline_by_about_six_minutes() {
    // The time after an idle shard's last entry counts as downtime.
    for (downtime, uptime) in [(1_000, 19_000), (20_000, 0)] {
        let mut log = job(RULES, DAY);
        report(&mut log, MINUTE, Outcome::passed(), Metrics::default());
        assert!(!is_overdue(&mut log, DAY + MINUTE - 1_000));
        let first_overdue = (1..100).find(|_| {
            log.reload();
            log.new_term(downtime);
            is_overdue(&mut log, uptime)
        });
        // The first fifteen terms each grant a minute, which is three more terms.
        assert_eq!(first_overdue, Some(18), "down for {downtime} ms");
    }
}

#[test]
fn semantics_3_an_upgrade_keeps_the_deadline_of_a_push_check() {
    for upgrades in [false, true] {
        let mut log = job(PUSH_RULES - 1, DAY);
        report(&mut log, MINUTE, Outcome::critical("no space"), Metrics::default());
        log.new_term(2 * DAY);
        if upgrades {
            log.apply(Command::RaiseRules(RULES));
        }
        log.reload();
        assert!(!is_overdue(&mut log, DAY));
        assert!(is_overdue(&mut log, DAY + 1_000));
        // Replicas of version 0.2.0 must arrive at the same reason until the rules are raised.
        let end = if upgrades { "; the last report was critical: no space" } else { "" };
        assert_eq!(reason(&log), format!("no report for 1d{end}"));
    }
}

#[test]
fn the_reason_of_an_overdue_job_keeps_its_last_report() {
    let passed = Outcome::Passed { message: "12 files".to_owned() };
    for (outcome, failures, size, last) in [
        (Outcome::critical("bucket is gone"), 1, 50.0, "critical: bucket is gone"),
        (Outcome::warning("2 files skipped"), 1, 50.0, "warning: 2 files skipped"),
        (Outcome::critical("too few to count"), 3, 50.0, "critical: too few to count"),
        (passed.clone(), 1, 50.0, "ok: 12 files"),
        (passed, 1, 4.0, "ok: 12 files; size 4 below 10"),
    ] {
        let mut log = job(RULES, HOUR);
        let (direction, hysteresis, hold) = (Direction::Below, 0.0, Millis(0));
        let limit = Threshold {
            warning: None,
            critical: Some(10.0),
            direction,
            hysteresis,
            hold,
            ..Default::default()
        };
        log.redeclare("job", |spec| {
            spec.policy.failures = failures;
            spec.policy.thresholds.insert("size".to_owned(), limit);
        });
        report(&mut log, MINUTE, outcome, Metrics::default().with("size", size));
        assert!(is_overdue(&mut log, 2 * HOUR));
        let expected = format!("no report for 1h; the last report was {last}");
        assert_eq!(log.events().pop().unwrap().reason, expected);
        report(&mut log, 3 * HOUR, Outcome::passed(), Metrics::default().with("size", 50.0));
        assert!(!is_overdue(&mut log, 3 * HOUR + MINUTE));
    }
}

#[test]
fn a_push_check_that_replaces_a_probe_has_never_reported() {
    // After 2 s the probe's result still holds; after 9 s the resource is already UNKNOWN.
    for replaced_at in [2_000, 9_000] {
        let mut log = Harness::bootstrapped();
        log.apply(Command::RaiseRules(RULES));
        log.declare("job");
        log.at(1_000).result("job", Outcome::critical("refused"));
        set_ttl(log.at(replaced_at), HOUR);
        assert!(!is_overdue(&mut log, HOUR));
        assert!(is_overdue(&mut log, HOUR + MINUTE));
        assert_eq!(reason(&log), "no report for 1h; this check has never reported");
    }
}

#[test]
fn semantics_7_coverage_counts_one_scheduled_report_per_90_days() {
    let mut log = job(RULES, 90 * DAY);
    report(&mut log, 90 * DAY - MINUTE, Outcome::passed(), Metrics::default());
    log.at(181 * DAY).report("job", ReportBody::CaughtUp { reason: Miss::NoReport });
    let runs_on = log.runs("job").into_iter().filter(|run| run.epoch == 1);
    let runs_on: Vec<_> = runs_on.map(|run| (run.to - run.from, run.ended)).collect();
    assert_eq!(runs_on, [(1, SlotResult::Ok), (1, SlotResult::Missed(Miss::NoReport))]);
}
