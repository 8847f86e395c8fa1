//! Jira, against a mock of the documented REST APIs of Cloud and Data Center.

use std::{
    path::Path,
    sync::{Arc, Mutex},
};

use alerts::{Notification, Outcome, labels};
use axum::{
    Router,
    http::{HeaderMap, Method, StatusCode, Uri},
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{BLANK_TEMPLATE, alert, load, notification, send};

/// The SHA-256 of the group key `abc`, from FIPS 180.
const LABEL: &str = "ALERT{ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad}";

/// A site with the project OPS, in which a closed issue cannot be edited.
#[derive(Default)]
struct Site {
    is_cloud: bool,
    is_read_only: bool,
    /// Number of searches that do not find the issues yet.
    stale_searches: usize,
    /// The fields of each issue, with `resolution` and `minutes_resolved` once it is done.
    issues: Vec<Value>,
}

fn invalid(field: &str) -> (u16, Value) {
    (400, json!({"errorMessages": [], "errors": {field: "invalid"}}))
}

fn invalid_field(fields: &Value, is_v3: bool) -> Option<&'static str> {
    let is_line = |text: &str| text.encode_utf16().count() <= 255 && !text.contains('\n');
    let is_label =
        |label: &Value| label.as_str().is_some_and(|one| !one.is_empty() && !one.contains(' '));
    let description = &fields["description"];
    let is_description = match description.as_str() {
        Some(text) => !is_v3 && text.encode_utf16().count() <= 32_767,
        None => is_v3 && description["version"] == 1 && description.to_string().len() <= 32_767,
    };
    let checks = [
        ("summary", fields["summary"].as_str().is_some_and(is_line)),
        ("description", is_description),
        ("labels", fields["labels"].as_array().is_some_and(|all| all.iter().all(is_label))),
        (
            "priority",
            matches!(fields["priority"]["name"].as_str(), Some("High" | "Medium" | "Low")),
        ),
    ];
    checks
        .into_iter()
        .find(|(name, is_valid)| !is_valid && !fields[*name].is_null())
        .map(|one| one.0)
}

/// Evaluates one JQL comparison. As in Jira, only `is EMPTY` matches a field without a value.
fn holds(issue: &Value, comparison: &str) -> bool {
    let (field, rest) = comparison.split_once(' ').unwrap();
    let (operator, operand) = rest.split_once(' ').unwrap();
    let operand = operand.trim_matches('"');
    let resolution = issue["resolution"].as_str();
    match (field, operator) {
        ("project", "=") => issue["project"]["key"] == operand,
        ("labels", "=") => issue["labels"].as_array().unwrap().contains(&json!(operand)),
        ("statusCategory", "!=") | ("resolution" | "resolutiondate", "is") => resolution.is_none(),
        ("resolution", "!=") => resolution.is_some_and(|name| name != operand),
        ("resolutiondate", ">=") => {
            let minutes: u64 = operand.trim_matches(['-', 'm']).parse().unwrap();
            resolution.is_some() && issue["minutes_resolved"].as_u64().unwrap() <= minutes
        }
        _ => panic!("invalid JQL: {comparison}"),
    }
}

impl Site {
    fn search(&mut self, body: &Value) -> (u16, Value) {
        let (filter, _) = body["jql"].as_str().unwrap().split_once(" order by ").unwrap();
        let is_match = |issue: &Value| {
            filter.split(" and ").all(|clause| {
                clause.trim_matches(['(', ')']).split(" or ").any(|one| holds(issue, one))
            })
        };
        let is_stale = self.stale_searches > 0;
        self.stale_searches = self.stale_searches.saturating_sub(1);
        let mut found = Vec::new();
        for (index, issue) in self.issues.iter().enumerate().rev() {
            let category = if issue["resolution"].is_null() { "new" } else { "done" };
            let fields = json!({"status": {"statusCategory": {"key": category}}});
            if !is_stale && is_match(issue) {
                found.push(json!({"key": format!("OPS-{index}"), "fields": fields}));
            }
        }
        (200, json!({"issues": found}))
    }

