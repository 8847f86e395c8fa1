//! Converts between events and Pulsar messages.
//!
//! The format is CloudEvents 1.0: attributes are message properties, and the data is the body.

use std::{borrow::Cow, collections::BTreeMap};

use kit::sink::{Attributes, Batch, EventStamp, Tail};
use model::{Offset, ShardId, delivery::Span, event::ClusterIdentity};
use pulsar::message::{
    Payload,
    proto::{KeyValue, SingleMessageMetadata},
};
use serde_json::{Map, Value};

use super::entry::{Entry, SingleMessage, unpack};

/// The property with the cursor epoch in which a message was sent. Messages sent before a reset are ignored.
const EPOCH: &str = "sinkepoch";
/// Properties that are not event attributes.
const NON_ATTRIBUTE_PROPERTIES: [&str; 3] = ["content-type", EPOCH, FROM];
/// The property with the first offset of a gap.
const FROM: &str = "from";

/// The schema of an event's data in Avro notation, which Pulsar also uses for JSON schemas. It omits `resource`,
/// `reason_code` and the faults, because a changed schema, even one that only adds optional fields, would stop
/// publishing to existing topics that allow no schema updates.
pub(super) const SCHEMA: &str = r#"{"type":"record","name":"StatusUpdated","namespace":"io.bellwether","fields":[{"name":"event_id","type":"string"},{"name":"timestamp","type":"string"},{"name":"infrastructure_status","type":{"type":"record","name":"InfrastructureStatus","fields":[{"name":"resource_id","type":"string"},{"name":"resource_type","type":"string"},{"name":"health_status","type":"string"},{"name":"previous_status","type":["null","string"],"default":null},{"name":"reason","type":"string"},{"name":"metrics","type":{"type":"record","name":"Metrics","fields":[{"name":"cpu_usage_percent","type":["null","double"],"default":null},{"name":"memory_usage_percent","type":["null","double"],"default":null},{"name":"pod_count","type":"long"}]}}]}}]}"#;

/// Converts a batch to one entry per message, its gap first.
pub(super) fn outgoing(batch: &Batch, cluster: &ClusterIdentity, epoch: u64) -> Vec<Entry> {
    let gap = batch.gap.map(|gap| {
        let mut message = to_message(gap.to_cloudevent(batch.shard, cluster), epoch);
        message.metadata.properties.push(property(FROM, gap.from.to_string()));
        Entry::new(gap.to, message, false)
    });
    let events = batch.events.iter().map(|event| {
        let mut message = to_message(event.to_cloudevent(cluster), epoch);
        message.metadata.partition_key = Some(event.resource_id.to_string());
        Entry::new(event.offset, message, true)
    });
    gap.into_iter().chain(events).collect()
}

fn to_message(event: Value, epoch: u64) -> SingleMessage {
    let Value::Object(mut attributes) = event else { unreachable!("an event is an object") };
    let data = attributes.remove("data").unwrap_or_default();
    let data = serde_json::to_vec(&data).expect("a JSON value can be written");
    let text = |value: Value| match value {
        Value::String(text) => text,
        other => other.to_string(),
    };
    let attributes =
        attributes.into_iter().map(|(key, value)| KeyValue { key, value: text(value) });
    let own = [
        property("content-type", "application/json".to_owned()),
        property(EPOCH, epoch.to_string()),
    ];
    let metadata = SingleMessageMetadata {
        properties: attributes.chain(own).collect(),
        payload_size: i32::try_from(data.len()).expect("an event is far below 2 GiB"),
        ..SingleMessageMetadata::default()
    };
    SingleMessage { metadata, data }
}

/// Decodes each message of an entry to an event in CloudEvents 1.0 JSON format, or `None` if it is not an event.
pub(super) fn events(payload: &Payload) -> impl Iterator<Item = Option<Value>> {
    unpack(payload).into_iter().map(|message| event(&message))
}

fn event(SingleMessage { metadata, data }: &SingleMessage) -> Option<Value> {
    let mut event: Map<String, Value> = metadata
        .properties
        .iter()
        .filter(|property| !NON_ATTRIBUTE_PROPERTIES.contains(&property.key.as_str()))
        .map(|property| (property.key.clone(), Value::from(property.value.as_str())))
        .collect();
    let shard: u32 = event.get("shard")?.as_str()?.parse().ok()?;
    if event.get("specversion")? != "1.0" || !event.contains_key("id") {
        return None;
    }
    event.insert("shard".to_owned(), shard.into());
    event.insert("data".to_owned(), serde_json::from_slice(data).ok()?);
    Some(Value::Object(event))
}

