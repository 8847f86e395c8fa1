//! Tests of the baseline, with a resource that stores each result as its shard does.

use std::{collections::BTreeMap, sync::Arc};

use kit::ProbeResult;
use model::{
    HealthStatus::{self, Healthy, Warning},
    Metrics, Outcome, Resource, ShardTime, WallTime,
    health::Input,
    ports::{Decision, Inventory, Listener, Port},
};
use serde_json::{Value, json};

use super::check;
use crate::{
    ports::{findings::Findings, review, scan::State},
    testing::spec,
};

struct Stored {
    resource: Resource,
    decisions: BTreeMap<String, BTreeMap<Port, Decision>>,
    now: i64,
}

impl Stored {
    fn new(keys: &Value) -> Self {
        let spec = Arc::new(spec(&json!({"ports": keys})));
        Self { resource: Resource::detached(spec), decisions: BTreeMap::new(), now: 0 }
    }

    fn scan(&mut self, open: &str) -> HealthStatus {
        let open = open.split(' ').map(|port| (port.parse().unwrap(), Listener::default()));
        let diagnosis =
            Arc::new(Inventory { open: open.collect(), ..Inventory::default() }.encode());
        self.store(ProbeResult::Diagnosed {
            outcome: Outcome::passed(),
            metrics: Metrics::default(),
            diagnosis,
        })
    }

    fn store(&mut self, found: ProbeResult) -> HealthStatus {
        self.now += 1;
        let decisions = |prefix: &str| self.decisions.get(prefix).cloned().unwrap_or_default();
        let reviewed = review(found, &self.resource, decisions, WallTime(self.now));
        let ProbeResult::Diagnosed { outcome, metrics, diagnosis } = reviewed else { panic!() };
        let Resource { spec, state, .. } = &mut self.resource;
        state.health.observe(&spec.policy, ShardTime(0), &Input::Observed(outcome, metrics));
        state.diagnosis = Some(diagnosis);
        self.resource.status()
    }

    fn decide(&mut self, port: &str, decision: Decision) {
        let prefix = Inventory::of(&self.resource).unwrap().decisions_prefix(self.resource.id());
        self.decisions.entry(prefix).or_default().insert(port.parse().unwrap(), decision);
    }

    fn redeclare(&mut self, keys: &Value) {
        self.resource.spec = Arc::new(spec(&json!({"ports": keys})));
    }
}

#[test]
fn a_new_port_is_a_warning_from_its_second_sighting_until_it_is_accepted() {
    for failures in [1, 2] {
        let mut stored = Stored::new(&json!({"host": "a"}));
        Arc::make_mut(&mut stored.resource.spec).policy.failures = failures;
        let scans = ["22", "22 80", "22 80", "22 80"];
        assert_eq!(scans.map(|open| stored.scan(open)), [Healthy, Healthy, Warning, Warning]);
        assert!(stored.resource.state.health.reason().starts_with("unexpected open port 80;"));
        let open = Inventory::of(&stored.resource).unwrap().open;
        assert_eq!(open.values().map(|one| one.since.0).collect::<Vec<_>>(), [1, 2]);
        stored.decide("80", Decision::Accepted);
        assert_eq!(["22 80", "80", "22 80", "22 80"].map(|open| stored.scan(open)), [Healthy; 4]);
        stored.decide("22", Decision::Revoked);
        assert_eq!(["22 80", "22 80"].map(|open| stored.scan(open))[1], Warning);
    }
}

#[test]
fn ports_that_are_each_seen_once_are_no_warning() {
    let mut stored = Stored::new(&json!({"host": "a"}));
    let scans = ["22", "22 81", "22 82", "22 83", "22 84", "22 81"];
    assert_eq!(scans.map(|open| stored.scan(open)), [Healthy; 6]);
}

