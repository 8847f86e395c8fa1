//! Webex, Rocket.Chat, incident.io and VictorOps, route labels, and the keys of Alertmanager that have no effect.

use std::{
    path::Path,
    sync::{Arc, Mutex},
};

use alerts::{Notification, Outcome, labels};
use axum::{
    Router,
    http::{HeaderMap, Uri},
};
use model::{decode::Problems, kind::Table};
use serde_json::{Value, json};
use tokio::net::TcpListener;

use super::{alert, load, notification, send};
use crate::{RECEIVER, remove_empty_settings};

const RECEIPTS: &str = r#"{"id": "1", "key": "OPS-1", "issues": [], "success": true, "status": "accepted", "result": "success"}"#;

#[derive(Clone)]
struct Request {
    path: String,
    headers: HeaderMap,
    body: Value,
}

async fn requests(kind: &str, mut config: Value, notification: Notification) -> Vec<Request> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let key = if kind == "incidentio" { "url" } else { "api_url" };
    config[key] = json!(format!("http://{}/x/", listener.local_addr().unwrap()));
    let requests = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&requests);
    let handle = move |uri: Uri, headers: HeaderMap, body: String| {
        let body = serde_json::from_str(&body).unwrap_or_default();
        recorded.lock().unwrap().push(Request { path: uri.path().to_owned(), headers, body });
        async { RECEIPTS }
    };
    tokio::spawn(axum::serve(listener, Router::new().fallback(handle)).into_future());
    assert_eq!(send(kind, &config, notification).await, Outcome::Sent, "{kind}");
    requests.lock().unwrap().clone()
}

fn firing(summary: &str) -> Notification {
    let mut alert = alert("critical", true);
    alert.annotations = labels([("summary", summary)]);
    notification("g1", vec![alert])
}

#[tokio::test]
async fn a_route_label_selects_the_webex_space_and_an_annotation_mentions_no_one() {
    let mut notification = firing("<@all> *full*");
    notification.route_labels = labels([("room", "r-{{ .GroupLabels.alertname }}")]);
    let config = json!({"room_id": r#"{{ routeLabels "room" }}"#});
    let body = requests("webex", config, notification).await.remove(0).body;
    assert_eq!(body["roomId"], "r-Disk");
    let text = body["markdown"].as_str().unwrap();
    assert!(text.contains(r"\*full\*") && !text.contains("@all"), "{text}");
}

#[tokio::test]
async fn rocketchat_gets_its_token_in_headers_and_defaults_for_fields() {
    let fields = json!([{"title": "a", "value": "{{ .Status }}"}]);
    let config = json!({"token": "t", "token_id": "u", "channel": "#ops", "fields": fields, "short_fields": true});
    let request = requests("rocketchat", config, firing("full")).await.remove(0);
    assert_eq!(request.path, "/x/api/v1/chat.postMessage");
    assert_eq!(request.headers["x-auth-token"], "t");
    assert_eq!(request.headers["x-user-id"], "u");
    let field = &request.body["attachments"][0]["fields"][0];
    assert_eq!(*field, json!({"title": "a", "value": "firing", "short": true}));
}

#[tokio::test]
async fn victorops_gets_both_ends_of_an_outage_that_it_has_missed() {
    let config = json!({"api_key": "k", "routing_key": "a/b", "custom_fields": {"entity_id": "x"}});
    let late = Notification { is_late: true, ..notification("g1", vec![alert("critical", false)]) };
    let all = requests("victorops", config, late).await;
    let types: Vec<_> = all.iter().map(|one| one.body["message_type"].clone()).collect();
    assert_eq!(types, ["CRITICAL", "RECOVERY"]);
    assert_eq!(all[1].path, "/x/k/a%2Fb");
    assert_eq!(all[1].body["entity_id"], "g1");
}

#[tokio::test]
async fn incidentio_gets_every_alert_of_a_large_group() {
    let alerts = vec![alert("critical", true), alert("warning", true), alert("info", false)];
    let config = json!({"alert_source_token": "t", "max_alerts": 2});
    let all = requests("incidentio", config, notification("g1", alerts)).await;
    let sizes: Vec<_> =
        all.iter().map(|one| one.body["alerts"].as_array().unwrap().len()).collect();
    assert_eq!(sizes, [2, 1]);
    assert_eq!(all[1].headers["authorization"], "Bearer t");
}

#[tokio::test]
async fn only_a_custom_description_has_wiki_markup() {
    for (description, expected) in [(Value::Null, r"\[\~ann\]"), (json!("*own*"), "*own*")] {
        let config = json!({"project": "OPS", "issue_type": "Bug", "description": description});
        let body = requests("jira", config, firing("[~ann]")).await.pop().unwrap().body;
        let text = body["fields"]["description"].as_str().unwrap();
        assert!(text.contains(expected), "{text}");
    }
}

#[test]
fn a_harmless_key_is_at_most_a_warning() {
    let tls = json!({"server_name": "mail.example.net", "min_version": "TLS12"});
    let global =
        json!({"wechat_api_corp_id": "c", "smtp_auth_secret": "s", "smtp_tls_config": tls});
    let receiver = json!({
        "sns_configs": [],
        "slack_configs": [{"api_url": "http://127.0.0.1:1/", "update_message": true}],
    });
    let (_, warnings) = load(Path::new(""), &global, &receiver);
    assert!(matches!(&warnings[..], [only] if only.contains("update_message")), "{warnings:?}");
}

#[test]
fn an_empty_file_name_or_proxy_is_not_set_but_an_empty_text_stays() {
    let url = "http://127.0.0.1:1/";
    let oauth2 = json!({"client_id": "a", "client_secret": "b", "token_url": url,
        "client_secret_file": "", "client_secret_ref": ""});
    let http = json!({"proxy_url": "", "tls_config": {"ca_file": ""}, "oauth2": oauth2});
    let mut file = json!({"global": {"slack_api_url_file": ""}, "receivers": [{
        "webhook_configs": [{"url": url, "url_file": "", "http_config": http}],
        "victorops_configs": [{"api_key": "k", "api_key_file": "", "routing_key": "r"}],
    }]});
    remove_empty_settings(&mut file);
    assert_eq!(load(Path::new(""), &file["global"], &file["receivers"][0]).0.len(), 2);

    let hook = json!({"url_file": "hook.url", "payload": {"log_file": ""}});
    let expected =
        json!({"receivers": [{"webhook_configs": [hook], "slack_configs": [{"title": ""}]}]});
    let mut file = expected.clone();
    file["receivers"][0]["webhook_configs"][0]["url"] = json!("");
    remove_empty_settings(&mut file);
    assert_eq!(file, expected);
}

#[test]
fn an_unsupported_integration_names_its_replacement() {
    for (key, replacement) in [
        ("msteams_configs", "msteamsv2_configs"),
        ("sns_configs", "alerts.alertmanagers"),
        ("wechat_configs", "webhook_configs"),
    ] {
        let problems = Problems::default();
        let receiver = json!({"name": "ops", key: [{}]});
        assert!(Table::new(&RECEIVER, &receiver, "", &problems).is_some());
        assert!(problems.into_vec()[0].detail.contains(replacement), "{key}");
    }
}
