//! A gap record, which replaces events that retention deleted before the sink received them.

use std::borrow::Cow;

use model::WallTime;
use serde::Deserialize;
use uuid::Uuid;

use super::{
    findings::LineRef,
    parse::{ClusterIncarnation, Number, StreamId},
};

/// The CloudEvents type of a gap, as sinks write it.
const GAP_TYPE: &str = "io.bellwether.infrastructure.gap.v1";

/// A range of offsets that counts as present (SEMANTICS 9, 10).
///
/// Invariant: `1 <= from <= to`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Gap {
    /// The location of the line.
    pub(super) at: LineRef,
    /// The stream that the offsets belong to.
    pub(super) stream: StreamId,
    /// The first lost offset.
    pub(super) from: u64,
    /// The last lost offset, which is also the offset of the gap record itself.
    pub(super) to: u64,
    /// The time at which the gap was detected, long after the lost events.
    pub(super) time: WallTime,
}

#[derive(Deserialize)]
struct Type<'a> {
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
}

#[derive(Deserialize)]
struct Raw<'a> {
    #[serde(borrow)]
    specversion: Cow<'a, str>,
    #[serde(borrow)]
    time: Cow<'a, str>,
    #[serde(default)]
    clusterid: Uuid,
    #[serde(default)]
    clusterincarnation: Number,
    shard: Number,
    offset: Number,
    data: Data,
}

#[derive(Deserialize)]
struct Data {
    shard: Number,
    from: Number,
    to: Number,
}

impl Gap {
    /// Parses a line without its newline. Returns `None` if it is not a gap record.
    ///
    /// # Errors
    ///
    /// The gap record is invalid.
    pub(super) fn parse(line: &[u8], line_ref: LineRef) -> Option<Result<Self, String>> {
        let Type { kind } = serde_json::from_slice(line).ok()?;
        (kind == GAP_TYPE).then(|| read(line, line_ref))
    }
}

fn read(line: &[u8], line_ref: LineRef) -> Result<Gap, String> {
    let raw: Raw<'_> =
        serde_json::from_slice(line).map_err(|e| format!("is not a valid gap event: {e}"))?;
    if raw.specversion != "1.0" {
        return Err(format!("is a CloudEvent of version {}, not 1.0", raw.specversion));
    }
    let Data { shard, from, to } = raw.data;
    if shard.0 != raw.shard.0 {
        return Err(format!(
            "is a gap of shard {}, but its data name shard {}",
            raw.shard.0, shard.0
        ));
    }
    if to.0 != raw.offset.0 {
        return Err(format!("is a gap at offset {}, but its data end at {}", raw.offset.0, to.0));
    }
    if from.0 == 0 || from.0 > to.0 {
        return Err(format!("is a gap from offset {} to {}, which is empty", from.0, to.0));
    }
    let time = WallTime::parse_rfc3339(&raw.time).ok_or("the time is not RFC 3339")?;
    let cluster = ClusterIncarnation { id: raw.clusterid, incarnation: raw.clusterincarnation.0 };
    let stream = StreamId { cluster, shard: shard.0 };
    Ok(Gap { at: line_ref, stream, from: from.0, to: to.0, time })
}
