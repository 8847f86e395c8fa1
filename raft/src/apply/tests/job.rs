//! Tests of missed runs, and of recurring maintenance in `meta`.

use model::{
    CheckSpec, HealthStatus, Millis, Outcome, WallTime,
    check::RunsOn,
    cron::Calendar,
    health::RULES,
    heartbeat::Heartbeat,
    maintenance::{Maintenance, Recurrence},
};
use serde_json::json;

use super::{Command, Harness};
use crate::command::{JobEvent, RecurringWindow, Reply};

const HOUR: u64 = 3_600_000;

/// No build knows this zone, so these tests also show that apply does not depend on a time zone database.
fn calendar() -> Calendar {
    Calendar::new("@daily", Some("Mars/Olympus"))
}

pub(super) fn recurring(window: Maintenance) -> Command {
    let recurrence =
        Recurrence { calendar: calendar(), duration: Millis(HOUR), from: None, until: None };
    Command::SetRecurringMaintenance(Box::new(RecurringWindow { window, recurrence }))
}

fn daily_job(failures: u32) -> Harness {
    let mut log = Harness::bootstrapped();
    log.apply(Command::RaiseRules(RULES));
    log.declare_push("job");
    let (period, grace) = (Millis(24 * HOUR), Some(Millis(HOUR)));
    let heartbeat = Heartbeat { period, calendar: Some(calendar()), grace, is_critical: true };
    log.redeclare("job", |spec| {
        spec.check = CheckSpec::new("push", &json!({}), RunsOn::Expected(Box::new(heartbeat)));
        spec.policy.failures = failures;
    });
    record(&mut log, 0, JobEvent::Finished(Outcome::passed()));
    log
}

fn record(log: &mut Harness, hour: u64, event: JobEvent) -> HealthStatus {
    log.reload();
    log.at(hour * HOUR).apply(event.into_command("job".parse().unwrap()));
    log.status("job")
}

fn missed(log: &Harness) -> JobEvent {
    let row = log.resource("job");
    let job = row.state.job.clone().unwrap();
    let due = row.spec.check.heartbeat().unwrap().expected(&job).due;
    JobEvent::Missed { generation: row.identity.generation, job, due, reason: "late".to_owned() }
}

#[test]
fn each_missed_run_counts_as_one_failure() {
    let mut log = daily_job(2);
    let first = missed(&log);
    record(&mut log, 25, first.clone());
    assert_eq!(record(&mut log, 25, first), HealthStatus::Healthy);
    let second = missed(&log);
    assert_eq!(record(&mut log, 49, second), HealthStatus::Critical);
    assert_eq!(log.resource("job").state.health.reason(), "late; the last report was ok");
}

#[test]
fn a_report_that_overtakes_the_miss_wins() {
    let mut log = daily_job(1);
    record(&mut log, 24, JobEvent::Started);
    let late = missed(&log);
    record(&mut log, 25, JobEvent::Finished(Outcome::passed()));
    assert_eq!(record(&mut log, 25, late), HealthStatus::Healthy);
    assert_eq!(log.resource("job").state.metrics.get("run_duration_seconds"), Some(3_600.0));
}

#[test]
fn semantics_4_a_run_during_an_outage_of_the_monitor_is_unknown() {
    for (down_from, status) in [(23, HealthStatus::Unknown), (20, HealthStatus::Critical)] {
        let mut log = daily_job(1);
        log.at(down_from * HOUR).apply(Command::Tick);
        log.new_term(3 * HOUR);
        let late = missed(&log);
        assert_eq!(record(&mut log, 3, late), status);
    }
}

#[test]
fn late_pings_keep_their_times_and_never_replace_a_newer_report() {
    let mut log = daily_job(1);
    let late = |hour: u64, outcome: Option<Outcome>| JobEvent::Late {
        at: WallTime((hour * HOUR).cast_signed()),
        outcome,
    };
    let failure = late(3, Some(Outcome::critical("no tape")));
    log.wall_offset = 5 * HOUR;
    record(&mut log, 5, late(2, None));
    assert_eq!(record(&mut log, 5, failure.clone()), HealthStatus::Critical);
    let duration = log.resource("job").state.metrics.get("run_duration_seconds").unwrap();
    assert_eq!(duration.round(), 3_600.0);
    assert_eq!(record(&mut log, 5, late(4, Some(Outcome::passed()))), HealthStatus::Healthy);

    // A node repeats its pings after a restart.
    record(&mut log, 5, late(2, None));
    assert_eq!(record(&mut log, 5, failure), HealthStatus::Healthy);
    let job = log.resource("job").state.job.clone().unwrap();
    assert_eq!(job.started, None);
    assert_eq!(job.settled.wall, WallTime((4 * HOUR).cast_signed()));
}

#[test]
fn semantics_4_a_run_during_a_full_disk_is_unknown() {
    let mut log = daily_job(1);
    log.at(23 * HOUR).apply(Command::Tick);
    log.at(26 * HOUR).apply(Command::DiskWasFull);
    let late = missed(&log);
    assert_eq!(record(&mut log, 26, late.clone()), HealthStatus::Healthy);
    assert_eq!(record(&mut log, 29, late), HealthStatus::Unknown);
}

#[test]
fn a_recurring_window_advances_unless_it_was_changed() {
    let mut log = Harness::meta();
    let window = super::window(&log, 60);
    let name = window.name.clone();
    let Reply::Version(replaces) = log.apply(recurring(window)) else { panic!("rejected") };
    for start in [7, 8] {
        let occurrence = (WallTime(start), WallTime(9));
        log.apply(Command::AdvanceMaintenance { name: name.clone(), replaces, occurrence });
    }
    log.reload();
    let stored = &log.state.meta_maintenance[&name];
    assert_eq!(stored.window.as_ref().unwrap().starts_at, WallTime(7));
    assert!(stored.recurrence.is_some());
}
