//! Packs messages into entries, the unit that a broker stores, acknowledges and delivers, and unpacks them.
//!
//! The body of a batch has, for each message, the length of its metadata, the metadata and the data ("Batch messages"
//! in Pulsar's binary protocol specification). Compression applies to the whole body.

use std::borrow::Cow;

use client::clock;
use model::Offset;
use prost::Message as _;
use pulsar::message::{
    Message, Payload,
    proto::{
        BaseCommand, CommandSend, CompressionType, MessageMetadata, SingleMessageMetadata,
        base_command::Type,
    },
};
use serde::Deserialize;

use super::commands::PRODUCER;

/// The default `batchingMaxBytes` of Pulsar's Java client.
const MAX_BATCH_BYTES: usize = 128 << 10;
/// Its default `batchingMaxMessages`. A longer batch is not ours, and is not unpacked.
const MAX_BATCH_MESSAGES: i32 = 1_000;
/// Maximum size of a body: the broker's default limit.
const MAX_BODY_BYTES: usize = 5 << 20;
/// Zstandard's default level.
const ZSTD_LEVEL: i32 = 3;

/// The compression of message bodies. Each message records it for readers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum PulsarCompression {
    /// No compression.
    #[default]
    None,
    /// Zstandard (RFC 8878).
    Zstd,
}

/// The metadata common to all messages of a producer.
pub(super) struct ProducerInfo {
    pub(super) name: String,
    pub(super) schema_version: Option<Vec<u8>>,
    pub(super) epoch: u64,
    pub(super) compression: PulsarCompression,
}

/// One message, uncompressed.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct SingleMessage {
    pub(super) metadata: SingleMessageMetadata,
    pub(super) data: Vec<u8>,
}

/// An entry to send.
pub(super) struct Entry {
    /// The last offset that it covers.
    pub(super) last: Offset,
    /// False for a gap.
    has_schema: bool,
    messages: Vec<SingleMessage>,
    bytes: usize,
}

impl Entry {
    pub(super) fn new(last: Offset, message: SingleMessage, has_schema: bool) -> Self {
        let bytes = size_of::<u32>() + message.metadata.encoded_len() + message.data.len();
        Self { last, has_schema, messages: vec![message], bytes }
    }

