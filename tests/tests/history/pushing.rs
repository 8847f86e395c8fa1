//! Writes that go through the leader: OTLP deltas and pushed groups.

use anyhow::{Result, ensure};
use bellwether_tests::{Cluster, Node, cluster::leader_of_meta, eventually, history::now};
use reqwest::Method;
use serde_json::json;

use crate::support::{WAIT_TIMEOUT, api, config, until};

/// Sends a request until it gets this status, as a client does during a failover.
async fn send(node: &Node, (method, path): (Method, &str), body: &str, status: u16) -> Result<()> {
    let client = reqwest::Client::builder().no_proxy().build()?;
    let kind = if body.starts_with('{') { "application/json" } else { "text/plain" };
    eventually(path, WAIT_TIMEOUT, async || {
        let request = client.request(method.clone(), format!("http://{}{path}", node.address()));
        let response = request.header("content-type", kind).body(body.to_owned()).send().await?;
        ensure!(response.status().as_u16() == status, "{}", response.text().await?);
        Ok(())
    })
    .await
}

async fn send_delta(node: &Node, time: i64, value: f64) -> Result<()> {
    let point = json!({"timeUnixNano": format!("{time}000000"), "asDouble": value});
    let sum = json!({"aggregationTemporality": 1, "isMonotonic": true, "dataPoints": [point]});
    let body = json!({"resourceMetrics": [{"scopeMetrics": [{"metrics": [{"name": "orders", "sum": sum}]}]}]});
    send(node, (Method::POST, "/api/v1/otlp/v1/metrics"), &body.to_string(), 200).await
}

#[tokio::test(flavor = "multi_thread")]
async fn deltas_and_pushed_groups_reach_any_node_and_survive_a_failover() -> Result<()> {
    let mut cluster = Cluster::start(3, &config(&json!({}))).await?;
    let (group, start) = ("/metrics/job/backup/dir@base64/L3Zhcg", now() - 60_000);
    let deltas = [(start, 1.0), (start + 20_000, 2.0), (start + 10_000, 4.0)];
    for (node, (time, value)) in cluster.nodes.iter().zip(deltas) {
        send_delta(node, time, value).await?;
    }
    send(&cluster.nodes[0], (Method::PUT, group), "files 3\nbytes 5\n", 200).await?;
    send(&cluster.nodes[1], (Method::POST, &format!("/{group}")), "files 4\n", 200).await?;
    send(&cluster.nodes[2], (Method::PUT, group), "files 9\nbytes many\n", 400).await?;

    let leader = leader_of_meta(&cluster.nodes[0].client()).await?;
    cluster.nodes[leader].kill()?;
    let (node, killed) = (&cluster.nodes[(leader + 1) % 3], now() / 1_000 + 1);
    for (time, value) in deltas.into_iter().chain([(start + 30_000, 8.0)]) {
        send_delta(node, time, value).await?;
    }
    let api = api(node);
    assert_eq!(api.value("orders_total").await?, 15.0);
    until(&api, &format!("timestamp(files) > bool {killed}"), 1.0).await?;
    until(&api, "files{job='backup', dir='/var'} + bytes", 9.0).await?;
    until(&api, &format!("push_time_seconds < bool {killed}"), 1.0).await?;
    until(&api, "push_failure_time_seconds > bool 0", 1.0).await?;
    send(node, (Method::DELETE, group), "", 202).await?;
    until(&api, "count({job='backup'}) or vector(0)", 0.0).await
}
