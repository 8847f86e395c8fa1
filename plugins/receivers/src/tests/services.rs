//! The services that are reached over HTTP.

use std::sync::{Arc, Mutex};

use alerts::{Alert, Notification, Outcome};
use axum::{
    Router,
    http::{Method, StatusCode, Uri},
};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{BLANK_TEMPLATE, alert, notification, send};

/// The `result` of a request to Opsgenie.
const QUEUED: &str = "Request will be processed";

/// Method and path, and the body.
type Request = (String, Value);

/// Sends alerts to a mock that responds by method. Returns the requests other than GET.
async fn exchange(
    integration: (&str, Value),
    alerts: Vec<Alert>,
    respond: impl Fn(&Method) -> (u16, Value) + Clone + Send + Sync + 'static,
) -> (Outcome, Vec<Request>) {
    exchange_notification(integration, notification("g1", alerts), respond).await
}

async fn exchange_notification(
    (kind, mut config): (&str, Value),
    notification: Notification,
    respond: impl Fn(&Method) -> (u16, Value) + Clone + Send + Sync + 'static,
) -> (Outcome, Vec<Request>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let (key, path, credentials) = match kind {
        "pagerduty" => ("url", "v2/enqueue", json!({"routing_key": "k"})),
        "opsgenie" => ("api_url", "", json!({"api_key": "k"})),
        "telegram" => ("api_url", "", json!({"bot_token": "t", "chat_id": 1})),
        "slack" => ("api_url", "", json!({})),
        "msteamsv2" => ("webhook_url", "", json!({})),
        "ntfy" => ("url", "", json!({"topic": "t"})),
        _ => ("url", "", json!({})),
    };
    config[key] = format!("http://{}/{path}", listener.local_addr().unwrap()).into();
    for (name, value) in credentials.as_object().unwrap() {
        config.as_object_mut().unwrap().entry(name).or_insert(value.clone());
    }
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&requests);
    let handle = move |method: Method, uri: Uri, body: String| {
        if method != Method::GET {
            let request =
                (format!("{method} {}", uri.path()), serde_json::from_str(&body).unwrap());
            recorded.lock().unwrap().push(request);
        }
        let (status, body) = respond(&method);
        async move { (StatusCode::from_u16(status).unwrap(), body.to_string()) }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
    let outcome = send(kind, &config, notification).await;
    let requests = requests.lock().unwrap().clone();
    (outcome, requests)
}

/// The requests of a notification that succeeds, with this response to a GET.
async fn sent(receiver: (&str, Value), alerts: Vec<Alert>, lookup: (u16, Value)) -> Vec<Request> {
    let result = if receiver.0 == "opsgenie" { json!(QUEUED) } else { json!({"sys_id": "new"}) };
    let respond = move |method: &Method| match *method {
        Method::GET => lookup.clone(),
        _ => (200, json!({"ok": true, "id": "n1", "result": result})),
    };
    let (outcome, requests) = exchange(receiver, alerts, respond).await;
    assert_eq!(outcome, Outcome::Sent);
    requests
}

async fn first_body(kind: &str, config: Value, alerts: Vec<Alert>) -> Value {
    sent((kind, config), alerts, (200, json!({"result": []}))).await.remove(0).1
}

fn firing(severity: &str) -> Vec<Alert> {
    vec![alert(severity, true)]
}

fn paths(requests: &[Request]) -> Vec<&str> {
    requests.iter().map(|(path, _)| &**path).collect()
}

#[tokio::test]
async fn a_possible_repeat_is_marked_unless_the_service_drops_it() {
    for (kind, is_marked) in [("ntfy", true), ("slack", true), ("pagerduty", false)] {
        let repeat = Notification { may_repeat: true, ..notification("g1", firing("critical")) };
        let (_, requests) =
            exchange_notification((kind, json!({})), repeat, |_| (200, json!({}))).await;
        let body = requests[0].1.to_string();
        assert_eq!(body.contains("This may be a repeat."), is_marked, "{kind}: {body}");
    }
}

