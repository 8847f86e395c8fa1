//! Runs each kind of check under each fault of the monitor's own side. None may blame the target (SEMANTICS 4).

mod target;

use std::{collections::BTreeSet, net::UdpSocket, process::Command, time::Duration};

use actors::Pool;
use client::{Client, dns::Resolver, secrets::Secrets};
use futures_util::future::join_all;
use kit::{ProbeResult, Probes, Shared};
use model::{
    Miss, Outcome, ResourceSpec,
    attempt::{Cause, Side},
    decode::Problems,
    spec::{Defaults, Origin, SpecDecoder},
};
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use serde_json::{Value, json};
use tokio::time::Instant;

use self::target::{HOST, TRUE_TIME, Target};
use super::{CHECKS, KINDS};

/// Set in the process that runs one test alone.
const ALONE: &str = "TEST_BELLWETHER_ALONE";
/// The timeout of checks that must run into it.
const SHORT_TIMEOUT: Duration = Duration::from_millis(500);
const LONG_TIMEOUT: Duration = Duration::from_secs(30);

/// The way in which a kind reaches its target.
enum Reach {
    /// Over the network, with this declaration.
    Network(Value),
    /// It reads this machine, or waits for reports, so no route, port or resolver is involved.
    Local,
    /// A source, whose own resource is the monitor's connection to an API and not a target.
    Source,
}

fn reach(kind: &str, target: &Target) -> Reach {
    let Target { tls_port: port, udp_port, ca_file, .. } = target;
    let address = format!("{HOST}:{port}");
    let url = format!("https://{address}/");
    Reach::Network(match kind {
        "http" => json!({"url": url, "ca_file": ca_file}),
        "http_steps" => json!({"steps": [{"url": url, "ca_file": ca_file}]}),
        "websocket" => json!({"url": format!("wss://{address}/"), "ca_file": ca_file}),
        "domain" => json!({"name": "shop.example", "rdap_url": url, "ca_file": ca_file}),
        "tls" => json!({"address": address, "ca_file": ca_file}),
        "grpc" | "redis" => json!({"address": address, "tls": true, "ca_file": ca_file}),
        "postgres" | "mysql" => {
            json!({"address": address, "user": "monitor", "tls": true, "ca_file": ca_file})
        }
        "tcp" => json!({"address": address}),
        "ports" => json!({"host": HOST, "scan": [port], "expect": [port]}),
        "path" => json!({"host": HOST, "protocol": "tcp", "port": port}),
        "icmp" => json!({"host": HOST}),
        "dns" => json!({"name": "shop.example", "server": format!("{HOST}:{udp_port}")}),
        "ntp" => json!({"address": format!("{HOST}:{udp_port}"), "max_offset": "1h"}),
        "host" | "systemd" | "process" | "log" | "exec" | "push" | "agent" => return Reach::Local,
        "docker" | "gpu" | "snmp" | "inventory" | "profiles" | "kafka" | "kubernetes" | "aws"
        | "google" | "azure" => return Reach::Source,
        new => panic!("add the kind `{new}` to this table"),
    })
}

/// Declares one check of each kind that uses the network.
fn network_checks(target: &Target) -> Vec<ResourceSpec> {
    let decoder = SpecDecoder {
        kinds: KINDS,
        defaults: &Defaults::default(),
        origin: Origin::Config,
        node: "n1",
        region: None,
        secrets: &BTreeSet::new(),
    };
    let declare = |kind: &str| {
        let Reach::Network(keys) = reach(kind, target) else { return None };
        let declaration = json!({"type": "ENDPOINT", "name": kind, "check": {kind: keys}});
        let problems = Problems::default();
        let spec = decoder.decode(&declaration, "", None, &problems);
        Some(spec.unwrap_or_else(|| panic!("{kind}: {:?}", problems.into_vec())))
    };
    KINDS.iter().filter_map(|kind| declare(kind.name)).collect()
}

/// Like [`network_checks`], for tests in which packets are sent. Where ICMP is not permitted, `icmp` would connect to
/// ports that are not the test's.
fn sending_checks(target: &Target) -> Vec<ResourceSpec> {
    let mut specs = network_checks(target);
    specs.retain(|spec| spec.check.kind() != "icmp");
    specs
}

fn probes(resolver: Resolver) -> Probes {
    let client = Client::new(resolver, None, Secrets::default()).unwrap();
    Probes::new(Shared::new(client), CHECKS)
}

fn probes_with_address(address: &str) -> Probes {
    probes(Resolver::fixed(&[], &format!("{address} {HOST}\n"), "search ."))
}

