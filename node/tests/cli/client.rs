//! Tests of the client commands against a mock server.

use crate::support::{Canned, Server, bellwether};
use serde_json::json;

pub(crate) fn row(id: &str, status: &str) -> serde_json::Value {
    json!({"resource_id": id, "resource_type": "HOST", "name": id, "health_status": status,
        "reason": "cpu_usage_percent 91.2 above 85", "health_since": "2026-01-01T00:00:00.000Z",
        "last_updated": "2026-01-01T00:00:00.000Z", "sequence": 2, "labels": {"team": "shop"},
        "metrics": {"cpu_usage_percent": 91.2, "pod_count": null, "extra": {"load1": 3.2}}})
}

const RESOURCES: &str = "/api/v1/infrastructure/resources";

#[test]
fn unreachable_node_exits_3_with_a_hint() {
    let run = bellwether(&["get", "--server", "http://127.0.0.1:1"]);
    assert_eq!(run.code, 3, "{run:?}");
    assert!(run.stdout.is_empty());
    assert!(run.stderr.starts_with("error: cannot connect to http://127.0.0.1:1/"), "{run:?}");
    assert!(run.stderr.contains("`bellwether run`"), "{run:?}");
}

#[test]
fn the_password_of_a_node_is_not_printed() {
    let run = bellwether(&["get", "--server", "http://me:secret@127.0.0.1:1"]);
    assert!(run.stderr.starts_with("error: cannot connect to http://127.0.0.1:1/:"), "{run:?}");
    let object = Canned::json(&json!({}));
    let server = Server::start(vec![(format!("{RESOURCES}?limit=5000"), object)]);
    let url = server.url().replace("//", "//me:secret@");
    let run = bellwether(&["get", "--server", &url]);
    assert!(
        run.stderr.contains("did not return a list") && !run.stderr.contains("secret"),
        "{run:?}"
    );
}

#[test]
fn a_list_is_followed_over_its_pages_and_shown_as_a_table() {
    let first = Canned::json(&json!([row("host:a", "HEALTHY")]))
        .header("link", &format!("<{RESOURCES}?limit=5000&continue=x>; rel=\"next\""));
    let server = Server::start(vec![
        (format!("{RESOURCES}?limit=5000"), first),
        (
            format!("{RESOURCES}?limit=5000&continue=x"),
            Canned::json(&json!([row("host:b", "WARNING")])),
        ),
    ]);
    let run = server.run(&["get"]);
    assert_eq!(run.code, 0, "{run:?}");
    let lines: Vec<&str> = run.stdout.lines().collect();
    assert!(lines[0].starts_with("ID      TYPE  STATUS   SINCE"), "{run:?}");
    assert!(lines[1].starts_with("host:a  HOST  HEALTHY"), "{run:?}");
    assert!(lines[2].ends_with("cpu_usage_percent 91.2 above 85"), "{run:?}");
    assert!(!run.stdout.contains('\u{1b}'));
    assert_eq!(server.run(&["get", "-o", "name"]).stdout, "host:a\nhost:b\n");
    assert_eq!(server.run(&["get", "--exit-status"]).code, 1);
    let json = server.run(&["get", "-o", "json"]).stdout;
    let value: serde_json::Value = serde_json::from_str(&json).unwrap();
    assert_eq!(value, json!([row("host:a", "HEALTHY"), row("host:b", "WARNING")]));
}

#[test]
fn a_list_from_a_newer_node_is_shown_and_printed_unchanged() {
    let mut newer = row("host:a", "DEGRADED");
    (newer["resource_type"], newer["orbit"]) = (json!("SATELLITE"), json!({"km": 400}));
    let rows = json!([newer]);
    let server = Server::start(vec![(format!("{RESOURCES}?limit=5000"), Canned::json(&rows))]);
    let run = server.run(&["get"]);
    assert!(run.stdout.contains("host:a  SATELLITE  DEGRADED"), "{run:?}");
    assert_eq!(server.run(&["get", "-o", "json"]).stdout, format!("{rows:#}\n"));
}

