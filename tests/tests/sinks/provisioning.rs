//! The `kafka` source against a real broker, with Kafka's own client as the provisioning service.

mod changes;
mod container;
mod platform;

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Cluster, Config, Node,
    control::skip,
    eventually,
    kafka::{Kafka, Message},
    targets::{Protocol, Targets},
};
use serde_json::{Value, json};

const TIMEOUT: Duration = Duration::from_secs(120);
const SOURCE: &str = "source:provisioning";

/// A new topic, and the port that its messages name.
struct Service {
    kafka: &'static Kafka,
    topic: &'static str,
    port: u16,
}

impl Service {
    async fn start(topic: &'static str, port: u16) -> Result<Option<Self>> {
        let found = Kafka::available().await;
        let Ok(program) = found.inspect_err(|missing| skip(topic, &missing.0)) else {
            return Ok(None);
        };
        let kafka = Kafka::shared(program).await?;
        kafka.client.create(topic, 2).await?;
        Ok(Some(Self { kafka, topic, port }))
    }

    /// Returns the configuration of a single node with the source, and with `others`.
    fn config(&self, others: &[Value]) -> Config {
        Config::new().shards(3).timing("1s", "1s").extra(&self.sources(others))
    }

    fn sources(&self, others: &[Value]) -> String {
        let template = json!({
            "type": "CONTAINER", "name": "${metadata.cluster_name}", "labels": {"user_id": "${user_id}"},
            "url": "http://127.0.0.1:${metadata.port}/t/0",
        });
        let kafka =
            json!({"name": "provisioning", "brokers": [self.kafka.address()], "topic": self.topic});
        let sources = json!([&[json!({"kafka": kafka})], others].concat());
        format!("templates: {{ nginx_cluster: {template} }}\nsources: {sources}")
    }

    fn message(&self, n: u32, action: &str) -> Message {
        let body = json!({
            "event_id": uuid(99), "infrastructure_id": uuid(n), "cluster_id": uuid(98), "user_id": "ann",
            "type": "nginx_cluster", "action": action, "status": "running", "previous_status": "",
            "timestamp": "2025-12-15T07:00:00Z",
            "metadata": {"cluster_name": format!("Café {n}"), "node_count": 3, "port": self.port},
        });
        Message { partition: n % 2, key: Some(uuid(n)), ..Message::new(body.to_string()) }
    }

    async fn send(&self, actions: &[(u32, &str)]) -> Result<()> {
        let messages: Vec<_> = actions.iter().map(|(n, action)| self.message(*n, action)).collect();
        self.kafka.client.produce(self.topic, &messages).await
    }
}

fn uuid(n: u32) -> String {
    format!("00000000-0000-4000-8000-{n:012}")
}

fn id(n: u32) -> String {
    format!("infrastructure:provisioning:{}", uuid(n))
}

/// Waits until the source has exactly these resources, in these states.
async fn expect(client: &Client, expected: &[(u32, &str)]) -> Result<()> {
    let expected: Vec<_> = expected.iter().map(|(n, status)| json!([id(*n), status])).collect();
    eventually(&json!(expected).to_string(), TIMEOUT, async || {
        let mut rows = client.list("").await?;
        rows.retain(|row| row["labels"]["infrastructure_type"] == "nginx_cluster");
        rows.sort_by_key(|row| row["resource_id"].to_string());
        let state = |row: &Value| json!([row["resource_id"], row["health_status"]]);
        ensure!(rows.iter().map(state).eq(expected.clone()), "{}", json!(rows));
        Ok(())
    })
    .await
}