fn property(key: &str, value: String) -> KeyValue {
    KeyValue { key: key.to_owned(), value }
}

/// The delivery metadata of a published message.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct PublishedMessage {
    /// The cursor epoch in which it was sent.
    pub(super) epoch: u64,
    /// The offsets that it covers.
    pub(super) span: Span,
    /// The event's identity; `None` for a gap.
    pub(super) stamp: Option<EventStamp>,
}

impl PublishedMessage {
    pub(super) fn tail(&self) -> Tail {
        Tail { offset: self.span.last, stamp: self.stamp }
    }
}

/// Reads the delivery metadata of an entry. Returns `None` unless its messages are consecutive, and from this shard and
/// this incarnation of the cluster.
pub(super) fn read(
    payload: &Payload,
    shard: ShardId,
    cluster: &ClusterIdentity,
) -> Option<PublishedMessage> {
    let mut messages =
        unpack(payload).into_iter().map(|message| read_one(&message.metadata, shard, cluster));
    let mut all = messages.next()??;
    for message in messages {
        let next = message
            .filter(|next| next.epoch == all.epoch && next.span.first == all.span.last.next())?;
        all.span.last = next.span.last;
        all.stamp = next.stamp;
    }
    Some(all)
}

fn read_one(
    metadata: &SingleMessageMetadata,
    shard: ShardId,
    cluster: &ClusterIdentity,
) -> Option<PublishedMessage> {
    let properties: BTreeMap<&str, &str> =
        metadata.properties.iter().map(|p| (p.key.as_str(), p.value.as_str())).collect();
    let owned = |key: &str| properties.get(key).copied().unwrap_or_default().to_owned();
    let attributes = Attributes {
        id: Cow::Borrowed(properties.get("id")?),
        kind: Cow::Borrowed(properties.get("type")?),
        subject: owned("subject"),
        incarnation: owned("incarnation"),
        sequence: owned("sequence"),
        time: owned("time"),
        clusterincarnation: Cow::Borrowed(properties.get("clusterincarnation")?),
        shard: properties.get("shard")?.parse().ok()?,
        offset: Cow::Borrowed(properties.get("offset")?),
    };
    let (of, last) = attributes.position(cluster)?;
    if of != shard {
        return None;
    }
    let first = match attributes.is_gap() {
        true => Offset(properties.get(FROM)?.parse().ok()?).min(last),
        false => last,
    };
    let epoch = properties.get(EPOCH)?.parse().ok()?;
    Some(PublishedMessage { epoch, span: Span { first, last }, stamp: attributes.stamp() })
}

#[cfg(test)]
mod tests {
    use kit::{
        sink::Gap,
        testing::{self, batch, cluster},
    };
    use model::WallTime;
    use pulsar::message::proto::CompressionType;

    use super::*;
    use crate::entry::{ProducerInfo, PulsarCompression, batched};

    fn sender() -> ProducerInfo {
        let name = "standalone-0-1".to_owned();
        let compression = PulsarCompression::None;
        ProducerInfo { name, schema_version: Some(vec![1]), epoch: 3, compression }
    }

    fn messages(batch: &Batch) -> Vec<Payload> {
        let all = outgoing(batch, &cluster(1, 1), 3).into_iter().zip(0..);
        all.map(|(one, n)| one.into_command(&sender(), n).payload.unwrap()).collect()
    }

    #[test]
    fn metadata_identifies_the_offsets_and_the_event() {
        let gap = Some(Gap { from: Offset(3), to: Offset(6), time: WallTime(5) });
        let published_message = messages(&Batch { gap, ..batch(2, 7..=8) });
        let of = |n: usize| read(&published_message[n], ShardId(2), &cluster(1, 1));
        let gap = Span { first: Offset(3), last: Offset(6) };
        assert_eq!(of(0), Some(PublishedMessage { epoch: 3, span: gap, stamp: None }));
        for (n, event) in [(1, testing::event(2, 7)), (2, testing::event(2, 8))] {
            let stamp = Some(EventStamp { id: event.id(&cluster(1, 1)), time: event.time });
            assert_eq!(
                of(n),
                Some(PublishedMessage { epoch: 3, span: Span::of(event.offset), stamp })
            );
        }
    }

    #[test]
    fn foreign_messages_have_no_metadata() {
        let published_message = messages(&batch(2, [7]));
        let payload = &published_message[0];
        assert_eq!(read(payload, ShardId(1), &cluster(1, 1)), None, "another shard");
        assert_eq!(read(payload, ShardId(2), &cluster(1, 2)), None, "another incarnation");
        assert_eq!(read(payload, ShardId(2), &cluster(2, 1)), None, "another cluster");
        let empty = Payload { metadata: Default::default(), data: Vec::new() };
        assert_eq!(read(&empty, ShardId(2), &cluster(1, 1)), None);
    }

