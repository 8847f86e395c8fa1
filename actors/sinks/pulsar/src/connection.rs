//! One producer on one connection, and its in-flight messages.

use std::collections::VecDeque;

use futures_util::future::{BoxFuture, FutureExt};
use kit::sink::{Batch, Connection, Held, Reach, SinkCursor, SinkError};
use model::{Offset, ShardId, delivery::Flight};
use pulsar::message::proto::{CommandSendError, CommandSendReceipt};

use super::{
    PulsarSink,
    admin::Asked,
    commands,
    message::{DEFINITION, Sender, outgoing},
    place::Place,
    tail::{self, Found, Source, place},
    wire::Wire,
};

/// A shard's connection to its partition.
pub(super) struct PulsarConnection<'a> {
    sink: &'a PulsarSink,
    wire: Wire<'a>,
    admin: Asked<'a>,
    shard: ShardId,
    topic: String,
    /// The incarnation of the topic.
    life: String,
    sender: Sender,
    sequence: u64,
    /// The sequence id and last offset of each message without a receipt.
    sent: VecDeque<(u64, Offset)>,
    flight: Flight<Place>,
}

impl<'a> PulsarConnection<'a> {
    /// Creates the producer and registers the schema of its messages.
    pub(super) async fn produce(
        sink: &'a PulsarSink,
        mut wire: Wire<'a>,
        admin: Asked<'a>,
        shard: ShardId,
    ) -> Result<Self, SinkError> {
        let topic = sink.topic.partition(shard);
        let answer = wire.ask(|id| commands::produce(&topic, DEFINITION, id)).await?;
        let Some(producer) = answer.command.producer_success else {
            return Err(wire.failed("it returned an unexpected response", "is this a broker?"));
        };
        let (name, schema_version) = (producer.producer_name, producer.schema_version);
        let compression = sink.settings.target.compression;
        let sender = Sender { name, schema_version, epoch: 0, compression };
        // From here on, deleting the topic closes the connection.
        let life = admin.life(&sink.topic).await?;
        let (flight, sent) = (Flight::after(Offset(0), None), VecDeque::new());
        Ok(Self { sink, wire, admin, shard, topic, life, sender, sequence: 0, sent, flight })
    }

    async fn read_tail(&mut self, cursor: &SinkCursor) -> Result<Reach, SinkError> {
        let Self { sink, wire, admin, shard, topic, life, .. } = self;
        let cluster = &sink.cluster;
        let source = Source { topic, life, shard: *shard, cluster, admin };
        let Found { flight, lost, tail } = tail::read(wire, &source, cursor).await?;
        (self.flight, self.sender.epoch) = (flight, cursor.epoch);
        Ok(Reach { held: self.held(), lost, tail })
    }

    fn held(&self) -> Held {
        let position = self.flight.position().map(|place| place.written(&self.life));
        Held { offset: self.flight.acknowledged(), position }
    }

    async fn send_all(&mut self, batch: &Batch) -> Result<(), SinkError> {
        for outgoing in outgoing(batch, &self.sink.cluster) {
            let last = outgoing.last;
            self.wire.feed(outgoing.message(&self.sender, self.sequence))?;
            self.flight.send(last);
            self.sent.push_back((self.sequence, last));
            self.sequence += 1;
        }
        self.wire.flush().await
    }

    async fn next_receipt(&mut self) -> Result<Held, SinkError> {
        loop {
            let message = self.wire.next().await?;
            if let Some(error) = &message.command.send_error {
                return Err(self.refused(error));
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
        let position = receipt.message_id.as_ref().map(place).filter(Place::is_message);
        // A deduplicating broker acknowledges duplicates without a position. It deduplicates by producer name, which is
        // new for each connection, so this would be a broker error.
        let Some(position) = position else {
            let remedy =
                "check the broker's log and the deduplication setting of the topic's namespace";
            return Err(self.wire.failed("it acknowledged a message that it did not store", remedy));
        };
        let number = receipt.sequence_id;
        let Ok(found) = self.sent.binary_search_by_key(&number, |(number, _)| *number) else {
            return Ok(false);
        };
        let (_, last) = self.sent[found];
        let more = self.flight.receive(last, position);
        while self.sent.front().is_some_and(|(_, last)| *last <= self.flight.acknowledged()) {
            self.sent.pop_front();
        }
        Ok(more)
    }

    fn refused(&self, error: &CommandSendError) -> SinkError {
        self.wire.refused(error.error, &error.message)
    }
}

impl Connection for PulsarConnection<'_> {
    fn read<'a>(&'a mut self, cursor: &'a SinkCursor) -> BoxFuture<'a, Result<Reach, SinkError>> {
        self.read_tail(cursor).boxed()
    }

    fn send<'a>(&'a mut self, batch: &'a Batch) -> BoxFuture<'a, Result<(), SinkError>> {
        self.send_all(batch).boxed()
    }

    fn receipt(&mut self) -> BoxFuture<'_, Result<Held, SinkError>> {
        self.next_receipt().boxed()
    }
}
