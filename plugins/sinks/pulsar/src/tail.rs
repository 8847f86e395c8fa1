//! Reads what a partition holds, starting at a cursor's position (decision "A publisher never reconnects").
//!
//! Some brokers treat the start position of a non-durable reader as the first message to deliver (Pulsar 4.0,
//! `PersistentTopic.getNonDurableSubscription`), others as the one before it. Messages before the position are
//! therefore skipped.

use std::time::Duration;

use kit::{
    bug,
    sink::{SinkCursor, SinkError, Tail},
};
use model::{
    ShardId,
    delivery::{self, InFlightMessages, ReadFrom, SinkScan},
    event::ClusterIdentity,
};
use pulsar::message::{
    Message, Payload,
    proto::{MessageIdData, MessageMetadata},
};
use tokio::time::timeout;
use tracing::warn;

use super::{
    admin::PartitionEnd,
    commands::{self, without_payload},
    incarnation::Identity,
    message,
    service::Service,
    topic::MessageId,
    wire::BrokerConnection,
};

/// Timeout for receiving a message that the broker has reported to exist.
const RECEIVE_TIMEOUT: Duration = Duration::from_secs(30);
/// Number of messages that the broker may send ahead of the reader.
const PREFETCH_MESSAGES: i64 = 1_000;

/// The partition to read, and the shard and cluster that it belongs to.
pub(super) struct PartitionRef<'a> {
    pub(super) topic: &'a str,
    pub(super) identity: &'a Identity<'a>,
    pub(super) shard: ShardId,
    pub(super) cluster: &'a ClusterIdentity,
    pub(super) service: &'a Service,
}

impl PartitionRef<'_> {
    /// Returns true if the first message read proves that the cursor belongs to this partition. Not every event does:
    /// a geo-replicated copy holds the same events at other positions.
    fn continues(
        &self,
        cursor: &delivery::SinkCursor<MessageId>,
        first: &(MessageId, Payload),
    ) -> bool {
        let (position, payload) = first;
        let Some(sent) = message::read(payload, self.shard, self.cluster) else {
            return false;
        };
        if cursor.position == Some(*position) {
            // A reset changes the cursor's offset, but not its position.
            sent.epoch != cursor.epoch || sent.span.last == cursor.offset
        } else {
            sent.epoch == cursor.epoch && sent.span.first > cursor.offset
        }
    }

    /// Returns a position up to which an empty partition is known to have been trimmed.
    async fn trimmed_up_to(&self, incarnation: &str, acknowledged: MessageId) -> Option<MessageId> {
        let read = async { self.service.admin().await?.end_of(self.topic).await };
        match self.service.optional(Box::pin(read)).await {
            Some(PartitionEnd::Trimmed(end)) => Some(end),
            Some(PartitionEnd::Lost) => None,
            Some(PartitionEnd::Unknown) | None => {
                self.identity.has_epoch_of(incarnation).then_some(acknowledged)
            }
        }
    }
}

/// The state of a partition.
pub(super) struct PartitionState {
    pub(super) flight: InFlightMessages<MessageId>,
    /// True if the partition has lost events that the cursor records as acknowledged.
    pub(super) lost: bool,
    /// The latest event read, including those sent before a reset. It detects a shard that has reverted to an earlier
    /// state; a reset does not make a different event at the same offset valid.
    pub(super) tail: Option<Tail>,
}