    /// Builds the command that sends the entry with this sequence id.
    pub(super) fn into_command(self, producer: &ProducerInfo, sequence_id: u64) -> Message {
        let mut metadata = MessageMetadata {
            producer_name: producer.name.clone(),
            sequence_id,
            publish_time: clock::now().0.unsigned_abs(),
            schema_version: producer.schema_version.clone().filter(|_| self.has_schema),
            ..MessageMetadata::default()
        };
        let data = match <[SingleMessage; 1]>::try_from(self.messages) {
            Ok([message]) => {
                metadata.properties = message.metadata.properties;
                metadata.partition_key = message.metadata.partition_key;
                message.data
            }
            Err(messages) => {
                metadata.num_messages_in_batch = Some(messages.len() as i32);
                encode_batch(messages, self.bytes)
            }
        };
        metadata.uncompressed_size = u32::try_from(data.len()).ok();
        let data = producer.compression.compress(data, &mut metadata);
        let send = CommandSend {
            producer_id: PRODUCER,
            sequence_id,
            num_messages: metadata.num_messages_in_batch,
            ..CommandSend::default()
        };
        let command =
            BaseCommand { r#type: Type::Send as i32, send: Some(send), ..BaseCommand::default() };
        Message { command, payload: Some(Payload { metadata, data }) }
    }
}

/// Joins consecutive entries into batches.
pub(super) fn batched(entries: Vec<Entry>) -> Vec<Entry> {
    let mut batches: Vec<Entry> = Vec::new();
    for entry in entries {
        if let Some(batch) = batches.last_mut()
            && batch.has_schema == entry.has_schema
            && batch.bytes + entry.bytes <= MAX_BATCH_BYTES
        {
            batch.last = entry.last;
            batch.bytes += entry.bytes;
            batch.messages.extend(entry.messages);
        } else {
            batches.push(entry);
        }
    }
    batches
}

fn encode_batch(messages: Vec<SingleMessage>, bytes: usize) -> Vec<u8> {
    let mut body = Vec::with_capacity(bytes);
    for SingleMessage { metadata, data } in messages {
        body.extend((metadata.encoded_len() as u32).to_be_bytes());
        metadata.encode(&mut body).expect("a vector grows as needed");
        body.extend(data);
    }
    body
}

/// Returns the messages of an entry. An unreadable batch yields one message without properties.
pub(super) fn unpack(payload: &Payload) -> Vec<SingleMessage> {
    let body = decompress(payload).unwrap_or_default();
    let Some(count) = payload.metadata.num_messages_in_batch else {
        let properties = payload.metadata.properties.clone();
        let metadata = SingleMessageMetadata { properties, ..SingleMessageMetadata::default() };
        return vec![SingleMessage { metadata, data: body.into_owned() }];
    };
    decode_batch(count, &body).unwrap_or_else(|| vec![SingleMessage::default()])
}

fn decode_batch(count: i32, mut body: &[u8]) -> Option<Vec<SingleMessage>> {
    if !(1..=MAX_BATCH_MESSAGES).contains(&count) {
        return None;
    }
    let mut messages = Vec::new();
    for _ in 0..count {
        let length = u32::from_be_bytes(body.split_off(..size_of::<u32>())?.try_into().ok()?);
        let metadata = SingleMessageMetadata::decode(body.split_off(..length as usize)?).ok()?;
        let data = body.split_off(..usize::try_from(metadata.payload_size).ok()?)?.to_vec();
        messages.push(SingleMessage { metadata, data });
    }
    Some(messages)
}

/// Fuzz target: the first byte is the number of messages, and the rest is the body of a batch.
///
/// # Panics
///
/// If decoded messages change when they are encoded and decoded again.
#[doc(hidden)]
pub fn fuzz_batch(input: &[u8]) {
    let Some((&count, body)) = input.split_first() else { return };
    if let Some(messages) = decode_batch(count.into(), body) {
        let encoded = encode_batch(messages.clone(), body.len());
        assert_eq!(decode_batch(count.into(), &encoded), Some(messages));
    }
}

impl PulsarCompression {
    /// Compresses a body and records the codec, or leaves it uncompressed if that is no smaller.
    fn compress(self, data: Vec<u8>, metadata: &mut MessageMetadata) -> Vec<u8> {
        let shorter = match self {
            Self::None => None,
            Self::Zstd => zstd::bulk::compress(&data, ZSTD_LEVEL).ok(),
        };
        let Some(shorter) = shorter.filter(|shorter| shorter.len() < data.len()) else {
            return data;
        };
        metadata.compression = Some(CompressionType::Zstd as i32);
        shorter
    }
}

fn decompress(Payload { metadata, data }: &Payload) -> Option<Cow<'_, [u8]>> {
    let kind = CompressionType::try_from(metadata.compression.unwrap_or_default()).ok()?;
    match kind {
        CompressionType::None => Some(Cow::Borrowed(data)),
        CompressionType::Zstd => {
            let length = usize::try_from(metadata.uncompressed_size?).ok()?;
            let body = (length <= MAX_BODY_BYTES).then(|| zstd::bulk::decompress(data, length))?;
            body.ok().map(Cow::Owned)
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn body_with_a_huge_declared_size_is_rejected() {
        let metadata = MessageMetadata {
            compression: Some(CompressionType::Zstd as i32),
            uncompressed_size: Some(u32::MAX),
            ..MessageMetadata::default()
        };
        assert_eq!(decompress(&Payload { metadata, data: vec![0x28, 0xb5, 0x2f, 0xfd] }), None);
    }

    #[test]
    fn body_that_does_not_shrink_stays_uncompressed() {
        let mut metadata = MessageMetadata::default();
        assert_eq!(PulsarCompression::Zstd.compress(vec![1, 2, 3], &mut metadata), [1, 2, 3]);
        assert_eq!(metadata.compression, None);
    }

    #[test]
    fn truncated_batch_is_rejected() {
        let body = b"\0\0\0\x02\x18\x01a\0\0\0\x02\x18\x02bc";
        assert_eq!(decode_batch(2, body).unwrap()[1].data, b"bc");
        for length in 0..body.len() {
            assert_eq!(decode_batch(2, &body[..length]), None);
        }
    }
}
