//! `bellwether import`. The inputs are the corpus of the fuzz target.

mod kuma;

use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt};

use serde_json::{Value, json};

use crate::support::bellwether;

/// Returns the configuration, which must be valid and free of secrets, and the messages.
fn import(format: &str, sample: &str, flags: &[&str]) -> (Value, String) {
    let input = format!("../tests/fuzz/corpus/import/{sample}");
    let run = bellwether(&[&["import", format, &input], flags].concat());
    assert!(run.code == 0 && !format!("{run:?}").contains("hunter2"), "{run:?}");
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bellwether.yaml");
    fs::write(&file, &run.stdout).unwrap();
    let checked = bellwether(&["check", "config", file.to_str().unwrap()]);
    assert_eq!(checked.code, 0, "{checked:?}");
    (config::prometheus::parse_yaml(run.stdout.as_bytes()).unwrap(), run.stderr)
}

fn assert_lists(messages: &str, expected: &[&str]) {
    for part in expected {
        assert!(messages.contains(part), "{part} is missing from:\n{messages}");
    }
}

#[test]
fn gatus_conditions_become_assertions_and_thresholds() {
    let all = &import("gatus", "gatus", &[]).0["resources"];
    let expected = json!({
        "name": "Shop API", "id": "endpoint:shop-api", "type": "ENDPOINT", "labels": {"group": "Café"},
        "interval": "1m30s", "timeout": "10s", "failures": 4, "successes": 2,
        "check": {"http": {"url": "https://shop.example/health", "follow_redirects": 10,
            "status": ["200-203", "206-399"], "body_contains": "ready", "json_path": "$.status", "equals": "UP",
            "assert": [{"json": r#"$["db-pools"][0].size"#, "equals": 5}]}},
        "thresholds": {"duration_ms": {"critical": 300, "for": "3m45s"},
            "certificate_expiry_days": {"critical": "1.5", "direction": "below"}},
    });
    assert_eq!(all[0], expected);
    let expected = json!([{"json": "$.depth", "below": 10}, {"body": {"not_contains": "error"}}]);
    assert_eq!(all[1]["check"]["http"]["assert"], expected);
}

#[test]
fn every_weakened_or_skipped_check_is_listed() {
    let (document, messages) = import("gatus", "gatus", &[]);
    assert_eq!(document["resources"][1]["labels"], json!({"import": "partial"}));
    assert_lists(
        &messages,
        &[
            "shop-api: not used: `alerts.type`",
            "queue: not converted: `client.dns-resolver`",
            "admin: skipped: it has a password",
            "syslog: skipped: there is no check for udp://",
            "old: skipped: it is disabled",
            "wiki: skipped: it uses the variable SHOP_DOMAIN",
            "purge: skipped: check.http.method",
            "closed: skipped: it expects a failure",
            "not converted: `alerting`",
            "13 checks: 6 converted, 1 partial, 6 skipped",
        ],
    );
}

#[test]
fn secrets_go_to_private_files_that_are_never_replaced() {
    let directory = tempfile::tempdir().unwrap();
    let run = || import("gatus", "gatus", &["--secrets-dir", directory.path().to_str().unwrap()]);
    let (document, _) = run();
    let file = document["secrets"]["admin-secret1"]["file"].as_str().unwrap();
    assert_eq!(fs::read_to_string(file).unwrap(), "hunter2");
    assert_eq!(fs::metadata(file).unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(run().0, document);
    fs::write(file, "rotated").unwrap();
    assert_lists(&run().1, &["admin: skipped: cannot write"]);
    assert_eq!(fs::read_to_string(file).unwrap(), "rotated");
}

#[test]
fn suites_heartbeats_and_domains_get_their_own_kinds() {
    let (document, messages) = import("gatus", "suites", &[]);
    assert_lists(
        &messages,
        &["5 converted, 1 partial", "step 2: the condition `[BODY].id == [CONTEXT].cart-id`"],
    );
    let check = |index: usize| &document["resources"][index]["check"];
    assert_eq!(check(3)["domain"]["name"], "shop.example");
    assert_eq!(check(5)["push"]["on_missed"], "critical");
    let step = &check(6)["http_steps"]["steps"][1];
    assert_eq!(step["url"], "https://shop.example/carts/{{cart_id}}");
    assert_eq!(step["equals"], "tea");
}

#[test]
fn blackbox_modules_without_targets_become_templates() {
    let (document, messages) = import("blackbox", "blackbox", &[]);
    assert_eq!(
        document["templates"]["redis"]["check"],
        json!({"tcp": {"send": "PING\n", "expect": "+PONG"}})
    );
    assert_eq!(document["templates"]["postgres"]["check"]["tls"]["starttls"], "postgresql");
    assert_eq!(
        document["templates"]["strict"]["check"]["http"]["assert"],
        json!([{"body": {"not_matches": "Error"}}, {"header": "Age", "not_matches": "^9", "optional": true}])
    );
    assert_lists(
        &messages,
        &[
            "strict: not converted: `http.fail_if_not_ssl`",
            "strict: not used: `tcp`",
            "6 templates: 4 converted, 2 partial",
            "No targets were found",
        ],
    );
}

#[test]
fn blackbox_targets_come_from_flags_and_scrape_jobs() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("prometheus.yml");
    let job = json!({"job_name": "sites", "metrics_path": "/probe", "params": {"module": ["web"], "debug": ["true"]}, "sample_limit": 9,
        "file_sd_configs": [{"files": ["*.json"]}], "dns_sd_configs": [{"names": ["a.example"]}],
        "relabel_configs": [{"source_labels": ["__address__"], "target_label": "__param_target"}]});
    fs::write(
        &file,
        json!({"global": {"scrape_interval": "15s"}, "scrape_configs": [job]}).to_string(),
    )
    .unwrap();
    fs::write(
        directory.path().join("a.json"),
        r#"[{"targets": ["shop.example"], "labels": {"team": "shop"}}]"#,
    )
    .unwrap();
    let flags = [
        "--prometheus",
        file.to_str().unwrap(),
        "--target",
        "ping=192.0.2.1",
        "--target",
        "pong=a",
    ];
    let (document, messages) = import("blackbox", "blackbox", &flags);
    let expected = json!({
        "name": "shop.example", "type": "ENDPOINT", "interval": "15s", "timeout": "5s", "failures": 1,
        "labels": {"job": "sites", "module": "web", "team": "shop"},
        "check": {"http": {"url": "http://shop.example", "follow_redirects": 10, "verify": false,
            "status": [200, 401], "body_regex": "Add to (cart|basket)"}},
    });
    assert_eq!(document["resources"][1], expected);
    assert_lists(
        &messages,
        &[
            "no module `pong`",
            "job sites: the targets from `dns_sd_configs`",
            "job sites: `sample_limit`",
            "job sites: the parameter `debug` of shop.example",
            "3 checks: 2 converted",
        ],
    );
    assert_lists(&import("blackbox", "kubernetes", &[]).1, &["2 checks: 2 converted"]);
}

#[test]
fn a_file_of_the_other_format_is_rejected() {
    for (format, sample, key) in
        [("gatus", "blackbox", "`endpoints`"), ("blackbox", "gatus", "`modules`")]
    {
        let run = bellwether(&["import", format, &format!("../tests/fuzz/corpus/import/{sample}")]);
        assert!(run.code == 1 && run.stdout.is_empty() && run.stderr.contains(key), "{run:?}");
    }
}

#[test]
fn a_test_run_lists_the_checks_that_fail() {
    // It accepts connections, and never responds.
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = listener.local_addr().unwrap();
    let endpoints = json!({"endpoints": [
        {"name": "port", "url": format!("tcp://{address}")},
        {"name": "web", "url": format!("http://{address}/"), "client": {"timeout": "200ms"}},
    ], "external-endpoints": [{"name": "backup", "token": "a"}]});
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, endpoints.to_string()).unwrap();
    let run = bellwether(&["import", "gatus", file.path().to_str().unwrap(), "--test"]);
    assert!(run.code == 1 && run.stdout.contains("resources:"), "{run:?}");
    assert_lists(
        &run.stderr,
        &["endpoint:web is ", "service:backup is not tested", "2 checks tested: 1 passed"],
    );
}

#[test]
fn minor_differences_are_noted() {
    assert_lists(
        &import("gatus", "notes", &[]).1,
        &[
            "an empty body passes",
            "$.cart also passes if it is null",
            "the timeout is 2s instead of 10s",
            "2 checks: 2 converted",
        ],
    );
}
