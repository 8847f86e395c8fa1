//! Reads a topic's events, without a consumer group, so that it leaves no state at the broker.

use std::{
    ops::{ControlFlow, Range},
    sync::Arc,
    time::Duration,
};

use client::Client;
use kafka::{Error, ErrorKind, Kafka, Partition, Record, Settings};
use model::spec::Origin;
use serde_json::Value;

use crate::message;

/// The time that a fetch waits for new messages.
const FETCH_WAIT: Duration = Duration::from_secs(5);

/// A callback for each message: an event in CloudEvents 1.0 JSON format, or `None` for a foreign message.
pub type OnMessage<'a> = dyn FnMut(Option<Value>) -> ControlFlow<()> + Send + 'a;

/// Reads or follows the partitions of a topic. Each method fails if the topic or its broker is unavailable.
pub struct TopicReader {
    kafka: Kafka,
    topic: String,
}

/// A reader's position in a partition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReadPosition {
    /// Before the oldest retained message.
    Oldest,
    /// After the last message at the time reading starts.
    Latest,
    /// At an offset of the topic with this id.
    At(u128, i64),
}

impl TopicReader {
    /// Creates the reader without connecting.
    #[must_use]
    pub fn new(settings: Settings, client: Client, topic: String) -> Self {
        Self { kafka: Kafka::new(settings, Arc::new(client), Origin::Config), topic }
    }

    /// Returns the topic's name, which is also a sink's destination.
    #[must_use]
    pub fn topic(&self) -> &str {
        &self.topic
    }

    /// Returns the number of partitions.
    pub async fn partitions(&self) -> Result<u32, Error> {
        Ok(self.kafka.topic(&self.topic).await?.partitions)
    }

    /// Reads the current messages of a partition, oldest first.
    pub async fn read(&self, partition: u32, on_message: &mut OnMessage<'_>) -> Result<(), Error> {
        let mut partition = self.open(partition).await?;
        let retained = partition.bounds().await?;
        read_range(&mut partition, retained, |record| on_message(message::to_event(record))).await
    }

    /// Follows a partition until the callback breaks. The position advances, so a retry with it misses nothing that
    /// the topic still holds. If the topic no longer has the position, reading starts at the oldest message.
    pub async fn follow(
        &self,
        partition: u32,
        position: &mut ReadPosition,
        on_message: &mut OnMessage<'_>,
    ) -> Result<(), Error> {
        let mut partition = self.open(partition).await?;
        let (id, Range { start, end }) =
            (partition.topic_id().as_u128(), partition.bounds().await?);
        let mut next = match *position {
            ReadPosition::Latest => end,
            ReadPosition::At(topic, next) if topic == id && (start..=end).contains(&next) => next,
            ReadPosition::Oldest | ReadPosition::At(..) => start,
        };
        loop {
            *position = ReadPosition::At(id, next);
            let fetched = partition.fetch(next, FETCH_WAIT).await?;
            partition.verify_topic().await?;
            if fetched
                .records
                .iter()
                .try_for_each(|one| on_message(message::to_event(one)))
                .is_break()
            {
                return Ok(());
            }
            next = fetched.next;
        }
    }

    async fn open(&self, partition: u32) -> Result<Partition, Error> {
        let topic = self.kafka.topic(&self.topic).await?;
        Ok(self.kafka.open(&topic, partition).await?.read_uncommitted())
    }
}

/// Reads the records of a range, and possibly some after it, until the callback breaks.
pub(crate) async fn read_range(
    partition: &mut Partition,
    mut range: Range<i64>,
    mut on_record: impl FnMut(&Record) -> ControlFlow<()>,
) -> Result<(), Error> {
    while !range.is_empty() {
        let fetched = partition.fetch(range.start, FETCH_WAIT).await?;
        if fetched.next == range.start && fetched.end != i64::MAX {
            return Err(Error {
                kind: ErrorKind::Unavailable,
                location: partition.location().to_owned(),
                problem: format!("the broker does not deliver offset {}", range.start),
                remedy: "check the broker's log",
                attempt: None,
            });
        }
        if fetched.records.iter().try_for_each(&mut on_record).is_break() {
            break;
        }
        range.start = fetched.next;
    }
    Ok(())
}
