//! Bellwether's own failures are reported, and are never mistaken for a recovery.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering::Relaxed},
};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Method, Node, eventually, receiver::Reply};
use serde_json::json;

use crate::support::*;

#[tokio::test]
async fn a_single_node_with_a_full_disk_pages_and_lists_that_alert() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let mut node = Node::start(&files.config(json!({}))).await?;
    ensure!(node.terminate(WAIT_TIMEOUT).await?.success());
    // No file system has this much free space.
    node.launcher().set("BELLWETHER_NODE__DISK_RESERVE", &(1_u64 << 50).to_string());
    node.launch().await?;
    let page = &calls(&to, "/team", 1).await?[0].body;
    assert_eq!(
        [
            &page["commonLabels"]["alertname"],
            &page["commonLabels"]["team"],
            &page["acknowledgeURL"]
        ],
        ["BellwetherDiskFull", "monitoring", ""]
    );
    wait_for_output(&node, &["alerts"], "the disk of the node n1 is full").await?;
    Ok(())
}

#[tokio::test]
async fn alerts_are_accepted_under_memory_pressure() -> Result<()> {
    let to = ok_receiver()?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let mut node = Node::prepare(&files.config(json!({})))?;
    node.launcher().set("BELLWETHER_NODE__MEMORY_LIMIT", &(64 << 20).to_string());
    node.launch().await?;
    let client = node.client();
    eventually("lists are rejected", WAIT_TIMEOUT, async || {
        ensure!(client.get("/api/v2/alerts").await?.status == 503);
        Ok(())
    })
    .await?;
    post(&client, &[json!({"alertname": "Test"})], true).await?;
    assert_eq!(calls(&to, "/team", 1).await?[0].body["commonLabels"]["alertname"], "Test");
    Ok(())
}

#[tokio::test]
async fn the_heartbeat_stops_while_a_notification_is_undeliverable() -> Result<()> {
    let is_fixed = Arc::new(AtomicBool::new(false));
    let seen = Arc::clone(&is_fixed);
    let to = receiver(move |call| {
        Reply::of(if call.path == "/beat" || seen.load(Relaxed) { 200 } else { 404 }, "")
    })?;
    let files = Files::new(json!({"receivers": [webhook("team", &to)]}))?;
    let heartbeat = json!({"url": format!("{}/beat", to.url), "interval": "1s"});
    let node = Node::start(&files.config(json!({"heartbeat": heartbeat}))).await?;
    calls(&to, "/beat", 1).await?;
    post(&node.client(), &[json!({"alertname": "Test"})], true).await?;
    eventually("five heartbeats are missed", WAIT_TIMEOUT, async || {
        ensure!(to.calls("/beat").pop().context("none")?.at.elapsed().as_secs() >= 5);
        Ok(())
    })
    .await?;
    is_fixed.store(true, Relaxed);
    let beats = to.calls("/beat").len();
    node.client().send(Method::POST, "/-/reload", &[], None).await?.success()?;
    calls(&to, "/beat", beats + 1).await.map(drop)
}
