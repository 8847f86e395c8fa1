//! Observations of resources are stored as time series.

use anyhow::Result;
use bellwether_tests::{eventually, history::now};
use model::WallTime;
use serde_json::json;

use crate::support::{WAIT_TIMEOUT, start, until};

#[tokio::test(flavor = "multi_thread")]
async fn each_observation_is_a_sample_that_survives_a_kill_and_series_end_with_their_resource()
-> Result<()> {
    let (mut node, api) = start(&json!({})).await?;
    let (client, first) = (node.client(), now() / 1_000 - 60);
    let host = json!({"type": "HOST", "name": "db", "labels": {"team": "shop"}, "check": {"push": {"ttl": "1h"}}});
    client.put("db", &host, "declared").await?.success()?;
    for step in 0..3 {
        let at = WallTime((first + 10 * step) * 1_000).to_string();
        let observation = json!({"outcome": "ok", "observed_at": at, "metrics": {"cpu_usage_percent": 10 * step}});
        client.observe("db", &observation).await?.success()?;
    }
    node.kill()?;
    node.launch().await?;
    until(&api, "sum_over_time(bellwether_resource_cpu_usage_percent{team='shop', resource_type='HOST'}[5m])", 30.0).await?;
    assert_eq!(
        api.query("bellwether_resource_health", now()).await?[0]["metric"]["health_status"],
        "HEALTHY"
    );
    assert_eq!(api.value("count(bellwether_resource_health)").await?, 1.0);
    let all = client.get("/api/v1/dashboard/metrics/db").await?.success()?.json();
    let points = json!([[first, 0.0], [first + 10, 10.0], [first + 20, 20.0]]);
    assert_eq!(all, json!({"resource_id": "db", "series": {"cpu_usage_percent": points}}));
    let path =
        format!("/api/v1/infrastructure/nodes/db/metrics?from={first}&to={}&step=15s", first + 30);
    let stepped = client.get(&path).await?.success()?.json();
    assert_eq!(
        stepped["series"]["cpu_usage_percent"],
        json!([[first, 0.0], [first + 15, 10.0], [first + 30, 20.0]])
    );
    assert_eq!(stepped["cpu_usage_percent"], 20.0);
    let chart = String::from_utf8(
        node.cli(&["query", "bellwether_resource_cpu_usage_percent", "--range", "2m"])?.stdout,
    )?;
    assert!(chart.contains("resource_id=\"db\"") && chart.contains("20 ┤"), "{chart}");
    let invalid = node.cli(&["query", "sum("])?;
    assert!(
        !invalid.status.success() && String::from_utf8(invalid.stderr)?.contains("parse error")
    );
    client.delete("db", "removed").await?.success()?;
    let gone = async || api.value("absent({resource_id='db'})").await;
    eventually("its series have ended", WAIT_TIMEOUT, gone).await.map(drop)
}
