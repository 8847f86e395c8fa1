//! The commands for objects, against canned responses.

use serde_json::json;

use crate::support::{Canned, Server};

#[test]
fn output_of_get_can_be_applied_and_names_unreachable_nodes() {
    let group = json!({"name": "shop", "rules": [{"alert": "Down", "expr": "up == 0"}],
        "managed_by": "api", "declared_in": null, "version": "7"});
    let saved = json!({"name": "shop", "nodes": [{"name": "n2", "state": "unreachable"}]});
    let server = Server::start(vec![
        ("/api/v1/rule-groups/shop".to_owned(), Canned::json(&group)),
        ("/api/v1/rule-groups/shop?if_version=7".to_owned(), Canned::json(&saved)),
    ]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), server.run(&["rule", "get", "shop"]).stdout).unwrap();
    let run = server.run(&["rule", "apply", "-f", file.path().to_str().unwrap()]);
    assert_eq!((run.code, run.stdout.as_str()), (0, "Saved the rule group shop.\n"), "{run:?}");
    assert_eq!(run.stderr, "note: node n2 is unreachable\n");
    let request = server.requests().remove(1);
    let body = json!({"rules": group["rules"]}).to_string();
    assert!(request.starts_with("PUT ") && request.ends_with(&body), "{request}");
}

#[test]
fn rejected_group_of_a_rule_file_is_reported_with_its_line() {
    let errors = json!([{"pointer": "/rules/0/expr", "detail": "is not PromQL"}]);
    let rejection = Canned::json(&json!({"detail": "invalid", "errors": errors})).status(400);
    let server = Server::start(vec![
        ("/api/v1/rule-groups/a".to_owned(), Canned::json(&json!({"name": "a"}))),
        ("/api/v1/rule-groups/b".to_owned(), rejection),
    ]);
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = "groups:\n- {name: a, rules: []}\n- name: b\n  rules:\n  - alert: Down\n    expr: up ==\n- {name: c}\n";
    std::fs::write(file.path(), text).unwrap();
    let run = server.run(&["rule", "apply", "-f", file.path().to_str().unwrap()]);
    assert_eq!((run.code, server.requests().len()), (1, 2), "{run:?}");
    assert!(run.stderr.starts_with("Saved the rule group a.\n"), "{run:?}");
    assert!(run.stderr.ends_with(":6: groups[1].rules[0].expr: is not PromQL\n"), "{run:?}");
}

#[test]
fn secret_is_sent_with_its_origins_and_is_not_printed() {
    let saved = Canned::json(&json!({"name": "token"}));
    let server = Server::start(vec![("/api/v1/secrets/token".to_owned(), saved)]);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(file.path(), "hunter2\n").unwrap();
    let path = file.path().to_str().unwrap();
    let origin = "https://shop.example";
    let run = server.run(&["secret", "set", "token", "--origin", origin, "--from-file", path]);
    assert_eq!((run.stdout.as_str(), run.stderr.as_str()), ("Saved the secret token.\n", ""));
    let body = json!({"value": "hunter2", "origins": [origin]}).to_string();
    assert!(server.requests()[0].ends_with(&body), "{:?}", server.requests());
}
