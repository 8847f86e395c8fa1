//! The Elasticsearch sink against OpenSearch, judged by plain queries.

use std::{collections::BTreeSet, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Method, eventually, opensearch::OpenSearch};
use serde_json::{Value, json};

use crate::kills::{self, Outcome};

const TIMEOUT: Duration = Duration::from_secs(120);

impl kills::Server for OpenSearch {
    async fn kill(&mut self) -> Result<()> {
        Self::kill(self)
    }

    async fn restart(&mut self) -> Result<()> {
        Self::restart(self).await
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs OpenSearch; run `make test-integration AREA=sinks`"]
async fn integration_sinks_indices_have_each_event_once_after_kills_deletions_and_replays()
-> Result<()> {
    let Some(mut server) = OpenSearch::start().await? else { return Ok(()) };
    let sink = format!("elasticsearch: {{ url: \"{}\", metrics_interval: 1s }}", server.url());
    let Outcome { cluster, positions } = kills::run(&sink, &mut server).await?;
    has_each_event_once(&server, &positions).await?;
    let is_repaired = || has_each_event_once(&server, &positions);

    server.request(Method::DELETE, "/infra-events-*,infra-health-*", Value::Null).await?;
    eventually("the indices are repaired", TIMEOUT, is_repaired).await?;

    // The sink checks only the first and last document of a shard, so it does not miss this one.
    let mut events = server.documents("infra-events-*").await?;
    events.retain(|event| event["offset"] == 3);
    let [id, time] = ["event_id", "timestamp"].map(|key| events[0][key].as_str().unwrap());
    let path = format!("/infra-events-{}/_doc/{id}", time[..10].replace('-', "."));
    server.request(Method::DELETE, &path, Value::Null).await?;
    let node = &cluster.nodes[0];
    node.cli_via_socket(&["events", "replay", "--sink", "elasticsearch", "--yes"])?;
    eventually("the replay restores the event", TIMEOUT, is_repaired).await?;
    node.cli_via_socket(&["sinks", "reset", "elasticsearch", "--to", "latest", "--yes"])?;
    let listed = node.cli_via_socket(&["sinks"])?;
    ensure!(listed.contains("elasticsearch"), "{listed}");

    indexes_measurements(&server, &node.client()).await
}

async fn has_each_event_once(server: &OpenSearch, expected: &BTreeSet<(u64, u64)>) -> Result<()> {
    let positions = |documents: &[Value]| {
        let number = |document: &Value, key: &str| document[key].as_u64().unwrap_or(u64::MAX);
        let mut all: Vec<_> =
            documents.iter().map(|one| (number(one, "shard"), number(one, "offset"))).collect();
        all.sort_unstable();
        all
    };
    let mut events = server.documents("infra-events-*").await?;
    let found = positions(&events);
    ensure!(found.iter().eq(expected), "{} documents of {} events", found.len(), expected.len());
    let is_described = |event: &Value| event["resource"]["namespace"] == "shop";
    ensure!(events.iter().any(is_described), "no event has its resource's namespace");
    events.retain(|event| event["event_type"] == "io.bellwether.infrastructure.status.updated.v1");
    let health = positions(&server.documents("infra-health-*").await?);
    ensure!(!health.is_empty() && health == positions(&events), "the health index differs");
    Ok(())
}

/// Each observation adds a document, although health does not change, and fractions survive a whole first value.
async fn indexes_measurements(server: &OpenSearch, client: &Client) -> Result<()> {
    let declaration = json!({"type": "SERVICE", "name": "cart", "check": {"push": {"ttl": "1h"}}});
    client.put("service:cart", &declaration, "cart").await?.success()?;
    let query = json!({
        "query": {"term": {"resource.id": "service:cart"}},
        "aggs": {"cpu": {"sum": {"field": "cpu.usage_percent"}}},
    });
    for (value, sum) in [(25.0, 25.0), (25.5, 50.5)] {
        let observation = json!({"outcome": "ok", "metrics": {"cpu_usage_percent": value}});
        client.observe("service:cart", &observation).await?.success()?;
        eventually("the measurement is indexed", TIMEOUT, async || {
            let found =
                server.request(Method::POST, "/infra-metrics-*/_search", query.clone()).await?;
            ensure!(found["aggregations"]["cpu"]["value"] == sum, "{found}");
            anyhow::Ok(())
        })
        .await?;
    }
    Ok(())
}