    #[test]
    fn attributes_are_properties_the_data_is_the_body_and_the_resource_is_the_key() {
        let published_message = messages(&batch(2, [7]));
        let Payload { metadata, data } = &published_message[0];
        let property = |key: &str| {
            let found = metadata.properties.iter().find(|p| p.key == key);
            found.map(|p| p.value.clone()).unwrap_or_default()
        };
        assert_eq!(property("specversion"), "1.0");
        assert_eq!(property("content-type"), "application/json");
        assert_eq!((property("shard"), property("offset")), ("2".to_owned(), "7".to_owned()));
        assert_eq!(metadata.partition_key.as_deref(), Some(property("subject").as_str()));
        let body: Value = serde_json::from_slice(data).unwrap();
        assert_eq!(body["event_id"], property("id"));
    }

    #[test]
    fn message_decodes_to_the_original_event() {
        let of = |compression| {
            let producer_info = ProducerInfo { compression, ..sender() };
            let one = outgoing(&batch(2, [7]), &cluster(1, 1), 3).remove(0);
            events(&one.into_command(&producer_info, 0).payload.unwrap()).next().unwrap()
        };
        let written = batch(2, [7]).events[0].to_cloudevent(&cluster(1, 1));
        // Properties store all attributes as strings.
        let texts = |mut event: Value| {
            for (_, value) in event.as_object_mut().unwrap() {
                if value.is_number() {
                    *value = value.to_string().into();
                }
            }
            event
        };
        for compression in [PulsarCompression::None, PulsarCompression::Zstd] {
            assert_eq!(of(compression).map(texts), Some(texts(written.clone())));
        }
        let foreign = Payload { metadata: Default::default(), data: b"{}".to_vec() };
        assert_eq!(Vec::from_iter(events(&foreign)), [None]);
    }

    #[test]
    fn batches_hold_the_same_events_are_limited_in_size_and_exclude_gaps() {
        let gap = Some(Gap { from: Offset(3), to: Offset(6), time: WallTime(5) });
        let batch = Batch { gap, ..batch(2, 7..=206) };
        let producer_info = ProducerInfo { compression: PulsarCompression::Zstd, ..sender() };
        let entries = batched(outgoing(&batch, &cluster(1, 1), 3)).into_iter();
        let payloads: Vec<_> =
            entries.map(|entry| entry.into_command(&producer_info, 0).payload.unwrap()).collect();
        assert!(payloads.iter().flat_map(events).eq(messages(&batch).iter().flat_map(events)));
        let span = |n: usize| read(&payloads[n], ShardId(2), &cluster(1, 1)).unwrap().span;
        assert_eq!(span(1).first, Offset(7));
        assert_eq!(span(2), Span { first: span(1).last.next(), last: Offset(206) });
    }

    #[test]
    fn compressed_body_records_its_codec_and_original_size() {
        let producer_info = ProducerInfo { compression: PulsarCompression::Zstd, ..sender() };
        let plain = messages(&batch(2, [7])).remove(0).data;
        let one = outgoing(&batch(2, [7]), &cluster(1, 1), 3).remove(0);
        let Payload { metadata, data } = one.into_command(&producer_info, 0).payload.unwrap();
        assert_eq!(metadata.compression, Some(CompressionType::Zstd as i32));
        assert_eq!(metadata.uncompressed_size, u32::try_from(plain.len()).ok());
        assert!(data.len() < plain.len(), "{} of {}", data.len(), plain.len());
        assert_eq!(zstd::bulk::decompress(&data, plain.len()).unwrap(), plain);
    }

    #[test]
    fn the_schema_names_every_field_of_the_data_and_no_other() {
        let definition: Value = serde_json::from_str(SCHEMA).unwrap();
        let published_message = messages(&batch(2, [7]));
        let body: Value = serde_json::from_slice(&published_message[0].data).unwrap();
        same_fields(&definition, &body);
    }

    fn same_fields(definition: &Value, data: &Value) {
        let mut named: Vec<_> = definition["fields"].as_array().unwrap().iter().collect();
        named.sort_by_key(|field| field["name"].as_str());
        let names: Vec<_> = named.iter().map(|field| field["name"].as_str().unwrap()).collect();
        let mut present: Vec<_> = data.as_object().unwrap().keys().map(String::as_str).collect();
        present.sort_unstable();
        assert_eq!(names, present);
        for field in named.iter().filter(|field| field["type"]["type"] == "record") {
            same_fields(&field["type"], &data[field["name"].as_str().unwrap()]);
        }
    }
}
