//! One producer on one connection, and its in-flight messages.

use std::collections::VecDeque;

use futures_util::future::{BoxFuture, FutureExt};
use kit::sink::{Batch, Connection, SinkCursor, SinkError, SinkPosition, SinkProgress};
use model::{Offset, ShardId, delivery::InFlightMessages};
use pulsar::message::proto::{CommandProducerSuccess, CommandSendError, CommandSendReceipt};
use tracing::debug;

use super::{
    PulsarSink,
    commands::{self, EPOCH_PRODUCER, PRODUCER},
    entry::{ProducerInfo, batched},
    incarnation::{self, Identity},
    message::{SCHEMA, outgoing},
    tail::{self, Consumer, PartitionRef, PartitionState, to_message_id},
    topic::MessageId,
    wire::BrokerConnection,
};

/// The id of the consumer that detects a deletion while there is no producer. `tail::read` uses the lower ids.
const GUARD_CONSUMER: u64 = 3;

/// A shard's connection to its partition.
pub(super) struct PulsarConnection<'a> {
    sink: &'a PulsarSink,
    wire: BrokerConnection<'a>,
    identity: Identity<'a>,
    supports_topic_epoch: bool,
    shard: ShardId,
    topic: String,
    /// The incarnation of the partition, once it has been read.
    incarnation: String,
    sender: ProducerInfo,
    sequence: u64,
    /// The sequence id and last offset of each message without a receipt.
    sent: VecDeque<(u64, Offset)>,
    in_flight: InFlightMessages<MessageId>,
}

impl<'a> PulsarConnection<'a> {
    /// Creates the producer and registers the schema of its messages.
    pub(super) async fn produce(
        sink: &'a PulsarSink,
        mut broker_connection: BrokerConnection<'a>,
        shard: ShardId,
    ) -> Result<Self, SinkError> {
        let topic = sink.service.topic.partition(shard);
        // From here on, deleting the topic closes the connection.
        let producer = create_producer(&mut broker_connection, &topic).await?;
        broker_connection.reset_on_close()?;
        let (name, schema_version) = (producer.producer_name, producer.schema_version);
        let compression = sink.settings.target.compression;
        let producer_info = ProducerInfo { name, schema_version, epoch: 0, compression };
        let (in_flight, sent) = (InFlightMessages::after(Offset(0), None), VecDeque::new());
        Ok(Self {
            sink,
            wire: broker_connection,
            identity: Identity::new(&sink.service, producer.topic_epoch),
            // This field is also part of PIP-68.
            supports_topic_epoch: producer.producer_ready.is_some(),
            shard,
            topic,
            incarnation: String::new(),
            sender: producer_info,
            sequence: 0,
            sent,
            in_flight,
        })
    }

    async fn read_tail(&mut self, cursor: &SinkCursor) -> Result<SinkProgress, SinkError> {
        let Self { sink, wire, identity, shard, topic, .. } = self;
        let partition_ref = PartitionRef {
            topic,
            identity,
            shard: *shard,
            cluster: &sink.cluster,
            service: &sink.service,
        };
        let PartitionState { flight, lost, tail } =
            tail::read(wire, &partition_ref, cursor).await?;
        self.incarnation = self.identity.choose(tail::incarnation_of(cursor), lost).await;
        if self.supports_topic_epoch
            && self.identity.topic_epoch.is_none()
            && let Some(epoch) = incarnation::topic_epoch(&self.incarnation)
        {
            self.set_topic_epoch(epoch).await?;
        }
        (self.in_flight, self.sender.epoch) = (flight, cursor.epoch);
        Ok(SinkProgress { held: self.held(), lost, tail })
    }

