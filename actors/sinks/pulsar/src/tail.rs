//! Reads what a partition holds, starting at a cursor's position (decision 16).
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
    delivery::{self, Flight, ReadFrom, Reading},
    event::ClusterIdentity,
};
use pulsar::message::{
    Message, Payload,
    proto::{MessageIdData, MessageMetadata},
};
use tokio::time::timeout;
use tracing::warn;

use super::{
    admin::Asked,
    commands::{self, alone},
    message,
    place::Place,
    wire::Wire,
};

/// Timeout for receiving a message that the broker has reported to exist.
const SILENCE: Duration = Duration::from_secs(30);
/// Number of messages that the broker may send ahead of the reader.
const AHEAD: i64 = 1_000;

/// The partition to read, and the shard and cluster that it belongs to.
pub(super) struct Source<'a> {
    pub(super) topic: &'a str,
    /// The incarnation of the topic.
    pub(super) life: &'a str,
    pub(super) shard: ShardId,
    pub(super) cluster: &'a ClusterIdentity,
    pub(super) admin: &'a Asked<'a>,
}

/// The state of a partition.
pub(super) struct Found {
    pub(super) flight: Flight<Place>,
    /// True if the partition has lost events that the cursor records as acknowledged.
    pub(super) lost: bool,
    /// The latest event read, including those sent before a reset. It detects a shard that has reverted to an earlier
    /// state; a reset does not make a different event at the same offset valid.
    pub(super) tail: Option<Tail>,
}

/// Reads what a partition holds after a cursor.
pub(super) async fn read(
    wire: &mut Wire<'_>,
    source: &Source<'_>,
    cursor: &SinkCursor,
) -> Result<Found, SinkError> {
    let (cursor, same) = understood(cursor, source.life);
    if bug!("bug-no-tail-read") {
        let flight = Flight::after(cursor.offset, cursor.position.filter(|_| same));
        return Ok(Found { flight, lost: false, tail: None });
    }
    let mut furthest: Option<(Tail, Place)> = None;
    let wanted = cursor.position.filter(|_| same);
    let mut consumer = Consumer::open(wire, source.topic, wanted, 1).await?;
    let mut first = consumer.next(wire).await?;
    let mut place = delivery::Place { same, found: None, oldest: None, end: consumer.last };
    if let Some(position) = wanted {
        place.found = first.as_ref().map(|(position, _)| *position);
        if place.found != Some(position) {
            consumer.close(wire).await?;
            consumer = Consumer::open(wire, source.topic, None, 2).await?;
            first = consumer.next(wire).await?;
            if first.is_none() {
                place.end = source.admin.last_position(source.topic).await?;
            }
        }
    }
    place.oldest = first.as_ref().map(|(position, _)| *position);
    let (mut reading, from) = Reading::begin(cursor, &place);
    if matches!(from, ReadFrom::After(_)) {
        if let Some((position, payload)) = &first
            && let Some(sent) = message::read(&payload.metadata, source.shard, source.cluster)
        {
            furthest = Some((sent.tail(), *position));
        }
        first = consumer.next(wire).await?;
    }
    let mut foreign = 0_u64;
    while let Some((position, payload)) = first {
        match message::read(&payload.metadata, source.shard, source.cluster) {
            Some(sent) => {
                let tail = sent.tail();
                if furthest.is_none_or(|(last, _)| last.offset <= tail.offset) {
                    furthest = Some((tail, position));
                }
                reading.take(sent.epoch, sent.span, position);
            }
            None => foreign += 1,
        }
        first = consumer.next(wire).await?;
    }
    if foreign > 0 {
        warn!(
            topic = source.topic,
            foreign, "the topic holds messages that Bellwether did not send"
        );
    }
    consumer.close(wire).await?;
    let (mut flight, tell) = reading.end();
    if bug!("bug-resume-after-last")
        && let Some((tail, position)) = furthest
    {
        flight = Flight::after(tail.offset, Some(position));
    }
    Ok(Found { flight, lost: tell.is_some(), tail: furthest.map(|(tail, _)| tail) })
}

