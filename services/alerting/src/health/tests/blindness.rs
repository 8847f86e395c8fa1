//! The owners of resources that cannot be checked.

use model::HealthStatus::{Critical, Healthy, Unknown};

use super::*;

const NONE: [&str; 0] = [];

/// `audit` gets every alert, and `shop` only the critical ones of its team.
fn teams() -> Simulation {
    Simulation::new(json!({
        "route": {"group_interval": "10s", "routes": [
            {"receiver": "audit", "continue": true},
            {"matchers": ["team=monitoring"], "receiver": "monitoring"},
            {"matchers": ["team=shop", "severity=critical"], "receiver": "shop"},
            {"matchers": ["team=bank"], "receiver": "bank"},
        ]},
        "receivers": [{"name": "null"}, chat("audit"), chat("monitoring"), chat("shop"), chat("bank")],
    }))
}

fn lose(sim: &mut Simulation, name: &str, team: &str) {
    sim.label(name, "team", team);
    sim.set(name, Unknown);
}

/// Returns the lines of the teams' receivers.
fn to_owners(sim: &mut Simulation, seconds: u64) -> Vec<String> {
    let mut lines = sim.lines(seconds);
    lines.retain(|line| line.starts_with("shop ") || line.starts_with("bank "));
    lines
}

#[test]
fn the_owner_and_the_monitoring_team_are_each_notified_once() {
    let mut sim = teams();
    lose(&mut sim, "web", "shop");
    assert_eq!(
        sim.lines(100),
        ["audit +web:unknown", "monitoring +web:unknown", "shop +web:unknown"]
    );
    sim.fail_over();
    assert_eq!(sim.lines(100), NONE);
    sim.set("web", Healthy);
    assert_eq!(sim.lines(30), ["audit -web", "monitoring -web", "shop -web"]);
}

#[test]
fn a_failed_result_ends_the_blindness_without_a_recovery() {
    let mut sim = teams();
    lose(&mut sim, "web", "shop");
    sim.run(100);
    sim.set("web", Critical);
    let sent = sim.run(30);
    let mut lines: Vec<_> = sent.iter().map(line).collect();
    lines.sort();
    assert_eq!(
        lines,
        ["audit +web:critical", "audit -web", "monitoring -web", "shop +web:critical", "shop -web"]
    );
    for (_, alert) in sent.iter().flat_map(|one| &one.alerts).filter(|(_, one)| !one.is_firing()) {
        let summary = alert.summary();
        assert!(summary.starts_with("web is checked again after "), "{summary}");
        assert!(summary.ends_with(", and is CRITICAL"), "{summary}");
    }
    sim.set("web", Healthy);
    assert_eq!(sim.lines(30), ["audit -web", "shop -web"]);
}

#[test]
fn an_upgrade_notifies_only_the_owner() {
    let mut sim = teams();
    sim.health.omits_copies = true;
    lose(&mut sim, "web", "shop");
    assert_eq!(sim.lines(100), ["audit +web:unknown", "monitoring +web:unknown"]);
    sim.fail_over();
    assert_eq!(sim.lines(100), ["shop +web:unknown"]);
}

#[test]
fn a_pager_that_the_monitoring_teams_routes_spare_is_not_woken() {
    let mut sim = Simulation::new(json!({
        "route": {"routes": [{"matchers": ["severity=critical"], "receiver": "pager"}]},
        "receivers": [chat("chat"), chat("pager")],
    }));
    lose(&mut sim, "web", "shop");
    assert_eq!(sim.lines(100), ["chat +web:unknown"]);
}

#[test]
fn a_team_sees_only_its_copy_and_why_it_got_it() {
    let mut sim = teams();
    lose(&mut sim, "web", "shop");
    sim.run(100);
    let explain = |team: &str| {
        let scope = format!("team={team}").parse().unwrap();
        let reader = alerts::Reader::new(&scope, &|_| Some(true));
        sim.dispatcher.explain_within(reader, "host:web", &sim.settings.dispatch, sim.now.wall)
    };
    assert!(explain("bank").is_empty());
    let own = explain("shop");
    assert_eq!(own.len(), 1);
    assert_eq!(own[0].labels["copy_for"], "owner");
    assert!(own[0].reasons[0].contains("routed like an outage"), "{own:?}");
}

#[test]
fn each_team_gets_one_copy_for_all_resources_behind_a_failed_agent() {
    let mut sim = teams();
    let agent = model::agent::agent_id("edge");
    sim.set("edge", Critical);
    let mut row = Resource::clone(&sim.rows.remove(&id("edge")).unwrap());
    Arc::make_mut(&mut row.spec).id = agent.clone();
    sim.rows.insert(agent.clone(), Arc::new(row));
    for (name, team) in [("a", "shop"), ("b", "shop"), ("c", "bank")] {
        lose(&mut sim, name, team);
        sim.edit(name, |row| row.state.suppressed_by = Some((agent.clone(), Revision(1))));
    }
    assert_eq!(to_owners(&mut sim, 300), ["bank +c:unknown", "shop +a:unknown"]);
    let (_, copy) =
        sim.dispatcher.alerts().find(|(_, alert)| alert.label("team") == "shop").unwrap();
    assert_eq!(copy.annotations["affected"], "host:b");
    assert_eq!(copy.annotations["cause"], "agent:edge is CRITICAL");
}

#[test]
fn the_symptoms_of_an_ordinary_outage_get_no_copy() {
    let mut sim = teams();
    sim.set("switch", Critical);
    lose(&mut sim, "port", "shop");
    sim.suppress("port", "switch");
    assert_eq!(to_owners(&mut sim, 300), NONE);
}

#[test]
fn resources_beyond_the_limit_share_one_copy() {
    let mut sim = teams();
    for number in 0..crate::health::MAX_UNKNOWN_ALERTS {
        lose(&mut sim, &format!("other{number}"), "unrouted");
    }
    sim.run(100);
    lose(&mut sim, "a", "bank");
    lose(&mut sim, "b", "bank");
    assert_eq!(to_owners(&mut sim, 100), ["bank +a:unknown"]);
}

#[test]
fn a_resource_that_had_no_results_while_nothing_could_be_stored_gets_a_minute_for_one() {
    let mut sim = teams();
    lose(&mut sim, "web", "shop");
    sim.now = sim.now.after(Millis::from_secs(120));
    sim.own_outage = Some(ShardTime(0)..sim.now.time);
    assert_eq!(sim.lines(55), NONE);
    assert_eq!(to_owners(&mut sim, 100), ["shop +web:unknown"]);
}
