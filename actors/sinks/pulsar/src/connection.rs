//! One producer on one connection, and its in-flight messages.

use std::collections::VecDeque;

use futures_util::future::{BoxFuture, FutureExt};
use kit::sink::{Batch, Connection, SinkCursor, SinkError, SinkPosition, SinkProgress};
use model::{Offset, ShardId, delivery::InFlightMessages};
use pulsar::message::proto::{CommandSendError, CommandSendReceipt};

use super::{
    PulsarSink,
    admin::AdminClient,
    commands,
    message::{ProducerInfo, SCHEMA, outgoing},
    tail::{self, PartitionRef, PartitionState, to_message_id},
    topic::MessageId,
    wire::BrokerConnection,
};

/// A shard's connection to its partition.
pub(super) struct PulsarConnection<'a> {
    sink: &'a PulsarSink,
    wire: BrokerConnection<'a>,
    admin: AdminClient<'a>,
    shard: ShardId,
    topic: String,
    /// The incarnation of the topic.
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
        admin: AdminClient<'a>,
        shard: ShardId,
    ) -> Result<Self, SinkError> {
        let topic = sink.topic.partition(shard);
        let response =
            broker_connection.request(|id| commands::produce(&topic, SCHEMA, id)).await?;
        let Some(producer) = response.command.producer_success else {
            return Err(
                broker_connection.failed("it returned an unexpected response", "is this a broker?")
            );
        };
        let (name, schema_version) = (producer.producer_name, producer.schema_version);
        let compression = sink.settings.target.compression;
        let producer_info = ProducerInfo { name, schema_version, epoch: 0, compression };
        // From here on, deleting the topic closes the connection.
        let incarnation = admin.incarnation(&sink.topic).await?;
        let (in_flight, sent) = (InFlightMessages::after(Offset(0), None), VecDeque::new());
        Ok(Self {
            sink,
            wire: broker_connection,
            admin,
            shard,
            topic,
            incarnation,
            sender: producer_info,
            sequence: 0,
            sent,
            in_flight,
        })
    }

    async fn read_tail(&mut self, cursor: &SinkCursor) -> Result<SinkProgress, SinkError> {
        let Self { sink, wire, admin, shard, topic, incarnation, .. } = self;
        let cluster = &sink.cluster;
        let partition_ref = PartitionRef { topic, incarnation, shard: *shard, cluster, admin };
        let PartitionState { flight, lost, tail } =
            tail::read(wire, &partition_ref, cursor).await?;
        (self.in_flight, self.sender.epoch) = (flight, cursor.epoch);
        Ok(SinkProgress { held: self.held(), lost, tail })
    }

    fn held(&self) -> SinkPosition {
        let position = self.in_flight.position().map(|location| location.encode(&self.incarnation));
        SinkPosition { offset: self.in_flight.acknowledged(), position }
    }

    async fn send_all(&mut self, batch: &Batch) -> Result<(), SinkError> {
        for outgoing in outgoing(batch, &self.sink.cluster) {
            let last = outgoing.last;
            self.wire.feed(outgoing.message(&self.sender, self.sequence))?;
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
