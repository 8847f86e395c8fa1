//! Tests of the messages that say how an outage ended.

use HealthStatus::{Critical, Healthy, Unknown};

use super::{examples::one_chat, *};

fn dismissal() -> Input {
    Input::Dismissed("state".to_owned(), None, Metrics::default(), None)
}

/// Returns the summaries of the outages that these notifications resolve.
fn endings(notifications: &[Notification]) -> Vec<&str> {
    let alerts = notifications.iter().flat_map(|one| &one.alerts).map(|(_, alert)| alert);
    let ended = alerts.filter(|alert| alert.is_outage() && !alert.is_firing());
    ended.map(alerts::Alert::summary).collect()
}

#[test]
fn dismissing_the_last_fault_of_a_blind_resource_ends_its_outage_without_a_recovery() {
    let mut sim = one_chat();
    sim.set("db", Critical);
    sim.run(60);
    sim.set("db", Unknown);
    assert_eq!(endings(&sim.run(400)), [""; 0]);
    sim.input("db", &dismissal());
    let sent = sim.run(400);
    let [ending] = endings(&sent)[..] else { panic!("{sent:?}") };
    assert!(ending.contains("was dismissed, and no recovery was measured"), "{ending}");
}

#[test]
fn a_dismissed_fault_that_returns_and_recovers_has_recovered() {
    let mut sim = one_chat();
    sim.set("db", Critical);
    sim.run(60);
    sim.set("db", Unknown);
    sim.input("db", &dismissal());
    sim.set("db", Critical);
    sim.run(60);
    sim.set("db", Healthy);
    let sent = sim.run(400);
    let [ending] = endings(&sent)[..] else { panic!("{sent:?}") };
    assert!(ending.starts_with("db is back up"), "{ending}");
}

#[test]
fn a_resource_that_was_never_down_is_not_back_up() {
    let mut sim = one_chat();
    sim.edit("job", check("push", json!({}), RunsOn::Reported(Millis::from_secs(86_400))));
    let failed = model::Outcome::critical("exit code 1");
    sim.input("job", &Input::Observed(failed, Metrics::default()));
    sim.run(60);
    sim.input("job", &Input::Observed(model::Outcome::passed(), Metrics::default()));
    let sent = sim.run(400);
    let [ending] = endings(&sent)[..] else { panic!("{sent:?}") };
    assert!(ending.starts_with("job is healthy again"), "{ending}");
}

fn report(sim: &mut Simulation, codes: &[&str]) {
    let faults = codes.iter().map(|code| Fault::new(code, *code).critical(Millis(0))).collect();
    sim.input("db", &Input::Seen(SourceObservation { faults, ..SourceObservation::default() }));
}

#[test]
fn the_title_of_an_incident_names_only_the_faults_that_are_open() {
    let mut sim = one_chat();
    report(&mut sim, &["raid", "disk"]);
    sim.run(60);
    assert_eq!(sim.incident("db").unwrap().title, "db is CRITICAL: raid; disk");
    sim.fail_over();
    report(&mut sim, &["disk"]);
    sim.run(1);
    sim.fail_over();
    assert_eq!(sim.incident("db").unwrap().title, "db is CRITICAL: disk");
}

#[test]
fn a_recovery_after_a_new_fault_is_sent_once_for_each_key_that_the_receiver_has() {
    let slack = json!({"api_url": "http://127.0.0.1/chat", "send_resolved": true});
    let slack = json!({"name": "chat", "slack_configs": [slack]});
    for (receiver, group_by, keys) in [
        (slack, "alertname", 1),
        (chat("chat"), "resource_id", 1),
        (chat("chat"), "alertname", 2),
        (pagerduty("chat", "a"), "resource_id", 2),
    ] {
        let config = json!({"route": {"group_by": [group_by]}, "receivers": [receiver]});
        let mut sim = Simulation::new(config);
        report(&mut sim, &["raid"]);
        sim.run(60);
        sim.acknowledge("db");
        report(&mut sim, &["raid", "disk"]);
        assert_eq!(sim.lines(60), ["chat +db:critical"]);
        sim.set("db", Healthy);
        assert_eq!(sim.lines(400), vec!["chat -db"; keys], "{group_by}");
        assert_eq!(sim.dispatcher.groups().count(), 0);
    }
}
