//! Long-term forecasts, growth scenarios, and the size of a host.

use anyhow::Result;
use bellwether_tests::{
    Config, Node,
    history::write_past,
    operations::{expect, expect_after_approval, until_recommended},
};
use serde_json::{Value, json};

use crate::support::{cli, declare, find};

const GIB: f64 = 1_073_741_824.0;

#[tokio::test(flavor = "multi_thread")]
async fn monthly_steps_are_growth_of_a_resource_and_of_a_query_and_a_scenario_scales_it()
-> Result<()> {
    let settings = "history: {retention: 1y, late: 200d}\n\
        analysis: {interval: 2s, cpu_percent: 100, series: [{name: seats, expr: seats, limit: 100}]}";
    let node = Node::start(&Config::new().shards(1).extra(settings)).await?;
    declare(&node, "db", json!({}), json!({})).await?;
    for selector in ["bellwether_resource_disk_usage_percent,resource_id=db", "seats"] {
        write_past(&node, selector, 130, |age| 80.0 - 6.0 * ((age + 10.0) / 30.0).floor()).await?;
    }
    let is_long = |one: &Value| one["days"].as_u64() > Some(120) && one["reaches_at"].is_string();
    let all = find(&node, "forecasts", |body| {
        Some(body["forecasts"].clone()).filter(|all| is_long(&all[0]) && is_long(&all[1]))
    })
    .await?;
    for one in [&all[0], &all[1]] {
        assert!(
            one["growth_per_month"].as_f64().is_some_and(|growth| (5.0..7.0).contains(&growth)),
            "{one}"
        );
    }
    let table = cli(&node, &["report", "forecast", "--growth", "30%", "--within", "1d"])?;
    assert!(table.contains("104 of 100") && table.matches("full now").count() == 2, "{table}");
    assert_eq!(node.client().get("/api/v1/analysis/forecasts?growth=0.3").await?.status, 400);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_gets_the_approved_size_of_a_host_within_its_bounds() -> Result<()> {
    let action = json!({"name": "resize", "resources": ["web"], "mode": "approve",
        "recommendation": {"cpu": {"min": 1, "max": 32}, "memory": {"min": "8GiB", "max": "64GiB"}},
        "command": {"path": "/bin/sh", "args": ["-c", "echo $BELLWETHER_CHANGES"]}});
    let settings = "history: {late: 3d}\nanalysis: {interval: 300ms, cpu_percent: 100}";
    let node =
        Node::start(&Config::new().shards(1).extra(&format!("{settings}\nactions: [{action}]")))
            .await?;
    let client = node.client();
    declare(&node, "web", json!({}), json!({})).await?;
    // One core is busy, before and after an enlargement.
    for (metric, before, after) in [
        ("cpu_count", 2.0, 16.0),
        ("cpu_usage_percent", 50.0, 6.25),
        ("memory_used_bytes", GIB, GIB),
    ] {
        let selector = format!("bellwether_resource_{metric},resource_id=web");
        write_past(&node, &selector, 2, |age| if age > 1.0 { before } else { after }).await?;
    }
    let size = json!({"cpu_count": 16, "memory_total_bytes": 32.0 * GIB});
    client
        .observe("web", &json!({"outcome": "ok", "metrics": {"extra": size}}))
        .await?
        .success()?;
    until_recommended(&client, "web", 2).await?;
    assert!(cli(&node, &["report", "recommend", "--kind", "size"])?.contains("32Gi -> 2Gi"));
    let plan = "size.cpu from 16000m to 2000m, size.memory from 32768Mi to 8192Mi";
    let run = expect(&client, "resize", "web", "awaiting_approval", plan).await?;
    expect_after_approval(&client, &run, "succeeded", "8589934592").await
}