/// Waits until the source has this status, and returns its metrics once they or its reason contain the text.
async fn expect_source(client: &Client, status: &str, text: &str) -> Result<Value> {
    eventually(&format!("the source is {status} with {text:?}"), TIMEOUT, async || {
        let row = client.resource(SOURCE).await?;
        ensure!(row["health_status"] == status && row.to_string().contains(text), "{row}");
        Ok(row["metrics"]["extra"].clone())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn source_without_a_template_starts_and_says_what_to_add() -> Result<()> {
    let source = "sources: [{kafka: {name: provisioning, brokers: ['127.0.0.1:1'], topic: t}}]";
    let node = Node::start(&Config::new().timing("1s", "1s").extra(source)).await?;
    expect_source(&node.client(), "CRITICAL", "add a template").await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_messages_declare_pause_resume_and_remove_resources_across_failovers()
-> Result<()> {
    let target = Targets::start(Protocol::Http, 1).await?;
    let Some(service) = Service::start("failovers", target.address(0).port()).await? else {
        return Ok(());
    };
    let mut cluster = Cluster::start(3, &Config::new().shards(3)).await?;
    let file = cluster.nodes[0].dir().join("shared.yaml");
    std::fs::write(&file, format!("defaults: {{ interval: 1s }}\n{}", service.sources(&[])))?;
    let applied = cluster.nodes[0].cli(&["config", "apply", &file.to_string_lossy()])?;
    ensure!(applied.status.success(), "{applied:?}");
    service.send(&[(1, "created"), (2, "created"), (3, "created"), (3, "stopped")]).await?;
    expect(&cluster.nodes[0].client(), &[(1, "HEALTHY"), (2, "HEALTHY"), (3, "MAINTENANCE")])
        .await?;
    let row = cluster.nodes[0].client().resource(&id(1)).await?;
    ensure!(row["name"] == "Café 1" && row["labels"]["infrastructure_id"] == uuid(1), "{row}");

    // One of the nodes runs the source.
    let steps = [
        (&[(1, "stopped"), (3, "started")], [(1, "MAINTENANCE"), (2, "HEALTHY"), (3, "HEALTHY")]),
        (&[(1, "deleted"), (4, "created")], [(2, "HEALTHY"), (3, "HEALTHY"), (4, "HEALTHY")]),
        (&[(1, "created"), (2, "deleted")], [(1, "HEALTHY"), (3, "HEALTHY"), (4, "HEALTHY")]),
    ];
    for (victim, (actions, expected)) in steps.into_iter().enumerate() {
        service.send(&actions[..1]).await?;
        cluster.nodes[victim].kill()?;
        service.send(&actions[1..]).await?;
        expect(&cluster.nodes[(victim + 1) % 3].client(), &expected).await?;
        cluster.nodes[victim].launch().await?;
        cluster.formed().await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_resources_outlive_their_messages_and_losses_are_reported() -> Result<()>
{
    let target = Targets::start(Protocol::Http, 1).await?;
    let Some(service) = Service::start("retention", target.address(0).port()).await? else {
        return Ok(());
    };
    let (admin, topic) = (&service.kafka.client, service.topic);
    service.send(&[(2, "created"), (4, "created"), (4, "deleted"), (2, "stopped")]).await?;
    let mut node = Node::start(&service.config(&[])).await?;
    let client = node.client();
    expect_source(&client, "HEALTHY", "declared resources: 1").await?;
    let before = client.resource(&id(2)).await?;

    node.kill()?;
    admin.trim(topic, 0, 4).await?;
    service.send(&[(4, "started"), (6, "created")]).await?;
    node.launch().await?;
    expect(&client, &[(2, "MAINTENANCE"), (6, "HEALTHY")]).await?;
    let metrics = expect_source(&client, "HEALTHY", "declared resources: 2").await?;
    ensure!(metrics["lost_messages"] == 0.0, "{metrics}");
    ensure!(
        client.resource(&id(2)).await?["incarnation"] == before["incarnation"],
        "it was declared again"
    );

    node.kill()?;
    service.send(&[(8, "created"), (8, "backup"), (2, "started")]).await?;
    admin.trim(topic, 0, 8).await?;
    node.launch().await?;
    let metrics =
        expect_source(&client, "WARNING", "offsets 6 to 7 of retention-0 were deleted").await?;
    ensure!(metrics["lost_messages"] == 2.0, "{metrics}");

    admin.delete(topic).await?;
    expect_source(&client, "CRITICAL", "cannot follow the topic retention").await?;
    node.kill()?;
    eventually("the topic is created", TIMEOUT, || admin.create(topic, 2)).await?;
    // The new topic grows beyond the stored offset.
    service.send(&[&[(10, "created")], &[(10, "backup"); 12][..]].concat()).await?;
    node.launch().await?;
    expect_source(&client, "WARNING", "was created again").await?;
    expect(&client, &[(2, "HEALTHY"), (6, "HEALTHY"), (10, "HEALTHY")]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_invalid_messages_are_counted_once_and_our_own_are_ignored() -> Result<()>
{
    let target = Targets::start(Protocol::Http, 1).await?;
    let Some(service) = Service::start("invalid", target.address(0).port()).await? else {
        return Ok(());
    };
    let sink = json!({"brokers": [service.kafka.address()], "topic": "own-events", "lifecycle_topic": service.topic});
    let mut node = Node::start(&service.config(&[]).sink(&format!("kafka: {sink}"))).await?;
    let (client, admin) = (node.client(), &service.kafka.client);
    let valid = service.message(2, "created").value.unwrap_or_default();
    let mut messages = Vec::from(
        [
            "null".to_owned(),
            "[".repeat(50_000),
            valid.replace("ann", &"a".repeat(100_000)),
            valid.replace(&uuid(2), "2"),
            valid.replace("created", "cloned"),
            valid.replace("nginx_cluster", "dind"),
            valid.replace("cluster_name", "title"),
            valid.replace("Café", "\\u0000"),
            valid.replace(&format!(":{}", service.port), &format!(":\"{}/admin#\"", service.port)),
        ]
        .map(Message::new),
    );
    // The first of these is a tombstone.
    messages.extend([Message::default(), service.message(4, "created")]);
    let aborted = [service.message(6, "created")];
    admin.produce_with(service.topic, &aborted, json!({"transaction": "abort"})).await?;
    admin.produce_with(service.topic, &messages, json!({"compression": "lz4"})).await?;
    expect(&client, &[(4, "HEALTHY")]).await?;
    eventually("the sink reports the first check", TIMEOUT, async || {
        let all = admin.consume(service.topic).await?;
        let is_echo = |one: &Message| {
            !one.headers.is_empty()
                && one.value.as_ref().is_some_and(|body| body.contains(&uuid(4)))
        };
        ensure!(all.iter().any(is_echo), "not yet");
        Ok(())
    })
    .await?;
    expect_source(&client, "HEALTHY", "invalid messages: 9,").await?;

    node.kill()?;
    service.send(&[(8, "created")]).await?;
    node.launch().await?;
    expect_source(&client, "HEALTHY", "declared resources: 2; invalid messages: 9,").await?;
    expect(&client, &[(4, "HEALTHY"), (8, "HEALTHY")]).await
}
