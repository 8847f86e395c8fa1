//! Rules and lines from log stores, with mocks. No test runs a real Loki.

mod servers;

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Client, Config, Method, Node, eventually,
    receiver::{Call, Receiver, Reply},
};
use parking_lot::Mutex;
use reqwest::Url;
use serde_json::{Value, json};

use crate::support::*;

const STORE_ALERT: &str = "BellwetherLogStoreFailing";
const LOGQL: &str = r#"sum by (app) (count_over_time({env="prod"} |= "error" [5m])) > 1"#;

/// A node with authentication, which pages `/ops` once for each alert name.
struct Site {
    node: Node,
    admin: Client,
    admin_token: String,
    /// An operator for `team=shop`.
    shop: Client,
    pages: Receiver,
}

impl Site {
    async fn start(stores: &Value, groups: &Value) -> Result<Self> {
        let pages = ok_receiver()?;
        let route = json!({"receiver": "ops", "group_by": ["alertname"], "group_wait": "0s", "group_interval": "1s"});
        let alerts = json!({"receivers": [webhook("ops", &pages)], "route": route,
            "evaluation_interval": "1s", "rule_groups": groups});
        let yaml = format!("auth: {{}}\nalerts: {alerts}\nhistory: {{log_stores: {stores}}}");
        let node = Node::start(&Config::new().shards(1).extra(&yaml)).await?;
        let admin_token = node.token(&["admin", "--role", "admin"])?;
        let admin = node.client().with_token(&admin_token)?;
        let shop = node.client().with_token(&node.token(&[
            "shop",
            "--role",
            "operator",
            "-l",
            "team=shop",
        ])?)?;
        Ok(Self { node, admin, admin_token, shop, pages })
    }

    /// Saves a rule as the team, and returns the alert of its page. It opens incident 1.
    async fn page_for(&self, kind: &str, expr: &str) -> Result<Value> {
        let rule =
            json!({"alert": "Errors", "expr": expr, "annotations": {"summary": "{{ $value }}"}});
        let group = json!({"type": kind, "rules": [rule]});
        send_json(&self.shop, Method::PUT, "/api/v1/rule-groups/errors", &group)
            .await?
            .success()?;
        Ok(calls(&self.pages, "/ops", 1).await?[0].body["alerts"][0].clone())
    }

    /// Runs `bellwether` as the admin.
    fn cli(&self, arguments: &[&str]) -> Result<std::process::Output> {
        let file = tempfile::NamedTempFile::new()?;
        std::fs::write(&file, &self.admin_token)?;
        let path = file.path().to_str().context("the path is not UTF-8")?;
        self.node.cli(&[arguments, &["--token-file", path]].concat())
    }
}

async fn read(client: &Client, path: &str) -> Result<Value> {
    Ok(client.get(&format!("/api/v1/{path}")).await?.success()?.json())
}

/// Waits until the pending and firing alerts have exactly these names, in alphabetical order.
async fn until_alerts(client: &Client, expected: &[&str]) -> Result<()> {
    eventually(&format!("the alerts are {expected:?}"), WAIT_TIMEOUT, async || {
        let found = read(client, "alerts").await?;
        let all = found["data"]["alerts"].as_array().context("no alerts")?;
        let mut names: Vec<_> =
            all.iter().filter_map(|one| one["labels"]["alertname"].as_str()).collect();
        names.sort_unstable();
        ensure!(names == expected, "{found}");
        Ok(())
    })
    .await
}

fn response(kind: &str, result: &Value) -> Reply {
    Reply::of(
        200,
        &json!({"status": "success", "data": {"resultType": kind, "result": result}}).to_string(),
    )
}

fn seven_errors() -> Reply {
    response("vector", &json!([{"metric": {"app": "cart", "token": "a b"}, "value": [1, "7"]}]))
}

