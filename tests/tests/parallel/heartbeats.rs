//! Missed runs of jobs in a cluster: any node accepts a ping, and a new leader continues to watch the deadlines.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Client, Cluster, Config, eventually};
use serde_json::json;

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

async fn becomes(client: &Client, id: &str, status: &str, reason: &str) -> Result<()> {
    eventually("the job's health changes", WAIT_TIMEOUT, async || {
        let row = client.resource(id).await?;
        ensure!(
            row["health_status"] == status && row["reason"].to_string().contains(reason),
            "{row}"
        );
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missed_run_is_critical_only_if_declared_so_and_also_after_a_failover() -> Result<()> {
    let mut cluster = Cluster::start(3, &Config::new().shards(1)).await?;
    let leader = cluster.busiest_leader().await?;
    let (first, other) = (cluster.nodes[leader].client(), cluster.nodes[(leader + 1) % 3].client());
    for (id, push) in
        [("plain", json!({"ttl": "1s"})), ("strict", json!({"ttl": "1s", "on_missed": "critical"}))]
    {
        let body = json!({"type": "SERVICE", "name": id, "check": {"push": push}});
        first.put_until_acknowledged(id, &body, id, WAIT_TIMEOUT).await?;
    }
    becomes(&other, "plain", "UNKNOWN", "no report for 1s").await?;
    becomes(&other, "strict", "CRITICAL", "has never reported").await?;
    let url = first.resource("strict").await?["ping_url"].clone();
    let (_, key) = url.as_str().and_then(|url| url.rsplit_once('/')).context("no ping URL")?;

    cluster.nodes[leader].kill()?;
    let path = format!("/ping/{key}");
    eventually("the ping is accepted", WAIT_TIMEOUT, async || other.get(&path).await?.success())
        .await?;
    becomes(&other, "strict", "CRITICAL", "the last report was ok").await
}

#[tokio::test(flavor = "multi_thread")]
async fn pings_without_a_quorum_are_replayed_in_order_after_a_restart() -> Result<()> {
    let mut cluster = Cluster::start(3, &Config::new().shards(1)).await?;
    let client = cluster.nodes[0].client();
    let check = json!({"push": {"ttl": "1h"}});
    let body =
        json!({"type": "SERVICE", "name": "job", "failures": 1, "successes": 1, "check": check});
    client.put_until_acknowledged("job", &body, "job", WAIT_TIMEOUT).await?;
    let url = client.get("/api/v1/infrastructure/resources/job/ping").await?.success()?.json();
    let (_, key) =
        url["ping_url"].as_str().and_then(|url| url.rsplit_once('/')).context("no ping URL")?;

    cluster.nodes[1].kill()?;
    cluster.nodes[2].kill()?;
    for signal in ["1", "0?msg=second+run"] {
        client.get(&format!("/ping/{key}/{signal}")).await?.success()?;
    }
    cluster.nodes[0].kill()?;
    for node in &mut cluster.nodes {
        node.start_process()?;
    }
    becomes(&client, "job", "HEALTHY", "second run").await?;
    let events = json!(client.events("job", 0).await?).to_string();
    ensure!(events.contains("exited with code 1"), "{events}");
    Ok(())
}
