//! Encodes events as lines and parses them back.

use kit::sink::{Attributes, Batch, EventStamp, Tail};
use model::{
    ShardId,
    event::{ClusterIdentity, Event},
};
use serde::de::IgnoredAny;
use serde_json::Value;

/// An encoded event and its position.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Line {
    pub(super) tail: Tail,
    /// JSON with exactly one newline, at the end.
    pub(super) bytes: Vec<u8>,
}

/// The prefix of every line that a sink writes, since keys are sorted alphabetically.
pub(super) const LINE_PREFIX: &[u8] = b"{\"clusterid\":\"";

/// The classification of a parsed line.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ParsedLine {
    /// An event or a gap of this incarnation of this cluster.
    Ours(ShardId, Tail),
    /// Other JSON, such as an event of another cluster or of an earlier incarnation (SEMANTICS 12).
    Foreign,
    /// Invalid JSON: torn or corrupted.
    Damaged,
}

/// Encodes a batch, its gap first.
pub(super) fn encode(batch: &Batch, cluster: &ClusterIdentity) -> Vec<Line> {
    let gap = batch.gap.map(|gap| {
        let tail = Tail { offset: gap.to, stamp: None };
        line(tail, &gap.to_cloudevent(batch.shard, cluster))
    });
    let event = |event: &Event| {
        let stamp = EventStamp { id: event.id(cluster), time: event.time };
        let tail = Tail { offset: event.offset, stamp: Some(stamp) };
        line(tail, &event.to_cloudevent(cluster))
    };
    gap.into_iter().chain(batch.events.iter().map(event)).collect()
}

fn line(tail: Tail, json: &Value) -> Line {
    // Compact JSON escapes control characters, so the only newline is the one at the end.
    let mut bytes = serde_json::to_vec(json).expect("a JSON value can be written");
    bytes.push(b'\n');
    Line { tail, bytes }
}

/// Parses a line without its newline.
pub(super) fn read(bytes: &[u8], cluster: &ClusterIdentity) -> ParsedLine {
    if let Ok(attributes) = serde_json::from_slice::<Attributes<'_>>(bytes) {
        let Some((shard, offset)) = attributes.position(cluster) else {
            return ParsedLine::Foreign;
        };
        return ParsedLine::Ours(shard, Tail { offset, stamp: attributes.stamp() });
    }
    match serde_json::from_slice::<IgnoredAny>(bytes) {
        Ok(_) => ParsedLine::Foreign,
        Err(_) => ParsedLine::Damaged,
    }
}
