//! Tests of the Pulsar sink on a real broker, based on what a consumer reads from the topic.

mod broker_settings;
mod example;
mod prefix;
mod production;
mod reset;
mod support;

use std::ops::ControlFlow;

use anyhow::{Context, Result, bail, ensure};
use bellwether_tests::{broker::Broker, consumer::Consumer, control::skip, eventually};
use kit::sink::{EventSink, SubscriptionChange, SubscriptionError};
use model::{ShardId, delivery::SubscribeFrom};
use raft::{Options, Shards, SinkState};
use serde_json::{Value, json};
use sink_pulsar::{PulsarSink, TopicReader};

use support::{
    Publishing, SHARDS, WAIT_TIMEOUT, caught_up, declare, exclusive, first_seen, head, offsets,
    settings, shared,
};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_each_event_is_in_the_topic_in_order_and_a_graceful_stop_duplicates_none()
-> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    for round in 0..3 {
        let publishing = Publishing::start(&shards, settings(broker, "planned"))?;
        declare(&shards, round * 40..round * 40 + 40).await?;
        caught_up(&shards).await?;
        publishing.stop().await?;
    }
    for shard in 0..SHARDS {
        let all: Vec<u64> = (1..=head(&shards, shard).await?).collect();
        ensure!(all.len() > 10, "shard {shard} has too few events");
        assert_eq!(offsets(broker, "planned", shard).await?, all);
    }
    let cursor = shards.sink_cursor(ShardId(0), "pulsar").context("no cursor")?;
    // One session from the shard's creation, and one for each of the three publishers.
    ensure!(cursor.session == 4 && cursor.position.is_some(), "{cursor:?}");
    // After a failover, reading resumes at the cursor's position and reports no loss.
    let sink = PulsarSink::new(settings(broker, "planned"), shards.cluster().clone())?;
    let reach = sink.connect(ShardId(0)).await?.read(&cursor).await?;
    ensure!(!reach.lost && reach.held.offset == cursor.offset, "{reach:?}");
    ensure!(reach.held.position == cursor.position, "{reach:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_semantics_10_nothing_is_lost_whatever_is_killed() -> Result<()> {
    let Some(mut broker) = exclusive().await? else { return Ok(()) };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    for round in 0..4_u64 {
        let mut settings = settings(&broker, "killed");
        settings.target.batching = round >= 2;
        let publishing = Publishing::start(&shards, settings)?;
        let numbers = round * 200..round * 200 + 200;
        if round % 2 == 0 {
            declare(&shards, numbers).await?;
            publishing.kill().await;
        } else {
            let (declared, killed) = tokio::join!(declare(&shards, numbers), async {
                broker.kill()?;
                broker.launch().await
            });
            declared.and(killed)?;
            caught_up(&shards).await?;
            publishing.stop().await?;
        }
    }
    for shard in 0..SHARDS {
        let all: Vec<u64> = (1..=head(&shards, shard).await?).collect();
        // Read as a consumer: after a kill, the broker's admin API may return its last message for several positions.
        let (raw, _) = read_partition(&broker, &shards, "killed", usize::try_from(shard)?).await?;
        assert_eq!(first_seen(&raw), all, "shard {shard}: {raw:?}");
    }
    example::prints_each_event_once(&broker, "killed", 4 * 200).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_semantics_10_a_broker_that_comes_back_empty_is_sent_everything_again()
-> Result<()> {
    let Some(mut broker) = exclusive().await? else { return Ok(()) };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    let publishing = Publishing::start(&shards, settings(&broker, "emptied"))?;
    declare(&shards, 0..60).await?;
    caught_up(&shards).await?;
    broker.kill()?;
    broker.wipe()?;
    broker.launch().await?;
    declare(&shards, 60..80).await?;
    caught_up(&shards).await?;
    publishing.stop().await?;
    for shard in 0..SHARDS {
        let all: Vec<u64> = (1..=head(&shards, shard).await?).collect();
        assert_eq!(first_seen(&offsets(&broker, "emptied", shard).await?), all);
    }
    Ok(())
}

/// Returns the offsets of this cluster's events in a partition, and the number of other messages.
async fn read_partition(
    broker: &Broker,
    shards: &Shards,
    topic: &str,
    shard: usize,
) -> Result<(Vec<u64>, u64)> {
    let reader = TopicReader::new(&settings(broker, topic).target)?;
    let ours = json!(shards.cluster().id);
    let (mut offsets, mut foreign) = (Vec::new(), 0);
    reader
        .read(&reader.partitions().await?[shard], &mut |event| {
            match event.filter(|event| event["clusterid"] == ours) {
                Some(event) => offsets.push(event["offset"].clone()),
                None => foreign += 1,
            }
            ControlFlow::Continue(())
        })
        .await?;
    let number = |offset: &Value| offset.as_str()?.parse().ok();
    let offsets = offsets.iter().map(|offset| number(offset).context("the offset is not a number"));
    Ok((offsets.collect::<Result<_>>()?, foreign))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_foreign_messages_in_the_topic_are_skipped() -> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let python = match Consumer::available() {
        Ok(python) => python,
        Err(reason) => {
            skip("pulsar-client", &reason.to_string());
            return Ok(());
        }
    };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    let partitions: Vec<String> = (0..SHARDS)
        .map(|shard| format!("persistent://public/default/shared-partition-{shard}"))
        .collect();
    for round in 0..3 {
        let publishing = Publishing::start(&shards, settings(broker, "shared"))?;
        declare(&shards, round * 60..round * 60 + 30).await?;
        caught_up(&shards).await?;
        declare(&shards, round * 60 + 30..round * 60 + 60).await?;
        // The next publisher must find the events beyond its cursor among the foreign messages.
        publishing.kill().await;
        let (python, url, partitions) = (python.clone(), broker.url(), partitions.clone());
        let send = move || Consumer::send_foreign(&python, &url, &partitions);
        tokio::task::spawn_blocking(send).await??;
    }
    let publishing = Publishing::start(&shards, settings(broker, "shared"))?;
    caught_up(&shards).await?;
    ensure!(publishing.monitor.health().state == SinkState::Ok, "the sink is unhealthy");
    publishing.stop().await?;
    for shard in 0..SHARDS {
        let (ours, foreign) =
            read_partition(broker, &shards, "shared", usize::try_from(shard)?).await?;
        let all: Vec<u64> = (1..=head(&shards, shard).await?).collect();
        assert_eq!(first_seen(&ours), all, "shard {shard}: {ours:?}");
        ensure!(foreign >= 3 * 10, "only {foreign} foreign messages");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Pulsar; run `make test-integration AREA=pulsar`"]
async fn integration_pulsar_subscriptions_are_created_reset_and_deleted() -> Result<()> {
    let Some(broker) = shared().await? else { return Ok(()) };
    let shards = Shards::open(Options::in_memory("home", SHARDS)).await?;
    let publishing = Publishing::start(&shards, settings(broker, "subscribed"))?;
    declare(&shards, 0..30).await?;
    caught_up(&shards).await?;
    publishing.stop().await?;
    let sink = PulsarSink::new(settings(broker, "subscribed"), shards.cluster().clone())?;
    let subscriptions = sink.subscriptions().context("a topic has subscriptions")?;
    ensure!(subscriptions.list().await?.is_empty());
    let (name, oldest) = ("report a/b", SubscribeFrom::Oldest);
    subscriptions.change(name, SubscriptionChange::Create(oldest)).await?;
    let backlog = async |wanted: u64| {
        eventually("the backlog is reported", WAIT_TIMEOUT, async || {
            let found = subscriptions.list().await?;
            let [only] = &found[..] else { bail!("{found:?}") };
            let is_match = only.name == name && only.consumers == 0 && only.backlog == wanted;
            if is_match { Ok(()) } else { bail!("{only:?}, expected a backlog of {wanted}") }
        })
        .await
    };
    backlog(30).await?;
    let again = subscriptions.change(name, SubscriptionChange::Create(oldest)).await;
    ensure!(matches!(again, Err(SubscriptionError::Conflict { .. })), "{again:?}");
    subscriptions.change(name, SubscriptionChange::Reset(SubscribeFrom::Latest)).await?;
    backlog(0).await?;
    subscriptions.change(name, SubscriptionChange::Reset(oldest)).await?;
    backlog(30).await?;
    subscriptions.change(name, SubscriptionChange::Delete).await?;
    ensure!(subscriptions.list().await?.is_empty());
    for change in [SubscriptionChange::Delete, SubscriptionChange::Reset(oldest)] {
        let gone = subscriptions.change(name, change).await;
        ensure!(matches!(gone, Err(SubscriptionError::NotFound(_))), "{gone:?}");
    }
    // A subscription that exists on only one partition.
    let part = broker.admin("persistent/public/default/subscribed-partition-1/subscription/part");
    reqwest::Client::new().put(part).send().await?.error_for_status()?;
    let rejection = subscriptions.change("part", SubscriptionChange::Reset(oldest)).await;
    let rejection = rejection.err().context("a partial subscription was reset")?.to_string();
    ensure!(rejection.contains("1 of the topic's partitions"), "{rejection}");
    subscriptions.change("part", SubscriptionChange::Delete).await?;
    ensure!(subscriptions.list().await?.is_empty());
    Ok(())
}
