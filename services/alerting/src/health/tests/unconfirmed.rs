//! Survivors without a quorum, from check results to notifications.

use alerts::{Level, UNCONFIRMED_BY};
use model::{NodeId, maintenance::Maintenance, selector::Selector};
use raft::MaintenanceView;

use super::*;
use crate::health::unconfirmed::{CheckResult, Coverage, Situation, Unconfirmed};

/// Survivors that reach each other. Their replicas have the resources `0` to `9`.
struct Minority {
    nodes: Vec<(Simulation, Unconfirmed)>,
    coverage: Coverage,
    notified: BTreeMap<String, Level>,
    windows: Vec<MaintenanceView>,
}

impl Minority {
    fn new(count: usize) -> Self {
        let node = |_| {
            let config =
                json!({"route": {"group_by": ["..."]}, "receivers": [pagerduty("ops", "k")]});
            let mut node = Simulation::new(config);
            node.settings.dispatch = node.settings.dispatch.for_unconfirmed();
            for name in 0..10 {
                node.edit(&name.to_string(), |row| {
                    let spec = Arc::make_mut(&mut row.spec);
                    spec.check = CheckSpec::new("http", &json!({}), RunsOn::Anywhere);
                    spec.interval = Millis(1_000);
                    spec.policy.failures = 3;
                    spec.policy.successes = 20;
                });
                let passed = Input::Observed(model::Outcome::passed(), Metrics::default());
                node.input(&name.to_string(), &passed);
            }
            (node, Unconfirmed::default())
        };
        Self {
            nodes: (0..count).map(node).collect(),
            coverage: Coverage::Survivors,
            notified: BTreeMap::new(),
            windows: Vec::new(),
        }
    }

    /// Runs for two minutes. Each node has one letter per resource: `.` passes, `e` responds with an error, and `u` is
    /// unreachable. `m` is a missed check. Resources without a letter are not checked.
    fn run(&mut self, results: &[&str]) -> Vec<String> {
        let passes = (0..120).flat_map(|_| results.iter().enumerate());
        passes.flat_map(|(index, results)| self.step(index, results)).collect()
    }

    fn step(&mut self, index: usize, results: &str) -> Vec<String> {
        let suspects = self.nodes[index].1.suspects();
        let others = self.nodes.iter().enumerate().filter(|(other, _)| *other != index);
        let peers: Vec<_> =
            others.map(|(id, (_, peer))| (NodeId(id as u64), peer.findings(&suspects))).collect();
        let (node, unconfirmed) = &mut self.nodes[index];
        node.now = node.now.after(Millis(1_000));
        for (row, letter) in node.rows.values().zip(results.chars()) {
            let outcome = if letter == '.' {
                model::Outcome::passed()
            } else {
                model::Outcome::critical("down")
            };
            let result =
                CheckResult { outcome, metrics: Metrics::default(), is_unreachable: letter == 'u' };
            unconfirmed.observe(row, (letter != 'm').then_some(result), node.now);
        }
        let unhealthy = node.rows.values().filter(|row| row.status() != HealthStatus::Healthy);
        let situation = Situation {
            node: NodeId(index as u64),
            node_name: &format!("n{index}"),
            settings: &node.settings,
            is_stable: self.coverage == Coverage::Cluster,
            coverage: &|_| self.coverage,
            unhealthy: unhealthy.cloned().collect(),
            lookup: &|id| node.rows.get(id).cloned(),
            windows: &self.windows,
            notified: &self.notified,
            peers: &peers,
            now: node.now,
        };
        unconfirmed.raise(&mut node.dispatcher, &situation);
        node.dispatcher.advance(&node.settings.dispatch, node.now);
        let due = node.dispatcher.due_notifications(&node.settings.dispatch, node.now);
        for one in &due {
            node.dispatcher
                .record_outcome(&one.receipt.clone().with_outcome(Outcome::Sent), node.now);
        }
        node.save();
        due.iter().map(describe).collect()
    }
}

/// Formats a notification as `n0 +3 -4`. The alert of a mass failure is `most`.
fn describe(notification: &Notification) -> String {
    let mut words = vec![notification.group_labels[UNCONFIRMED_BY].clone()];
    for (_, alert) in &notification.alerts {
        assert!(alert.summary().starts_with("[unconfirmed"), "{}", alert.summary());
        let name = alert.label("resource_id").strip_prefix("host:").unwrap_or("most");
        words.push(format!("{}{name}", if alert.is_firing() { '+' } else { '-' }));
    }
    words.join(" ")
}

