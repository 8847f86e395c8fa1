//! Queries and rules over a history that is partly in an external store.

mod store;

use std::ops::Range;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Cluster, Config, Node, eventually,
    history::{Api, now, same, seconds},
};
use rustix::process::Signal;
use serde_json::{Value, json};
use series::{Datum, Labels, NAME};
use wire::remote_write::Message;

use crate::support::{HOUR, WAIT_TIMEOUT, api, body, config, start, until};
use store::{Fault, Store};

const MINUTE: i64 = 60_000;
const WEEK_MINUTES: i64 = 7 * 24 * 60;

/// Returns a sample of the counter `orders` for each of these minutes after `base`.
fn orders(labels: &[(&str, &str)], base: i64, minutes: Range<i64>) -> Vec<u8> {
    let labels = Labels::of(labels.iter().copied()).with(NAME, "orders");
    let mut message = Message::default();
    for minute in minutes {
        message.push(
            labels.view(),
            base + minute * MINUTE,
            &Datum::Float((20_000 + minute).pow(2) as f64),
        );
    }
    message.body()
}

fn with_rules(history: &Value, rules: &Value) -> Config {
    let groups = json!([{"name": "shop", "interval": "1s", "rules": rules}]);
    config(history)
        .extra(&format!("history: {history}\nalerts: {}", json!({"rule_groups": groups})))
}

async fn switch(node: &Node, config: &Config, store: &Store) -> Result<()> {
    node.configure(config)?;
    node.signal(Signal::HUP)?;
    until(&store.api, "count(bellwether:watermark)", 2.0).await
}