#[tokio::test]
async fn a_blank_text_is_replaced_by_the_default() {
    for (kind, key, pointer, is_required) in [
        ("pagerduty", "description", "/payload/summary", true),
        ("opsgenie", "message", "/message", true),
        ("opsgenie", "description", "/description", false),
        ("telegram", "message", "/text", true),
        ("slack", "title", "/attachments/0/title", false),
        ("slack", "text", "/attachments/0/text", false),
        ("msteamsv2", "title", "/attachments/0/content/body/0", false),
        ("msteamsv2", "text", "/attachments/0/content/body/1", false),
        ("ntfy", "title", "/title", false),
        ("ntfy", "message", "/message", true),
        ("servicenow", "short_description", "/short_description", true),
        ("servicenow", "description", "/description", true),
    ] {
        for (blank, is_replaced) in [(BLANK_TEMPLATE, true), ("", is_required)] {
            let body = first_body(kind, json!({key: blank}), firing("critical")).await;
            let text = body.pointer(pointer).unwrap().to_string();
            assert_eq!(
                text.contains("disk is critical"),
                is_replaced,
                "{kind} {key} {blank:?}: {text}"
            );
            assert!(kind != "slack" || !text.contains("<!here>"), "the default is escaped: {text}");
        }
    }
    let body = first_body("pagerduty", json!({"source": BLANK_TEMPLATE}), firing("critical")).await;
    assert_eq!(body["payload"]["source"], "Bellwether");
    let only_tags = json!({"message": format!("<b>{BLANK_TEMPLATE}</b>")});
    let body = first_body("telegram", only_tags, firing("critical")).await;
    assert!(body["text"].to_string().contains("disk is critical"), "{body}");
}

#[tokio::test]
async fn slack_shows_a_summary_once_in_the_colour_of_its_severity() {
    for (severity, config, colour, in_text) in [
        ("critical", json!({}), "danger", false),
        ("warning", json!({}), "warning", false),
        ("warning", json!({"title": "{{ .Status }}"}), "warning", true),
    ] {
        let body = first_body("slack", config, firing(severity)).await;
        let text = body["attachments"][0]["text"].as_str().unwrap();
        assert_eq!(body["attachments"][0]["color"], colour);
        assert!(text.contains("Since: ") && text.contains("disk is") == in_text, "{text}");
    }
}

#[tokio::test]
async fn pagerduty_gets_alertmanagers_details_within_its_size_limit() {
    let alerts = || vec![alert("critical", true), alert("warning", true), alert("info", false)];
    let body = first_body("pagerduty", json!({"details": {"resolved": "mine"}}), alerts()).await;
    let details = &body["payload"]["custom_details"];
    assert_eq!((&details["num_firing"], &details["num_resolved"]), (&json!(2), &json!(1)));
    assert_eq!(
        (&details["firing"][1]["labels"]["severity"], &details["resolved"]),
        (&json!("warning"), &json!("mine"))
    );
    let large: Value = (0..30).map(|n| (format!("d{n}"), "x".repeat(20_000))).collect();
    let body = first_body("pagerduty", json!({"details": large}), alerts()).await;
    assert!(body.to_string().len() < 512_000);
    assert_eq!(body["payload"]["custom_details"]["num_firing"], 2);
}

#[tokio::test]
async fn a_service_key_uses_version_1_of_the_events_api() {
    let receiver = || ("pagerduty", json!({"routing_key": "", "service_key": "s"}));
    for (is_firing, event) in [(true, "trigger"), (false, "resolve")] {
        let (path, body) =
            sent(receiver(), vec![alert("critical", is_firing)], (404, json!({}))).await.remove(0);
        assert_eq!(path, "POST /generic/2010-04-15/create_event.json");
        assert_eq!(
            ["service_key", "event_type", "incident_key"].map(|key| body[key].clone()),
            ["s", event, "g1"]
        );
    }
    let (throttled, _) = exchange(receiver(), firing("critical"), |_| (403, json!({}))).await;
    assert!(matches!(throttled, Outcome::NotSent(..)), "{throttled:?}");
}

