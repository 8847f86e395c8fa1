//! Tests of discovery on small networks.

mod containers;

use std::net::SocketAddr;

use model::{CheckSpec, ResourceSpec, ResourceType, check::RunsOn};
use promql::Series;
use serde_json::{Value, json};
use series::{Labels, Samples};

use super::{
    links::{End, Link, discover},
    network::{ADDRESSES, CONNECTIONS, LISTENERS, Machine},
};

#[derive(Default)]
struct World {
    series: Vec<Series>,
    /// The number of series, from the first, that have ended.
    ended: usize,
    specs: Vec<ResourceSpec>,
    only_node: Option<Machine<'static>>,
}

impl World {
    /// The agents `web` at 192.0.2.1, `db` at 192.0.2.2 and 2001:db8::2, and `other` at 192.0.2.3.
    fn new() -> Self {
        let mut world = Self::default();
        for (n, name) in (1..).zip(["web", "db", "other"]) {
            world.check(&format!("host:{name}"), name, &json!({"host": {}}));
            world.address(name, "eth0", &format!("192.0.2.{n}"));
        }
        world.address("db", "eth0", "2001:db8::2");
        world
    }

    /// Adds a series of an agent, or of the node `n1`.
    fn add(&mut self, name: &str, machine: &str, labels: &[(&str, &str)]) {
        let own =
            [("__name__", name), (if machine == "n1" { "instance" } else { "agent" }, machine)];
        let mut samples = Samples::default();
        samples.push(0, 2.0);
        self.series.push(Series { labels: Labels::of(own.iter().chain(labels).copied()), samples });
    }

    fn address(&mut self, machine: &str, device: &str, address: &str) {
        self.add(ADDRESSES, machine, &[("device", device), ("address", address)]);
    }

    fn listen(&mut self, machine: &str, process: &str, at: &str) {
        let (ip, port) = split(at);
        self.add(LISTENERS, machine, &[("process", process), ("address", &ip), ("port", &port)]);
    }

    fn connect(&mut self, machine: &str, process: &str, to: &str) {
        self.connect_as(machine, &[("process", process)], to);
    }

    fn connect_as(&mut self, machine: &str, labels: &[(&str, &str)], to: &str) {
        let (ip, port) = split(to);
        let peer = [("remote_address", &*ip), ("remote_port", &port)];
        self.add(CONNECTIONS, machine, &[labels, &peer].concat());
    }

    /// Declares a resource that an agent checks, or the cluster if `agent` is empty.
    fn check(&mut self, id: &str, agent: &str, check: &Value) -> &mut ResourceSpec {
        let (kind, document) = check.as_object().unwrap().iter().next().unwrap();
        let runs = document["node"].as_str().map_or(RunsOn::Anywhere, |n| RunsOn::On(n.to_owned()));
        self.specs.push(ResourceSpec {
            check: CheckSpec::new(kind, document, runs),
            probe_agent: (!agent.is_empty()).then(|| agent.to_owned()),
            ..ResourceSpec::fed(id.parse().unwrap(), ResourceType::Service, id, "")
        });
        self.specs.last_mut().unwrap()
    }

    fn tcp(&mut self, id: &str, agent: &str, address: &str) -> &mut ResourceSpec {
        self.check(id, agent, &json!({"tcp": {"address": address}}))
    }

    fn links(&self) -> Vec<Link<'_>> {
        let current = self.series[self.ended..].iter().map(|one| one.labels.clone()).collect();
        discover(
            &self.series,
            &current,
            &self.specs.iter().collect::<Vec<_>>(),
            self.only_node,
            &[],
        )
    }

    fn lines(&self) -> Vec<String> {
        self.links().iter().map(line).collect()
    }

    /// Returns the server that a connection from a machine leads to.
    fn server(&mut self, from: &str, to: &str) -> String {
        self.connect(from, "client", to);
        let server = name(self.links()[0].server);
        self.series.pop();
        server
    }
}

fn split(address: &str) -> (String, String) {
    let address: SocketAddr = address.parse().unwrap();
    (address.ip().to_string(), address.port().to_string())
}

fn name(end: End<'_>) -> String {
    let resource = end.resource().map_or("?", |spec| spec.id.as_str());
    format!("{resource} {}", end.process).trim_end().to_owned()
}

fn line(link: &Link<'_>) -> String {
    format!("{} > {}: {}", name(link.client), name(link.server), link.status.as_str())
}

/// The process `shop` on `web` connects to `postgres` on `db`.
fn shop() -> World {
    let mut world = World::new();
    world.listen("web", "shop", "0.0.0.0:80");
    world.listen("db", "postgres", "0.0.0.0:5432");
    world.connect("web", "shop", "192.0.2.2:5432");
    world
}

