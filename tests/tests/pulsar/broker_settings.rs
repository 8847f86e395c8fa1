//! Incompatible topics, broker deduplication, TLS and authentication.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{broker::Broker, eventually};
use model::ShardId;
use raft::{Options, Shards, SinkState};
use sink_pulsar::{PulsarAuth, PulsarSettings};

use crate::support::{
    Publishing, SHARDS, WAIT_TIMEOUT, caught_up, declare, first_seen, head, offsets, offsets_of,
    secured, settings, shared,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_an_incompatible_topic_is_rejected_with_a_remedy() -> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let http = reqwest::Client::new();
    let other = broker.admin("persistent/public/default/other/partitions");
    http.put(other)
        .header("content-type", "application/json")
        .body("5")
        .send()
        .await?
        .error_for_status()?;
    let rejection = error_of(broker, "other").await?;
    ensure!(
        rejection.contains("5 partitions") && rejection.contains("another topic"),
        "{rejection}"
    );
    Ok(())
}

/// Broker deduplication is keyed by producer name, and the sink uses a new name for each session.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_broker_deduplication_drops_no_event() -> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    // Use a separate namespace, so that the other tests on this broker are not affected.
    let namespace = broker.admin("namespaces/public/dropping");
    let http = reqwest::Client::new();
    for request in
        [http.put(&namespace), http.post(format!("{namespace}/deduplication")).body("true")]
    {
        request.header("content-type", "application/json").send().await?.error_for_status()?;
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
    let last_error = || async {
        let health = publishing.monitor.health();
        let error = health.last_error.filter(|_| health.state != SinkState::Ok);
        error.context("the sink is healthy")
    };
    let error = eventually("the sink reports an error", WAIT_TIMEOUT, last_error).await?;
    publishing.stop().await?;
    Ok(error)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_a_renewed_token_is_sent_over_tls_when_the_old_one_expires() -> Result<()>
{
    let Some(broker) = secured().await? else { return Ok(()) };
    let (auth, directory) = (broker.auth()?, tempfile::tempdir()?);
    let token_file = directory.path().join("token");
    let write_token = |lasts| anyhow::Ok(fs::write(&token_file, auth.token(lasts)?)?);
    let mut settings = settings(&broker, "secured");
    let target = &mut settings.target;
    (target.url, target.admin_url) = (auth.url(), Some(auth.admin_url()));
    target.auth = PulsarAuth::TokenFile(token_file.clone());
    // Nothing is sent until the broker's certificate can be verified against a CA.
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    write_token(Duration::ZERO)?;
    let rejection = error_with(&shards, settings.clone()).await?;
    ensure!(rejection.contains("certificate"), "{rejection}");
    settings.target.tls.ca_file = Some(auth.ca_file());
    let rejection = error_with(&shards, settings.clone()).await?;
    ensure!(rejection.contains("valid token"), "{rejection}");

    // A token that is not renewed ends the session when the broker re-authenticates it.
    write_token(Duration::from_secs(15))?;
    let session = |shard| {
        anyhow::Ok(shards.sink_cursor(ShardId(shard), "pulsar").context("no cursor")?.session)
    };
    let publishing = Publishing::start(&shards, settings)?;
    declare(&shards, 0..20).await?;
    caught_up(&shards).await?;
    let last_error = || async {
        let health = publishing.monitor.health();
        let error = health.last_error.filter(|_| health.state != SinkState::Ok);
        error.context("the sink is healthy")
    };
    eventually("the expired token is rejected", WAIT_TIMEOUT, last_error).await?;
    // A token that is renewed in time does not end the session.
    write_token(Duration::from_secs(20))?;
    eventually("the sink is authenticated again", WAIT_TIMEOUT, async || {
        ensure!(publishing.monitor.health().state == SinkState::Ok, "not yet");
        Ok(())
    })
    .await?;
    declare(&shards, 20..30).await?;
    caught_up(&shards).await?;
    let before = (session(0)?, session(1)?);
    write_token(Duration::from_secs(3_600))?;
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
