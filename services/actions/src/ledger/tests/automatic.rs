//! Runs that alerts and schedules trigger.

use model::cron::Calendar;

use super::*;

fn failing(mode: Mode) -> World {
    let mut world = World::new(10, mode);
    world.set(0, Critical);
    world.wait(1);
    world
}

#[test]
fn a_flapping_alert_gets_one_call_per_cooldown() {
    let mut world = failing(Mode::Auto);
    for status in [Healthy, Critical].repeat(10) {
        world.respond();
        world.set(0, status);
        world.wait(60);
    }
    assert_eq!((world.calls.len(), world.states()[0]), (1, State::Succeeded));
    world.assert_last(State::Rejected, "the cooldown of 30m after run 1 ends in 10m");
    world.wait(600);
    assert_eq!(world.calls.len(), 2);
}

#[test]
fn two_failures_page_and_end_the_attempts_until_the_target_recovers() {
    let mut world = failing(Mode::Auto);
    for round in 0..8 {
        world.respond();
        world.wait(1_800);
        assert_eq!(world.ledger.escalated().len(), usize::from(round >= 2), "{round}");
    }
    assert_eq!(world.states(), [State::Failed; 2]);
    world.set(0, Healthy);
    world.wait(1);
    assert!(world.ledger.escalated().is_empty());
    world.set(0, Critical);
    world.wait(1);
    assert_eq!(world.calls.len(), 3);
}

#[test]
fn a_call_without_a_result_pages_and_is_never_repeated() {
    let mut world = failing(Mode::Auto);
    (0..5).for_each(|_| world.wait(3_600));
    world.assert_last(State::Unknown, "outcome unknown");
    assert_eq!((world.calls.len(), world.ledger.escalated().len()), (1, 1));
}

#[test]
fn evidence_on_the_target_replaces_a_lost_result() {
    let mut world = failing(Mode::Auto);
    world.step(|ledger, inputs| {
        ledger.inspected(1, Ok(StepOutput::Text("new pid".to_owned())), inputs);
    });
    world.assert_last(State::Verifying, "it took effect: new pid");
}

#[test]
fn each_guard_rejects_an_alert_once_with_its_reason() {
    let cases: [Case; 8] = [
        (
            |world| {
                let keys = serde_json::json!({"syslog": ["192.0.2.1"]});
                Arc::make_mut(&mut world.target(0).spec).check =
                    model::CheckSpec::new("log", &keys, model::check::RunsOn::Anywhere);
            },
            "syslog can be forged",
        ),
        (|world| world.target(0).status = HealthStatus::Unknown, "UNKNOWN"),
        (|world| world.target(0).is_in_maintenance = true, "maintenance"),
        (|world| world.target(0).suppressed_by = Some(id(1)), "caused by service:1"),
        (|world| world.target(0).is_flapping = true, "flapping"),
        (
            |world| {
                world.alerts.values_mut().for_each(|one| one.muted = Some("silenced".into()));
            },
            "silenced",
        ),
        (
            |world| (1..6).for_each(|n| world.target(n).status = HealthStatus::Unknown),
            "6 of the 10",
        ),
        (|world| world.alerts.values_mut().for_each(|one| one.resource = None), "it selects 10"),
    ];
    for (change, reason) in cases {
        let mut world = World::new(10, Mode::Auto);
        world.action.trigger = Trigger::Alert("severity!=info".parse().unwrap());
        world.set(0, Critical);
        change(&mut world);
        (0..3).for_each(|_| world.wait(3_600));
        assert_eq!(world.states().len(), 1, "{reason}");
        world.assert_last(State::Rejected, reason);
    }
}

#[test]
fn a_thousand_alerts_stay_within_the_limit_and_their_rejections_are_pruned_later() {
    let mut world = World::new(1_010, Mode::Auto);
    world.action.max_unhealthy_percent = 100;
    (0..1_010).for_each(|n| world.set(n, Critical));
    world.wait(1);
    world.respond();
    assert_eq!((world.calls.len(), world.states().len()), (3, 1_010));
    world.assert_last(State::Rejected, "max_per_hour");
    (0..1_010).for_each(|n| world.set(n, Healthy));
    world.wait(1);
    assert_eq!(world.states().len(), 1_003, "the calls still count towards the limits");
}

#[test]
fn pods_of_one_workload_share_a_cooldown() {
    let mut world = World::new(10, Mode::Auto);
    world.workload = Some("shop".to_owned());
    (0..2).for_each(|n| world.set(n, Critical));
    for _ in 0..3 {
        world.wait(10);
        world.respond();
    }
    assert_eq!(world.states(), [State::Verifying, State::Rejected]);
}