    fn respond(&mut self, method: &str, path: &str, body: &Value) -> (u16, Value) {
        let parts: Vec<_> = path.strip_prefix("/rest/api/").unwrap().split('/').collect();
        let fields = &body["fields"];
        if let Some(field) = invalid_field(fields, parts[0] == "3") {
            return invalid(field);
        }
        let (key, rest) = match (method, &parts[1..]) {
            ("POST", ["search"]) if self.is_cloud => return (410, json!({})),
            ("POST", ["search"]) => return self.search(body),
            ("POST", ["search", "jql"]) if self.is_cloud => return self.search(body),
            ("POST", ["issue"]) => {
                let required = ["project", "issuetype", "summary"];
                if let Some(field) = required.into_iter().find(|name| fields[*name].is_null()) {
                    return invalid(field);
                }
                self.issues.push(fields.clone());
                return (201, json!({"key": format!("OPS-{}", self.issues.len() - 1)}));
            }
            (_, ["issue", key, rest @ ..]) => (key, rest),
            _ => return (404, json!({})),
        };
        let issue = &mut self.issues[key["OPS-".len()..].parse::<usize>().unwrap()];
        let is_open = issue["resolution"].is_null();
        let (id, name) = if is_open { ("31", "Done") } else { ("11", "Reopen") };
        match (method, rest) {
            ("PUT", []) if self.is_read_only || !is_open => return invalid("summary"),
            ("PUT", []) => {
                for (name, value) in fields.as_object().unwrap() {
                    issue[name] = value.clone();
                }
            }
            ("GET", ["transitions"]) => {
                return (200, json!({"transitions": [{"id": id, "name": name}]}));
            }
            ("POST", ["transitions"]) if body["transition"]["id"] == id => {
                issue["resolution"] = json!(is_open.then_some("Done"));
                issue["minutes_resolved"] = json!(0);
            }
            _ => return invalid("transition"),
        }
        (204, Value::Null)
    }
}

/// Starts a site, and returns it with an integration that has these additional keys.
async fn start(version: u8, mut config: Value) -> (Arc<Mutex<Site>>, Value) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    config["api_url"] =
        format!("http://{}/rest/api/{version}/", listener.local_addr().unwrap()).into();
    config["project"] = json!("OPS");
    config["issue_type"] = json!("Bug");
    config["http_config"] = json!({"bearer_token": "token"});
    let is_cloud = config["api_type"] == "cloud";
    let site = Arc::new(Mutex::new(Site { is_cloud, ..Site::default() }));
    let shared = Arc::clone(&site);
    let handle = move |method: Method, uri: Uri, headers: HeaderMap, body: String| {
        let body: Value = serde_json::from_str(&body).unwrap_or_default();
        let is_expired = headers["authorization"] == "Bearer expired";
        let (status, body) = if headers["authorization"] == "Bearer token" {
            shared.lock().unwrap().respond(method.as_str(), uri.path(), &body)
        } else if is_expired {
            (200, json!({"issues": []}))
        } else {
            (401, json!({}))
        };
        let login =
            [("x-seraph-loginreason", if is_expired { "AUTHENTICATED_FAILED" } else { "OK" })];
        let text = if body.is_null() { String::new() } else { body.to_string() };
        async move { (StatusCode::from_u16(status).unwrap(), login, text) }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
    (site, config)
}

fn group(severity: &str, is_firing: bool) -> Notification {
    Notification {
        group_key: "abc".to_owned(),
        ..notification("g1", vec![alert(severity, is_firing)])
    }
}

/// Sends a notification that must succeed, and returns the issues after it.
async fn notify(site: &Mutex<Site>, config: &Value, notification: Notification) -> Vec<Value> {
    assert_eq!(send("jira", config, notification).await, Outcome::Sent);
    site.lock().unwrap().issues.clone()
}

