//! Lifecycle actions as recorded changes, and in the sink's lifecycle topic.

use anyhow::{Result, ensure};
use bellwether_tests::{
    Node, eventually,
    history::now,
    kafka::Message,
    targets::{Protocol, Targets},
};
use model::{WallTime, lifecycle::LifecycleAction};
use serde_json::{Value, json};

use super::{Service, TIMEOUT, expect, uuid};

const REPUBLISHED: &str = "actions-republished";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_each_action_is_one_change_despite_duplicates_and_a_crash() -> Result<()>
{
    let target = Targets::start(Protocol::Http, 1).await?;
    let Some(service) = Service::start("actions", target.address(0).port()).await? else {
        return Ok(());
    };
    let operations = LifecycleAction::ALL.into_iter().filter(|action| action.is_operation());
    let mut actions = vec!["created", "stopped", "started"];
    actions.extend(operations.map(LifecycleAction::as_str));
    actions.push("deleted");
    let mut messages = Vec::new();
    for (action, at) in actions.iter().zip(now() - 60_000..) {
        let message = service.message(1, action);
        let mut body: Value = serde_json::from_str(message.value.as_deref().unwrap_or_default())?;
        body["timestamp"] = json!(WallTime(at));
        body["metadata"]["triggered_by"] = "user".into();
        messages.push(Message { value: Some(body.to_string()), ..message });
    }
    let kafka = &service.kafka.client;
    let sink = json!({"brokers": [service.kafka.address()], "topic": "actions-events", "lifecycle_topic": REPUBLISHED});
    let mut node = Node::start(&service.config(&[]).sink(&format!("kafka: {sink}"))).await?;
    kafka.produce(service.topic, &messages[..5]).await?;
    expect(&node.client(), &[(1, "HEALTHY")]).await?;
    node.kill()?;
    kafka.produce(service.topic, &messages[3..]).await?;
    node.launch().await?;
    expect(&node.client(), &[]).await?;

    let list = node.client().get("/api/v1/changes?selector=user_id=ann").await?.json();
    let items = list["items"].as_array().into_iter().flatten().rev();
    ensure!(items.filter_map(|one| one["kind"].as_str()).eq(actions.clone()), "{list}");
    node.client().get(&format!("/api/v1/uptime/{}/timeline", uuid(1))).await?.success()?;
    eventually("the other topic has each message once", TIMEOUT, async || {
        let mut bodies = Vec::new();
        for message in kafka.consume(REPUBLISHED).await? {
            let body: Value = serde_json::from_str(&message.value.unwrap_or_default())?;
            // The sink may deliver the same event again.
            if body["metadata"]["triggered_by"] == "user" && !bodies.contains(&body) {
                bodies.push(body);
            }
        }
        ensure!(
            bodies.iter().filter_map(|one| one["action"].as_str()).eq(actions.clone()),
            "{bodies:?}"
        );
        Ok(())
    })
    .await
}
