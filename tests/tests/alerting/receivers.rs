//! Tests each receiver kind against a mock that responds like the real service.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Method, Node, eventually,
    ports::free_port,
    receiver::{Call, Reply},
};
use serde_json::{Value, json};

use crate::support::*;

const KINDS: [&str; 8] =
    ["webhook", "slack", "msteamsv2", "pagerduty", "opsgenie", "telegram", "ntfy", "servicenow"];

fn configured(name: &str, kind: &str, url: &str) -> Value {
    let url = format!("{url}/{name}/");
    let mut config = match kind {
        "slack" => json!({"api_url": url, "channel": "#ops"}),
        "msteamsv2" => json!({"webhook_url": url}),
        "pagerduty" => {
            json!({"url": url, "routing_key": "key", "details": {"count": "{{ len .Alerts }}"}})
        }
        "opsgenie" => json!({"api_url": url, "api_key": "key", "tags": "a, b"}),
        "telegram" => json!({"api_url": url, "bot_token": "1:key", "chat_id": -5}),
        "ntfy" => json!({"url": url, "topic": "ops"}),
        "servicenow" => {
            json!({"url": url, "http_config": {"basic_auth": {"username": "a", "password": "b"}}})
        }
        _ => json!({"url": url}),
    };
    config["send_resolved"] = json!(true);
    config["timeout"] = json!(if name.contains("silent") { "1s" } else { "60s" });
    json!({"name": name, format!("{kind}_configs"): [config]})
}

/// Returns true for the lookup of the open alert that precedes each Opsgenie create request.
fn is_alias_lookup(call: &Call) -> bool {
    call.method == Method::GET && call.path.ends_with("identifierType=alias")
}