#[test]
fn a_dry_run_makes_no_call_and_does_not_delay_the_first_real_one() {
    let mut world = failing(Mode::DryRun);
    world.wait(60);
    assert_eq!((world.states(), world.calls.len()), (vec![State::DryRun], 0));
    (world.action.mode, world.action.digest) = (Mode::Auto, "edited".to_owned());
    world.wait(1);
    assert_eq!(world.calls.len(), 1);
}

#[test]
fn an_alert_gets_no_second_run_after_a_diagnosis_or_a_person_s_rejection() {
    let (mut diagnosed, mut rejected) = (failing(Mode::Auto), failing(Mode::Approve));
    diagnosed.action.verify = Millis(0);
    diagnosed.respond();
    rejected.submit(Request::Reject(1, author("bob"))).unwrap();
    for (mut world, state) in [(diagnosed, State::Succeeded), (rejected, State::Rejected)] {
        world.wait(7_200);
        assert_eq!(world.states(), [state]);
    }
}

#[test]
fn a_schedule_rotates_its_targets_and_neither_repeats_nor_catches_up() {
    let mut world = World::new(2, Mode::Auto);
    (world.action.trigger, world.action.verify) =
        (Trigger::Schedule(Calendar::new("0 */2 * * *", None)), Millis(0));
    for seconds in [1, 7_200, 7_200] {
        world.wait(seconds);
        world.respond();
    }
    let targets: Vec<_> = world.calls.iter().filter_map(Run::resource).cloned().collect();
    assert_eq!(targets, [id(0), id(1)]);
    world.now.wall = world.now.wall.minus(Millis::from_secs(600));
    (0..2).for_each(|_| world.wait(300));
    assert_eq!(world.states().len(), 4);
    world.wait(86_400);
    world.assert_last(State::Rejected, "was missed");
    assert_eq!(world.calls.len(), 2);
}

#[test]
fn limits_that_equal_the_period_of_a_schedule_skip_nothing() {
    let mut world = World::new(1, Mode::Auto);
    world.action.trigger = Trigger::Schedule(Calendar::new("*/30 * * * *", None));
    (world.action.max_per_hour, world.action.verify) = (2, Millis(0));
    for seconds in [3, 1_799, 1_799, 1_799] {
        world.wait(seconds);
        world.respond();
    }
    assert_eq!(world.states(), [State::Succeeded; 3]);
}

#[test]
fn an_alert_waits_for_the_permitted_hours() {
    let mut world = World::new(1, Mode::Auto);
    world.action.during = Some(Calendar::new("* 3 * * *", Some("Europe/Berlin")));
    world.set(0, Critical);
    world.wait(7_199);
    world.assert_last(State::Rejected, "only during");
    world.wait(1);
    assert_eq!(world.calls.len(), 1);
}

#[test]
fn the_queued_run_of_a_firing_alert_does_not_expire() {
    let mut world = failing(Mode::Auto);
    world.action.approval_timeout = Millis::from_secs(1);
    world.set(1, Critical);
    (0..2).for_each(|_| world.wait(5));
    world.respond();
    assert_eq!(world.states(), [State::Verifying; 2]);
}

/// Each sets or clears a reason to doubt the alert of the first resource.
const DOUBTS: [fn(&mut World, bool); 3] = [
    |world, is_set| world.target(0).is_stale = is_set,
    |world, is_set| world.target(0).is_recovering = is_set,
    |world, is_set| world.alerts.values_mut().for_each(|alert| alert.is_stale = is_set),
];

#[test]
fn no_approval_is_requested_until_a_fresh_result_confirms_the_alert() {
    for doubt in DOUBTS {
        let mut world = World::new(10, Mode::Approve);
        world.set(0, Critical);
        for is_set in [true, false] {
            doubt(&mut world, is_set);
            world.wait(1);
            assert_eq!(world.states().contains(&State::AwaitingApproval), !is_set);
        }
    }
}

#[test]
fn a_late_approval_waits_for_a_fresh_result_and_passes_it_on() {
    for doubt in DOUBTS {
        let mut world = failing(Mode::Approve);
        doubt(&mut world, true);
        world.wait(600);
        world.submit(Request::Approve(1, author("bob"))).unwrap();
        world.assert_last(State::Queued, "waiting, because");
        doubt(&mut world, false);
        world.target(0).target.reason = "disk full".to_owned();
        world.wait(1);
        assert_eq!(world.calls[0].call.target.as_ref().unwrap().reason, "disk full");
    }
}
