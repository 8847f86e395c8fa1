//! Polls of services, and acknowledgements that travel between them.

use anyhow::{Result, ensure};
use bellwether_tests::{Method, Node, receiver::Reply};
use serde_json::json;

use crate::support::*;

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_call_escalates_at_once_and_an_acknowledgement_in_pagerduty_shows_in_chat()
-> Result<()> {
    let to = receiver(|call| match (call.path.split('/').nth(1), call.method == Method::GET) {
        (Some("twilio"), false) => Reply::of(201, r#"{"sid": "CA1", "status": "queued"}"#),
        (Some("twilio"), true) => Reply::of(200, r#"{"sid": "CA1", "status": "no-answer"}"#),
        (Some("pagerduty"), false) => Reply::of(202, r#"{"status": "success"}"#),
        (Some("pagerduty"), true) => {
            let by = json!([{"acknowledger": {"summary": "Bob"}}]);
            let incident = json!({"status": "acknowledged", "acknowledgements": by});
            Reply::of(200, &json!({"incidents": [incident]}).to_string())
        }
        _ => Reply::of(200, "ok"),
    })?;
    let url = |path: &str| format!("{}/{path}", to.url);
    let phone = json!({
        "api_url": url("twilio"), "account_sid": format!("AC{}", "0".repeat(32)), "auth_token": "t",
        "mode": "call", "from": "+12025550100", "to": "+12025550123",
    });
    let pager = json!({"url": url("pagerduty"), "routing_key": "k", "rest_token": "read-only"});
    let files = Files::new(json!({"receivers": [
        {"name": "ann", "twilio_configs": [phone]},
        {"name": "bob", "pagerduty_configs": [pager], "slack_configs": [{"api_url": url("chat")}]},
    ]}))?;
    let escalations = json!([{"receiver": "ann", "steps": [{"after": "1h", "notify": "bob"}]}]);
    let node = Node::start(&files.config(json!({"escalations": escalations}))).await?;
    post(&node.client(), &[json!({"alertname": "Test"})], true).await?;

    let chat = calls(&to, "/chat", 2).await?;
    ensure!(chat[1].body["text"].to_string().contains("Acknowledged by Bob in PagerDuty"));
    let show = ["incidents", "show", "1"];
    wait_for_output(&node, &show, "not sent to ann via twilio: the call was not answered").await?;
    let (polls, events): (Vec<_>, Vec<_>) =
        to.calls("/pagerduty").into_iter().partition(|call| call.method == Method::GET);
    assert_eq!(polls[0].headers["authorization"], "Token token=read-only");
    ensure!(events.iter().all(|call| call.body["event_action"] == "trigger"), "{events:?}");
    ensure!(!node.cli(&["receiver", "test", "ann"])?.status.success());
    Ok(())
}