#[tokio::test]
async fn a_group_has_one_issue_until_it_is_too_old_or_will_not_be_fixed() {
    let config = json!({
        "resolve_transition": "Done", "reopen_transition": "Reopen", "reopen_duration": "1h",
        "wont_fix_resolution": "Won't Do", "labels": ["on call", BLANK_TEMPLATE],
        "description": {"enable_update": false},
        "fields": {"assignee": {"name": "ops"}, "components": r#"[{"name": "{{ .Receiver }}"}]"#},
    });
    let (site, config) = start(2, config).await;
    assert!(notify(&site, &config, group("warning", false)).await.is_empty());
    let created = notify(&site, &config, group("warning", true)).await.remove(0);
    assert_eq!(created["labels"], json!([LABEL, "on_call"]));
    assert_eq!(created["components"], json!([{"name": "ops"}]));
    assert_eq!(created["priority"]["name"], "Medium");

    site.lock().unwrap().issues[0]["assignee"] = json!({"name": "ann"});
    let resolved = notify(&site, &config, group("warning", false)).await;
    assert_eq!(resolved[0]["resolution"], "Done");
    let reopened = notify(&site, &config, group("critical", true)).await;
    let [issue] = &reopened[..] else { panic!("{reopened:?}") };
    assert!(issue["resolution"].is_null() && issue["description"] == created["description"]);
    assert!(issue["priority"]["name"] == "High" && issue["assignee"]["name"] == "ann", "{issue}");

    for (index, resolution, minutes) in [(0_usize, "Done", 61), (1, "Won't Do", 1)] {
        site.lock().unwrap().issues[index]["resolution"] = json!(resolution);
        site.lock().unwrap().issues[index]["minutes_resolved"] = json!(minutes);
        assert_eq!(notify(&site, &config, group("critical", true)).await.len(), index + 2);
    }
}

#[tokio::test]
async fn cloud_gets_a_document_within_its_limits_and_no_duplicate_from_a_stale_search() {
    let config = json!({"api_type": "cloud", "summary": BLANK_TEMPLATE, "timeout": "40ms"});
    let (site, mut config) = start(3, config).await;
    let mut long = group("critical", true);
    long.alerts[0].1.annotations = labels([("summary", "🔥 \"full\"\n".repeat(4_000))]);
    let created = notify(&site, &config, long).await.remove(0);
    assert!(created["summary"].as_str().unwrap().starts_with("[FIRING:1] 🔥"));
    assert_eq!(created["description"]["content"][0]["content"][0]["text"], "Firing:");

    site.lock().unwrap().stale_searches = 1;
    let document = json!({"version": 1, "type": "doc", "content": []});
    config["description"] = document.to_string().into();
    let repeat = Notification { may_repeat: true, ..group("critical", true) };
    let issues = notify(&site, &config, repeat).await;
    assert_eq!((issues.len(), &issues[0]["description"]), (1, &document));
}

#[tokio::test]
async fn a_transition_is_optional_and_does_not_depend_on_the_update() {
    let (site, mut config) = start(2, json!({})).await;
    notify(&site, &config, group("info", true)).await;
    site.lock().unwrap().is_read_only = true;
    assert!(notify(&site, &config, group("info", false)).await[0]["resolution"].is_null());
    config["resolve_transition"] = json!("Close");
    let outcome = send("jira", &config, group("info", false)).await;
    assert!(matches!(outcome, Outcome::Refused(reason) if reason.ends_with("available: Done")));
    config["resolve_transition"] = json!("Done");
    assert_eq!(notify(&site, &config, group("info", false)).await[0]["resolution"], "Done");
}

#[test]
fn the_url_may_come_from_global() {
    let global = json!({"jira_api_url": "http://127.0.0.1:1/rest/api/2"});
    let receiver = json!({"jira_configs": [{"project": "OPS", "issue_type": "Bug"}]});
    let (all, warnings) = load(Path::new(""), &global, &receiver);
    assert!(warnings.is_empty() && all[0].channel.send_resolved);
}

#[tokio::test]
async fn an_empty_search_with_an_expired_token_is_a_failure() {
    let (_site, mut config) = start(3, json!({"api_type": "cloud"})).await;
    config["http_config"] = json!({"bearer_token": "expired"});
    for is_firing in [true, false] {
        let outcome = send("jira", &config, group("warning", is_firing)).await;
        assert!(
            matches!(&outcome, Outcome::Refused(reason) if reason.contains("credentials")),
            "{outcome:?}"
        );
    }
}