#[test]
fn a_response_that_cannot_be_decoded_names_the_field() {
    let sinks = Canned::json(&json!([{"name": "file", "lag_events": "many"}]));
    let run = Server::start(vec![("/api/v1/sinks".to_owned(), sinks)]).run(&["sinks"]);
    assert_eq!((run.code, run.stdout.as_str()), (1, ""), "{run:?}");
    assert!(run.stderr.contains("cannot decode the response: /0/lag_events: invalid"), "{run:?}");
}

#[test]
fn filters_are_sent_as_api_query_parameters() {
    let path = format!(
        "{RESOURCES}?resource_type=HOST&labels=team%3Dshop&namespace=web&health_status=CRITICAL&limit=5000"
    );
    let server = Server::start(vec![(path, Canned::json(&json!([])))]);
    let run = server.run(&["get", "hosts", "-l", "team=shop", "-n", "web", "--status", "critical"]);
    assert_eq!((run.code, run.stdout.as_str()), (0, ""), "{run:?}");
    assert!(run.stderr.starts_with("no resource matches"), "{run:?}");
}

#[test]
fn an_unknown_id_names_the_nearest_one() {
    let problem =
        json!({"title": "not found", "status": 404, "detail": "there is no such resource"});
    let server = Server::start(vec![
        (format!("{RESOURCES}/host:n2"), Canned::json(&problem).status(404)),
        (format!("{RESOURCES}?limit=5000"), Canned::json(&json!([row("host:n1", "HEALTHY")]))),
    ]);
    let run = server.run(&["describe", "host:n2"]);
    assert_eq!(run.code, 1);
    assert_eq!(run.stderr, "error: there is no resource `host:n2`, did you mean `host:n1`?\n");
}

#[test]
fn error_response_is_shown_with_every_invalid_field() {
    let problem = json!({"detail": "1 field is wrong", "errors": [{"pointer": "?limit", "detail": "is bad"}]});
    let server =
        Server::start(vec![("/api/v1/sinks".to_owned(), Canned::json(&problem).status(400))]);
    let run = server.run(&["sinks"]);
    assert_eq!((run.code, run.stderr.as_str()), (1, "error: 1 field is wrong\n  ?limit: is bad\n"));
}

#[test]
fn describe_shows_metrics_coverage_and_the_last_events() {
    let event = json!({"type": "io.bellwether.infrastructure.status.updated.v1", "sequence": "2",
        "time": "2026-01-01T00:00:00.000Z", "subject": "host:a", "data": {"infrastructure_status": {
            "resource_id": "host:a", "health_status": "WARNING", "previous_status": "HEALTHY",
            "reason": "cpu"}}});
    let coverage = json!({"from": "f", "to": "t", "expected": 720, "ok": 719, "failed": 0,
        "missed": {"restart": 1}, "uptime_ratio": 0.9986});
    let mut resource = row("host:a", "WARNING");
    resource["timeout"] = json!("2s");
    resource["problems"] =
        json!([{"pointer": "/thresholds/inodes", "detail": "this check has no such metric"}]);
    let server = Server::start(vec![
        (format!("{RESOURCES}/host:a"), Canned::json(&resource)),
        (format!("{RESOURCES}/host:a/events?after=0&limit=10"), Canned::json(&json!([event]))),
        ("/api/v1/coverage?since=1h&resource_id=host%3Aa".to_owned(), Canned::json(&coverage)),
    ]);
    let run = server.run(&["describe", "host:a"]);
    assert_eq!(run.code, 0, "{run:?}");
    for part in [
        "Resource      host:a\n",
        "Status        WARNING for ",
        "Labels        team=shop\n",
        "Timeout       2s\n",
        "Problem       /thresholds/inodes: this check has no such metric\n",
        "  cpu_usage_percent  91 %\n",
        "  load1              3.2\n",
        "    restart           1\n",
        "  covered       99.86 %\n",
        "HEALTHY → WARNING",
    ] {
        assert!(run.stdout.contains(part), "{part:?} is not in\n{}", run.stdout);
    }
    assert!(!run.stdout.contains("pod_count"), "a value that was not measured is no row");
    assert!(!run.stdout.contains("Details"), "like version 0.2.0, this server has no such route");
}

