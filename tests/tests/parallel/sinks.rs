//! Every node reports the cluster-wide sink status, including other nodes' progress and unreachable nodes.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Cluster, Config, eventually};
use serde_json::{Value, json};

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);
const RESOURCES: usize = 40;

async fn sink(client: &Client) -> Result<Value> {
    let sinks = client.get("/api/v1/sinks").await?.success()?.json();
    let [sink] = sinks.as_array().map_or(&[][..], Vec::as_slice) else {
        anyhow::bail!("expected exactly one sink: {sinks}")
    };
    Ok(sink.clone())
}

/// The sink's state on each node.
fn states(sink: &Value) -> Vec<(&str, Option<&str>)> {
    let nodes = sink["nodes"].as_array().into_iter().flatten();
    nodes.map(|on| (on["node"].as_str().unwrap_or_default(), on["state"].as_str())).collect()
}

/// Returns the events produced and acknowledged across all shards, and the number of shards listed.
fn progress(sink: &Value) -> (u64, u64, usize) {
    let shards = sink["shards"].as_array().map_or(&[][..], Vec::as_slice);
    let sum = |key: &str| shards.iter().filter_map(|shard| shard[key].as_u64()).sum::<u64>();
    (sum("head_offset"), sum("cursor_offset"), shards.len())
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_reports_cluster_wide_sink_progress_and_unreachable_nodes() -> Result<()> {
    let mut cluster = Cluster::start(4, &Config::new().timing("1s", "500ms")).await?;
    for n in 0..RESOURCES {
        let id = format!("push:{n}");
        let body = json!({"type": "SERVICE", "name": id, "check": {"push": {"ttl": "1h"}}});
        cluster.nodes[n % 4].client().put_until_acknowledged(&id, &body, &id, WAIT_TIMEOUT).await?;
    }
    let all = [("n1", Some("ok")), ("n2", Some("ok")), ("n3", Some("ok")), ("n4", Some("ok"))];
    for client in cluster.clients() {
        eventually("the node reports the progress of all shards", WAIT_TIMEOUT, async || {
            let sink = sink(&client).await?;
            let (head, cursor, shards) = progress(&sink);
            ensure!(head >= RESOURCES as u64 && cursor == head && shards == 16, "{sink}");
            ensure!(sink["state"] == "ok" && sink["lag_events"] == 0, "{sink}");
            ensure!(states(&sink) == all, "{sink}");
            ensure!(sink["events_per_second"].as_f64() > Some(0.0), "{sink}");
            Ok(())
        })
        .await?;
    }
    cluster.nodes[3].kill()?;
    let client = cluster.nodes[0].client();
    eventually("the killed node is reported as unreachable", WAIT_TIMEOUT, async || {
        let sink = sink(&client).await?;
        ensure!(states(&sink)[3] == ("n4", None), "{sink}");
        ensure!(sink["nodes"][3]["last_error"].is_string() && sink["state"] == "ok", "{sink}");
        Ok(())
    })
    .await?;
    let output = cluster.nodes[0].cli(&["sinks"])?;
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    ensure!(
        output.status.success() && stderr.contains("n4 did not report the state of its sinks"),
        "{stderr}"
    );
    Ok(())
}