    /// Sets the topic epoch, unless another producer is connected; the next session then retries. The sink's own producer
    /// remains shared, because an exclusive one on an unreachable node would block its successor.
    async fn set_topic_epoch(&mut self, epoch: u64) -> Result<(), SinkError> {
        let Self { wire, topic, .. } = self;
        let guard = Consumer::open(wire, topic, None, GUARD_CONSUMER).await?;
        wire.request(|id| commands::close_producer(PRODUCER, id)).await?;
        let response =
            wire.try_request(|id| commands::set_topic_epoch(topic, SCHEMA, epoch, id)).await?;
        if let Some(error) = &response.command.error {
            debug!(%topic, error = error.message, "cannot set the topic epoch");
        } else {
            wire.request(|id| commands::close_producer(EPOCH_PRODUCER, id)).await?;
        }
        let producer = create_producer(wire, topic).await?;
        self.sender.name = producer.producer_name;
        self.identity.topic_epoch = producer.topic_epoch.and_then(incarnation::identifying_bits);
        guard.close(wire).await
    }

    fn held(&self) -> SinkPosition {
        let position = self.in_flight.position().map(|location| location.encode(&self.incarnation));
        SinkPosition { offset: self.in_flight.acknowledged(), position }
    }

    async fn send_all(&mut self, batch: &Batch) -> Result<(), SinkError> {
        let mut entries = outgoing(batch, &self.sink.cluster, self.sender.epoch);
        if self.sink.settings.target.batching {
            entries = batched(entries);
        }
        for entry in entries {
            let last = entry.last;
            self.wire.feed(entry.into_command(&self.sender, self.sequence))?;
            self.in_flight.send(last);
            self.sent.push_back((self.sequence, last));
            self.sequence += 1;
        }
        self.wire.flush().await
    }

    async fn next_receipt(&mut self) -> Result<SinkPosition, SinkError> {
        loop {
            let message = self.wire.next().await?;
            if let Some(error) = &message.command.send_error {
                return Err(self.send_error(error));
            }
            if let Some(receipt) = &message.command.send_receipt
                && self.received(receipt)?
            {
                return Ok(self.held());
            }
        }
    }

    /// Processes a receipt. Returns true if the acknowledged offset advanced.
    fn received(&mut self, receipt: &CommandSendReceipt) -> Result<bool, SinkError> {
        let position = receipt.message_id.as_ref().map(to_message_id).filter(MessageId::is_message);
        // A deduplicating broker acknowledges duplicates without a position. It deduplicates by producer name, which is
        // new for each connection, so this would be a broker error.
        let Some(position) = position else {
            let remedy =
                "check the broker's log and the deduplication setting of the topic's namespace";
            return Err(self
                .wire
                .failed("it acknowledged a message that it did not store", remedy));
        };
        let number = receipt.sequence_id;
        let Ok(found) = self.sent.binary_search_by_key(&number, |(number, _)| *number) else {
            return Ok(false);
        };
        let (_, last) = self.sent[found];
        let more = self.in_flight.receive(last, position);
        while self.sent.front().is_some_and(|(_, last)| *last <= self.in_flight.acknowledged()) {
            self.sent.pop_front();
        }
        Ok(more)
    }

    fn send_error(&self, error: &CommandSendError) -> SinkError {
        self.wire.server_error(error.error, &error.message)
    }
}

async fn create_producer(
    wire: &mut BrokerConnection<'_>,
    topic: &str,
) -> Result<CommandProducerSuccess, SinkError> {
    let response = wire.request(|id| commands::produce(topic, SCHEMA, id)).await?;
    let producer = response.command.producer_success;
    producer.ok_or_else(|| wire.failed("it returned an unexpected response", "is this a broker?"))
}

impl Connection for PulsarConnection<'_> {
    fn read<'a>(
        &'a mut self,
        cursor: &'a SinkCursor,
    ) -> BoxFuture<'a, Result<SinkProgress, SinkError>> {
        self.read_tail(cursor).boxed()
    }

    fn send<'a>(&'a mut self, batch: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        self.send_all(batch).boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<SinkPosition, SinkError>> {
        self.next_receipt().boxed()
    }
}