#[test]
fn describe_shows_what_is_pending_and_the_causes_down_to_the_root() {
    let (pod, node, cluster) = ("pod:prod:web:shop-1", "node:prod:n7", "cluster:prod");
    let follows = |id: &str, status: &str, cause: &str| {
        let mut row = row(id, status);
        row["suppressed_by"] = json!({"resource_id": cause, "revision": 7});
        row
    };
    let mut first = follows(pod, "UNKNOWN", node);
    first["check"] = json!({"source": {"feed": "pods"}});
    first["pending"] = json!([{"health_status": "WARNING", "at": "2026-01-01T00:05:00.000Z",
        "reason": "cannot pull shop:v2"}]);
    let list =
        |status: &str| format!("{RESOURCES}?health_status={status}&limit=5000&partial=allow");
    let server = Server::start(vec![
        (format!("{RESOURCES}/{pod}"), Canned::json(&first)),
        (format!("{RESOURCES}/{node}"), Canned::json(&follows(node, "CRITICAL", cluster))),
        (format!("{RESOURCES}/{cluster}"), Canned::json(&row(cluster, "CRITICAL"))),
        (format!("{RESOURCES}/{pod}/events?after=0&limit=10"), Canned::json(&json!([]))),
        (
            "/api/v1/coverage?since=1h&resource_id=pod%3Aprod%3Aweb%3Ashop-1".to_owned(),
            Canned::json(&json!({})),
        ),
        (list("CRITICAL"), Canned::json(&json!([]))),
        (list("WARNING"), Canned::json(&json!([follows("service:prod:web:shop", "WARNING", pod)]))),
        (list("UNKNOWN"), Canned::json(&json!([first]))),
    ]);
    let run = server.run(&["describe", pod]);
    assert_eq!(run.code, 0, "{run:?}");
    for part in [
        "Pending       WARNING soon if it persists: cannot pull shop:v2\n",
        "Caused by     node:prod:n7 CRITICAL for ",
        "\n  caused by   cluster:prod CRITICAL for ",
        "\nCause of 1 other resource\n  service:prod:web:shop WARNING for ",
    ] {
        assert!(run.stdout.contains(part), "{part:?} is not in\n{}", run.stdout);
    }
    assert!(
        !run.stdout.contains("Interval"),
        "a resource from a source has no check:\n{}",
        run.stdout
    );
}

#[test]
fn coverage_that_does_not_add_up_is_exit_1() {
    let coverage = |ok: u64| {
        json!({"from": "f", "to": "t", "expected": 10, "ok": ok, "failed": 1,
            "missed": {"restart": 1}, "uptime_ratio": 0.9})
    };
    let path = "/api/v1/coverage?since=1h".to_owned();
    let server = Server::start(vec![(path.clone(), Canned::json(&coverage(8)))]);
    let run = server.run(&["coverage"]);
    assert_eq!(run.code, 0, "{run:?}");
    assert!(run.stdout.contains("covered       90 %"), "{run:?}");
    let server = Server::start(vec![(path, Canned::json(&coverage(7)))]);
    let run = server.run(&["coverage"]);
    assert_eq!(run.code, 1, "{run:?}");
    assert!(run.stderr.contains("do not add up"), "{run:?}");
}

#[test]
fn maintenance_is_scheduled_and_ended() {
    let path = "/api/v1/infrastructure/maintenance/upgrade".to_owned();
    let server = Server::start(vec![(path, Canned::empty(204))]);
    let run =
        server.run(&["maintenance", "add", "upgrade", "-l", "team=shop", "--for", "2h", "--yes"]);
    assert_eq!(run.code, 0, "{run:?}");
    assert!(run.stdout.starts_with("upgrade is scheduled until "), "{run:?}");
    assert_eq!(server.run(&["maintenance", "end", "upgrade"]).code, 0);
    let requests = server.requests();
    // Like version 0.2.0, this server has no route for the impact.
    assert!(requests[0].starts_with("GET /api/v1/analysis/impact?"), "{requests:?}");
    assert_eq!(run.stderr, "");
    assert!(requests[1].starts_with("PUT "), "{requests:?}");
    assert!(requests[1].contains("\"selector\":\"team=shop\""), "{requests:?}");
    assert!(requests[2].starts_with("DELETE "), "{requests:?}");
}

