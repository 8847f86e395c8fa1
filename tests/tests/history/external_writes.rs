//! Writes to `history.external`, with another node as the store.

use std::fs;

use anyhow::{Context, Result, ensure};
use axum::{
    Router,
    http::StatusCode,
    response::Html,
    routing::{get, post},
};
use bellwether_tests::{Cluster, Node, eventually, history::now};
use rustix::process::Signal;
use serde_json::{Value, json};
use tokio::net::TcpListener;

use crate::support::{WAIT_TIMEOUT, api, body, config, start, until};

/// Returns a section with one target, whose three series exceed the local limit.
async fn history(store: &Node) -> Result<Value> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let targets = json!([{"targets": [listener.local_addr()?]}]);
    let page = async || "visits{page=\"a\"} 1\nvisits{page=\"b\"} 1\nvisits{page=\"c\"} 1\n";
    tokio::spawn(
        async move { axum::serve(listener, Router::new().route("/metrics", get(page))).await },
    );
    let url = api(store).url;
    Ok(json!({
        "limits": {"labels": {"page": 1}},
        "scrape_configs": [{"job_name": "app", "scrape_interval": "1s", "static_configs": targets}],
        "external": {
            "write": {"url": format!("{url}/api/v1/write")},
            "read": {"url": url},
            "labels": {"site": "eu"},
            "max_delay": "5s",
        },
    }))
}

async fn wait_for_problem(node: &Node, words: &str) -> Result<()> {
    eventually(words, WAIT_TIMEOUT, async || {
        let situation = node.client().get("/api/v1/dashboard/situation").await?.json();
        let problems = situation["history_problems"].to_string();
        ensure!(problems.contains(words), "{problems}");
        Ok(())
    })
    .await
}

async fn wait_until_complete(node: &Node) -> Result<()> {
    let wanted = now();
    eventually("the store is confirmed to be complete", WAIT_TIMEOUT, async || {
        let elapsed = (now() - wanted) as f64 / 1_000.0;
        let delay = node.client().metric("bellwether_history_external_delay_seconds").await?;
        ensure!(delay > 0.0 && delay < elapsed, "{delay} s behind");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn samples_outlast_a_crash_of_the_store_and_of_the_node() -> Result<()> {
    let (mut store, stored) = start(&json!({})).await?;
    let (mut node, api) = start(&history(&store).await?).await?;
    until(&stored, "count(visits{site='eu'})", 3.0).await?;
    let pushed = body("orders", &[("a", now(), 7.0)]);
    api.write(&pushed).await?;
    assert_eq!(stored.value("orders{site='eu'}").await?, 7.0);

    // The store loses what it has acknowledged.
    store.kill()?;
    assert_eq!(api.send_samples(pushed).await?.status, 503);
    fs::remove_dir_all(store.data_dir())?;
    store.launch().await?;
    until(&stored, "orders", 7.0).await?;

    store.kill()?;
    let outage = now();
    wait_for_problem(&node, "writes fail").await?;
    let crash = eventually("two scrapes are queued", WAIT_TIMEOUT, async || {
        // The response may have a warning about the store, which `Api::value` rejects.
        let response = api.get("query", &[("query", "round(timestamp(up) * 1000)")]).await?.json();
        let text = response["data"]["result"][0]["value"][1].as_str().context("no sample")?;
        let last = text.parse::<f64>()? as i64;
        ensure!(last > outage + 2_000, "the last scrape was at {last}");
        anyhow::Ok(last)
    })
    .await?;
    node.kill()?;
    store.launch().await?;
    node.launch().await?;
    wait_until_complete(&node).await?;
    let count = |series| format!("sum(count_over_time({series}[{}ms]))", crash - outage);
    let expected = api.query(&count("up"), crash).await?;
    assert!(expected[0].is_object());
    for series in ["up", "visits{page='c'}"] {
        assert_eq!(stored.query(&count(series), crash).await?, expected, "{series}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_gateway_neither_accepts_nor_rejects_samples_for_the_store() -> Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let routes = Router::new()
        .route("/sign-in", post(async || Html("<form></form>")))
        .route("/tls", post(async || (StatusCode::BAD_REQUEST, "this port expects HTTPS")));
    tokio::spawn(async { axum::serve(listener, routes).await });
    for path in ["sign-in", "tls"] {
        let url = json!({"url": format!("http://{address}/{path}")});
        let node = Node::start(&config(&json!({"external": {"write": url, "read": url}}))).await?;
        wait_for_problem(&node, "writes fail").await?;
        let response = api(&node).send_samples(body("orders", &[("a", now(), 7.0)])).await?;
        assert_eq!(response.status, 503, "{path}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn reading_another_store_is_a_problem_but_a_dead_node_is_not() -> Result<()> {
    let (store, _) = start(&json!({})).await?;
    let (_other, other) = start(&json!({})).await?;
    let right = history(&store).await?;
    let mut wrong = right.clone();
    wrong["external"]["read"]["url"] = other.url.into();
    let mut cluster = Cluster::start(3, &config(&wrong)).await?;
    wait_for_problem(&cluster.nodes[0], "same store and tenant").await?;

    cluster.nodes[2].kill()?;
    cluster.configure(&config(&right))?;
    cluster.nodes[..2].iter().try_for_each(|node| node.signal(Signal::HUP))?;
    wait_until_complete(&cluster.nodes[0]).await
}
