//! Incompatible topics, broker deduplication, TLS and authentication.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{broker::Broker, eventually};
use model::ShardId;
use raft::{Options, Shards, SinkState};
use sink_pulsar::{PulsarAuth, PulsarSettings};

use crate::support::{
    PATIENCE, Publishing, SHARDS, caught_up, declare, first_seen, head, offsets, offsets_of,
    secured, settings, shared,
};

#[tokio::test(flavor = "multi_thread")]
async fn a_topic_that_does_not_fit_is_refused_with_the_remedy() -> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let http = reqwest::Client::new();
    let other = broker.admin("persistent/public/default/other/partitions");
    http.put(other)
        .header("content-type", "application/json")
        .body("5")
        .send()
        .await?
        .error_for_status()?;
    let refused = error_of(broker, "other").await?;
    ensure!(refused.contains("5 partitions") && refused.contains("another topic"), "{refused}");
    Ok(())
}

/// Broker deduplication is keyed by producer name, and the sink uses a new name for each session.
#[tokio::test(flavor = "multi_thread")]
async fn a_broker_that_drops_repeated_messages_drops_no_event() -> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    // Use a separate namespace, so that the other tests on this broker are not affected.
    let namespace = broker.admin("namespaces/public/dropping");
    let http = reqwest::Client::new();
    for asked in
        [http.put(&namespace), http.post(format!("{namespace}/deduplication")).body("true")]
    {
        asked.header("content-type", "application/json").send().await?.error_for_status()?;
    }
    let topic = "public/dropping/deduplicated";
    let mut settings = settings(broker, "");
    settings.target.topic = format!("persistent://{topic}");
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    for round in 0..2 {
        let publishing = Publishing::start(&shards, settings.clone())?;
        declare(&shards, round * 40..round * 40 + 40).await?;
        caught_up(&shards).await?;
        publishing.stop().await?;
    }
    for shard in 0..SHARDS {
        let all: Vec<u64> = (1..=head(&shards, shard).await?).collect();
        assert_eq!(offsets_of(broker, topic, shard).await?, all);
    }
    Ok(())
}

async fn error_of(broker: &Broker, topic: &str) -> Result<String> {
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    error_with(&shards, settings(broker, topic)).await
}

async fn error_with(shards: &Shards, settings: PulsarSettings) -> Result<String> {
    let publishing = Publishing::start(shards, settings)?;
    let told = || async {
        let health = publishing.monitor.health();
        let error = health.last_error.filter(|_| health.state != SinkState::Ok);
        error.context("the sink is healthy")
    };
    let error = eventually("the sink reports an error", PATIENCE, told).await?;
    publishing.stop().await?;
    Ok(error)
}

#[tokio::test(flavor = "multi_thread")]
async fn over_tls_a_token_that_is_renewed_is_shown_again_when_it_expires() -> Result<()> {
    let Some(broker) = secured().await? else { return Ok(()) };
    let (gate, directory) = (broker.gate()?, tempfile::tempdir()?);
    let token_file = directory.path().join("token");
    let show = |lasts| anyhow::Ok(fs::write(&token_file, gate.token(lasts)?)?);
    let mut settings = settings(&broker, "secured");
    let target = &mut settings.target;
    (target.url, target.admin_url) = (gate.url(), Some(gate.admin_url()));
    target.auth = PulsarAuth::TokenFile(token_file.clone());
    // Nothing is sent until the broker's certificate can be verified against a CA.
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    show(Duration::ZERO)?;
    let refused = error_with(&shards, settings.clone()).await?;
    ensure!(refused.contains("certificate"), "{refused}");
    settings.target.tls.ca_file = Some(gate.ca_file());
    let refused = error_with(&shards, settings.clone()).await?;
    ensure!(refused.contains("valid token"), "{refused}");

    // A token that is not renewed ends the session when the broker re-authenticates it.
    show(Duration::from_secs(15))?;
    let session = |shard| {
        anyhow::Ok(shards.sink_cursor(ShardId(shard), "pulsar").context("no cursor")?.session)
    };
    let publishing = Publishing::start(&shards, settings)?;
    declare(&shards, 0..20).await?;
    caught_up(&shards).await?;
    let told = || async {
        let health = publishing.monitor.health();
        let error = health.last_error.filter(|_| health.state != SinkState::Ok);
        error.context("the sink is healthy")
    };
    eventually("the expired token is rejected", PATIENCE, told).await?;
    // A token that is renewed in time does not end the session.
    show(Duration::from_secs(20))?;
    eventually("the sink is authenticated again", PATIENCE, async || {
        ensure!(publishing.monitor.health().state == SinkState::Ok, "not yet");
        Ok(())
    })
    .await?;
    declare(&shards, 20..30).await?;
    caught_up(&shards).await?;
    let before = (session(0)?, session(1)?);
    show(Duration::from_secs(3_600))?;
    // Wait until the previous token has expired and the broker has re-authenticated.
    tokio::time::sleep(Duration::from_secs(23)).await;
    declare(&shards, 30..50).await?;
    caught_up(&shards).await?;
    ensure!((session(0)?, session(1)?) == before, "the sessions were restarted");
    publishing.stop().await?;
    for shard in 0..SHARDS {
        let all: Vec<u64> = (1..=head(&shards, shard).await?).collect();
        assert_eq!(first_seen(&offsets(&broker, "secured", shard).await?), all);
    }
    Ok(())
}