#[test]
fn maintenance_that_matches_nothing_needs_confirmation() {
    let window = "/api/v1/infrastructure/maintenance/m".to_owned();
    let response = json!({"name": "m", "covers": 2, "unknown_ids": [], "ends_at": "x"});
    let problem = json!({"detail": "there is no such resource"});
    let server = Server::start(vec![
        (window, Canned::json(&response)),
        (format!("{RESOURCES}?labels=team%3Ditt&limit=1"), Canned::json(&json!([]))),
        (
            format!("{RESOURCES}?labels=team%3Dit&limit=1"),
            Canned::json(&json!([row("service:registry", "HEALTHY")])),
        ),
        (format!("{RESOURCES}/service:registri"), Canned::json(&problem).status(404)),
        (
            format!("{RESOURCES}?limit=5000"),
            Canned::json(&json!([row("service:registry", "HEALTHY")])),
        ),
    ]);
    let add =
        |more: &[&str]| server.run(&[&["maintenance", "add", "m", "--for", "2h"], more].concat());
    let run = add(&["-l", "team=itt"]);
    assert_eq!((run.code, run.stdout.as_str()), (1, ""), "{run:?}");
    assert!(run.stderr.contains("no resource has the labels `team=itt`"), "{run:?}");
    assert!(run.stderr.contains("use --yes to confirm"), "{run:?}");
    let run = add(&["service:registri"]);
    assert!(run.code == 1 && run.stderr.contains("did you mean `service:registry`"), "{run:?}");
    assert!(!server.requests().iter().any(|request| request.starts_with("PUT ")));
    assert_eq!(add(&["service:registri", "--yes"]).code, 0);
    let run = add(&["-l", "team=it"]);
    assert!(
        run.stdout.ends_with("the 2 resources that it covers are shown as MAINTENANCE\n"),
        "{run:?}"
    );
}

#[test]
fn empty_status_filter_summarises_the_other_resources() {
    let route =
        |path: &str, rows: serde_json::Value| (format!("{RESOURCES}{path}"), Canned::json(&rows));
    let stderr = |rows: serde_json::Value| {
        let server = Server::start(vec![
            route("?health_status=CRITICAL&limit=5000", json!([])),
            route("?limit=5000", rows),
        ]);
        let run = server.run(&["get", "--status", "critical"]);
        assert_eq!((run.code, run.stdout.as_str()), (0, ""), "{run:?}");
        run.stderr
    };
    let fine = json!([row("host:a", "HEALTHY"), row("host:b", "HEALTHY")]);
    assert_eq!(stderr(fine), "none is CRITICAL: all 2 are HEALTHY\n");
    let mixed =
        json!([row("host:a", "HEALTHY"), row("host:b", "UNKNOWN"), row("host:c", "HEALTHY")]);
    assert_eq!(stderr(mixed), "none is CRITICAL: there are 2 HEALTHY, 1 UNKNOWN\n");
    assert!(stderr(json!([])).starts_with("no resource matches"));
}

#[test]
fn recent_events_of_all_resources_end_with_the_newest() {
    let event = |id: &str, kind: &str, time: &str| {
        json!({"id": id, "type": format!("io.bellwether.infrastructure.{kind}.v1"), "time": time,
            "subject": "host:a", "data": {"managed_by": "config",
            "infrastructure_status": {"resource_id": "host:a", "health_status": "HEALTHY"}}})
    };
    let events = json!([
        event("e2", "resource.removed", "2026-01-01T00:00:02.000Z"),
        event("e1", "status.updated", "2026-01-01T00:00:01.000Z")
    ]);
    let path = "/api/v1/infrastructure/events".to_owned();
    let server = Server::start(vec![
        (format!("{path}?limit=501&since=1h"), Canned::json(&events)),
        (format!("{path}?limit=2&type=removed&labels=team%3Dit"), Canned::json(&events)),
    ]);
    let run = server.run(&["events", "list", "--since", "1h"]);
    let lines: Vec<&str> = run.stdout.lines().collect();
    assert!(lines[1].contains("host:a    transition  config"), "{run:?}");
    assert!(lines[2].starts_with("2026-01-01 00:00:02 UTC  host:a    removed"), "{run:?}");
    let run = server.run(&[
        "events", "list", "--type", "removed", "-l", "team=it", "--limit", "1", "-o", "name",
    ]);
    assert_eq!((run.code, run.stdout.as_str()), (0, "e2\n"), "{run:?}");
    assert_eq!(run.stderr, "there are older events; raise --limit, which is 1\n");
    assert_eq!(server.run(&["events", "list", "host:a", "--since", "1h"]).code, 2);
}

