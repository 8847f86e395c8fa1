//! The Kafka sink in real nodes, judged by Kafka's Java consumer and by `events verify --kafka`.

mod protocol;
mod sessions;

use std::{collections::BTreeSet, fs, path::PathBuf, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node,
    control::skip,
    eventually,
    kafka::{Kafka, Message, PLAIN_USER},
    oracle::{self, EventFile},
};
use serde_json::{Value, json};

use crate::kills;

const TIMEOUT: Duration = Duration::from_secs(120);
const DEFAULT_TOPIC: &str = "infrastructure.status";

async fn program() -> Option<PathBuf> {
    Kafka::available().await.inspect_err(|reason| skip("kafka", &reason.to_string())).ok()
}

async fn shared() -> Result<Option<&'static Kafka>> {
    let Some(program) = program().await else { return Ok(None) };
    Kafka::shared(program).await.map(Some)
}

impl kills::Server for Kafka {
    async fn kill(&mut self) -> Result<()> {
        Self::kill(self)
    }

    async fn restart(&mut self) -> Result<()> {
        self.launch().await
    }
}

fn body(message: &Message) -> Value {
    serde_json::from_str(message.value.as_deref().unwrap_or_default()).unwrap_or_default()
}

/// Reassembles a CloudEvent from the binary mode of the Kafka binding.
fn cloudevent(message: &Message) -> Value {
    let mut event =
        json!({"datacontenttype": message.headers["content-type"], "data": body(message)});
    for (name, value) in &message.headers {
        if let Some(attribute) = name.strip_prefix("ce_") {
            event[attribute] = json!(value);
        }
    }
    event["shard"] = json!(message.partition);
    event
}

/// Returns the events that a consumer that discards duplicates sees, if they have no gap or inversion.
fn ordered(messages: &[Message]) -> Result<EventFile> {
    let mut seen = BTreeSet::new();
    let lines = messages.iter().map(|message| format!("{}\n", cloudevent(message)));
    let events =
        EventFile::parse(&lines.filter(|line| seen.insert(line.clone())).collect::<String>())?;
    oracle::none("the topic", &events.violations())?;
    Ok(events)
}

/// Runs a command that must succeed, and returns its output.
fn cli(node: &Node, line: &str) -> Result<String> {
    let output = node.cli(&line.split_whitespace().collect::<Vec<_>>())?;
    ensure!(output.status.success(), "{line}: {output:?}");
    Ok(String::from_utf8(output.stdout)?)
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_semantics_10_kills_of_leaders_and_of_the_broker_leave_no_gap_or_inversion()
-> Result<()> {
    let Some(program) = program().await else { return Ok(()) };
    let mut kafka = Kafka::start(program).await?;
    let sink = format!("kafka: {{brokers: [\"{}\"], lifecycle_topic: lifecycle}}", kafka.address());
    let outcome = kills::run(&sink, &mut kafka).await?;

    let messages = kafka.client.consume(DEFAULT_TOPIC).await?;
    let events = ordered(&messages)?.events;
    let positions: BTreeSet<_> = events.iter().map(|event| (event.shard, event.offset)).collect();
    assert_eq!((events.len(), &positions), (outcome.positions.len(), &outcome.positions));
    let lifecycle = kafka.client.consume("lifecycle").await?;
    let lifecycle: BTreeSet<_> =
        lifecycle.iter().map(|one| body(one)["event_id"].to_string()).collect();
    for event in events.iter().filter(|e| e.kind.contains("declared") || e.kind.contains("removed"))
    {
        assert!(lifecycle.contains(&json!(event.id).to_string()), "{event:?}");
    }
    let verify = format!("events verify --kafka {} -o json", kafka.address());
    let report: Value = serde_json::from_str(&cli(&outcome.cluster.nodes[0], &verify)?)?;
    assert_eq!(report["events"], events.len(), "{report}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_node_fills_three_topics_over_tls_and_refills_one_after_a_deletion_or_replay()
-> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let directory = tempfile::tempdir()?;
    let password = directory.path().join("kafka.pass");
    fs::write(&password, PLAIN_USER.1)?;
    let (broker, ca_file, user) = (kafka.secured_address(), kafka.ca_file(), PLAIN_USER.0);
    let sink = json!({
        "brokers": [broker], "topic": "node", "lifecycle_topic": "node.lifecycle", "metrics_topic": "node.metrics",
        "tls": {"ca_file": ca_file}, "sasl": {"mechanism": "plain", "user": user, "password_file": password},
    });
    kafka.client.create("node.lifecycle", 1).await?;
    let node = Node::start(&Config::new().shards(2).without_file().sink(&format!("kafka: {sink}")))
        .await?;
    let declaration = json!({"type": "SERVICE", "name": "cart", "check": {"push": {"ttl": "1h"}}});
    node.client().put("service:cart", &declaration, "1").await?.success()?;
    let observation = json!({"outcome": "ok", "metrics": {"cpu_usage_percent": 25.5}});
    node.client().observe("service:cart", &observation).await?.success()?;
    let holds = async |topic: &str, count: usize| {
        eventually("the topic has the messages", TIMEOUT, async || {
            let messages = kafka.client.consume(topic).await?;
            ensure!(messages.len() >= count, "{messages:?}");
            Ok(messages)
        })
        .await
    };

    let events = holds("node", 2).await?;
    let lifecycle = holds("node.lifecycle", 2).await?;
    assert_eq!([0, 1].map(|n| body(&lifecycle[n])["action"].clone()), ["created", "started"]);
    assert_eq!(lifecycle[0].headers[::kafka::ORIGIN_HEADER], events[0].headers["ce_clusterid"]);

    let (ca_file, password) = (ca_file.display(), password.display());
    let flags = format!(
        "--kafka {broker} --topic node --ca-file {ca_file} --sasl-mechanism PLAIN --sasl-user {user} \
         --sasl-password-file {password}"
    );
    let tail = format!("events tail --oldest {flags}");
    let tail = node.follow(&tail.split_whitespace().collect::<Vec<_>>(), "tail")?;
    let printed = async || {
        ensure!(tail.printed().contains("service:cart"));
        Ok(())
    };
    eventually("the tail prints the events", TIMEOUT, printed).await?;

    // The idle sink notices the deletion. Its new session also sends the metrics at once.
    kafka.client.delete("node").await?;
    let refilled = holds("node", 2).await?;
    assert_eq!(ordered(&refilled)?.events, ordered(&events)?.events);
    assert_eq!(body(&holds("node.metrics", 1).await?[0])["cpu"]["usage_percent"], 25.5);

    cli(&node, "events replay --sink kafka --yes")?;
    holds("node", 4).await?;
    cli(&node, "sinks reset kafka --to latest --yes")?;
    cli(&node, &format!("events verify {flags}"))?;
    Ok(())
}