#[test]
fn each_end_maps_to_the_most_specific_resource() {
    let mut world = shop();
    assert_eq!(world.lines(), ["host:web shop > host:db postgres: observed"]);
    world.check("unit", "web", &json!({"systemd": {"unit": "shop.service"}}));
    assert_eq!(world.lines(), ["unit shop > host:db postgres: suggested"]);
    world.check("pg", "db", &json!({"process": {"executable": "/usr/bin/postgres"}}));
    world.check("elsewhere", "other", &json!({"process": {"name": "postgres"}}));
    assert_eq!(world.lines(), ["unit shop > pg postgres: suggested"]);
    world.check("certificate", "", &json!({"tls": {"address": "192.0.2.2:5432"}}));
    world.check("orders", "db", &json!({"postgres": {"address": "localhost:5432"}}));
    world.check("site", "", &json!({"http": {"url": "http://192.0.2.1/health"}}));
    assert_eq!(world.lines(), ["site shop > orders postgres: suggested"]);
    world.specs.last_mut().unwrap().depends_on = vec!["orders".parse().unwrap()];
    assert_eq!(world.lines(), ["site shop > orders postgres: declared"]);
    world.check("other-site", "", &json!({"http": {"url": "http://192.0.2.1/other"}}));
    assert_eq!(world.lines(), ["unit shop > orders postgres: suggested"], "two sites fit equally");
}

#[test]
fn loopback_stays_on_its_machine() {
    let mut world = World::new();
    world.listen("web", "redis", "127.0.0.1:6379");
    world.tcp("unknown-node", "", "127.0.0.1:6379");
    world.tcp("other-cache", "other", "127.0.0.1:6379");
    assert_eq!(world.server("web", "127.0.0.1:6379"), "host:web redis");
    assert_eq!(world.server("db", "127.0.0.1:6379"), "?");
    assert_eq!(world.server("db", "192.0.2.1:6379"), "?");
}

#[test]
fn loopback_of_a_check_is_the_node_only_in_a_single_node_cluster() {
    let mut world = World::default();
    world.check("host:n1", "", &json!({"host": {"node": "n1"}}));
    world.check("a-second-host-check", "", &json!({"host": {"node": "n1"}}));
    world.listen("n1", "redis", "[::1]:6379");
    world.tcp("cache", "", "localhost:6379");
    assert_eq!(world.server("n1", "[::1]:6379"), "host:n1 redis");
    world.only_node = Some(Machine::Node("n1"));
    assert_eq!(world.server("n1", "[::1]:6379"), "cache redis");
}

#[test]
fn an_exact_listener_precedes_the_wildcards_of_its_address_family() {
    let mut world = World::new();
    world.listen("db", "ipv4", "0.0.0.0:1");
    world.listen("db", "dual", "[::]:2");
    world.listen("db", "wildcard", "0.0.0.0:3");
    world.listen("db", "exact", "[::ffff:192.0.2.2]:3");
    for (to, expected) in [
        ("192.0.2.2:1", "host:db ipv4"),
        ("[::ffff:192.0.2.2]:1", "host:db ipv4"),
        ("[2001:db8::2]:1", "?"),
        ("192.0.2.2:2", "host:db dual"),
        ("[2001:db8::2]:2", "host:db dual"),
        ("192.0.2.2:3", "host:db exact"),
        ("192.0.2.3:1", "?"),
    ] {
        assert_eq!(world.server("web", to), expected, "{to}");
    }
}

#[test]
fn a_shared_or_bridge_address_leads_only_to_the_own_machine() {
    let mut world = World::new();
    for machine in ["web", "db"] {
        world.address(machine, "docker0", "172.17.0.1");
        world.address(machine, "eth1", "10.0.0.1");
        world.address(machine, "kube-ipvs0", "10.96.0.1");
        world.listen(machine, "nginx", "0.0.0.0:80");
    }
    world.address("db", "br-5e0c", "172.18.0.1");
    world.tcp("which-site", "", "10.0.0.1:80");
    for (from, to, expected) in [
        ("web", "172.17.0.1:80", "host:web nginx"),
        ("db", "10.0.0.1:80", "host:db nginx"),
        ("other", "172.17.0.1:80", "?"),
        ("other", "10.0.0.1:80", "?"),
        ("web", "172.18.0.1:80", "?"),
        ("web", "10.96.0.1:80", "?"),
    ] {
        assert_eq!(world.server(from, to), expected, "{from} to {to}");
    }
}

#[test]
fn an_unmonitored_server_maps_to_a_check_that_reaches_the_same_address() {
    let mut world = World::new();
    world.address("web", "docker0", "172.17.0.1");
    world.tcp("managed", "", "198.51.100.1:5432");
    world.tcp("container-of-a-node", "", "172.17.0.2:80");
    world.tcp("container-of-db", "db", "172.17.0.2:80");
    assert_eq!(world.server("web", "198.51.100.1:5432"), "managed");
    assert_eq!(world.server("web", "172.17.0.2:80"), "?");
    assert_eq!(world.server("db", "172.17.0.2:80"), "container-of-db");
}

#[test]
fn a_dns_name_maps_to_a_machine_only_if_it_is_unambiguous() {
    let mut world = shop();
    world.tcp("orders", "", "DB.prod.example.:5432");
    assert_eq!(world.lines(), ["host:web shop > orders postgres: observed"]);
    world.tcp("staging", "", "db.staging.example:22");
    assert_eq!(world.lines(), ["host:web shop > host:db postgres: observed"]);
    world.tcp("exact", "", "db:5432");
    assert_eq!(world.lines(), ["host:web shop > exact postgres: observed"]);
}