#[test]
fn simultaneous_failures_share_a_page_and_each_is_resolved() {
    let mut minority = Minority::new(1);
    assert_eq!(minority.run(&["eu........"]), ["n0 +0 +1"]);
    assert_eq!(minority.run(&["eue......."]), ["n0 +2"]);
    assert_eq!(minority.run(&["..e......."]), ["n0 -0 -1"]);
    minority.coverage = Coverage::Cluster;
    assert_eq!(minority.run(&["..e......."]), ["n0 -2"]);
}

#[test]
fn one_survivor_pages_and_only_for_targets_that_pass_on_none() {
    let mut minority = Minority::new(2);
    assert_eq!(minority.run(&["euuuuuuuu.", "e........u"]), ["n0 +0"]);
    assert_eq!(minority.run(&["euuuuuuuu.", "ee.......u"]), ["n1 +1"]);
}

#[test]
fn an_isolated_node_sends_one_alert_and_names_only_targets_that_respond() {
    let mut minority = Minority::new(2);
    assert_eq!(minority.run(&["uuuuuuuu.."; 2]), ["n0 +most"]);
    assert_eq!(minority.run(&["mmmmmmuu.."; 2]), [""; 0]);
    assert_eq!(minority.run(&["uuuuuuuue."; 2]), ["n0 +8"]);
    assert_eq!(minority.run(&["u.......e."; 2]), ["n0 -most", "n0 +0"]);
    assert_eq!(Minority::new(1).run(&["eeeeeeee.."]), ["n0 +most"]);
}

#[test]
fn an_isolated_node_does_not_page_the_team_of_a_dependent() {
    for (results, expected) in
        [("uu........", &["n0 +0", "n0 +1"][..]), ("uuuuuuuuuu", &["n0 +most"])]
    {
        let mut minority = Minority::new(1);
        let node = &mut minority.nodes[0].0;
        node.settings = settings(json!({
            "route": {"routes": [{"matchers": ["team=shop"], "receiver": "shop"}]},
            "receivers": [pagerduty("ops", "k"), pagerduty("shop", "l")],
        }));
        node.settings.dispatch = node.settings.dispatch.for_unconfirmed();
        node.label("1", "team", "shop");
        node.edit("1", |row| Arc::make_mut(&mut row.spec).depends_on = vec![id("0")]);
        assert_eq!(minority.run(&[results]), expected);
    }
}

#[test]
fn checks_that_an_overloaded_node_misses_stay_part_of_the_mass_failure() {
    let mut minority = Minority::new(1);
    for _ in 0..3 {
        minority.step(0, "uuuuuuuuuu");
    }
    assert_eq!(minority.run(&["mmmmmmmuuu"]), ["n0 +most"]);
}

#[test]
fn a_stored_failure_is_new_unless_the_cluster_has_sent_it() {
    let mut minority = Minority::new(1);
    minority.notified.insert(id("0").to_string(), Level::CRITICAL);
    minority.nodes[0].0.set("9", HealthStatus::Critical);
    assert_eq!(minority.run(&["e"]), ["n0 +9"]);
    assert_eq!(minority.run(&["."]), [""; 0]);
    assert_eq!(minority.run(&["e"]), ["n0 +0"]);
}

#[test]
fn silences_dependencies_and_maintenance_apply() {
    let mut minority = Minority::new(1);
    let node = &mut minority.nodes[0].0;
    node.silence("0", 3_600);
    node.edit("1", |row| Arc::make_mut(&mut row.spec).depends_on = vec![id("2")]);
    node.input("3", &Input::MaintenanceBegan("work".to_owned()));
    let window = Maintenance {
        name: "work".to_owned(),
        selector: None,
        resource_ids: [id("3")].into(),
        starts_at: node.now.wall,
        ends_at: node.now.wall.plus(Millis::from_secs(130)),
        reason: String::new(),
    };
    minority.windows.push(MaintenanceView {
        window,
        recurrence: None,
        within: Selector::default(),
        version: 1,
        missing: Vec::new(),
    });
    assert_eq!(minority.run(&["eeee......"]), ["n0 +2"]);
    assert_eq!(minority.run(&["eeee......"]), ["n0 +3"]);
}

#[test]
fn a_restart_neither_resolves_nor_repeats_an_alert() {
    for results in ["e.........", "uuuuuuuuuu"] {
        let mut minority = Minority::new(1);
        assert_eq!(minority.run(&[results]).len(), 1);
        minority.nodes[0].0.fail_over();
        minority.nodes[0].1.reset();
        minority.coverage = Coverage::Undecided;
        assert_eq!(minority.run(&[""]), [""; 0]);
        minority.coverage = Coverage::Survivors;
        assert_eq!(minority.run(&[results]), [""; 0]);
    }
}