/// Returns each service's success response. ServiceNow finds an incident once one has been created.
fn success_reply(call: &Call, has_incident: bool) -> Reply {
    match call.path.split('/').nth(1).unwrap_or_default() {
        "slack" => Reply::of(200, "ok"),
        "pagerduty" => Reply::of(202, r#"{"status":"success","message":"Event processed"}"#),
        "opsgenie" if is_alias_lookup(call) => {
            Reply::of(404, r#"{"message":"Alert does not exist"}"#)
        }
        "opsgenie" if call.method == Method::GET => Reply::of(200, r#"{"data":{"success":true}}"#),
        "opsgenie" => Reply::of(202, r#"{"result":"Request will be processed","requestId":"r-1"}"#),
        "telegram" => Reply::of(200, r#"{"ok":true,"result":{"message_id":1}}"#),
        "servicenow" if call.method == Method::GET => Reply::of(
            200,
            if has_incident { r#"{"result":[{"sys_id":"s1"}]}"# } else { r#"{"result":[]}"# },
        ),
        "servicenow" => Reply::of(201, r#"{"result":{"sys_id":"s1"}}"#),
        "ntfy" | "looping" => Reply::of(200, r#"{"id":"n1","event":"message"}"#),
        _ => Reply::of(202, ""),
    }
}

#[tokio::test]
async fn each_kind_fires_and_resolves_in_its_own_format_and_escapes_markup() -> Result<()> {
    let has_incident = std::sync::atomic::AtomicBool::new(false);
    let to = receiver(move |call| {
        success_reply(
            call,
            has_incident.fetch_or(
                call.path.starts_with("/servicenow") && call.method == Method::POST,
                std::sync::atomic::Ordering::Relaxed,
            ),
        )
    })?;
    let mut looping = configured("looping", "ntfy", &to.url);
    looping["ntfy_configs"][0]["title"] = json!("{{ range 100000000 }}{{ end }}");
    let files = Files::new(to_all(
        &[&KINDS.map(|kind| configured(kind, kind, &to.url))[..], &[looping]].concat(),
    ))?;
    let node = Node::start(&files.config(json!({}))).await?;
    let alert = [json!({"alertname": "Test", "severity": "critical"})];
    for (fires, status) in [(true, "firing"), (false, "resolved")] {
        post(&node.client(), &alert, fires).await?;
        for kind in KINDS {
            wait_for_output(
                &node,
                &["incidents", "show", "1"],
                &format!("{kind} via {kind}: {status}"),
            )
            .await?;
        }
    }
    let [webhook, slack, teams, pagerduty, mut opsgenie, telegram, ntfy, servicenow] =
        KINDS.map(|kind| to.calls(&format!("/{kind}/")));
    opsgenie.retain(|call| call.method != Method::GET);
    let (subject, key) = (
        format!("[FIRING:1] {SUMMARY}"),
        pagerduty[0].body["dedup_key"].as_str().unwrap_or_default(),
    );
    for (call, pointer, expected) in [
        (&webhook[0], "/version", json!("4")),
        (&webhook[0], "/groupKey", json!(r#"{}/{alertname="Test"}:{}"#)),
        (&webhook[1], "/alerts/0/status", json!("resolved")),
        (
            &slack[0],
            "/attachments/0/title",
            json!("[FIRING:1] Tür &lt;!channel&gt; &amp; &lt;b&gt;"),
        ),
        (&slack[1], "/attachments/0/color", json!("good")),
        (&slack[1], "/channel", json!("#ops")),
        (&teams[0], "/attachments/0/content/body/0/inlines/0/text", json!(subject)),
        (&pagerduty[0], "/payload/summary", json!(subject)),
        (&pagerduty[0], "/payload/severity", json!("critical")),
        (&pagerduty[0], "/payload/custom_details/count", json!("1")),
        (&pagerduty[1], "/event_action", json!("resolve")),
        (&pagerduty[1], "/dedup_key", json!(key)),
        (&opsgenie[0], "/tags", json!(["a", "b"])),
        (&telegram[0], "/chat_id", json!(-5)),
        (&ntfy[0], "/priority", json!(5)),
        (&ntfy[1], "/sequence_id", ntfy[0].body["sequence_id"].clone()),
        (&servicenow[1], "/short_description", json!(subject)),
        (&servicenow[3], "/state", json!("6")),
        (&calls(&to, "/looping", 1).await?[0], "/title", json!(subject)),
    ] {
        assert_eq!(call.body.pointer(pointer), Some(&expected), "{}", call.body);
    }
    assert_ne!(webhook[0].headers["webhook-id"], webhook[1].headers["webhook-id"]);
    assert_eq!(opsgenie[0].headers["authorization"], "GenieKey key");
    assert_eq!(
        opsgenie[1].path,
        format!(
            "/opsgenie/v2/alerts/{}/close?identifierType=alias",
            opsgenie[0].body["alias"].as_str().unwrap_or_default()
        )
    );
    assert_eq!(
        (&*telegram[0].path, &*servicenow[3].path),
        ("/telegram/bot1:key/sendMessage", "/servicenow/api/now/table/incident/s1")
    );
    ensure!(
        telegram[0].body["text"].to_string().contains("&lt;b&gt;")
            && servicenow[0].headers["authorization"] == "Basic YTpi"
    );
    Ok(())
}

/// Receiver kind, response status, response body, expected outcome, and minimum seconds until the retry.
type Row = (&'static str, u16, &'static str, &'static str, u64);

const KIND_SPECIFIC_ROWS: [Row; 14] = [
    ("webhook", 410, "", "refused", 0),
    ("webhook", 301, "", "refused", 0),
    ("slack", 200, r#"{"ok":false,"error":"channel_not_found"}"#, "refused", 0),
    ("slack", 200, r#"{"ok":false,"error":"ratelimited"}"#, "not_sent", 1),
    ("slack", 200, "invalid_payload", "refused", 0),
    (
        "msteamsv2",
        200,
        "Webhook message delivery failed with error: Microsoft Teams endpoint returned HTTP error 429",
        "not_sent",
        1,
    ),
    (
        "pagerduty",
        200,
        r#"{"status":"invalid event","errors":["Length of 'routing_key' is incorrect"]}"#,
        "refused",
        0,
    ),
    (
        "opsgenie",
        202,
        r#"{"requestId":"r-1","data":{"success":false,"status":"Team does not exist"}}"#,
        "refused",
        0,
    ),
    ("telegram", 429, r#"{"ok":false,"parameters":{"retry_after":4}}"#, "not_sent", 4),
    ("telegram", 200, r#"{"ok":false}"#, "not_sent", 1),
    (
        "telegram",
        400,
        r#"{"ok":false,"description":"Bad Request: can't parse entities"}"#,
        "refused",
        0,
    ),
    ("ntfy", 429, r#"{"code":42901}"#, "not_sent", 5),
    ("ntfy", 429, r#"{"code":42908}"#, "not_sent", 0),
    ("servicenow", 200, "<html>Your instance is hibernating</html>", "not_sent", 1),
];

#[tokio::test]
async fn each_response_of_each_kind_has_the_right_outcome_and_backoff() -> Result<()> {
    let common = KINDS.into_iter().flat_map(|kind| {
        [
            (kind, 429, "", "not_sent", 3),
            (kind, 500, "", "not_sent", 1),
            (kind, 400, "", "refused", 0),
        ]
    });
    let rows: Vec<Row> = common.chain(KIND_SPECIFIC_ROWS).collect();
    let responses = rows.clone();
    let to = receiver(move |call| {
        match call.path.split('/').nth(1).and_then(|name| name.parse::<usize>().ok()) {
            Some(row) => Reply {
                retry_after: (responses[row].1 == 429).then_some(3),
                ..Reply::of(responses[row].1, responses[row].2)
            },
            None => Reply { delay: WAIT_TIMEOUT, ..Reply::default() },
        }
    })?;
    let closed_port = format!("http://127.0.0.1:{}", free_port()?);
    let mut all: Vec<_> = rows
        .iter()
        .enumerate()
        .map(|(index, row)| (index.to_string(), row.0, &to.url, row.3))
        .collect();
    all.extend(KINDS.into_iter().flat_map(|kind| {
        [
            (format!("silent-{kind}"), kind, &to.url, "unknown"),
            (format!("gone-{kind}"), kind, &closed_port, "not_sent"),
        ]
    }));
    let files = Files::new(to_all(
        &all.iter().map(|(name, kind, url, _)| configured(name, kind, url)).collect::<Vec<_>>(),
    ))?;
    let node = Node::start(&files.config(json!({}))).await?;
    post(&node.client(), &[json!({"alertname": "Test"})], true).await?;
    eventually("every receiver has the expected outcome", WAIT_TIMEOUT, async || {
        let found = outcomes(&node).await?;
        let missing = all
            .iter()
            .map(|(name, kind, _, outcome)| format!("{name}/{kind}[0] {outcome}"))
            .find(|line| !found.contains(line));
        ensure!(missing.is_none(), "{missing:?} is not among {found:?}");
        Ok(())
    })
    .await?;
    for (index, row) in rows.iter().enumerate().filter(|(_, row)| row.4 > 0) {
        let mut made =
            calls(&to, &format!("/{index}/"), if row.0 == "opsgenie" { 4 } else { 2 }).await?;
        made.retain(|call| !is_alias_lookup(call));
        ensure!(made[1].at - made[0].at >= Duration::from_millis(row.4 * 1_000 - 20), "{row:?}");
    }
    for (index, row) in rows.iter().enumerate().filter(|(_, row)| row.4 == 0) {
        // Opsgenie also polls the status of its request, and Telegram retries once without markup.
        assert_eq!(
            to.calls(&format!("/{index}/")).iter().filter(|call| !is_alias_lookup(call)).count(),
            if row.2.contains("requestId") || row.2.contains("entities") { 2 } else { 1 },
            "{row:?}"
        );
    }
    let timed_out = calls(&to, "/silent-webhook/", 2).await?;
    assert_eq!(
        (&timed_out[0].headers["webhook-id"], &json!(true)),
        (&timed_out[1].headers["webhook-id"], &timed_out[1].body["mayBeRepeat"])
    );
    ensure!(
        calls(&to, "/silent-slack/", 2).await?[1]
            .body
            .to_string()
            .contains("This may be a repeat.")
    );
    Ok(())
}

#[tokio::test]
async fn unusable_settings_cause_warnings_in_checks_at_startup_and_on_reload() -> Result<()> {
    let files = Files::new(json!({
        "templates": ["absent/*.tmpl"],
        "receivers": [{"name": "chat", "msteamsv2_configs": [{"webhook_url_file": "teams.url"}]}],
    }))?;
    let alerts = json!({
        "rule_files": ["absent/*.rules"],
        "heartbeat": {"url_file": files.write("beat.url", "")?},
        "alertmanagers": [{"url_file": files.write("peer.url", "no URL")?}],
    });
    let node = Node::start(&files.config(alerts)).await?;
    let expected = [
        ("routes.yml:1: templates: ", "*.tmpl matches no file"),
        ("routes.yml:1: receivers[0].msteamsv2_configs[0].webhook_url_file: ", "teams.url"),
        ("alerts.rule_files[0]: ", "*.rules matches no file"),
        ("alerts.heartbeat.url_file: ", "beat.url: the file is empty"),
        ("alerts.alertmanagers[0].url_file: ", "peer.url: expected a URL"),
    ];
    let counts = |text: &str| {
        expected.map(|(key, reason)| {
            text.lines().filter(|line| line.contains(key) && line.contains(reason)).count()
        })
    };
    for (what, file, found) in [
        ("config", node.config_file(), [1; 5]),
        ("routes", files.0.path().join("routes.yml"), [1, 1, 0, 0, 0]),
    ] {
        let output = node.cli(&["check", what, &file.to_string_lossy()])?;
        let text = String::from_utf8(output.stderr)?;
        ensure!(output.status.success() && counts(&text) == found, "{text}");
    }
    files.write("teams.url", &format!("http://127.0.0.1:{}", free_port()?))?;
    node.client().send(Method::POST, "/-/reload", &[], None).await?.success()?;
    eventually("the warnings are logged at startup and on reload", WAIT_TIMEOUT, async || {
        let log = node.log(1_000_000);
        ensure!(counts(&log) == [2, 1, 2, 2, 2], "{log}");
        Ok(())
    })
    .await
}

#[tokio::test]
async fn a_notification_link_works_at_the_external_url_set_by_a_reload() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let node =
        Node::start(&files.config(json!({"external_url": "https://old.example.org"}))).await?;
    let client = node.client();
    let status = async |method, path: &str, headers: &[(&str, &str)]| {
        Ok::<_, anyhow::Error>(client.send(method, path, headers, None).await?.status)
    };
    let (old, new) = ([("host", "old.example.org")], [("host", "new.example.org:8443")]);
    assert_eq!(status(Method::GET, "/livez", &old).await?, 200);
    assert_eq!(status(Method::GET, "/livez", &new).await?, 421);

    let origin = "http://new.example.org:8443";
    node.configure(&files.config(json!({"external_url": format!("{origin}/ops/")})))?;
    client.send(Method::POST, "/-/reload", &[], None).await?.success()?;
    assert_eq!(status(Method::GET, "/livez", &old).await?, 421);
    post(&client, &[json!({"alertname": "Test"})], true).await?;
    let link = calls(&to, "/team", 1).await?.remove(0).body["acknowledgeURL"].take();
    let path = link.as_str().and_then(|link| link.strip_prefix(origin)).unwrap_or_default();
    // Reverse proxies may or may not strip the prefix.
    for path in [path, path.trim_start_matches("/ops")] {
        assert_eq!(status(Method::GET, path, &new).await?, 200, "{path}");
    }
    // This simulates a proxy that rewrites `Host`.
    assert_eq!(status(Method::POST, path, &[("origin", "http://new.example.org")]).await?, 403);
    assert_eq!(status(Method::POST, path, &[("origin", origin)]).await?, 200);
    Ok(())
}
