//! Root causes whose alerts go to other receivers than those of the affected resources.

use model::HealthStatus::{Critical, Healthy, Unknown, Warning};

use super::*;

const NONE: [&str; 0] = [];

/// `ops` gets the alerts of `dba` and `shop` too. The route of `night` is always muted, and other teams reach no one.
fn teams() -> Simulation {
    Simulation::new(json!({
        "route": {"group_interval": "10s", "routes": [
            {"matchers": ["team=~dba|shop"], "receiver": "ops", "continue": true},
            {"matchers": ["team=shop"], "receiver": "shop"},
            {"matchers": ["team=~bank|monitoring"], "receiver": "bank"},
            {"matchers": ["team=night"], "receiver": "bank", "mute_time_intervals": ["always"]},
        ]},
        "inhibit_rules": [{"source_matchers": ["role=source"], "target_matchers": ["role=target"]}],
        "time_intervals": [{"name": "always", "time_intervals": [{"years": ["2027"]}]}],
        "receivers": [{"name": "null"}, chat("ops"), chat("shop"), chat("bank")],
    }))
}

/// Fails `db`, or a resource that depends on it.
fn fail(sim: &mut Simulation, name: &str, team: &str, status: HealthStatus) {
    sim.label(name, "team", team);
    sim.set(name, status);
    if name != "db" {
        sim.suppress(name, "db");
    }
}

#[test]
fn each_team_is_notified_once_of_a_mass_failure_with_its_cause() {
    let mut sim = teams();
    fail(&mut sim, "db", "dba", Critical);
    fail(&mut sim, "slow", "bank", Warning);
    (0..50).for_each(|n| fail(&mut sim, &format!("web{n}"), "shop", Critical));
    let sent = sim.run(20);
    assert_eq!(
        sent.iter().map(line).collect::<Vec<_>>(),
        ["ops +db:critical", "shop +web0:critical"]
    );
    let annotations = &sent[1].alerts[0].1.annotations;
    assert_eq!(annotations["cause"], "host:db is CRITICAL");
    assert_eq!(annotations["consequences"], "49");
    sim.fail_over();
    fail(&mut sim, "api", "shop", Critical);
    assert_eq!(sim.lines(100), NONE);
}

#[test]
fn a_pause_of_the_monitor_neither_replaces_a_representative_nor_unmutes_an_alert() {
    let mut sim = teams();
    sim.label("early", "team", "dba");
    sim.set("early", Critical);
    sim.run(30);
    for (name, team) in [("db", "dba"), ("early", "dba"), ("a", "shop"), ("b", "shop")] {
        fail(&mut sim, name, team, Critical);
    }
    assert_eq!(sim.lines(600), ["ops +db:critical", "shop +a:critical"]);

    for name in ["db", "early", "a", "b"] {
        sim.set(name, Unknown);
        sim.edit(name, |row| row.state.suppressed_by = None);
    }
    assert_eq!(sim.lines(5), NONE);
    sim.set("db", Critical);
    ["early", "a", "b"].into_iter().for_each(|name| sim.suppress(name, "db"));
    for name in ["b", "a", "early"] {
        sim.set(name, Critical);
        assert_eq!(sim.lines(5), NONE, "{name}");
    }
    assert_eq!(sim.lines(400), NONE);
}

#[test]
fn alerts_that_0_3_0_would_mute_again_wait_until_all_nodes_are_upgraded() {
    let mut sim = teams();
    sim.dispatcher.mutes_for_all = true;
    fail(&mut sim, "db", "unrouted", Critical);
    sim.label("db", "role", "source");
    fail(&mut sim, "web", "bank", Critical);
    sim.label("replica", "team", "dba");
    sim.label("replica", "role", "target");
    sim.set("replica", Critical);
    assert_eq!(sim.lines(100), NONE);
    sim.dispatcher.mutes_for_all = false;
    let mut sent = sim.lines(200);
    sent.sort();
    assert_eq!(sent, ["bank +web:critical", "ops +replica:critical"]);
}

#[test]
fn other_receivers_get_the_representative_only_if_it_does_not_recover_with_its_cause() {
    for (status, expected) in [(Healthy, "shop -web"), (Critical, "ops +web:critical")] {
        let mut sim = teams();
        fail(&mut sim, "db", "dba", Critical);
        fail(&mut sim, "web", "shop", Critical);
        sim.run(30);
        sim.set("db", Healthy);
        assert_eq!(sim.lines(15), ["ops -db"]);
        sim.edit("web", |row| row.state.suppressed_by = None);
        assert_eq!(sim.lines(50), NONE);
        sim.fail_over();
        sim.set("web", status);
        assert_eq!(sim.lines(100), [expected]);
    }
}

