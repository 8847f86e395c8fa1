//! Inhibit rules between the alerts of resources.

use model::HealthStatus::{Critical, Maintenance, Warning};

use super::*;

fn inhibiting(equal: &Value) -> Simulation {
    let rule = json!({"source_matchers": ["severity=critical"], "target_matchers": ["severity=warning"], "equal": equal});
    Simulation::new(json!({"receivers": [chat("chat")], "inhibit_rules": [rule]}))
}

#[test]
fn the_usual_inhibit_rules_do_not_pair_different_resources() {
    for equal in [
        json!(["alertname", "cluster"]),
        json!(["instance"]),
        json!(["cluster", "service"]),
        json!(["rack"]),
    ] {
        let mut sim = inhibiting(&equal);
        for (name, status) in [("db", Critical), ("web", Warning)] {
            sim.set(name, status);
            sim.label(name, "rack", "7");
        }
        let expected =
            if equal[0] == "rack" { "chat +db:critical" } else { "chat +db:critical +web:warning" };
        assert_eq!(sim.lines(20), [expected], "{equal}");
    }
}

#[test]
fn a_resource_in_maintenance_inhibits_only_the_alerts_of_its_own_instance() {
    for (label, expected) in [("rack", &["chat +web:warning"][..]), ("instance", &[])] {
        let mut sim = inhibiting(&json!([label]));
        for (name, status) in [("db", Critical), ("web", Warning)] {
            sim.set(name, status);
            sim.label(name, label, "7");
        }
        assert_eq!(sim.lines(20), ["chat +db:critical"], "{label}");
        sim.set("db", Maintenance);
        assert_eq!(sim.lines(20), expected, "{label}");
    }
}

/// Fires an alert as a rule would.
fn fire(sim: &mut Simulation, labels: alerts::Labels) {
    let desired = alerts::DesiredAlert { labels, ..Default::default() };
    sim.dispatcher.raise_one("rule", desired, sim.now);
}

#[test]
fn a_discarded_alert_inhibits_only_if_it_is_no_problem_itself() {
    for (severity, expected) in [("critical", &["chat +web:warning"][..]), ("none", &[])] {
        let mut sim = Simulation::new(json!({
            "route": {"routes": [{"matchers": ["alertname=Source"], "receiver": "null"}]},
            "receivers": [chat("chat"), {"name": "null"}],
            "inhibit_rules": [{"source_matchers": ["alertname=Source"], "target_matchers": ["severity=warning"]}],
        }));
        fire(&mut sim, alerts::labels([("alertname", "Source"), ("severity", severity)]));
        sim.set("web", Warning);
        assert_eq!(sim.lines(20), expected);
    }
}

#[test]
fn a_silenced_outage_inhibits_only_if_it_was_sent_before() {
    for (seconds, expected) in [(0, &["chat +web:warning"][..]), (20, &[])] {
        let mut sim = inhibiting(&json!([]));
        sim.set("db", Critical);
        sim.run(seconds);
        sim.silence("db", 600);
        sim.set("web", Warning);
        assert_eq!(sim.lines(20), expected);
    }
}

#[test]
fn one_of_two_alerts_that_inhibit_each_other_is_sent() {
    let mut sim = Simulation::new(json!({"receivers": [chat("chat")], "inhibit_rules": [
        {"source_matchers": ["severity=critical"], "target_matchers": ["severity=warning"]},
        {"source_matchers": ["instance=host:web"], "target_matchers": ["instance=host:db"]},
    ]}));
    sim.set("db", Critical);
    sim.set("web", Warning);
    assert_eq!(sim.run(20).iter().map(|one| one.alerts.len()).collect::<Vec<_>>(), [1]);
}

#[test]
fn an_outage_does_not_inhibit_the_request_to_approve_its_repair() {
    let mut sim = inhibiting(&json!(["resource_id"]));
    sim.set("db", Critical);
    let name = "BellwetherActionNeedsApproval";
    fire(
        &mut sim,
        alerts::labels([("alertname", name), ("severity", "warning"), ("resource_id", "host:db")]),
    );
    assert_eq!(sim.lines(20), ["chat +db:critical", "chat +db:warning"]);
}

#[test]
fn an_alert_with_the_labels_of_an_outage_does_not_block_it() {
    let mut sim = inhibiting(&json!([]));
    let labels = sim.settings.outage_labels(&declared("db", sim.now));
    fire(&mut sim, labels);
    sim.run(20);
    sim.set("db", Critical);
    assert!(sim.run(20)[0].alerts[0].1.is_outage());
}

#[test]
fn the_source_of_profiles_pages_only_if_the_external_store_does_not() {
    let mut sim = Simulation::new(json!({"receivers": [chat("chat")]}));
    sim.set("profiles", Warning);
    let mut source = sim.rows.remove(&id("profiles")).unwrap();
    Arc::make_mut(&mut Arc::make_mut(&mut source).spec).id = ResourceId::of_source("profiles");
    sim.rows.insert(source.id().clone(), source);

    let mut store =
        sim.settings.self_alert(alerts::OwnProblem::ExternalHistoryFailing, &[], String::new());
    store.pending_for = Millis::from_secs(60);
    sim.dispatcher.raise(Dispatcher::SELF_ALERTS, vec![store], Millis(0), sim.now);
    assert!(!sim.lines(600).concat().contains("source:profiles"));
    sim.dispatcher.raise(Dispatcher::SELF_ALERTS, Vec::new(), Millis(0), sim.now);
    assert!(sim.lines(600).concat().contains("+source:profiles:warning"));
}