#[test]
fn no_link_of_a_cycle_is_suggested() {
    let mut world = World::new();
    for (port, name) in (1..).zip(["a", "b", "c", "d"]) {
        world.listen("web", name, &format!("0.0.0.0:{port}"));
        world.tcp(name, "web", &format!("127.0.0.1:{port}"));
    }
    world.specs[5].depends_on = vec!["a".parse().unwrap()];
    for (name, port) in [("a", 1), ("a", 2), ("b", 3), ("c", 4)] {
        world.connect("web", name, &format!("127.0.0.1:{port}"));
    }
    let expected =
        ["c c > d d: suggested", "a a > b b: cycle", "b b > c c: cycle", "a a > a a: observed"];
    assert_eq!(world.lines(), expected);
}

#[test]
fn checks_removed_hosts_and_invalid_series_are_ignored() {
    let mut world = shop();
    world.connect("web", "bellwether-agent", "192.0.2.2:5432");
    world.connect("removed", "shop", "192.0.2.2:5432");
    world.address("removed", "eth0", "192.0.2.2");
    world.add(CONNECTIONS, "web", &[("remote_address", "db"), ("remote_port", "1")]);
    world.add(CONNECTIONS, "web", &[("remote_address", "192.0.2.2"), ("remote_port", "65536")]);
    world.connect("web", "shop", "[::ffff:192.0.2.2]:5432");
    assert_eq!(world.lines(), ["host:web shop > host:db postgres: observed"]);
    assert_eq!(world.links()[0].connections, 2);
}

#[test]
fn a_scope_hides_links_to_other_resources_and_the_processes_of_other_hosts() {
    let mut world = shop();
    world.tcp("site", "", "192.0.2.1:80");
    world.tcp("orders", "", "192.0.2.2:5432");
    world.connect("web", "shop", "198.51.100.1:443");
    for (scope, expected) in [
        (&["site", "orders"][..], &["site > orders: suggested"][..]),
        (&["site", "host:web", "host:db"], &["site shop > ?: observed"]),
        (&["orders", "host:web", "host:db"], &[]),
    ] {
        let mut links = world.links();
        links.retain_mut(|link| link.restrict(|spec| scope.contains(&spec.id.as_str())));
        assert_eq!(links.iter().map(line).collect::<Vec<_>>(), expected, "{scope:?}");
    }
}

#[test]
fn programs_of_one_interpreter_are_told_apart_by_script_and_unit() {
    let mut world = World::new();
    world.listen("db", "postgres", "0.0.0.0:1");
    world.check("by-script", "web", &json!({"process": {"name": "a.jar"}}));
    world.check("by-unit", "web", &json!({"systemd": {"unit": "b.service"}}));
    world.check("by-interpreter", "web", &json!({"process": {"name": "java"}}));
    for (script, unit) in [("a.jar", "a"), ("b.jar", "b"), ("c.jar", "c")] {
        let labels = [("process", script), ("interpreter", "java"), ("unit", unit)];
        world.connect_as("web", &labels, "192.0.2.2:1");
    }
    let clients: Vec<_> = world.links().iter().map(|link| name(link.client)).collect();
    assert_eq!(clients, ["by-interpreter c.jar", "by-script a.jar", "by-unit b.jar"]);
}

#[test]
fn only_a_current_connection_leads_to_the_new_owner_of_an_address() {
    let mut world = World::new();
    world.address("db", "eth0", "192.0.2.100");
    world.connect("web", "earlier", "192.0.2.100:5432");
    world.ended = world.series.len();
    world.address("other", "eth0", "192.0.2.100");
    world.listen("db", "primary", "0.0.0.0:5432");
    world.listen("other", "standby", "0.0.0.0:5432");
    world.connect("web", "shop", "192.0.2.100:5432");
    let expected =
        ["host:web earlier > ?: observed", "host:web shop > host:other standby: observed"];
    assert_eq!(world.lines(), expected);
}

#[test]
fn closed_connections_without_a_process_count_only_if_they_cannot_be_checks() {
    let mut world = World::new();
    world.tcp("orders", "", "198.51.100.1:5432");
    world.tcp("checked-from-web", "web", "198.51.100.2:5432");
    for n in 1..=3 {
        world.connect_as("web", &[("state", "closed")], &format!("198.51.100.{n}:5432"));
    }
    assert_eq!(world.lines(), ["host:web > orders: observed"]);
}

#[test]
fn a_high_port_of_a_monitored_host_is_a_client_unless_something_listens() {
    let mut world = World::new();
    world.listen("web", "grpc", "0.0.0.0:50051");
    world.connect("db", "draining", "192.0.2.1:50052");
    world.connect("db", "client", "192.0.2.1:50051");
    assert_eq!(world.lines(), ["host:db client > host:web grpc: observed"]);
}
