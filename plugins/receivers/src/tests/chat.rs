//! Chat and push services: request formats, limits, mentions and retries.

use std::sync::{Arc, Mutex};

use alerts::{Alert, Outcome};
use axum::{
    Router,
    http::{HeaderMap, Method, StatusCode, Uri},
};
use model::Millis;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{BLANK_TEMPLATE, alert, notification, send};

/// Each kind with the key of its text, that text's place in the body, and its maximum length.
const TEXTS: [(&str, &str, &str, usize); 6] = [
    ("discord", "message", "/embeds/0/description", 4_096),
    ("mattermost", "text", "/attachments/0/text", 16_383),
    ("googlechat", "message", "/text", 4_096),
    ("matrix", "message", "/body", 10_000),
    ("gotify", "message", "/message", 16_000),
    ("pushover", "message", "/message", 1_024),
];
const ACCEPTED: (u16, &str) =
    (200, r#"{"ok": true, "id": 1, "event_id": "$e", "name": "n", "status": 1}"#);

#[derive(Clone)]
struct Request {
    line: String,
    headers: HeaderMap,
    body: Value,
}

fn required_keys(kind: &str, url: &str) -> Value {
    match kind {
        "pushover" => json!({"api_url": url, "user_key": "u", "token": "t"}),
        "gotify" => json!({"url": format!("{url}message/"), "token": "t"}),
        "matrix" => json!({"homeserver_url": url, "access_token": "t", "room_id": "!a/b:c"}),
        _ => json!({"webhook_url": format!("{url}?key=k")}),
    }
}

async fn exchange(
    (kind, mut config): (&str, Value),
    alert: Alert,
    (status, response): (u16, &'static str),
) -> (Outcome, Vec<Request>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let required = required_keys(kind, &format!("http://{}/x/", listener.local_addr().unwrap()));
    config.as_object_mut().unwrap().extend(required.as_object().unwrap().clone());
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&requests);
    let handle = move |method: Method, uri: Uri, headers: HeaderMap, body: String| {
        let form = |_| url::form_urlencoded::parse(body.as_bytes()).into_owned().collect();
        let body: Value = serde_json::from_str(&body).unwrap_or_else(form);
        recorded.lock().unwrap().push(Request { line: format!("{method} {uri}"), headers, body });
        async move { (StatusCode::from_u16(status).unwrap(), response) }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
    let outcome = send(kind, &config, notification("g1", vec![alert])).await;
    let requests = requests.lock().unwrap().clone();
    (outcome, requests)
}

/// The request for a critical alert with this summary.
async fn sent(kind: &str, config: Value, summary: &str) -> Request {
    let mut alert = alert("critical", true);
    alert.annotations.insert("summary".to_owned(), summary.to_owned());
    let (outcome, mut requests) = exchange((kind, config), alert, ACCEPTED).await;
    assert_eq!((outcome, requests.len()), (Outcome::Sent, 1), "{kind}");
    requests.remove(0)
}

#[tokio::test]
async fn requests_have_the_path_credentials_and_idempotency_key_of_their_service() {
    let matrix = "PUT /x/_matrix/client/v3/rooms/!a%2Fb:c/send/m.room.message/m1";
    for (kind, line, header) in [
        ("discord", "POST /x/?key=k&wait=true", None),
        ("mattermost", "POST /x/?key=k", None),
        ("googlechat", "POST /x/?key=k&requestId=m1", None),
        ("matrix", matrix, Some(("authorization", "Bearer t"))),
        ("gotify", "POST /x/message", Some(("x-gotify-key", "t"))),
        ("pushover", "POST /x/1/messages.json", None),
    ] {
        let request = sent(kind, json!({}), "full").await;
        assert_eq!(request.line, line);
        assert!(header.is_none_or(|(name, value)| request.headers[name] == value), "{kind}");
    }
    let reply = sent("googlechat", json!({"thread": true}), "full").await;
    assert!(reply.line.contains("messageReplyOption") && reply.body["thread"]["threadKey"] == "g1");
}

#[tokio::test]
async fn a_message_without_a_separate_title_has_the_summary_once() {
    for (kind, key) in [("googlechat", "text"), ("matrix", "body")] {
        let body = sent(kind, json!({}), "no space").await.body;
        let text = body[key].as_str().unwrap();
        assert!(text.starts_with("[FIRING:1] no space\n  "), "{text}");
        assert_eq!(text.matches("no space").count(), 1, "{text}");
    }
}

#[tokio::test]
async fn long_texts_fit_the_limit_and_keep_the_acknowledge_link() {
    for (kind, key, pointer, max) in TEXTS {
        let body = sent(kind, json!({key: BLANK_TEMPLATE}), &"é*<".repeat(5_000)).await.body;
        let text = body.pointer(pointer).and_then(Value::as_str).unwrap();
        assert!((max - 10..=max).contains(&text.len()), "{kind}: {}", text.len());
        assert!(body.to_string().contains("/acknowledge/g1?key=key"), "{kind}");
    }
}

#[tokio::test]
async fn only_the_author_of_a_template_can_mention_a_whole_channel() {
    let mentions = ["@everyone", "@here", "@channel", "@all", "@room", "<!here>", "<users/all>"];
    for (kind, key, ..) in &TEXTS[..4] {
        for config in [json!({}), json!({*key: "{{ .CommonAnnotations.summary }}"})] {
            let body = sent(kind, config, &mentions.join(" ")).await.body.to_string();
            assert!(body.contains("everyone"), "{body}");
            assert!(!mentions.iter().any(|mention| body.contains(mention)), "{body}");
        }
    }
    for (kind, config, pointer, expected) in [
        ("discord", json!({}), "/allowed_mentions/parse", json!([])),
        ("discord", json!({"content": "@here"}), "/allowed_mentions/parse/2", json!("everyone")),
        ("matrix", json!({}), "/m.mentions", json!({})),
        ("matrix", json!({"message": "@room"}), "/m.mentions/room", json!(true)),
        ("mattermost", json!({"pretext": "@all"}), "/attachments/0/pretext", json!("@all")),
    ] {
        assert_eq!(sent(kind, config, "@room").await.body.pointer(pointer), Some(&expected));
    }
}

#[tokio::test]
async fn rate_limits_set_the_retry_delay() {
    for (kind, response, seconds) in [
        ("discord", (429, r#"{"retry_after": 2.3}"#), 3),
        ("matrix", (429, r#"{"retry_after_ms": 4001}"#), 5),
        ("pushover", (429, "{}"), 900),
        ("pushover", (500, "{}"), 5),
    ] {
        let (outcome, _) = exchange((kind, json!({})), alert("critical", true), response).await;
        let Outcome::NotSent(_, delay) = outcome else { panic!("{kind}: {outcome:?}") };
        assert_eq!(delay, Some(Millis::from_secs(seconds)), "{kind}");
    }
}

#[tokio::test]
async fn a_pushover_emergency_repeats_until_it_is_resolved() {
    let config = json!({"expire": "1d", "ttl": "1h30m", "html": true});
    let body = sent("pushover", config.clone(), "<b>").await.body;
    assert_eq!(
        ["token", "user", "priority", "retry", "expire", "tags", "html"]
            .map(|key| body[key].clone()),
        ["t", "u", "2", "60", "10800", "g1", "1"]
    );
    assert!(body["message"].to_string().contains("&lt;b&gt;"), "{body}");
    let (_, requests) = exchange(("pushover", config), alert("critical", false), ACCEPTED).await;
    assert_eq!(requests[0].line, "POST /x/1/receipts/cancel_by_tag/g1.json");
    assert_eq!(["priority", "ttl"].map(|key| requests[1].body[key].clone()), ["0", "5400"]);
}

#[tokio::test]
async fn priorities_are_limited_to_what_the_service_accepts() {
    let important = json!({"priority": "Important", "persistent_notifications": true});
    let allowed =
        json!({"priority": "important", "requested_ack": false, "persistent_notifications": false});
    for (kind, written, expected) in [
        ("pushover", json!(-1), json!("-1")),
        ("pushover", json!("{{ .Status }}"), json!("2")),
        ("gotify", json!(3), json!(3)),
        ("gotify", json!("{{ .Status }}"), json!(8)),
        ("mattermost", important, allowed),
        ("mattermost", json!({"priority": "{{ .Status }}"}), Value::Null),
    ] {
        assert_eq!(
            sent(kind, json!({"priority": written}), "full").await.body["priority"],
            expected
        );
    }
}

#[tokio::test]
async fn own_mattermost_attachments_replace_the_default() {
    let config = json!({"attachments": [{"title": "{{ .Status }}"}]});
    let body = sent("mattermost", config, "full").await.body;
    assert_eq!(body["attachments"], json!([{"title": "firing"}]));
    assert!(body["text"].as_str().unwrap().trim().starts_with("[Acknowledge]"), "{body}");
}

#[tokio::test]
async fn a_pushover_test_does_not_repeat() {
    for (config, expected) in
        [(json!({}), "1"), (json!({"priority": 2}), "1"), (json!({"priority": 0}), "0")]
    {
        let mut alert = alert("info", true);
        alert.labels.insert(alerts::NAME.to_owned(), crate::TEST_ALERT_NAME.to_owned());
        let (_, requests) = exchange(("pushover", config), alert, ACCEPTED).await;
        assert_eq!(requests[0].body["priority"], expected);
    }
}
