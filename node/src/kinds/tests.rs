//! Runs each kind of check under each fault of the monitor's own side. None may blame the target (SEMANTICS 4).

mod sources;
mod target;

use std::{
    collections::BTreeSet,
    net::UdpSocket,
    process::Command,
    sync::atomic::{AtomicI64, Ordering::Relaxed},
    time::Duration,
};

use actors::Pool;
use client::{
    Client,
    dns::Resolver,
    http::Builder,
    secrets::Secrets,
    tls::{TlsFiles, TlsOptions, strict_certificates},
};
use futures_util::future::join_all;
use kit::{ProbeResult, Probes, Shared};
use model::{
    Miss, Outcome, ResourceSpec, WallTime,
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
    /// A source, whose own resource is the monitor's connection to an API and not a target; see [`sources`].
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

fn declare(declaration: &Value) -> ResourceSpec {
    let decoder = SpecDecoder {
        kinds: KINDS,
        defaults: &Defaults::default(),
        origin: Origin::Config,
        node: "n1",
        region: None,
        secrets: &BTreeSet::new(),
    };
    let problems = Problems::default();
    let spec = decoder.decode(declaration, "", None, &problems);
    spec.unwrap_or_else(|| panic!("{declaration}: {:?}", problems.into_vec()))
}

/// Declares one check of each kind that uses the network.
fn network_checks(target: &Target) -> Vec<ResourceSpec> {
    let check = |kind: &str| {
        let Reach::Network(keys) = reach(kind, target) else { return None };
        Some(declare(&json!({"type": "ENDPOINT", "name": kind, "check": {kind: keys}})))
    };
    KINDS.iter().filter_map(|kind| check(kind.name)).collect()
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
    sources::assert_all_missed(&probes, &target, Miss::NoRoute).await;
}

#[tokio::test]
async fn semantics_4_without_a_resolver_every_kind_is_missed() {
    let target = Target::start();
    let specs = network_checks(&target);
    let silent = UdpSocket::bind("127.0.0.1:0").unwrap();
    let probes = |settings| probes(Resolver::fixed(&[silent.local_addr().unwrap()], "", settings));
    assert_all_missed(&run(&probes("search ."), &specs, 6 * SHORT_TIMEOUT).await, Miss::Resolver);
    // Sources have long timeouts of their own.
    let impatient = probes("search .\noptions timeout:1 attempts:1");
    sources::assert_all_missed(&impatient, &target, Miss::Resolver).await;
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
    sources::assert_all_missed(&probes, &target, Miss::Resources).await;
    let kubernetes = sources::run(&probes, "kubernetes", &target).await;
    setrlimit(Resource::Nofile, limit).unwrap();
    assert_all_missed(&results, Miss::Resources);
    if let Some(result) = kubernetes {
        assert!(format!("{result:?}").contains("Bellwether's side"), "{result:?}");
    }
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

/// With a short timeout, all checks may be missed. These outlast the pause, so each must have a result.
#[tokio::test]
async fn semantics_4_a_pause_within_the_timeout_is_taken_out_of_the_response_times() {
    const TIMED: [&str; 4] = ["http", "http_steps", "tls", "tcp"];
    const PAUSE: Duration = Duration::from_secs(3);
    if !is_alone() {
        return;
    }
    client::clock::follow(|| TRUE_TIME);
    let target = Target::start();
    let mut specs = sending_checks(&target);
    specs.retain(|spec| TIMED.contains(&spec.check.kind()));
    let probes = probes_with_address("127.0.0.1");
    let pause = async { std::thread::sleep(PAUSE) };
    let (results, ()) = tokio::join!(biased; run(&probes, &specs, LONG_TIMEOUT), pause);
    assert_eq!(results.len(), TIMED.len());
    let half = PAUSE.as_secs_f64() * 500.0;
    for (kind, result) in results {
        let (outcome, metrics) = result.measured().unwrap_or_else(|| panic!("{kind}: {result:?}"));
        let measured = metrics.facts().uncorrected.get("duration_ms");
        assert!(outcome.is_passed(), "{kind}: {result:?}");
        assert!(measured.is_some_and(|time| *time > half), "{kind} was not paused: {result:?}");
        let mut times = metrics.iter().filter(|(name, _)| name.contains("_ms"));
        assert!(times.all(|(_, time)| time < half), "{kind}: {result:?}");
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
    for kind in ["inventory", "kafka"] {
        let result = sources::run(&probes_with_address("127.0.0.1"), kind, &target).await;
        assert!(!format!("{result:?}").contains("certificate"), "{kind}: {result:?}");
    }
}

#[tokio::test]
async fn receivers_sinks_and_mail_verify_certificates_by_the_clusters_time() {
    /// 2004-11-09, after the end of the target's certificate.
    const LATER: i64 = 1_100_000_000_000;
    static NOW: AtomicI64 = AtomicI64::new(0);
    if !is_alone() {
        return;
    }
    client::clock::follow(|| WallTime(NOW.load(Relaxed)));
    let target = Target::start();
    let url = format!("https://{HOST}:{}/", target.tls_port);
    let pem = std::fs::read(&target.ca_file).unwrap();
    let chain = vec![strict_certificates(&pem).unwrap()[0].to_vec()];
    let options = TlsOptions { ca: Some(pem), ..TlsOptions::default() };
    let files = TlsFiles { ca_file: Some(target.ca_file.clone()), ..TlsFiles::default() };
    for (now, is_valid) in [(TRUE_TIME.0, true), (LATER, false)] {
        NOW.store(now, Relaxed);
        let plain = Builder { connect_to: Some("127.0.0.1".to_owned()), ..Builder::default() };
        let of_receiver = plain.clone().with_tls(&options).unwrap();
        let of_sink = Builder { tls: Some(files.load().await.unwrap()), ..plain };
        for builder in [of_receiver, of_sink] {
            let response = builder.build().unwrap().get(&url).send().await;
            assert_eq!(response.is_ok(), is_valid, "{response:?}");
        }
        assert_eq!(options.verify(chain.clone(), HOST).is_ok(), is_valid);
    }
}
