//! An independent consumer of a topic. It has its own subscription and uses the `pulsar` crate, which the node does not
//! publish with.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, PoisonError},
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use anyhow::{Context, Result, bail, ensure};
use harness::{broker::Broker, eventually};
use pulsar::{
    Consumer, ConsumerOptions, Pulsar, SubType, TokioExecutor,
    consumer::{InitialPosition, Message},
};
use tokio::task::JoinHandle;

use crate::peer::pulsar::Sample;

/// Default number of shards of a cluster, and so of partitions of its topic.
pub(super) const SHARDS: u64 = 16;
/// Time limit for a node to create its topic.
const CREATE_TIMEOUT: Duration = Duration::from_secs(60);
/// Messages per cumulative acknowledgement in a partition. Acknowledging each message would cost as much as reading it.
const ACK_BATCH: u32 = 200;
const NAMESPACE: &str = "public/default";

type Reader = Consumer<Vec<u8>, TokioExecutor>;

/// A received message.
pub(super) struct Arrival {
    message: Message<Vec<u8>>,
    /// When it was read.
    pub(super) at: Instant,
}

/// A running consumer. Stops when dropped.
pub(super) struct Topic {
    reading: JoinHandle<()>,
    error: Arc<Mutex<Option<String>>>,
}

/// Returns the fully qualified name of a topic.
pub(super) fn full_name(name: &str) -> String {
    format!("persistent://{NAMESPACE}/{name}")
}

/// Returns the node's sink configuration for a topic.
pub(super) fn sink(broker: &Broker, name: &str, batching: bool) -> String {
    let (url, admin, topic) = (broker.url(), broker.admin_url(), full_name(name));
    // Omitted by default, so that earlier releases can be measured.
    let batching = if batching { ", batching: true" } else { "" };
    format!("pulsar: {{ url: \"{url}\", admin_url: \"{admin}\", topic: \"{topic}\"{batching} }}")
}

/// Creates a topic with as many partitions as a node's topic has.
pub(super) async fn create(broker: &Broker, name: &str) -> Result<()> {
    let partitions = u32::try_from(SHARDS)?;
    broker.create(&format!("{NAMESPACE}/{name}"), partitions).await
}

/// Waits until a node has created its topic.
pub(super) async fn wait_until_created(broker: &Broker, name: &str) -> Result<()> {
    let path = format!("{NAMESPACE}/{name}");
    eventually("the node creates the topic", CREATE_TIMEOUT, || async {
        let partitions = broker.partitions(&path).await?;
        ensure!(partitions == SHARDS, "it has {partitions} partitions");
        Ok(())
    })
    .await
}

impl Topic {
    /// Consumes a topic from the subscription's position, or from the earliest message.
    pub(super) async fn follow(
        broker: &Broker,
        name: &str,
        on_message: impl FnMut(&Arrival) -> Result<()> + Send + 'static,
    ) -> Result<Self> {
        let reader = subscribe(&broker.url(), name).await?;
        let fault = Arc::new(Mutex::new(None));
        let shared_error = Arc::clone(&fault);
        let reading = tokio::spawn(async move {
            if let Err(error) = read(reader, on_message).await {
                *shared_error.lock().unwrap_or_else(PoisonError::into_inner) =
                    Some(format!("{error:#}"));
            }
        });
        Ok(Self { reading, error: fault })
    }

    /// # Errors
    ///
    /// Returns the error that stopped the consumer, if any.
    pub(super) fn check(&self) -> Result<()> {
        match self.error.lock().unwrap_or_else(PoisonError::into_inner).take() {
            Some(error) => bail!("the consumer failed: {error}"),
            None => Ok(()),
        }
    }
}

impl Drop for Topic {
    fn drop(&mut self) {
        self.reading.abort();
    }
}

async fn subscribe(url: &str, name: &str) -> Result<Reader> {
    let pulsar: Pulsar<_> = Pulsar::builder(url, TokioExecutor).build().await?;
    let earliest = ConsumerOptions::default().with_initial_position(InitialPosition::Earliest);
    let consumer = pulsar.consumer().with_topic(full_name(name)).with_subscription("bench");
    let consumer = consumer.with_subscription_type(SubType::Exclusive).with_options(earliest);
    Ok(consumer.build().await?)
}

async fn read(
    mut reader: Reader,
    mut on_message: impl FnMut(&Arrival) -> Result<()>,
) -> Result<()> {
    use futures_util::TryStreamExt;
    let mut unacknowledged: BTreeMap<String, u32> = BTreeMap::new();
    while let Some(message) = reader.try_next().await? {
        let arrival = Arrival { message, at: Instant::now() };
        on_message(&arrival)?;
        let waiting = unacknowledged.entry(arrival.message.topic.clone()).or_default();
        *waiting += 1;
        if *waiting == ACK_BATCH {
            *waiting = 0;
            reader.cumulative_ack(&arrival.message).await?;
        }
    }
    bail!("the consumer has ended")
}

impl Arrival {
    /// Returns a property that every event must have.
    pub(super) fn property(&self, name: &str) -> Result<&str> {
        let properties = &self.message.metadata().properties;
        let found = properties.iter().find(|property| property.key == name);
        Ok(&found.with_context(|| format!("a message without {name}"))?.value)
    }

    /// The body.
    pub(super) fn body(&self) -> &[u8] {
        &self.message.payload.data
    }

    /// Returns the publish time by the producer's clock, in Unix milliseconds.
    pub(super) fn sent_ms(&self) -> u64 {
        self.message.metadata().publish_time
    }

    /// Returns the scheduled time that the producer attached, in Unix microseconds.
    pub(super) fn due_us(&self) -> Result<u64> {
        self.message.metadata().event_time.context("a message without an event time")
    }

    /// Returns a message of the same size for the peer to send.
    pub(super) fn sample(&self) -> Sample {
        let metadata = self.message.metadata();
        let own = metadata.properties.iter().map(|p| (p.key.clone(), p.value.clone()));
        // The peer partitions differently, so the key becomes an extra property to keep the size equal.
        let key = metadata.partition_key.iter().map(|key| ("key".to_owned(), key.clone()));
        Sample { body: self.body().to_vec(), properties: own.chain(key).collect() }
    }
}

/// Converts monotonic instants to wall-clock time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    at: Instant,
    wall: Duration,
}

impl Clock {
    /// Reads both clocks. They may diverge later if the wall clock is set.
    pub(super) fn now() -> Result<Self> {
        Ok(Self { at: Instant::now(), wall: SystemTime::now().duration_since(UNIX_EPOCH)? })
    }

    /// Converts an instant to Unix microseconds.
    pub(super) fn micros(&self, moment: Instant) -> u64 {
        let later = moment.saturating_duration_since(self.at);
        let earlier = self.at.saturating_duration_since(moment);
        let micros = (self.wall + later).saturating_sub(earlier).as_micros();
        u64::try_from(micros).unwrap_or(u64::MAX)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clock_converts_instants_before_and_after_it_was_read() {
        let clock = Clock::now().unwrap();
        let (later, at) = (clock.at + Duration::from_micros(7), clock.micros(clock.at));
        assert_eq!(clock.micros(later), at + 7);
        assert_eq!(Clock { at: later, ..clock }.micros(clock.at), at - 7);
    }
}