fn query_of(call: &Call) -> Result<String> {
    let url = Url::parse(&format!("form:?{}", String::from_utf8_lossy(&call.bytes)))?;
    let (_, query) = url.query_pairs().find(|(name, _)| name == "query").context("no query")?;
    Ok(query.into_owned())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_team_alerts_on_its_own_lines_and_reads_them_redacted() -> Result<()> {
    let loki = receiver(|call| {
        let lines =
            json!([["2000000", "\u{1b}[31merror password=hunter2 order 42"], ["1000000", "older"]]);
        let streams =
            response("streams", &json!([{"stream": {"token": "hunter2"}, "values": lines}]));
        if call.path.ends_with("_range") { streams } else { seven_errors() }
    })?;
    let stores = json!([
        {"name": "loki", "type": "loki", "url": loki.url, "redact": "order [0-9]+", "lines": [r#"{app="${name}"}"#]},
        {"name": "bank", "type": "loki", "url": loki.url, "scope": "team=bank", "lines": [r#"{a="b"}"#]}]);
    let site = Site::start(&stores, &json!([])).await?;
    let foreign =
        json!({"type": "loki", "log_store": "bank", "rules": [{"alert": "A", "expr": LOGQL}]});
    let rejected = send_json(&site.shop, Method::PUT, "/api/v1/rule-groups/a", &foreign).await?;
    ensure!(rejected.status == 400 && rejected.text.contains("no store `bank`"), "{rejected:?}");

    let alert = site.page_for("loki", LOGQL).await?;
    assert_eq!(
        alert["labels"],
        json!({"alertname": "Errors", "app": "cart", "team": "shop", "token": "***"})
    );
    assert_eq!(query_of(&loki.calls("/")[0])?, LOGQL.replace('{', r#"{team=~"shop","#));

    let printed = stdout_of(site.cli(&["incident", "logs", "Errors"])?)?;
    ensure!(printed.ends_with("  error password=*** ***  token=***\n"), "{printed}");
    let web = json!({"type": "SERVICE", "name": "web", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1h"}}});
    site.shop.put_until_acknowledged("service:web", &web, "web", WAIT_TIMEOUT).await?;
    let logs = read(&site.shop, "infrastructure/resources/service:web/logs?limit=1").await?;
    assert_eq!(logs["results"][0]["has_more"], true);
    let searches: Result<Vec<_>> =
        loki.calls("/loki/api/v1/query_range").iter().map(query_of).collect();
    let of_incident = r#"{team=~"shop",env="prod"} |= "error" | app="cart""#;
    assert_eq!(searches?, [of_incident, r#"{team=~"shop",app="web"}"#]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_log_store_resolves_nothing_and_a_hanging_one_delays_nothing() -> Result<()> {
    let reply = Arc::new(Mutex::new(seven_errors()));
    let current = Arc::clone(&reply);
    let store = receiver(move |_| current.lock().clone())?;
    let hanging = receiver(|_| Reply { delay: Duration::from_secs(3_600), ..seven_errors() })?;
    let stores = json!([{"name": "main", "type": "vlogs", "url": store.url, "bearer_token": "hunter2-key"},
        {"name": "slow", "type": "loki", "url": hanging.url, "timeout": "2m"}]);
    let mut groups = vec![
        json!({"name": "a", "type": "vlogs", "rules": [{"alert": "Errors", "expr": "* | count()"}]}),
        json!({"name": "b", "type": "vlogs", "eval_delay": "0s", "rules": [{"record": "errors", "expr": "* | count()"}]}),
        json!({"name": "c", "rules": [{"alert": "Recorded", "expr": "last_over_time(errors[4s])"}]}),
    ];
    // More than a store has slots.
    groups.extend(
        (0..20).map(
            |n| json!({"name": n, "type": "loki", "rules": [{"alert": "Slow", "expr": LOGQL}]}),
        ),
    );
    let site = Site::start(&stores, &groups.into()).await?;
    calls(&site.pages, "/ops", 2).await?;

    *reply.lock() = Reply::of(503, "no backend for hunter2-key");
    eventually("the recorded series has ended", WAIT_TIMEOUT, async || {
        let found = read(&site.admin, "query?query=last_over_time(errors[6s])").await?;
        ensure!(found["data"]["result"] == json!([]), "{found}");
        Ok(())
    })
    .await?;
    until_alerts(&site.admin, &[STORE_ALERT, "Errors", "Recorded"]).await?;
    let output = site.cli(&["incident", "logs", "Errors"])?;
    ensure!(!output.status.success(), "{output:?}");
    ensure!(
        String::from_utf8_lossy(&output.stderr).contains("HTTP 503: no backend for ***"),
        "{output:?}"
    );

    *reply.lock() = response("vector", &json!([]));
    until_alerts(&site.admin, &[]).await
}