#[test]
fn missed_checks_are_listed_with_their_reasons() {
    let missed = json!([{"resource_id": "host:b", "expected": 360, "count": 36,
        "missed": {"no_route": 6, "overload": 30}}]);
    let path = "/api/v1/coverage/missed?since=1h&limit=1000".to_owned();
    let server = Server::start(vec![(path, Canned::json(&missed))]);
    let run = server.run(&["coverage", "--missed"]);
    assert_eq!(run.code, 0, "{run:?}");
    assert!(
        run.stdout.ends_with("host:b    36      360  90 %     overload 30, no_route 6\n"),
        "{run:?}"
    );
}

#[test]
fn config_status_reports_a_rejected_file() {
    let config = json!({"version": 3, "digest": "sha256:0", "loaded_at": "2026-01-01T00:00:00Z", "file": "b.yaml",
        "shards": [{"shard": 0, "version": 3}], "overridden": [], "last_change": null,
        "last_refusal": {"at": "2026-01-02T00:00:00Z",
            "problems": ["b.yaml:7: there is no key `resorces`; did you mean `resources`?"]}});
    let server = Server::start(vec![("/api/v1/config".to_owned(), Canned::json(&config))]);
    let run = server.run(&["config", "status"]);
    assert_eq!(run.code, 1, "{run:?}");
    assert!(run.stdout.contains("Rejected  a newer file, "), "{run:?}");
    assert!(
        run.stdout
            .ends_with("\n  b.yaml:7: there is no key `resorces`; did you mean `resources`?\n"),
        "{run:?}"
    );
}

#[test]
fn config_diff_and_verify_use_the_nodes_document() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("b.yaml");
    std::fs::write(&file, "node: {name: n1}\nsinks: [{file: {path: e.jsonl}}]\n").unwrap();
    let config = json!({"version": 3, "digest": "sha256:0", "loaded_at": "2026-01-01T00:00:00Z",
        "file": file, "shards": [{"shard": 0, "version": 3}], "overridden": ["listen.http", "cluster.shards"],
        "last_change": {"version": 3, "added": {"count": 5, "resource_ids": ["host:a", "host:b"]},
            "changed": {"count": 0, "resource_ids": []},
            "removed": {"count": 1, "resource_ids": ["host:c"]}},
        "document": {"node": {"name": "n1"}, "listen": {"http": "127.0.0.1:9"}, "cluster": {"shards": 4},
            "sinks": [{"file": {"path": "e.jsonl"}}]}});
    let cluster = json!({"id": "00000000-0000-4000-8000-000000000001", "incarnation": 1});
    let sinks = json!([{"name": "file", "kind": "file", "shards": []}]);
    let server = Server::start(vec![
        ("/api/v1/config".to_owned(), Canned::json(&config)),
        ("/api/v1/cluster".to_owned(), Canned::json(&cluster)),
        ("/api/v1/sinks".to_owned(), Canned::json(&sinks)),
    ]);
    let run = server.run(&["config", "diff"]);
    assert_eq!((run.code, run.stdout.as_str()), (0, ""), "{run:?}");
    let status = server.run(&["config", "status"]).stdout;
    assert!(status.contains("1 of 1 up to date"), "{status}");
    assert!(
        status.ends_with("Added     host:a, host:b and 3 more\nRemoved   host:c\n"),
        "{status}"
    );
    std::fs::write(&file, "node: {name: n2}\nsinks: [{file: {path: e.jsonl}}]\n").unwrap();
    let run = server.run(&["config", "diff"]);
    assert_eq!((run.code, run.stdout.as_str()), (1, "~ node.name: \"n1\" → \"n2\"\n"), "{run:?}");

    let run = server.run(&["events", "verify"]);
    assert_eq!(run.code, 1, "{run:?}");
    assert!(run.stderr.contains("which does not exist here"), "{run:?}");
    std::fs::write(directory.path().join("e.jsonl"), "torn").unwrap();
    let run = server.run(&["events", "verify"]);
    assert_eq!(run.code, 1, "{run:?}");
    assert!(run.stdout.contains("e.jsonl:1: the last line is incomplete"), "{run:?}");
}

