//! Single sessions of the Kafka sink, without a node.

use std::sync::Arc;

use anyhow::{Result, ensure};
use bellwether_tests::{
    eventually,
    kafka::{Kafka, Message},
};
use kit::{
    sink::{Batch, Connection, EventSink, Gap, Resources, SinkContext, SinkCursor, SinkProgress},
    testing::{batch, cluster},
};
use model::{Offset, Resource, ResourceId, ShardId, WallTime};
use serde_json::json;

use super::{TIMEOUT, cloudevent, shared};

struct NoResources;

impl Resources for NoResources {
    fn of_shard(&self, _: ShardId) -> Vec<Arc<Resource>> {
        Vec::new()
    }

    fn get(&self, _: &ResourceId) -> Option<Arc<Resource>> {
        None
    }
}

async fn open(kafka: &Kafka, topic: &str) -> Result<Arc<dyn EventSink>> {
    let context = SinkContext {
        name: "kafka".to_owned(),
        cluster: cluster(1, 1),
        shards: 2,
        client: Arc::new(client::Client::unrestricted()?),
        resources: Arc::new(NoResources),
    };
    Ok(sink_kafka::KIND
        .open(&json!({"brokers": [kafka.address()], "topic": topic, "schema_version": 2}), context)
        .await?)
}

/// Starts a session of shard 0. Like a publisher, it retries while a new topic has no leader.
async fn session<'a>(
    sink: &'a dyn EventSink,
    cursor: &SinkCursor,
) -> Result<(Box<dyn Connection + 'a>, SinkProgress)> {
    eventually("a session starts", TIMEOUT, async || {
        let mut connection = sink.connect(ShardId(0)).await?;
        let progress = connection.read(cursor).await?;
        anyhow::Ok((connection, progress))
    })
    .await
}

/// Sends a batch in a new session, and returns the cursor after it.
async fn publish(sink: &dyn EventSink, batch: &Batch) -> Result<SinkCursor> {
    let (mut connection, _) = session(sink, &SinkCursor::default()).await?;
    connection.send(batch).await?;
    let held = connection.receipt().await?;
    Ok(SinkCursor { offset: held.offset, position: held.position, ..SinkCursor::default() })
}

/// Returns the offset after which a new session resumes, and true if it finds a loss.
async fn resumes(sink: &dyn EventSink, cursor: &SinkCursor) -> Result<(u64, bool)> {
    let (_, progress) = session(sink, cursor).await?;
    Ok((progress.held.offset.0, progress.lost))
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_semantics_10_a_session_resumes_after_the_contiguous_events_of_its_epoch()
-> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let sink = &*open(kafka, "resume").await?;
    let first = batch(0, 1..=3);
    let cursor = publish(sink, &first).await?;
    let message = &kafka.client.consume("resume").await?[0];
    assert_eq!(cloudevent(message), first.events[0].to_cloudevent(&cluster(1, 1)));
    assert_eq!(message.key.as_deref(), Some("host:n1"));

    kafka.client.produce("resume", &[Message::new("foreign"), Message::default()]).await?;
    let gap = Some(Gap { from: Offset(4), to: Offset(6), time: WallTime(5) });
    publish(sink, &Batch { gap, ..batch(0, [7, 8]) }).await?;
    publish(sink, &batch(0, [2, 10])).await?;
    assert_eq!(resumes(sink, &cursor).await?, (8, false));
    assert_eq!(session(sink, &cursor).await?.1.tail.map(|tail| tail.offset), Some(Offset(10)));
    let reset = SinkCursor { epoch: 1, offset: Offset(1), ..cursor };
    assert_eq!(resumes(sink, &reset).await?, (1, false));
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_retention_is_no_loss_but_a_missing_or_different_message_is() -> Result<()>
{
    let Some(kafka) = shared().await? else { return Ok(()) };
    let sink = &*open(kafka, "loss").await?;
    let cursor = publish(sink, &batch(0, 1..=5)).await?;
    // Cursors that were stored before the partition lost its end, which may have been overwritten since.
    for place in [":9:10", ":4:10"] {
        let position = cursor.position.as_ref().map(|position| position.replace(":4:5", place));
        let ahead = SinkCursor { offset: Offset(10), position, ..cursor };
        assert_eq!(resumes(sink, &ahead).await?, (5, true), "{place}");
    }
    kafka.client.trim("loss", 0, 5).await?;
    assert_eq!(resumes(sink, &cursor).await?, (5, false));
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_cursor_from_before_topic_ids_stays_valid() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let sink = &*open(kafka, "upgraded").await?;
    let cursor = publish(sink, &batch(0, 1..=3)).await?;
    kafka.client.trim("upgraded", 0, 2).await?;
    let position = Some("00000000-0000-0000-0000-000000000000:2:3".to_owned());
    assert_eq!(resumes(sink, &SinkCursor { position, ..cursor }).await?, (3, false));
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_recreated_topic_ends_the_session_and_gets_all_events_again()
-> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    let sink = &*open(kafka, "recreated").await?;
    let cursor = publish(sink, &batch(0, 1..=3)).await?;
    let (mut idle, _) = session(sink, &cursor).await?;
    kafka.client.delete("recreated").await?;
    kafka.client.create("recreated", 2).await?;
    assert!(idle.receipt().await.unwrap_err().to_string().contains("created again"));
    publish(sink, &batch(0, 4..=9)).await?;
    assert_eq!(resumes(sink, &cursor).await?, (0, true));
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_batches_shrink_to_the_topics_limit_and_nothing_passes_a_rejected_event()
-> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    kafka.client.create("small", 2).await?;
    kafka.client.configure("small", "max.message.bytes", "4000").await?;
    let sink = &*open(kafka, "small").await?;
    let cursor = publish(sink, &batch(0, 1..=100)).await?;
    let mut large = batch(0, 101..=103);
    large.events[1].reason = "x".repeat(5_000);
    let error = publish(sink, &large).await.unwrap_err().to_string();
    assert!(error.contains("max.message.bytes"), "{error}");
    assert_eq!(resumes(sink, &cursor).await?, (101, false));
    assert_eq!(kafka.client.consume("small").await?.len(), 101);
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_topic_with_too_few_partitions_is_rejected() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    kafka.client.create("narrow", 1).await?;
    let sink = open(kafka, "narrow").await?;
    let error = sink.connect(ShardId(0)).await.err().map(|error| error.to_string());
    ensure!(error.as_ref().is_some_and(|error| error.contains("needs 2 partitions")), "{error:?}");
    Ok(())
}

#[tokio::test]
#[ignore = "needs Kafka; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_compacted_topic_is_rejected_until_its_policy_changes() -> Result<()> {
    let Some(kafka) = shared().await? else { return Ok(()) };
    kafka.client.create("compacted", 2).await?;
    kafka.client.configure("compacted", "cleanup.policy", "delete,compact").await?;
    let sink = &*open(kafka, "compacted").await?;
    eventually("the topic is rejected", TIMEOUT, async || {
        let error = sink.connect(ShardId(0)).await.err().map(|error| error.to_string());
        ensure!(error.as_ref().is_some_and(|error| error.contains("cleanup.policy")), "{error:?}");
        Ok(())
    })
    .await?;
    kafka.client.configure("compacted", "cleanup.policy", "delete").await?;
    assert_eq!(publish(sink, &batch(0, 1..=2)).await?.offset, Offset(2));
    Ok(())
}
