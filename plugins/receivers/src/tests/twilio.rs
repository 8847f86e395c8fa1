//! Twilio, against a mock of its documented Messages and Calls resources.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::{Arc, Mutex},
};

use alerts::{Outcome, labels};
use axum::{
    Router,
    http::{HeaderMap, StatusCode, Uri},
    routing::post,
};
use base64::{Engine, engine::general_purpose::STANDARD};
use model::{decode::Problems, kind::Table};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{alert, load, notification, send};
use crate::RECEIVER;

const ACCOUNT: &str = "AC00000000000000000000000000000001";
const KEY: &str = "SK00000000000000000000000000000002";
const SERVICE: &str = "MG00000000000000000000000000000003";
const LINK: &str = "\nAcknowledge: http://localhost/acknowledge/g1?key=key";

type Form = BTreeMap<String, String>;

/// Returns the status and Twilio's error code for a request that it rejects.
fn rejection(uri: &Uri, headers: &HeaderMap, form: &Form) -> Option<(u16, u32)> {
    let users = [format!("{ACCOUNT}:token"), format!("{KEY}:secret")];
    let valid = users.map(|pair| format!("Basic {}", STANDARD.encode(pair)));
    if !valid.iter().any(|header| headers["authorization"] == header.as_str()) {
        return Some((401, 20_003));
    }
    let is_form = headers["content-type"] == "application/x-www-form-urlencoded";
    let length = |key: &str| form.get(key).map_or(0, |text| text.encode_utf16().count());
    let resource = uri.path().strip_prefix(&format!("/2010-04-01/Accounts/{ACCOUNT}/"));
    match resource {
        _ if !is_form || length("To") == 0 => Some((400, 21_604)),
        _ if !form["To"].starts_with('+') => Some((400, 21_211)),
        _ if form["To"] == "+12025550429" => Some((429, 20_429)),
        _ if form["To"] == "+12025550500" => Some((500, 20_500)),
        _ if form["To"] == "+12025550503" => Some((503, 20_503)),
        Some("Messages.json") if length("From") + length("MessagingServiceSid") == 0 => {
            Some((400, 21_603))
        }
        Some("Messages.json") if length("Body") == 0 => Some((400, 21_602)),
        Some("Messages.json") => (length("Body") > 1_600).then_some((400, 21_617)),
        Some("Calls.json") if length("From") == 0 => Some((400, 21_213)),
        Some("Calls.json") if length("Twiml") == 0 => Some((400, 21_205)),
        Some("Calls.json") => (length("Twiml") > 4_000).then_some((400, 32_018)),
        _ => Some((404, 20_404)),
    }
}

fn config(changes: &Value) -> Value {
    let mut config = json!({
        "account_sid": ACCOUNT, "auth_token": "token", "from": "+12025550100", "to": "+1 202 555-0123",
    });
    for (key, value) in changes.as_object().unwrap() {
        config[key] = value.clone();
    }
    config
}

async fn exchange(changes: &Value, summary: &str) -> (Outcome, Form) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut config = config(changes);
    config["api_url"] = format!("http://{}", listener.local_addr().unwrap()).into();
    let last = Arc::new(Mutex::new(Form::new()));
    let recorded = Arc::clone(&last);
    let handle = move |uri: Uri, headers: HeaderMap, body: String| {
        let form: Form = url::form_urlencoded::parse(body.as_bytes()).into_owned().collect();
        let (status, body) = match rejection(&uri, &headers, &form) {
            Some((status, code)) => (status, json!({"code": code, "status": status})),
            None => (201, json!({"sid": "SM1", "status": "queued"})),
        };
        *recorded.lock().unwrap() = form;
        async move { (StatusCode::from_u16(status).unwrap(), body.to_string()) }
    };
    tokio::spawn(
        axum::serve(listener, Router::new().route("/{*path}", post(handle))).into_future(),
    );
    let mut alert = alert("critical", true);
    alert.annotations = labels([("summary", summary)]);
    let outcome = send("twilio", &config, notification("g1", vec![alert])).await;
    let form = last.lock().unwrap().clone();
    (outcome, form)
}

#[tokio::test]
async fn an_sms_keeps_its_text_and_its_link() {
    let (outcome, form) = exchange(&json!({}), "a+b&To=1 100%").await;
    assert_eq!((outcome, &*form["To"]), (Outcome::Sent, "+12025550123"));
    assert_eq!(form["Body"], format!("[FIRING:1] a+b&To=1 100%{LINK}"));

    let service = json!({
        "from": null, "messaging_service_sid": SERVICE, "api_key_sid": KEY, "auth_token": "secret",
    });
    let (outcome, form) = exchange(&service, &"я🔥".repeat(900)).await;
    assert_eq!(outcome, Outcome::Sent);
    assert!(form["Body"].ends_with(LINK) && form["Body"].encode_utf16().count() > 1_590);
}

#[tokio::test]
async fn a_call_reads_markup_as_text() {
    let call = json!({"mode": "call", "language": "en-GB"});
    let (outcome, form) = exchange(&call, "</Say><Dial>\u{1b}R&D").await;
    assert_eq!(outcome, Outcome::Sent);
    assert_eq!(
        form["Twiml"],
        r#"<Response><Say loop="3" language="en-GB">Bellwether alert: &lt;/Say&gt;&lt;Dial&gt; R&amp;D.</Say></Response>"#
    );
    let (outcome, form) = exchange(&call, &"&".repeat(2_000)).await;
    assert!(outcome == Outcome::Sent && form["Twiml"].ends_with("&amp;</Say></Response>"));
}

#[tokio::test]
async fn only_overload_and_server_errors_are_retried() {
    let outcome = async |changes: Value| exchange(&changes, "full").await.0;
    let denied = outcome(json!({"auth_token": "wrong"})).await;
    assert!(matches!(denied, Outcome::Refused(reason) if reason.contains("20003")));
    assert!(matches!(outcome(json!({"to": "+12025550429"})).await, Outcome::NotSent(..)));
    assert!(matches!(outcome(json!({"to": "+12025550503"})).await, Outcome::NotSent(..)));
    assert!(matches!(outcome(json!({"to": "+12025550500"})).await, Outcome::Unknown(_)));
}

#[test]
fn an_unusable_number_is_reported_with_its_cause() {
    let keys = RECEIVER.iter().find(|key| key.name == "twilio_configs").unwrap().value_type.keys();
    for (to, reason) in [
        (json!(12_025_550_123_u64), "put it in quotes"),
        (json!("02025550123"), "country code"),
        (json!(["+12025550123"]), "for each recipient"),
    ] {
        let problems = Problems::default();
        assert!(Table::new(keys, &config(&json!({"to": to})), "", &problems).is_some());
        let found = problems.into_vec();
        assert!(matches!(&found[..], [one] if one.detail.contains(reason)), "{found:?}");
    }
    let call = config(&json!({"mode": "call", "from": "Shop"}));
    let (all, warnings) = load(Path::new(""), &json!({}), &json!({"twilio_configs": [call]}));
    assert!(matches!(&warnings[..], [one] if one.contains("a call needs")), "{warnings:?}");
    assert!(!all[0].channel.send_resolved);
}
