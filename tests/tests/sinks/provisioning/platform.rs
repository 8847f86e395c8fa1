//! A platform's complete messages, from its topic to the audit trail and the routes about infrastructures.

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Node, eventually,
    kafka::Message,
    opensearch::OpenSearch,
    targets::{Protocol, Targets},
};
use serde_json::{Value, json};

use super::{Service, TIMEOUT, expect, uuid};

/// Publishes a message with every field of the format, and returns it.
async fn publish(service: &Service, n: u32, action: &str, status: &str, by: &str) -> Result<Value> {
    let body = json!({
        "event_id": uuid(100 + n), "infrastructure_id": uuid(1), "cluster_id": uuid(98), "user_id": "ann",
        "type": "nginx_cluster", "action": action, "status": status, "previous_status": "running",
        "timestamp": format!("2025-12-15T07:00:0{n}Z"),
        "metadata": {"cluster_name": "mytest", "node_count": 3, "version": "17", "triggered_by": by},
    });
    // The template needs the port, which the audit trail omits.
    let mut with_port = body.clone();
    with_port["metadata"]["port"] = service.port.into();
    service.kafka.client.produce(service.topic, &[Message::new(with_port.to_string())]).await?;
    Ok(body)
}

async fn get(client: &Client, route: &str) -> Result<Value> {
    Ok(client.get(&format!("/api/v1/{route}")).await?.success()?.json())
}

async fn has_three_containers_as_one_cluster(client: &Client) -> Result<()> {
    let usages = [10.0, 20.0, 30.0];
    for (n, usage) in usages.into_iter().enumerate() {
        let id = format!("container:shop{n}");
        let declaration = json!({
            "type": "CONTAINER", "name": id, "labels": {"infrastructure_id": uuid(1)}, "check": {"push": {"ttl": "1h"}},
        });
        client.put(&id, &declaration, &id).await?.success()?;
        let observation = json!({"outcome": "ok", "metrics": {"memory_usage_percent": usage}});
        client.observe(&id, &observation).await?.success()?;
    }
    eventually("the metrics have each container", TIMEOUT, async || {
        let found = get(client, &format!("dashboard/metrics/{}", uuid(1))).await?;
        ensure!(found["infrastructure_type"] == "nginx_cluster", "{found}");
        for (n, usage) in usages.into_iter().enumerate() {
            let samples = &found["members"][n]["series"]["memory_usage_percent"];
            ensure!(samples[0][1] == usage, "{found}");
        }
        Ok(())
    })
    .await?;
    let overview = get(client, "dashboard/overview").await?;
    ensure!(overview["by_infrastructure_type"] == json!({"nginx_cluster": 1}), "{overview}");
    Ok(())
}

async fn has_downtime(client: &Client) -> Result<()> {
    let timeline = get(client, &format!("uptime/{}/timeline", uuid(1))).await?;
    let summary = get(client, "uptime/summary").await?;
    for uptime in [&timeline, &summary["by_infrastructure_type"]["nginx_cluster"]] {
        ensure!(uptime["uptime_percent"].as_f64().is_some_and(|share| share < 99.0), "{uptime}");
    }
    ensure!(summary["infrastructure_sla_compliance_percent"] == 0.0, "{summary}");
    Ok(())
}

async fn is_indexed_unchanged(search: &OpenSearch, sent: &[Value]) -> Result<()> {
    let all = search.documents("infra-events-*").await?;
    for message in sent {
        let fields = message.as_object().cloned().unwrap_or_default();
        let is_same = |document: &&Value| fields.iter().all(|(key, value)| document[key] == *value);
        ensure!(all.iter().filter(is_same).count() == 1, "{message} in {}", json!(all));
    }
    let is_creation = |one: &&Value| one["action"] == "created" && one["type"] == "nginx_cluster";
    ensure!(all.iter().filter(is_creation).count() == 1, "{}", json!(all));
    Ok(())
}

/// The sink's messages have headers. Those about the cluster must all be results of its check.
async fn is_not_published_again(service: &Service) -> Result<()> {
    let kafka = &service.kafka.client;
    let events = kafka.consume("platform-events").await?;
    let is_removal = |event: &Message| {
        event.headers.get("ce_type").is_some_and(|name| name.ends_with("resource.removed.v1"))
    };
    ensure!(events.iter().any(is_removal), "the sink has not reached the removal");
    for message in kafka.consume(service.topic).await? {
        let body: Value = serde_json::from_str(message.value.as_deref().unwrap_or_default())?;
        if !message.headers.is_empty() && body["type"] == "nginx_cluster" {
            let is_result = body["action"] == "started" || body["status"] == "failed";
            ensure!(is_result && body["metadata"]["node_count"].is_null(), "{body}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka and OpenSearch; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_platforms_messages_are_indexed_as_received_and_a_crash_is_downtime()
-> Result<()> {
    let target = Targets::start(Protocol::Http, 1).await?;
    let Some(service) = Service::start("platform", target.address(0).port()).await? else {
        return Ok(());
    };
    let Some(search) = OpenSearch::start().await? else { return Ok(()) };
    let kafka = json!({"brokers": [service.kafka.address()], "topic": "platform-events", "lifecycle_topic": service.topic});
    let index = json!({"url": search.url()});
    let config = service
        .config(&[])
        .sink(&format!("kafka: {kafka}"))
        .sink(&format!("elasticsearch: {index}"));
    let node = Node::start(&config).await?;
    let client = node.client();

    let mut sent = vec![publish(&service, 0, "created", "running", "user").await?];
    expect(&client, &[(1, "HEALTHY")]).await?;
    has_three_containers_as_one_cluster(&client).await?;
    sent.push(publish(&service, 1, "stopped", "stopped", "user").await?);
    expect(&client, &[(1, "MAINTENANCE")]).await?;
    sent.push(publish(&service, 2, "started", "running", "user").await?);
    sent.push(publish(&service, 3, "failover", "running", "auto_failover").await?);
    expect(&client, &[(1, "HEALTHY")]).await?;

    // A pause would be in effect once a later round has been indexed.
    for (n, action, status) in [(4, "stopped", "failed"), (5, "node_removed", "failed")] {
        sent.push(publish(&service, n, action, status, "system").await?);
        eventually("it is indexed", TIMEOUT, || is_indexed_unchanged(&search, &sent)).await?;
    }
    target.target(0).set_up(false);
    expect(&client, &[(1, "CRITICAL")]).await?;
    eventually("the crash is downtime", TIMEOUT, || has_downtime(&client)).await?;

    sent.push(publish(&service, 6, "deleted", "deleted", "user").await?);
    expect(&client, &[]).await?;
    eventually("all are indexed", TIMEOUT, || is_indexed_unchanged(&search, &sent)).await?;
    eventually("the topic has no copy", TIMEOUT, || is_not_published_again(&service)).await
}