#[test]
fn a_cause_that_reaches_no_one_hides_no_kind_of_problem() {
    for team in ["unrouted", "night"] {
        for (status, severity) in
            [(Critical, "critical"), (Warning, "warning"), (Unknown, "unknown")]
        {
            let mut sim = teams();
            fail(&mut sim, "db", team, Critical);
            fail(&mut sim, "a", "bank", status);
            fail(&mut sim, "b", "bank", status);
            assert_eq!(sim.lines(100), [format!("bank +a:{severity}")], "{team}");
        }
    }
}

#[test]
fn a_silenced_cause_hides_its_dependents_only_if_it_was_sent_before() {
    for (seconds, expected) in [(0, &["bank +web:critical"][..]), (20, &[])] {
        let mut sim = teams();
        fail(&mut sim, "db", "bank", Critical);
        sim.run(seconds);
        sim.silence("db", 600);
        fail(&mut sim, "web", "bank", Critical);
        assert_eq!(sim.lines(100), expected);
    }
}

#[test]
fn neither_an_old_nor_a_silenced_outage_represents_a_new_one() {
    let mut sim = teams();
    sim.label("old", "team", "bank");
    sim.set("old", Critical);
    sim.run(400);
    sim.silence("muted", 600);
    for (name, team) in [("db", "dba"), ("old", "bank"), ("muted", "bank")] {
        fail(&mut sim, name, team, Critical);
    }
    assert_eq!(sim.lines(30), ["ops +db:critical"]);
    fail(&mut sim, "web", "bank", Critical);
    assert_eq!(sim.lines(30), ["bank +web:critical"]);
}

#[test]
fn teams_that_share_a_receiver_with_a_templated_channel_are_each_notified() {
    let slack = json!({"api_url": "http://127.0.0.1/", "channel": "#{{ .GroupLabels.team }}"});
    let mut sim = Simulation::new(json!({
        "route": {"group_by": ["team", "instance"]},
        "receivers": [{"name": "chat", "slack_configs": [slack]}],
    }));
    for (name, team) in [("db", "dba"), ("backup", "dba"), ("a", "shop"), ("b", "shop")] {
        fail(&mut sim, name, team, Critical);
    }
    assert_eq!(sim.lines(30), ["chat +a:critical", "chat +db:critical"]);
}

#[test]
fn an_inhibited_cause_hides_its_dependents_only_if_it_was_sent_before() {
    for (seconds, expected) in [(0, &["bank +web:critical"][..]), (20, &[])] {
        let mut sim = teams();
        sim.label("db", "role", "target");
        fail(&mut sim, "db", "bank", Critical);
        sim.run(seconds);
        sim.label("power", "role", "source");
        sim.label("power", "team", "dba");
        sim.set("power", Critical);
        assert_eq!(sim.lines(20), ["ops +power:critical"]);
        fail(&mut sim, "web", "bank", Critical);
        assert_eq!(sim.lines(100), expected);
        sim.fail_over();
        assert_eq!(sim.lines(100), NONE);
    }
}

#[test]
fn an_inhibited_outage_does_not_represent_others() {
    let mut sim = teams();
    sim.label("db", "role", "source");
    sim.label("api", "role", "target");
    for (name, team) in [("db", "dba"), ("api", "bank"), ("web", "bank")] {
        fail(&mut sim, name, team, Critical);
    }
    assert_eq!(sim.lines(100), ["bank +web:critical", "ops +db:critical"]);
}

#[test]
fn an_unacknowledged_outage_is_sent_to_the_person_who_returns_to_duty() {
    let cover = json!({"from": "2027-01-04 08:02", "to": "2027-01-04 08:04", "receiver": "bob"});
    let mut sim = Simulation::new(json!({
        "escalations": [{"receiver": "ops", "steps": [{"after": "1m", "notify": "duty"}]}],
        "receivers": [chat("ops"), chat("ann"), chat("bob")],
        "schedules": [{"name": "duty", "starts": "2027-01-01", "rotation": ["ann"], "overrides": [cover]}],
    }));
    sim.set("db", Critical);
    assert_eq!(sim.lines(20), ["ops +db:critical"]);
    assert_eq!(sim.lines(80), ["ann +db:critical"]);
    assert_eq!(sim.lines(120), ["bob +db:critical"]);
    assert_eq!(sim.lines(600), ["ann +db:critical"]);
}
