//! Notification delivery with failing receivers, alert floods and invalid input.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Method, Node, control, receiver::Reply};
use serde_json::json;

use crate::support::*;

#[tokio::test]
async fn a_fallback_is_notified_and_the_receiver_gets_one_summary_after_a_restart() -> Result<()> {
    let is_up = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&is_up);
    let to = receiver(move |call| {
        if call.path == "/spare" || seen.load(Relaxed) {
            Reply::of(200, "")
        } else {
            Reply::of(410, "gone")
        }
    })?;
    let files = Files::new(json!({"receivers": [webhook("team", &to), webhook("spare", &to)]}))?;
    let mut node =
        Node::start(&files.config(json!({"fallbacks": [{"receiver": "team", "notify": "spare"}]})))
            .await?;
    for (count, (name, fires)) in (1..).zip([("A", true), ("A", false), ("B", true), ("B", false)])
    {
        post(&node.client(), &[json!({"alertname": name})], fires).await?;
        assert_eq!(
            calls(&to, "/spare", count).await?[count - 1].body["status"],
            if fires { "firing" } else { "resolved" }
        );
    }
    wait_for_output(&node, &["why-not", "A"], "HTTP 410 gone").await?;
    ensure!(node.terminate(WAIT_TIMEOUT).await?.success());
    let rejected = to.calls("/team").len();
    is_up.store(true, Relaxed);
    node.launch().await?;
    let summary = &calls(&to, "/team", rejected + 1).await?[rejected].body;
    assert_eq!(
        (&summary["late"], &summary["status"], summary["alerts"].as_array().map(Vec::len)),
        (&json!(true), &json!("resolved"), Some(2))
    );
    assert_eq!(to.calls("/spare").len(), 4);
    Ok(())
}

#[tokio::test]
async fn a_flood_for_a_hanging_receiver_delays_no_other_and_is_delivered_in_full() -> Result<()> {
    let to = receiver(|call| Reply {
        delay: Duration::from_secs(if call.path == "/hangs" { 60 } else { 0 }),
        ..Reply::of(200, "")
    })?;
    let routes = json!([
        {"matchers": ["alertname=Flood"], "receiver": "hangs", "group_by": ["..."], "continue": true},
        {"matchers": ["alertname=Flood"], "receiver": "counts"},
    ]);
    let files = Files::new(
        json!({"route": {"routes": routes}, "receivers": [webhook("other", &to), webhook("hangs", &to), webhook("counts", &to)]}),
    )?;
    let node = Node::start(&files.config(json!({}))).await?;
    let (client, flood) = (
        node.client(),
        (0..10_000).map(|n| json!({"alertname": "Flood", "n": n.to_string()})).collect::<Vec<_>>(),
    );
    post(&client, &flood, true).await?;
    calls(&to, "/hangs", 1).await?;
    let began = Instant::now();
    post(&client, &[json!({"alertname": "Other"})], true).await?;
    let took = calls(&to, "/other", 1).await?[0].at - began;
    control::note(&format!(
        "with 10,000 groups queued for a hanging receiver, another receiver was notified after {took:.1?}"
    ));
    // Queued behind those groups, the notification would have waited for hours.
    ensure!(to.calls("/hangs").len() < 500);
    bellwether_tests::eventually("all alerts are notified", WAIT_TIMEOUT, async || {
        ensure!(
            to.calls("/counts")
                .iter()
                .any(|call| call.body["alerts"].as_array().map(Vec::len) == Some(10_000))
        );
        Ok(())
    })
    .await
}