/// Decodes the cursor's position. The flag is true if it belongs to this incarnation of the topic.
fn understood(cursor: &SinkCursor, life: &str) -> (delivery::SinkCursor<Place>, bool) {
    let SinkCursor { epoch, session, offset, position } = cursor;
    let (epoch, session, offset) = (*epoch, *session, *offset);
    let read = position.as_deref().map(|text| Place::read(text).unwrap_or(("", Place::EARLIEST)));
    let same = read.is_none_or(|(of, _)| of == life);
    let position = read.map(|(_, place)| place);
    (delivery::SinkCursor { epoch, session, offset, position }, same)
}

/// Reads a partition from a position up to its end at the time of opening.
pub(super) struct Consumer {
    id: u64,
    /// Messages before this position are skipped.
    from: Option<Place>,
    /// The last message at the time of opening, if there was one.
    last: Option<Place>,
    /// The last message read.
    at: Option<Place>,
    credit: Credit,
}

impl Consumer {
    pub(super) async fn open(
        wire: &mut Wire<'_>,
        topic: &str,
        from: Option<Place>,
        id: u64,
    ) -> Result<Self, SinkError> {
        let begin = from.unwrap_or(Place::EARLIEST);
        let name = wire.subscription();
        wire.ask(|request| commands::read_from(topic, begin, id, request, name)).await?;
        let last = last_message(wire, id).await?;
        let last = last.filter(|last| from.is_none_or(|from| *last >= from));
        Ok(Self { id, from, last, at: None, credit: Credit::default() })
    }

    /// Returns the next message, or `None` at the end.
    pub(super) async fn next(
        &mut self,
        wire: &mut Wire<'_>,
    ) -> Result<Option<(Place, Payload)>, SinkError> {
        while self.last.is_some_and(|last| self.at.is_none_or(|at| at < last)) {
            if let Some(more) = self.credit.due() {
                wire.send(alone(commands::flow(self.id, more))).await?;
            }
            let Ok(next) = timeout(SILENCE, wire.next()).await else {
                // Messages that are trimmed during the read never arrive.
                let last = last_message(wire, self.id).await?;
                if last >= self.last {
                    return Err(wire.failed(
                        "it does not deliver messages that it reports to have",
                        "check the bookies; if a ledger is lost, set autoSkipNonRecoverableData on the brokers",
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
            let position = place(&message.message_id);
            self.at = Some(position);
            if self.from.is_none_or(|from| position >= from) {
                return Ok(Some((position, payload)));
            }
        }
        Ok(None)
    }

    pub(super) async fn close(&self, wire: &mut Wire<'_>) -> Result<(), SinkError> {
        wire.ask(|request| commands::close_consumer(self.id, request)).await.map(drop)
    }
}

/// Flow control permits: the number of messages that the broker may still send. The broker counts each message of a
/// batch (other producers may batch) and sends a whole batch even for one remaining permit, so the balance can be
/// negative and must be made up.
#[derive(Debug, Default)]
pub(super) struct Credit(i64);

impl Credit {
    /// Returns the permits to grant now, if any.
    pub(super) fn due(&mut self) -> Option<u32> {
        if self.0 > AHEAD / 2 {
            return None;
        }
        let more = u32::try_from(AHEAD - self.0).unwrap_or(u32::MAX);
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
    wire: &mut Wire<'_>,
    consumer: u64,
) -> Result<Option<Place>, SinkError> {
    let answer = wire.ask(|request| commands::last_message(consumer, request)).await?;
    let last = answer.command.get_last_message_id_response.map(|last| place(&last.last_message_id));
    Ok(last.filter(Place::is_message))
}

/// Converts a protocol message id to a position.
pub(super) fn place(id: &MessageIdData) -> Place {
    Place { ledger: id.ledger_id, entry: id.entry_id }
}
