//! The Kafka sink: one partition per shard and one message per event, keyed by resource.
//!
//! Invariant: a connection writes one batch at a time and ends at the first error, so the partition holds a prefix of
//! what it sent. A deposed leader can therefore add duplicates, but no gap. Idempotent producers guarantee neither, and
//! transactions would let a deposed leader fence its successor.

mod connection;
mod declared;
mod message;
mod metrics;
mod reader;
mod tail;
mod writer;

use std::sync::Arc;

use futures_util::future::{BoxFuture, FutureExt};
use kafka::{Error, ErrorKind, Kafka, Partition};
use kit::sink::{Connection, EventSink, SinkContext, SinkError, SinkKind};
use model::ShardId;

use self::{connection::KafkaConnection, declared::Declared, writer::Writer};

pub use kafka::{Mechanism, Sasl, Settings, Tls, keys::check_topic};
pub use reader::{OnMessage, ReadPosition, TopicReader};

/// The `kafka` sink kind.
pub const KIND: SinkKind = SinkKind::of::<Declared>();
/// The topic of events if none is configured.
pub const DEFAULT_TOPIC: &str = "infrastructure.status";

/// Shared with the tasks that send metrics.
#[derive(Clone)]
struct KafkaSink {
    kafka: Kafka,
    declared: Arc<Declared>,
    context: SinkContext,
}

impl KafkaSink {
    async fn open(&self, shard: ShardId) -> Result<KafkaConnection<'_>, Error> {
        let events = self.open_events(shard).await?;
        let lifecycle = match &self.declared.lifecycle_topic {
            Some(topic) => Some(self.open_shared(topic, shard).await?),
            None => None,
        };
        Ok(KafkaConnection::new(self, shard, Writer::new(events, lifecycle).await?))
    }

    async fn open_events(&self, shard: ShardId) -> Result<Partition, Error> {
        let shards = self.context.shards;
        let topic = self.kafka.ensure_topic(&self.declared.topic, shards).await?;
        if topic.partitions < shards {
            return Err(Error {
                kind: ErrorKind::Misconfigured,
                problem: format!(
                    "it needs {shards} partitions, one per shard, but has {}",
                    topic.partitions
                ),
                location: topic.name,
                remedy: "add them with kafka-topics.sh --alter --partitions",
                attempt: None,
            });
        }
        Ok(self.kafka.open(&topic, shard.0).await?.read_uncommitted())
    }

    /// Opens the shard's partition of a topic that may belong to another service, and have any number of partitions.
    async fn open_shared(&self, topic: &str, shard: ShardId) -> Result<Partition, Error> {
        let topic = self.kafka.ensure_topic(topic, self.context.shards).await?;
        self.kafka.open(&topic, shard.0 % topic.partitions).await
    }
}

impl EventSink for KafkaSink {
    fn name(&self) -> &str {
        &self.context.name
    }

    fn kind(&self) -> &'static str {
        KIND.name
    }

    fn destination(&self) -> String {
        self.declared.topic.clone()
    }

    fn is_local(&self) -> bool {
        let mut brokers = self.declared.settings.brokers.iter();
        brokers.all(|broker| {
            broker.rsplit_once(':').is_some_and(|(host, _)| client::is_node_local(host))
        })
    }

    fn connect(
        &self,
        shard: ShardId,
    ) -> BoxFuture<'_, Result<Box<dyn Connection + '_>, SinkError>> {
        async move {
            let connection = self.open(shard).await.map_err(sink_error)?;
            Ok(Box::new(connection) as Box<dyn Connection + '_>)
        }
        .boxed()
    }
}

fn sink_error(Error { kind, location, problem, remedy, attempt }: Error) -> SinkError {
    match (kind, attempt) {
        (ErrorKind::Misconfigured, _) => SinkError::Misconfigured { location, problem, remedy },
        (_, Some(attempt)) => SinkError::of(*attempt, location, problem, remedy),
        (_, None) => SinkError::Unavailable { location, problem, remedy },
    }
}
