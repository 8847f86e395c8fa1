//! Misleading responses, against every kind.

use alerts::Outcome;
use serde_json::{Value, json};
use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};

use super::{alert, deliver, notification};
use crate::{Delivery, kinds::KINDS};

/// An empty result in the formats of ServiceNow and Jira, so that the request after their search is tested.
const NOTHING_FOUND: &str = r#"{"result": [], "issues": []}"#;

fn response(head: &str, body: &str) -> String {
    format!("HTTP/1.1 {head}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

/// Returns each misleading response with its name.
fn misleading() -> [(&'static str, String); 8] {
    let ok = |body: &str| response("200 OK", body);
    [
        ("sign-in page", ok("<!doctype html><title>Sign in</title><input type=\"password\">")),
        ("other page", ok("\n<html><p>Welcome</p></html>")),
        ("empty", ok("")),
        ("{}", ok("{}")),
        ("error", ok(r#"{"ok": false, "status": 0, "error": "denied", "errors": ["denied"]}"#)),
        ("redirect", response("302 Found\r\nLocation: /login", "")),
        ("invalid JSON", ok(r#"{"ok": true, "id": "1", "status": "succ"#)),
        ("truncated", ok(r#"{"ok": true, "id": "1"}"#).replace(r#""1"}"#, "")),
    ]
}

/// A kind, as its service documents it.
struct Service {
    config: Value,
    /// A real response, and the id in it that later requests need.
    receipt: (Value, Option<&'static str>),
    /// The misleading responses that cannot be told from a success.
    accepts: &'static [&'static str],
}

fn service(kind: &str, address: &str) -> Service {
    let url = format!("http://{address}/");
    let (config, receipt) = match kind {
        "email" => (
            json!({"smarthost": address, "to": "a@example.org", "from": "b@example.org"}),
            (Value::Null, None),
        ),
        "webhook" => (json!({"url": url}), (Value::Null, None)),
        "msteamsv2" => (json!({"webhook_url": url}), (Value::Null, None)),
        "slack" => (json!({"api_url": url}), (json!({"ok": true, "ts": "1.2"}), Some("1.2"))),
        "pagerduty" => (
            json!({"url": url, "routing_key": "k"}),
            (json!({"status": "success", "dedup_key": "g1"}), Some("g1")),
        ),
        "opsgenie" => (
            json!({"api_url": url, "api_key": "k"}),
            (json!({"result": "Request will be processed", "requestId": "r-1"}), Some("g1")),
        ),
        "telegram" => (
            json!({"api_url": url, "bot_token": "t", "chat_id": 1}),
            (json!({"ok": true, "result": {"message_id": 7}}), Some("7")),
        ),
        "ntfy" => (json!({"url": url, "topic": "t"}), (json!({"id": "n1"}), Some("n1"))),
        "servicenow" => (json!({"url": url}), (json!({"result": {"sys_id": "s1"}}), Some("s1"))),
        "discord" => (json!({"webhook_url": url}), (json!({"id": "11"}), Some("11"))),
        "mattermost" => (json!({"webhook_url": url}), (json!("ok"), None)),
        "googlechat" => (
            json!({"webhook_url": url}),
            (json!({"name": "s/m", "thread": {"name": "s/t"}}), Some("s/t")),
        ),
        "matrix" => (
            json!({"homeserver_url": url, "access_token": "t", "room_id": "!a:b"}),
            (json!({"event_id": "$e"}), Some("$e")),
        ),
        "pushover" => (
            json!({"api_url": url, "user_key": "u", "token": "t"}),
            (json!({"status": 1, "request": "q", "receipt": "r1"}), Some("r1")),
        ),
        "gotify" => (json!({"url": url, "token": "t"}), (json!({"id": 25}), Some("25"))),
        "twilio" => (
            json!({
                "api_url": url, "account_sid": format!("AC{}", "0".repeat(32)), "auth_token": "t",
                "from": "+12025550100", "to": "+12025550123",
            }),
            (json!({"sid": "SM1", "status": "queued"}), Some("SM1")),
        ),
        "jira" => (
            json!({"api_url": url, "project": "OPS", "issue_type": "Bug"}),
            (json!({"key": "OPS-1"}), Some("OPS-1")),
        ),
        "webex" => (json!({"api_url": url, "room_id": "r"}), (json!({"id": "Y2lz"}), Some("Y2lz"))),
        "rocketchat" => (
            json!({"api_url": url, "token": "t", "token_id": "u", "channel": "#ops"}),
            (json!({"success": true, "message": {"_id": "m1"}}), Some("m1")),
        ),
        "incidentio" => (json!({"url": url}), (json!({"status": "accepted"}), None)),
        "victorops" => (
            json!({"api_url": url, "api_key": "k", "routing_key": "ops"}),
            (json!({"result": "success", "entity_id": "g1"}), Some("g1")),
        ),
        _ => panic!("add the receipt of the kind {kind}"),
    };
    let accepts: &[&str] = match kind {
        "webhook" => &["other page", "empty", "{}", "error", "invalid JSON"],
        "msteamsv2" => &["empty", "{}", "invalid JSON"],
        "slack" => &["empty"],
        _ => &[],
    };
    Service { config, receipt, accepts }
}

async fn serve(stream: TcpStream, reply: &str, waits_for_request: bool) -> std::io::Result<()> {
    let mut stream = BufReader::new(stream);
    let mut head = String::new();
    while waits_for_request && !head.ends_with("\r\n\r\n") {
        if stream.read_line(&mut head).await? == 0 {
            return Ok(());
        }
    }
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    stream.read_exact(&mut body).await?;
    let is_search = head.starts_with("GET ") || head.starts_with("POST /rest/api/2/search");
    let reply = if is_search { response("200 OK", NOTHING_FOUND) } else { reply.to_owned() };
    stream.write_all(reply.as_bytes()).await?;
    stream.shutdown().await
}

async fn send(kind: &str, reply: String) -> Delivery {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let config = service(kind, &listener.local_addr().unwrap().to_string()).config;
    // In SMTP, the server speaks first.
    let waits_for_request = kind != "email";
    tokio::spawn(async move {
        loop {
            let (stream, _) = listener.accept().await.unwrap();
            // The client may hang up at any point.
            let _ = serve(stream, &reply, waits_for_request).await;
        }
    });
    deliver(kind, &config, notification("g1", vec![alert("critical", true)])).await
}

fn kinds() -> impl Iterator<Item = &'static str> {
    KINDS.into_iter().map(|kind| kind.key.trim_end_matches("_configs"))
}

#[tokio::test]
async fn no_kind_takes_a_misleading_response_for_a_receipt() {
    for kind in kinds() {
        let accepts = service(kind, "").accepts;
        for (name, reply) in misleading() {
            let outcome = send(kind, reply).await.outcome;
            assert_eq!(
                outcome == Outcome::Sent,
                accepts.contains(&name),
                "{kind}, {name}: {outcome:?}"
            );
            let may_have_run = ["empty", "{}", "invalid JSON", "truncated"].contains(&name);
            if may_have_run && kind != "email" {
                assert!(outcome.may_have_arrived(), "{kind}, {name}: {outcome:?}");
            }
        }
    }
}

/// `mail.rs` has the receipt of SMTP.
#[tokio::test]
async fn each_kind_accepts_its_services_receipt_and_returns_its_id() {
    for kind in kinds().filter(|kind| *kind != "email") {
        let (body, id) = service(kind, "").receipt;
        let body = body.as_str().map_or_else(|| body.to_string(), str::to_owned);
        let delivery = send(kind, response("200 OK", &body)).await;
        assert_eq!(
            (delivery.outcome, delivery.service_id.as_deref()),
            (Outcome::Sent, id),
            "{kind}"
        );
    }
}

#[tokio::test]
async fn a_webhooks_redirect_may_mean_that_it_has_run() {
    let outcome = async |head: &str| send("webhook", response(head, "")).await.outcome;
    assert!(matches!(outcome("303 See Other\r\nLocation: /done").await, Outcome::Inconclusive(_)));
    assert!(matches!(outcome("301 Moved\r\nLocation: /new").await, Outcome::Refused(_)));
}