#[test]
fn a_tail_resumes_after_the_last_event_that_it_showed() {
    let transition = |status: &str| {
        json!({"resource_id": "host:a", "health_status": status,
        "previous_status": "HEALTHY", "reason": "r", "health_since": "2026-01-01T00:00:00.000Z"})
    };
    let first = format!(
        "event: snapshot\ndata: {}\n\nid: c1\nevent: synced\ndata: {{}}\n\nid: c2\nevent: transition\ndata: {}\n\n",
        transition("HEALTHY"),
        transition("WARNING"),
    );
    let second = format!("id: c3\nevent: transition\ndata: {}\n\n", transition("CRITICAL"));
    let watch = "/api/v1/infrastructure/watch".to_owned();
    let head = format!("{RESOURCES}?limit=1&partial=allow&consistency=stale");
    let server = Server::start(vec![
        (head, Canned::json(&json!([])).header("bellwether-cursor", "c0")),
        (watch.clone(), Canned::events(&first)),
        (watch, Canned::events(&second)),
    ]);
    let mut tail = server.spawn(&["events", "tail", "-o", "json"]);
    let lines = tail.lines(2);
    assert!(
        lines[0].contains("\"WARNING\"") && lines[0].contains("\"cursor\":\"c2\""),
        "{lines:?}"
    );
    assert!(lines[1].contains("\"CRITICAL\""), "{lines:?}");
    let requests = server.requests();
    assert!(requests[1].to_lowercase().contains("last-event-id: c0\r\n"), "{requests:?}");
    assert!(requests[2].to_lowercase().contains("last-event-id: c2\r\n"), "{requests:?}");
    let stderr = tail.stop();
    assert!(stderr.contains("retrying in 250 ms") && stderr.contains("reconnected"), "{stderr}");
}

#[test]
fn a_watch_shows_rows_as_lines() {
    let events = format!(
        "event: snapshot\ndata: {}\n\nid: c1\nevent: synced\ndata: {{}}\n\nid: c2\nevent: removed\ndata: {}\n\n",
        row("host:a", "HEALTHY"),
        row("host:a", "HEALTHY"),
    );
    let server = Server::start(vec![(
        "/api/v1/infrastructure/watch?resource_type=HOST".to_owned(),
        Canned::events(&events),
    )]);
    let mut watch = server.spawn(&["get", "host", "-w"]);
    let lines = watch.lines(2);
    assert!(lines[0].contains("snapshot    HEALTHY      host:a"), "{lines:?}");
    assert!(lines[1].contains("removed     HEALTHY      host:a"), "{lines:?}");
    watch.stop();
}

#[test]
fn events_are_listed_over_pages_up_to_the_limit() {
    let event =
        |sequence: u32| json!({"id": format!("e{sequence}"), "sequence": sequence.to_string()});
    let path = format!("{RESOURCES}/host:a/events");
    let first = Canned::json(&json!([event(1), event(2)]))
        .header("link", &format!("<{path}?after=2&limit=4>; rel=\"next\""));
    let server = Server::start(vec![
        (format!("{path}?after=0&limit=4"), first),
        (format!("{path}?after=2&limit=4"), Canned::json(&json!([event(3), event(4)]))),
    ]);
    let run = server.run(&["events", "list", "host:a", "--limit", "3", "-o", "name"]);
    assert_eq!((run.code, run.stdout.as_str()), (0, "e1\ne2\ne3\n"), "{run:?}");
    assert_eq!(run.stderr, "there are newer events; continue with --after 3, or raise --limit\n");
}