#[tokio::test]
async fn invalid_alerts_and_silences_are_rejected_with_a_reason_and_a_failed_reload_preserves_the_routes()
-> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let node = Node::start(&files.config(json!({}))).await?;
    let client = node.client();
    let silence = |matcher, ends: &str| json!({"matchers": [matcher], "endsAt": ends, "createdBy": "a", "comment": "b"});
    files.write("routes.yml", "route:\n  receiver: taem\nreceivers: [{name: team}]\n")?;
    for (path, body, words) in [
        ("/-/reload", json!({}), "routes.yml:2: route.receiver: there is no receiver"),
        (
            "/api/v2/alerts",
            json!([{"labels": {"alertname": "Good"}}, {"labels": {}}]),
            "alert 1: an alert must have at least one label",
        ),
        ("/api/v2/alerts", json!([{"labels": {"a": "b".repeat(20_000)}}]), "at most 16384 bytes"),
        ("/api/v2/alerts", json!([{"labels": {"a": "b"}, "endsAt": "soon"}]), "RFC 3339"),
        ("/api/v2/alerts", json!({"labels": 1}), "cannot be read"),
        (
            "/api/v2/silences",
            silence(json!({"name": "a", "value": ".*", "isRegex": true}), "2100-01-01T00:00:00Z"),
            "empty string",
        ),
        (
            "/api/v2/silences",
            silence(
                json!({"name": "a", "value": "((a{99}){99}){99}", "isRegex": true}),
                "2100-01-01T00:00:00Z",
            ),
            "size limit",
        ),
        (
            "/api/v2/silences",
            silence(json!({"name": "a", "value": "b", "isRegex": false}), "2000-01-01T00:00:00Z"),
            "in the future",
        ),
    ] {
        let response = client.send(Method::POST, path, &[], Some(body.to_string())).await?;
        ensure!(
            !response.status.is_success() && response.text.contains(words),
            "{path}: {} {}",
            response.status,
            response.text
        );
    }
    assert_eq!(calls(&to, "/team", 1).await?[0].body["commonLabels"]["alertname"], "Good");
    files.write("routes.yml", &json!({"route": {"receiver": "next", "group_wait": "0s"}, "receivers": [webhook("next", &to)]}).to_string())?;
    client.send(Method::POST, "/-/reload", &[], None).await?.success()?;
    assert_eq!(calls(&to, "/next", 1).await?[0].body["commonLabels"]["alertname"], "Good");
    Ok(())
}

#[tokio::test]
async fn the_alertmanager_api_enforces_roles_and_an_acknowledge_link_needs_none() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let alerts = json!({"alertmanager_config_file": files.0.path().join("routes.yml")});
    let node =
        Node::start(&Config::new().shards(2).extra(&format!("auth: {{}}\nalerts: {alerts}")))
            .await?;
    let with = |wanted: &[&str]| {
        let made: serde_json::Value = serde_json::from_str(&node.cli_via_socket(
            &[&["token", "create", "-o", "json", "t", "--role"], wanted].concat(),
        )?)?;
        node.client().with_token(made["token"].as_str().unwrap_or_default())
    };
    let (anonymous, viewer, scoped) =
        (node.client(), with(&["viewer"])?, with(&["operator", "-l", "team=shop"])?);
    post(&with(&["reporter"])?, &[json!({"alertname": "Test"})], true).await?;
    let link = calls(&to, "/team", 1).await?[0].body["acknowledgeURL"].to_string().replace('"', "");
    for (client, method, path, status) in [
        (&anonymous, Method::GET, "/api/v2/alerts", 401),
        (&viewer, Method::GET, "/api/v2/alerts", 200),
        (&viewer, Method::POST, "/api/v2/alerts", 403),
        (&viewer, Method::POST, "/api/v2/silences", 403),
        (&viewer, Method::DELETE, "/api/v2/silence/a", 403),
        (&scoped, Method::GET, "/api/v2/silences", 200),
        (
            &anonymous,
            Method::POST,
            link.trim_start_matches(&format!("http://{}", node.address())),
            200,
        ),
    ] {
        assert_eq!(client.send(method, path, &[], None).await?.status, status, "{path}");
    }
    let count = async |client: &bellwether_tests::Client| {
        anyhow::Ok(client.get("/api/v1/dashboard/overview").await?.json()["active_alerts"].take())
    };
    assert_eq!([count(&viewer).await?, count(&scoped).await?], [1, 0]);
    ensure!(node.cli_via_socket(&["audit", "list", "-o", "json"])?.contains("FollowLink"));
    Ok(())
}

#[tokio::test]
async fn a_plain_http_receiver_is_notified_on_a_system_without_ca_certificates() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let mut node = Node::prepare(&files.config(json!({})))?;
    for variable in ["SSL_CERT_FILE", "SSL_CERT_DIR"] {
        node.launcher().set(variable, "/nonexistent");
    }
    node.launch().await?;
    post(&node.client(), &[json!({"alertname": "A"})], true).await?;
    assert_eq!(calls(&to, "/team", 1).await?[0].body["status"], "firing");
    Ok(())
}