/// Reads what a partition holds after a cursor.
pub(super) async fn read(
    broker_connection: &mut BrokerConnection<'_>,
    partition_ref: &PartitionRef<'_>,
    cursor: &SinkCursor,
) -> Result<PartitionState, SinkError> {
    let incarnation = incarnation_of(cursor).unwrap_or_default();
    let cursor = decode_cursor(cursor);
    let wanted = cursor.position.filter(MessageId::is_message);
    if bug!("bug-no-tail-read") {
        let flight = InFlightMessages::after(cursor.offset, wanted);
        return Ok(PartitionState { flight, lost: false, tail: None });
    }
    let mut furthest: Option<(Tail, MessageId)> = None;
    let mut consumer = Consumer::open(broker_connection, partition_ref.topic, wanted, 1).await?;
    let mut first = consumer.next(broker_connection).await?;
    let mut location =
        delivery::SinkBounds { same: false, found: None, oldest: None, end: consumer.last };
    if let Some(position) = wanted {
        location.found = first.as_ref().map(|(position, _)| *position);
        if location.found != Some(position) {
            consumer.close(broker_connection).await?;
            consumer = Consumer::open(broker_connection, partition_ref.topic, None, 2).await?;
            first = consumer.next(broker_connection).await?;
            if first.is_none() {
                location.end = partition_ref.trimmed_up_to(incarnation, position).await;
            }
        }
        location.same = partition_ref.identity.has_epoch_of(incarnation)
            || first.as_ref().is_some_and(|first| partition_ref.continues(&cursor, first))
            || partition_ref.identity.property().await == Some(incarnation);
        if !location.same && location.found == Some(position) {
            // A recreated topic has reused the position for another message.
            consumer.close(broker_connection).await?;
            consumer = Consumer::open(broker_connection, partition_ref.topic, None, 2).await?;
            first = consumer.next(broker_connection).await?;
        }
    }
    location.oldest = first.as_ref().map(|(position, _)| *position);
    let (mut reading, from) = SinkScan::begin(cursor, &location);
    if matches!(from, ReadFrom::After(_)) {
        if let Some((position, payload)) = &first
            && let Some(sent) = message::read(payload, partition_ref.shard, partition_ref.cluster)
        {
            furthest = Some((sent.tail(), *position));
        }
        first = consumer.next(broker_connection).await?;
    }
    let mut foreign = 0_u64;
    while let Some((position, payload)) = first {
        match message::read(&payload, partition_ref.shard, partition_ref.cluster) {
            Some(sent) => {
                let tail = sent.tail();
                if furthest.is_none_or(|(last, _)| last.offset <= tail.offset) {
                    furthest = Some((tail, position));
                }
                reading.record(sent.epoch, sent.span, position);
            }
            None => foreign += 1,
        }
        first = consumer.next(broker_connection).await?;
    }
    if foreign > 0 {
        warn!(
            topic = partition_ref.topic,
            foreign, "the topic holds messages that Bellwether did not send"
        );
    }
    consumer.close(broker_connection).await?;
    let (mut flight, correction) = reading.finish();
    if bug!("bug-resume-after-last")
        && let Some((tail, position)) = furthest
    {
        flight = InFlightMessages::after(tail.offset, Some(position));
    }
    Ok(PartitionState { flight, lost: correction.is_some(), tail: furthest.map(|(tail, _)| tail) })
}

/// Returns the incarnation of the partition that a cursor's position belongs to.
pub(super) fn incarnation_of(cursor: &SinkCursor) -> Option<&str> {
    let (incarnation, _) = MessageId::decode(cursor.position.as_deref()?)?;
    Some(incarnation)
}

/// Decodes the cursor's position. That of another kind of sink matches no message.
fn decode_cursor(cursor: &SinkCursor) -> delivery::SinkCursor<MessageId> {
    let decode =
        |text| MessageId::decode(text).map_or(MessageId::EARLIEST, |(_, position)| position);
    delivery::SinkCursor {
        epoch: cursor.epoch,
        session: cursor.session,
        offset: cursor.offset,
        position: cursor.position.as_deref().map(decode),
    }
}

/// Reads a partition from a position up to its end at the time of opening.
pub(super) struct Consumer {
    id: u64,
    /// Messages before this position are skipped.
    from: Option<MessageId>,
    /// The last message at the time of opening, if there was one.
    last: Option<MessageId>,
    /// The last message read.
    at: Option<MessageId>,
    credit: FlowPermits,
}

