//! Tests of receivers without a route, schedules as receivers, and the reasons for a missing notification.

use model::HealthStatus::{Critical, Healthy};

use super::*;

fn applied(section: &Value) -> Simulation {
    let settings = Settings::of_section(section);
    Simulation { settings, ..Simulation::new(json!({"receivers": [chat("unused")]})) }
}

fn sorted(mut lines: Vec<String>) -> Vec<String> {
    lines.sort();
    lines
}

#[test]
fn without_a_route_each_outage_is_sent_at_once_and_by_itself() {
    let mut sim = applied(&json!({
        "receivers": [chat("a"), chat("b"), chat("spare")],
        "fallbacks": [{"receiver": "a", "notify": "spare"}],
    }));
    sim.set("db", Critical);
    sim.set("web", Critical);
    assert_eq!(
        sorted(sim.lines(1)),
        ["a +db:critical", "a +web:critical", "b +db:critical", "b +web:critical"]
    );
    sim.fail_over();
    sim.set("db", Healthy);
    assert_eq!(sorted(sim.lines(6)), ["a -db", "b -db"]);
}

#[test]
fn a_mass_failure_shares_notifications() {
    let mut sim = applied(&json!({"receivers": [chat("a")]}));
    (0..200).for_each(|n| sim.set(&format!("h{n}"), Critical));
    let sent = sim.run(20);
    assert_eq!((sent.len(), sent.iter().map(|one| one.alerts.len()).sum::<usize>()), (51, 200));
}

#[test]
fn a_schedule_notifies_each_shift_until_it_is_acknowledged() {
    let mut sim = applied(&json!({
        "route": {"receiver": "duty", "group_wait": "0s", "group_interval": "5s"},
        "receivers": [chat("a"), chat("b"), chat("c")],
        "schedules": [{"name": "duty", "starts": "2027-01-04 08:00", "shift": "1m", "rotation": ["a", "b", "c"]}],
    }));
    sim.set("db", Critical);
    assert_eq!(sim.lines(30), ["a +db:critical"]);
    assert_eq!(sim.lines(60), ["b +db:critical"]);
    sim.acknowledge("db");
    assert!(sim.lines(60).is_empty());
    sim.set("db", Healthy);
    assert_eq!(sorted(sim.lines(10)), ["a -db", "b -db"]);
}

#[test]
fn a_missing_notification_has_a_reason_and_a_time() {
    let night = json!([{"name": "night", "time_intervals": [{"times": [{"start_time": "00:00", "end_time": "08:30"}]}]}]);
    for (route, expected) in [
        (json!({"receiver": "a"}), "a will be notified in 20 s (group_wait)"),
        (json!({"receiver": "null"}), "routed to null, which has no integrations"),
        (
            json!({"receiver": "a", "routes": [{"mute_time_intervals": ["night"]}]}),
            "muted by the time interval night for another 29 min",
        ),
    ] {
        let receivers = json!([chat("a"), {"name": "null"}]);
        let mut sim =
            applied(&json!({"route": route, "receivers": receivers, "time_intervals": night}));
        sim.set("db", Critical);
        assert!(sim.lines(11).is_empty());
        let delays = sim.dispatcher.delays(
            &[1].into(),
            &sim.settings.dispatch,
            alerts::Reader::UNRESTRICTED,
            sim.now.wall,
        );
        assert_eq!(delays[&1].text, expected);
        assert_eq!(delays[&1].is_pending, route == json!({"receiver": "a"}));
        assert_eq!(sim.settings.why_no_one_is_notified().is_some(), route["receiver"] == "null");
    }
}

#[test]
fn a_cycle_of_escalations_or_fallbacks_does_not_notify_everyone_at_once() {
    let duty = json!([{"name": "duty", "starts": "2027-01-04 08:00", "shift": "1d", "rotation": ["a", "b"]}]);
    let mutual = json!([{"receiver": "a", "notify": "b"}, {"receiver": "b", "notify": "a"}]);
    for (key, value, first, expected) in [
        ("schedules", duty, "duty", &["a +db:critical"][..]),
        ("fallbacks", mutual, "a", &["a +db:critical", "b +db:critical"][..]),
    ] {
        let steps = json!([{"after": "1m", "notify": first}, {"after": "2m", "notify": "boss"}]);
        let mut sim = applied(&json!({
            "receivers": [chat("a"), chat("b"), chat("boss")],
            "escalations": [{"receiver": first, "steps": steps}],
            key: value,
        }));
        sim.set("db", Critical);
        assert_eq!(sorted(sim.lines(30)), expected);
        assert_eq!(sim.lines(120), ["boss +db:critical"]);
    }
}