#[tokio::test]
async fn an_open_opsgenie_alert_gets_new_text_and_a_higher_priority_but_no_lower_one() {
    let open = |priority: &str| {
        (200, json!({"data": {"status": "open", "message": "old", "priority": priority}}))
    };
    let forbidden = || (403, json!({}));
    for (config, lookup, updated) in [
        (json!({"update_alerts": true}), (404, json!({})), &[][..]),
        (json!({}), open("P3"), &["priority", "message", "description"]),
        (json!({"update_alerts": false}), open("P3"), &["priority"]),
        (json!({"priority": "P2"}), open("P1"), &["message", "description"]),
        (json!({}), forbidden(), &[]),
        (json!({"update_alerts": true}), forbidden(), &["priority", "message", "description"]),
    ] {
        let requests = sent(("opsgenie", config.clone()), firing("critical"), lookup).await;
        let (create, updates) = requests.split_first().unwrap();
        assert_eq!(create.0, "POST /v2/alerts");
        let expected = updated
            .iter()
            .map(|field| (format!("PUT /v2/alerts/g1/{field}"), json!({*field: create.1[field]})));
        assert_eq!(updates, Vec::from_iter(expected), "{config}");
    }
}

#[tokio::test]
async fn an_opsgenie_key_that_may_only_create_still_delivers() {
    let respond = |method: &Method| {
        (if method == Method::POST { 202 } else { 403 }, json!({"result": QUEUED}))
    };
    let (outcome, _) =
        exchange(("opsgenie", json!({"update_alerts": true})), firing("critical"), respond).await;
    assert_eq!(outcome, Outcome::Sent);
}

#[tokio::test]
async fn an_opsgenie_alert_stays_within_the_limits_of_the_api() {
    let long = "x".repeat(9_000);
    let config = json!({"priority": "{{ .CommonLabels.severity }}", "source": long, "tags": format!("{long},").repeat(25), "details": {"a": long}});
    let body = first_body("opsgenie", config, firing("warning")).await;
    let length =
        |pointer: &str| body.pointer(pointer).and_then(Value::as_str).unwrap().chars().count();
    assert!(length("/source") <= 100 && length("/tags/19") == 50 && length("/details/a") < 8_000);
    assert_eq!((&body["priority"], &body["tags"][20]), (&Value::Null, &Value::Null));
    assert_eq!(body["details"]["severity"], "warning");
}

#[tokio::test]
async fn servicenow_gets_a_new_incident_if_a_user_resolved_the_last_one() {
    let found = |states: &[&str]| {
        let all = states.iter().map(|state| json!({"sys_id": format!("s{state}"), "state": state}));
        (200, json!({"result": all.collect::<Value>()}))
    };
    let receiver = || ("servicenow", json!({"resolved_state": "16"}));
    let requests = sent(receiver(), firing("critical"), found(&["6", "16"])).await;
    assert_eq!(paths(&requests), ["POST /api/now/table/incident"]);
    let requests = sent(receiver(), vec![alert("critical", false)], found(&["6", "2"])).await;
    assert_eq!(paths(&requests), ["PATCH /api/now/table/incident/s2"]);
    assert_eq!(requests[0].1["state"], "16");
}

#[tokio::test]
async fn servicenow_urgency_rises_with_the_severity_and_never_falls() {
    for (severity, before, after) in [("critical", "2", json!("1")), ("warning", "1", Value::Null)]
    {
        let found = json!({"result": [{"sys_id": "s", "state": "2", "urgency": before}]});
        let change =
            sent(("servicenow", json!({})), firing(severity), (200, found)).await.remove(0).1;
        assert_eq!(change["urgency"], after);
        assert!(change["short_description"].to_string().contains(severity), "{change}");
    }
}

#[tokio::test]
async fn a_quoted_credential_is_not_in_the_outcome() {
    const KEY: &str = "open-sesame";
    for receiver in [
        ("webhook", json!({"http_config": {"authorization": {"credentials": KEY}}})),
        ("webhook", json!({"http_config": {"basic_auth": {"username": "ann", "password": KEY}}})),
        ("webhook", json!({"http_config": {"http_headers": {"X-Team": {"secrets": [KEY]}}}})),
        ("pagerduty", json!({"routing_key": KEY})),
    ] {
        let respond = |_: &Method| (401, json!(format!("Invalid access token {KEY}")));
        let (outcome, _) = exchange(receiver, vec![alert("critical", true)], respond).await;
        assert_eq!(outcome, Outcome::Refused("HTTP 401 \"Invalid access token ***\"".to_owned()));
    }
}