impl Consumer {
    pub(super) async fn open(
        broker_connection: &mut BrokerConnection<'_>,
        topic: &str,
        from: Option<MessageId>,
        id: u64,
    ) -> Result<Self, SinkError> {
        let begin = from.unwrap_or(MessageId::EARLIEST);
        let name = broker_connection.unique_subscription_name();
        broker_connection
            .request(|request| commands::read_from(topic, begin, id, request, name))
            .await?;
        let last = last_message(broker_connection, id).await?;
        let last = last.filter(|last| from.is_none_or(|from| *last >= from));
        Ok(Self { id, from, last, at: None, credit: FlowPermits::default() })
    }

    /// Returns the next message, or `None` at the end.
    pub(super) async fn next(
        &mut self,
        broker_connection: &mut BrokerConnection<'_>,
    ) -> Result<Option<(MessageId, Payload)>, SinkError> {
        while self.last.is_some_and(|last| self.at.is_none_or(|at| at < last)) {
            if let Some(more) = self.credit.due() {
                broker_connection.send(without_payload(commands::flow(self.id, more))).await?;
            }
            let Ok(next) = timeout(RECEIVE_TIMEOUT, broker_connection.next()).await else {
                // Messages that are trimmed during the read never arrive.
                let last = last_message(broker_connection, self.id).await?;
                if last >= self.last {
                    return Err(broker_connection.failed(
                        "it does not deliver messages that it reports to have",
                        "with geo-replication, upgrade the brokers to 3.0.5, 3.3 or later, because older versions report \
                         the markers of replicated subscriptions as messages; otherwise check the bookies for a lost ledger",
                    ));
                }
                self.last = last;
                continue;
            };
            let Message { command, payload } = *next?;
            let (Some(message), Some(payload)) = (command.message, payload) else { continue };
            if message.consumer_id != self.id {
                continue;
            }
            self.credit.spend(&payload.metadata);
            let position = to_message_id(&message.message_id);
            self.at = Some(position);
            if self.from.is_none_or(|from| position >= from) {
                return Ok(Some((position, payload)));
            }
        }
        Ok(None)
    }

    pub(super) async fn close(
        &self,
        broker_connection: &mut BrokerConnection<'_>,
    ) -> Result<(), SinkError> {
        broker_connection
            .request(|request| commands::close_consumer(self.id, request))
            .await
            .map(drop)
    }
}

/// Flow control permits: the number of messages that the broker may still send. The broker counts each message of a
/// batch and sends a whole batch even for one remaining permit, so the balance can be
/// negative and must be made up.
#[derive(Debug, Default)]
pub(super) struct FlowPermits(i64);

impl FlowPermits {
    /// Returns the permits to grant now, if any.
    pub(super) fn due(&mut self) -> Option<u32> {
        if self.0 > PREFETCH_MESSAGES / 2 {
            return None;
        }
        let more = u32::try_from(PREFETCH_MESSAGES - self.0).unwrap_or(u32::MAX);
        self.0 += i64::from(more);
        Some(more)
    }

    /// Deducts the permits for a received message.
    pub(super) fn spend(&mut self, metadata: &MessageMetadata) {
        self.0 -= i64::from(metadata.num_messages_in_batch.unwrap_or(1).max(1));
    }
}

/// Returns the position of the last message in a consumer's topic, if there is one.
pub(super) async fn last_message(
    broker_connection: &mut BrokerConnection<'_>,
    consumer: u64,
) -> Result<Option<MessageId>, SinkError> {
    let response =
        broker_connection.request(|request| commands::last_message(consumer, request)).await?;
    let last = response
        .command
        .get_last_message_id_response
        .map(|last| to_message_id(&last.last_message_id));
    Ok(last.filter(MessageId::is_message))
}

/// Converts a protocol message id to a position.
pub(super) fn to_message_id(id: &MessageIdData) -> MessageId {
    MessageId { ledger: id.ledger_id, entry: id.entry_id }
}