/// Runs the checks at once, as a node does.
async fn run<'a>(
    probes: &Probes,
    specs: &'a [ResourceSpec],
    timeout: Duration,
) -> Vec<(&'a str, ProbeResult)> {
    let pool = &Pool::new(specs.len(), raft::Stalls::watch());
    let slot_ends = Instant::now() + LONG_TIMEOUT;
    let runs = specs.iter().map(|spec| async move {
        (spec.check.kind(), pool.run(probes.build(spec, Origin::Config), timeout, slot_ends).await)
    });
    join_all(runs).await
}

fn assert_all_missed(results: &[(&str, ProbeResult)], miss: Miss) {
    let is_wrong = |(_, result): &&(&str, ProbeResult)| {
        let attempt = result.attempt();
        attempt.cause != Cause::Missed(miss) || !attempt.may_depend_on_node()
    };
    let wrong: Vec<_> = results.iter().filter(is_wrong).collect();
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Returns true in a process that runs only the current test, which may then change the process's state. Otherwise
/// runs the test in such a process.
fn is_alone() -> bool {
    if std::env::var_os(ALONE).is_some() {
        return true;
    }
    let thread = std::thread::current();
    let mut command = Command::new(std::env::current_exe().unwrap());
    let output =
        command.args(["--exact", thread.name().unwrap()]).env(ALONE, "1").output().unwrap();
    let report = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success() && report.contains("1 passed"), "{report}");
    false
}

#[tokio::test]
async fn semantics_4_without_a_route_every_kind_is_missed() {
    let target = Target::start();
    let specs = network_checks(&target);
    let probes = probes_with_address("fe80::1%gone0");
    assert_all_missed(&run(&probes, &specs, LONG_TIMEOUT).await, Miss::NoRoute);
}

#[tokio::test]
async fn semantics_4_without_a_resolver_every_kind_is_missed() {
    let target = Target::start();
    let specs = network_checks(&target);
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let probes = probes(Resolver::fixed(&[silent.local_addr().unwrap()], "", "search ."));
    assert_all_missed(&run(&probes, &specs, 6 * SHORT_TIMEOUT).await, Miss::Resolver);
}

/// Using up the ports takes a network namespace. The limit on descriptors makes the same step fail.
#[tokio::test]
async fn semantics_4_without_a_free_socket_every_kind_is_missed() {
    if !is_alone() {
        return;
    }
    let target = Target::start();
    let specs = sending_checks(&target);
    let probes = probes_with_address("127.0.0.1");
    let limit = getrlimit(Resource::Nofile);
    setrlimit(Resource::Nofile, Rlimit { current: Some(0), ..limit }).unwrap();
    let results = run(&probes, &specs, LONG_TIMEOUT).await;
    setrlimit(Resource::Nofile, limit).unwrap();
    assert_all_missed(&results, Miss::Resources);
}

#[tokio::test]
async fn semantics_4_a_pause_is_no_timeout_and_no_response_time_of_any_kind() {
    const PAUSE: Duration = Duration::from_secs(3);
    let target = Target::start();
    let specs = sending_checks(&target);
    let probes = probes_with_address("127.0.0.1");
    // Blocks the runtime's only thread, once every check has started.
    let pause = async { std::thread::sleep(PAUSE) };
    let (results, ()) = tokio::join!(biased; run(&probes, &specs, SHORT_TIMEOUT), pause);
    for (kind, result) in results {
        let Some((outcome, metrics)) = result.measured() else { continue };
        assert!(outcome.is_passed(), "{kind}: {result:?}");
        let duration = metrics.get("duration_ms").unwrap_or_default();
        assert!(duration < PAUSE.as_secs_f64() * 500.0, "{kind}: {result:?}");
    }
}

#[tokio::test]
async fn semantics_4_a_wrong_clock_is_no_fault_of_any_kind() {
    /// The kinds whose protocol the target speaks. The others fail after their TLS handshake, or have none.
    const PASSING: [&str; 7] = ["http", "http_steps", "tls", "domain", "ntp", "tcp", "ports"];
    if !is_alone() {
        return;
    }
    client::clock::follow(|| TRUE_TIME);
    let target = Target::start();
    let specs = sending_checks(&target);
    for (kind, result) in run(&probes_with_address("127.0.0.1"), &specs, LONG_TIMEOUT).await {
        assert_ne!(result.attempt().side(), Side::Own, "{kind}: {result:?}");
        if let Some((Outcome::Failed { reason, .. }, _)) = result.measured() {
            assert!(
                !PASSING.contains(&kind) && !reason.contains("certificate"),
                "{kind}: {reason}"
            );
        }
    }
}