/// Waits until a field of a rule's status contains a text, and returns the status.
async fn wait_for_rule(api: &Api, name: &str, field: &str, text: &str) -> Result<Value> {
    eventually(&format!("{field} of {name} has {text}"), WAIT_TIMEOUT, async || {
        let response = api.get("rules", &[]).await?.json();
        let rules = response["data"]["groups"][0]["rules"].as_array().context("no rules")?;
        let rule = rules.iter().find(|rule| rule["name"] == name).context("no such rule")?;
        ensure!(rule[field].to_string().contains(text), "{rule}");
        Ok(rule.clone())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn results_across_the_switch_equal_those_of_a_node_that_has_everything() -> Result<()> {
    let store = Store::start().await?;
    let (_reference, reference) = start(&json!({"late": "9d"})).await?;
    let (node, api) = start(&json!({})).await?;
    let base = now();
    // The series has labels of its own with the names of the external and the added one.
    let own = |minutes| orders(&[("site", "shop"), ("tenant_id", "7")], base, minutes);
    let old = -WEEK_MINUTES - 300..-120;
    reference.write(&own(old.start..10)).await?;
    store
        .api
        .write(&orders(
            &[("site", "eu"), ("exported_site", "shop"), ("exported_tenant_id", "7")],
            base,
            old,
        ))
        .await?;
    store.api.write(&orders(&[("site", "us")], base, -300..10)).await?;
    api.write(&own(-120..0)).await?;
    switch(&node, &config(&json!({"external": store.section()})), &store).await?;
    api.write(&own(0..10)).await?;

    let [start, end] = [base - 4 * HOUR, base + 9 * MINUTE].map(seconds);
    let range = [("start", &*start), ("end", &end), ("step", "60"), ("time", &end)];
    for expr in [
        "orders{site='shop',tenant_id='7'}",
        "rate(orders[1h])",
        "orders - orders offset 1w",
        "orders / sum by (site, tenant_id) (orders)",
        "orders - orders @ start()",
        "max_over_time(irate(orders[3m])[30m:1m])",
        "absent(orders{site='us'})",
    ] {
        let form = [&range[..], &[("query", expr)]].concat();
        for route in ["query", "query_range"] {
            let ours = api.post_form(route, &form).await?.success()?.json();
            let expected = reference.post_form(route, &form).await?.success()?.json();
            same(&ours["data"]["result"], &expected["data"]["result"], 0.0).context(expr)?;
        }
    }
    let selector = [("match[]", "orders"), ("start", &end)];
    for route in ["series", "labels", "label/site/values", "label/tenant_id/values"] {
        assert_eq!(
            api.get(route, &selector).await?.json(),
            reference.get(route, &selector).await?.json(),
            "{route}"
        );
    }
    assert_eq!(
        api.get("status/tsdb", &selector).await?.json()["data"]["headStats"]["numSeries"],
        1
    );
    let page = node.client().get("/federate?match[]=orders").await?.text;
    assert!(page.contains("tenant_id=\"7\"} 400"), "{page}");

    *store.fault.lock() = Some(Fault::Partial);
    assert_eq!(api.post_form("query", &[("query", "orders")]).await?.status, 503);
    let earlier = api
        .post_form("query", &[("query", "orders"), ("time", &seconds(base - HOUR))])
        .await?
        .json();
    assert!(
        earlier["data"]["result"][0].is_object() && earlier["warnings"][0].is_string(),
        "{earlier}"
    );

    *store.fault.lock() = None;
    for (metric, status) in [("orders", 409), ("other", 204)] {
        assert_eq!(
            api.post_form("admin/tsdb/delete_series", &[("match[]", metric)]).await?.status,
            status
        );
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_alert_outlasts_the_switch_and_every_fault_while_local_rules_continue() -> Result<()> {
    let store = Store::start().await?;
    let rules = json!([
        {"alert": "Long", "expr": "queue > 5"},
        {"alert": "Gone", "expr": "absent(late) and on () bellwether_armed"},
        {"alert": "Local", "expr": "bellwether_armed > 1"},
    ]);
    let mut node = Node::start(&with_rules(&json!({}), &rules)).await?;
    let api = api(&node);
    let set = async |metric, value| api.write(&body(metric, &[("a", now(), value)])).await;
    set("queue", 6.0).await?;
    let before = wait_for_rule(&api, "Long", "state", "firing").await?;
    let mut section = store.section();
    section["max_delay"] = "5s".into();
    switch(&node, &with_rules(&json!({"external": section}), &rules), &store).await?;
    set("late", 1.0).await?;
    set("bellwether_armed", 1.0).await?;
    set("queue", 7.0).await?;
    wait_for_rule(&api, "Long", "alerts", r#""value":"7""#).await?;

    for (fault, cause) in [(Fault::Empty, "no recent samples"), (Fault::Partial, "partial")] {
        *store.fault.lock() = Some(fault);
        wait_for_rule(&api, "Gone", "lastError", cause).await?;
        assert_eq!(api.post_form("query", &[("query", "absent(late)")]).await?.status, 503);
    }

    // More queries wait for the store than the node has slots.
    *store.fault.lock() = Some(Fault::Hanging);
    let waiting = futures_util::future::join_all((0..20).map(|_| api.value("queue")));
    let local = async {
        set("bellwether_armed", 2.0).await?;
        wait_for_rule(&api, "Local", "state", "firing").await
    };
    tokio::select! {
        fired = local => drop(fired?),
        _ = waiting => anyhow::bail!("the local rule has waited for the store"),
    }

    *store.fault.lock() = Some(Fault::Empty);
    node.kill()?;
    node.launch().await?;
    set("bellwether_armed", 3.0).await?;
    wait_for_rule(&api, "Local", "alerts", r#""value":"3""#).await?;
    *store.fault.lock() = None;
    set("queue", 8.0).await?;
    let after = wait_for_rule(&api, "Long", "alerts", r#""value":"8""#).await?;
    assert!(after["alerts"][1].is_null(), "{after}");
    for field in ["labels", "activeAt"] {
        assert_eq!(after["alerts"][0][field], before["alerts"][0][field]);
    }
    assert_eq!(api.query("ALERTS{alertname='Gone'}[10m]", now()).await?, json!([]));
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn with_read_url_a_rule_reads_beyond_the_local_retention() -> Result<()> {
    let store = Store::start().await?;
    let section = store.section();
    let receiver = json!({"url": section["write"]["url"], "external_labels": section["labels"]});
    let history =
        json!({"retention": "1d", "read_url": section["read"], "remote_write": [receiver]});
    let rules = json!([{"alert": "Growth", "expr": "orders > orders offset 1w"}]);
    let node = Node::start(&with_rules(&history, &rules)).await?;
    let api = api(&node);
    for site in ["eu", "us"] {
        let labels = [("site", site), ("tenant_id", "default-tenant")];
        store.api.write(&orders(&labels, now(), -WEEK_MINUTES - 5..-WEEK_MINUTES + 5)).await?;
    }
    api.write(&orders(&[], now(), -1..1)).await?;
    let rule = wait_for_rule(&api, "Growth", "state", "firing").await?;
    assert_eq!(rule["alerts"][0]["labels"], json!({"alertname": "Growth"}));
    // The API shows the series of all writers.
    until(&api, "count(orders offset 1w)", 2.0).await
}

#[tokio::test(flavor = "multi_thread")]
async fn with_read_url_a_local_deletion_succeeds_whatever_the_store_has() -> Result<()> {
    let store = Store::start().await?;
    let (node, api) = start(&json!({"read_url": store.section()["read"]})).await?;
    for target in [&api, &store.api] {
        target.write(&body("queue", &[("a", now(), 1.0)])).await?;
    }
    let is_on_node = async || {
        let page = node.client().get("/federate?match[]=queue").await?.success()?;
        anyhow::Ok(page.text.contains("queue"))
    };
    let delete = async |local_only| {
        let form = [("match[]", "queue"), ("local_only", local_only)];
        anyhow::Ok(api.post_form("admin/tsdb/delete_series", &form).await?.status)
    };
    assert_eq!(delete("maybe").await?, 400);
    assert!(is_on_node().await?);
    assert_eq!(delete("true").await?, 204);
    assert!(!is_on_node().await?);
    assert_eq!(delete("false").await?, 409);

    *store.fault.lock() = Some(Fault::Partial);
    assert_eq!(delete("true").await?, 204);
    assert_eq!(delete("false").await?, 503);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn with_read_url_a_failing_store_leaves_partial_results_and_local_metrics() -> Result<()> {
    let store = Store::start().await?;
    let (_node, api) = start(&json!({"read_url": store.section()["read"]})).await?;
    *store.fault.lock() = Some(Fault::PartialIfAccepted);
    assert_eq!(api.post_form("query", &[("query", "queue")]).await?.status, 503);

    let form = [("query", "queue"), ("partial_response", "true")];
    let result = api.post_form("query", &form).await?.success()?.json();
    assert!(result["warnings"][0].is_string(), "{result}");

    // The node has the local metrics, so it returns them instead of an error.
    api.write(&body("up", &[("a", now(), 1.0)])).await?;
    let result = api.post_form("query", &[("query", "up{id='a'}")]).await?.success()?.json();
    assert_eq!(result["data"]["result"][0]["value"][1], "1", "{result}");
    assert!(result["warnings"][0].is_string(), "{result}");
    let series = api.post_form("series", &[("match[]", "up{id='a'}")]).await?.success()?.json();
    assert_eq!(series["data"][0]["id"], "a", "{series}");
    assert_eq!(api.post_form("query", &[("query", "up + queue")]).await?.status, 503);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_series_holds_only_its_own_alert_and_every_node_says_so() -> Result<()> {
    let store = Store::start().await?;
    let (page, served) = tokio::sync::watch::channel("heat{id=\"a\"} 9\nheat{id=\"b\"} 9\n");
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await?;
    let targets = json!([{"targets": [listener.local_addr()?]}]);
    let exporter = axum::Router::new().fallback(move || std::future::ready(*served.borrow()));
    tokio::spawn(async move { axum::serve(listener, exporter).await });
    let job = json!({"job_name": "ovens", "scrape_interval": "1s", "static_configs": targets});
    let history = json!({"external": store.section(), "scrape_configs": [job]});
    let rules = json!([{"alert": "Hot", "expr": "max_over_time(heat[10s]) > 5"}]);
    let cluster = Cluster::start(3, &with_rules(&history, &rules)).await?;
    let api = api(&cluster.nodes[0]);
    until(&store.api, "count(heat)", 2.0).await?;
    until(&api, "count(ALERTS)", 2.0).await?;

    *store.rejected_id.lock() = Some("a");
    page.send("heat{id=\"a\"} 9\nheat{id=\"b\"} 1\n")?;
    until(&api, "count(ALERTS)", 1.0).await?;
    wait_for_rule(&api, "Hot", "lastError", "the store rejects").await?;
    until(&api, "count(ALERTS{id='a'})", 1.0).await?;
    for node in &cluster.nodes {
        eventually("the node shows the rejection", WAIT_TIMEOUT, async || {
            let status = String::from_utf8(node.cli(&["status"])?.stdout)?;
            ensure!(status.contains("limit exceeded") || status.contains("rejects"), "{status}");
            Ok(())
        })
        .await?;
    }
    Ok(())
}
