//! Tests against a server that redirects the client or returns terminal control sequences.

use serde_json::json;

use crate::support::{Canned, Server, bellwether};

const WINDOW: &str = "/api/v1/infrastructure/maintenance/m";
const WATCH: &str = "/api/v1/infrastructure/watch";
const CLUSTER: &str = "/api/v1/cluster";

#[test]
fn redirect_to_another_server_is_not_followed() {
    let other = Server::start(vec![(WINDOW.to_owned(), Canned::empty(204))]);
    let redirect = |path: &str, status| {
        let to = format!("{}{path}", other.url());
        (path.to_owned(), Canned::empty(status).header("location", &to))
    };
    for status in [301, 302, 307, 308] {
        let node = Server::start(vec![
            redirect(WINDOW, status),
            redirect(CLUSTER, status),
            redirect(WATCH, status),
        ]);
        let with_password = node.url().replace("//", "//me:secret@");
        for command in [&["maintenance", "end", "m"][..], &["cluster", "status"], &["get", "-w"]] {
            let run = bellwether(&[command, &["--server", &with_password]].concat());
            assert_eq!((run.code, run.stdout.as_str()), (1, ""), "{run:?}");
            let expected = format!("redirects to {}/api/v1/", other.url());
            assert!(run.stderr.contains(&expected) && run.stderr.contains("--server"), "{run:?}");
            assert!(!run.stderr.contains("secret"), "{run:?}");
        }
    }
    assert_eq!(other.requests(), [""; 0]);
}

#[test]
fn same_origin_redirect_is_followed() {
    let moved = Canned::empty(307).header("location", "/moved");
    let node = Server::start(vec![
        (WINDOW.to_owned(), moved),
        ("/moved".to_owned(), Canned::empty(204)),
        (CLUSTER.to_owned(), Canned::empty(302).header("location", CLUSTER)),
        (format!("{CLUSTER}/init"), Canned::empty(303).header("location", "/moved")),
    ]);
    let url = node.url().replace("//", "//me:secret@");
    let run = bellwether(&["maintenance", "end", "m", "--server", &url]);
    assert_eq!(run.code, 0, "{run:?}");
    let requests = node.requests();
    assert!(requests[1].starts_with("DELETE /moved "), "{requests:?}");
    assert!(requests[1].contains("authorization: Basic "), "{requests:?}");
    let run = node.run(&["cluster", "status"]);
    assert!(run.stderr.contains("too many redirects"), "{run:?}");
    // A 303 response does not prove that the request was carried out.
    assert_eq!(node.run(&["cluster", "init"]).code, 1);
}

#[test]
fn control_sequences_from_a_node_are_sanitised_and_json_round_trips() {
    let bad = "a\u{1b}]0;x\u{7}\u{9b}2J\u{85}\u{7f}\u{202e}\r\nb";
    let group =
        json!({"shard": 0, "leader": 1, "voters": [1], "learners": [], "term": 1, "resources": 1});
    let node = json!({"node_id": 1, "name": bad, "standing": bad, "error": bad, "address": bad});
    let cluster = json!({"id": bad, "name": bad, "node_id": 1, "nodes": [node], "meta": group,
        "shards": [group], "moves": [format!("{bad}: {bad}")]});
    let rejection = Canned::json(&json!({"detail": bad, "title": bad})).status(409);
    let server = Server::start(vec![
        (CLUSTER.to_owned(), Canned::json(&cluster)),
        (format!("{CLUSTER}/init"), rejection),
    ]);
    let has_control_chars =
        |text: &str| text.chars().any(|c| (c.is_control() && c != '\n') || c == '\u{202e}');
    for command in [
        &["cluster", "status"][..],
        &["cluster", "status", "-o", "name"],
        &["cluster", "status", "-o", "json"],
        &["cluster", "status", "-o", "yaml"],
        &["cluster", "join"],
        &["cluster", "init"],
    ] {
        let run = server.run(command);
        assert!(
            !has_control_chars(&run.stdout) && !has_control_chars(&run.stderr),
            "{command:?}: {run:?}"
        );
        assert!(run.stdout.contains("]0;x") || run.stderr.contains("]0;x"), "{command:?}: {run:?}");
    }
    let printed = server.run(&["cluster", "status", "-o", "json"]).stdout;
    assert_eq!(serde_json::from_str::<serde_json::Value>(&printed).unwrap(), cluster);
}

#[test]
fn control_sequences_in_events_are_sanitised() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("events.jsonl");
    let bad = "a\u{9b}2J\u{1b}[2J";
    let event =
        json!({"specversion": "1.0", "id": bad, "type": bad, "subject": bad, "source": bad});
    std::fs::write(&file, format!("{event}\n{bad}\n")).unwrap();
    for format in ["table", "json", "yaml", "name"] {
        let run = bellwether(&["events", "verify", file.to_str().unwrap(), "-o", format]);
        assert_eq!(run.code, 1, "{run:?}");
        let all = run.stdout + &run.stderr;
        assert!(!all.chars().any(|c| c.is_control() && c != '\n'), "{format}: {all:?}");
    }
}
