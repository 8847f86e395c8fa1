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