#[test]
fn a_port_joins_the_baseline_at_its_own_first_scan() {
    let mut stored = Stored::new(&json!({"host": "a", "scan": ["1-99"], "ignore": [25]}));
    assert_eq!(stored.scan("22"), Healthy);
    stored.redeclare(&json!({"host": "a", "scan": ["1-500"]}));
    let scans = ["22 25 443", "22 25 443", "22 25 443 444", "22 25 443 444"];
    assert_eq!(scans.map(|open| stored.scan(open)), [Healthy, Healthy, Healthy, Warning]);
}

#[test]
fn an_unexpected_port_stays_so_when_loopback_is_included() {
    let mut stored = Stored::new(&json!({}));
    assert_eq!(["22", "22 80", "22 80"].map(|open| stored.scan(open))[2], Warning);
    stored.redeclare(&json!({"loopback": true}));
    assert_eq!(["22 80 631"; 3].map(|open| stored.scan(open)), [Warning; 3]);
    let baseline = Inventory::of(&stored.resource).unwrap().baseline;
    assert_eq!(baseline.iter().map(|port| port.number).collect::<Vec<_>>(), [22, 631]);
}

#[test]
fn each_missing_port_and_each_confirmed_new_one_is_a_fault() {
    let keys = json!({"host": "a", "expect": [22, 443]});
    let scan = |redis| {
        let ports = ["22", "443", "80", "6379"].map(|port| port.parse().unwrap());
        let states = ports.into_iter().zip([State::Refused, State::Silent, State::Open, redis]);
        let scans = [("192.0.2.9".parse().unwrap(), states.collect())];
        Findings::of_scans(&scans).conclude(&check(&keys), Metrics::default())
    };
    let mut stored = Stored::new(&keys);
    stored.store(scan(State::Refused));
    let reviewed = review(scan(State::Open), &stored.resource, |_| BTreeMap::new(), WallTime(2));
    let ProbeResult::Diagnosed { metrics, .. } = reviewed else { panic!() };
    let faults = metrics.facts().faults.iter().map(|one| (&*one.name, one.subject().unwrap()));
    let expected = [("missing_port", "22"), ("missing_port", "443"), ("unexpected_port", "80")];
    assert_eq!(faults.collect::<Vec<_>>(), expected);
}

#[test]
fn a_declared_list_replaces_the_baseline() {
    let mut stored = Stored::new(&json!({"host": "a"}));
    assert_eq!(stored.scan("22 80"), Healthy);
    stored.redeclare(&json!({"host": "a", "expect": [22]}));
    assert_eq!(["22 80", "22 80"].map(|open| stored.scan(open)), [Healthy, Warning]);
}

#[test]
fn only_another_target_gets_a_new_baseline() {
    let mut stored = Stored::new(&json!({"host": "a"}));
    assert_eq!(stored.scan("22"), Healthy);
    stored.decide("443", Decision::Accepted);
    stored.redeclare(&json!({"host": "a", "rate": 5}));
    assert_eq!(["22 80", "22 80"].map(|open| stored.scan(open)), [Healthy, Warning]);
    stored.redeclare(&json!({"host": "b"}));
    let scans = ["80", "80 443", "80 443"];
    assert_eq!(scans.map(|open| stored.scan(open)), [Healthy, Healthy, Warning]);
}

#[test]
fn a_port_is_open_if_it_is_on_any_address_which_is_then_named() {
    let keys = json!({"host": "a", "expect": [22]});
    let scan = |address: &str, states: [State; 3]| {
        let ports = ["22", "80", "6379"].map(|port| port.parse().unwrap());
        (address.parse().unwrap(), ports.into_iter().zip(states).collect::<Vec<_>>())
    };
    let scans = [
        scan("192.0.2.9", [State::Open, State::Open, State::Silent]),
        scan("2001:db8::9", [State::Refused, State::Open, State::Open]),
    ];
    let mut stored = Stored::new(&keys);
    for _ in 0..2 {
        stored.store(Findings::of_scans(&scans).conclude(&check(&keys), Metrics::default()));
    }
    let reason = stored.resource.state.health.reason();
    assert!(reason.starts_with("unexpected open ports 80, 6379 on 2001:db8::9;"), "{reason}");
}
