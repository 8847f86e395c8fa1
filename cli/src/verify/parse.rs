//! Parses a line into an event or a gap, with only the fields that verification needs.

use std::{
    borrow::Cow,
    fmt,
    hash::{DefaultHasher, Hasher},
    str::FromStr,
};

use model::{HealthStatus, Incarnation, WallTime, event::EventKind};
use serde::{Deserialize, Deserializer, de};
use uuid::Uuid;

use super::{findings::LineRef, gap::Gap};

/// An offset sequence: one shard within one incarnation of a cluster (SEMANTICS 12).
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct StreamId {
    /// The incarnation of the cluster.
    pub(super) cluster: ClusterIncarnation,
    /// The shard.
    pub(super) shard: u64,
}

/// An incarnation of a cluster. Offsets restart in another cluster, and after a restore from a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct ClusterIncarnation {
    /// The cluster's id.
    pub(super) id: Uuid,
    /// The incarnation number.
    pub(super) incarnation: u64,
}

/// A parsed line.
#[derive(Debug)]
pub(super) enum Line {
    /// An event.
    Event(ParsedEvent),
    /// A record that replaces lost events.
    Gap(Gap),
}

/// A parsed event.
#[derive(Debug, Clone)]
pub(super) struct ParsedEvent {
    /// The location of the line.
    pub(super) at: LineRef,
    /// A hash of the whole line. A duplicate must be identical byte for byte (SEMANTICS 8).
    pub(super) fingerprint: u64,
    /// The unique half of the event id: 62 bits of a SHA-1 hash, and the UUID variant.
    pub(super) id: u64,
    /// The stream that the offset belongs to.
    pub(super) stream: StreamId,
    /// The position in the stream.
    pub(super) offset: u64,
    /// The resource id.
    pub(super) subject: Box<str>,
    /// The incarnation of the resource.
    pub(super) incarnation: Incarnation,
    /// The position among the events of that incarnation.
    pub(super) sequence: u64,
    /// The kind of event.
    pub(super) kind: EventKind,
    /// The new health.
    pub(super) status: HealthStatus,
    /// The previous health.
    pub(super) previous: Option<HealthStatus>,
    /// The time of the event.
    pub(super) time: WallTime,
}

#[derive(Deserialize)]
struct Raw<'a> {
    #[serde(borrow)]
    specversion: Cow<'a, str>,
    #[serde(borrow)]
    id: Cow<'a, str>,
    #[serde(borrow, rename = "type")]
    kind: Cow<'a, str>,
    #[serde(borrow)]
    subject: Cow<'a, str>,
    #[serde(borrow)]
    time: Cow<'a, str>,
    #[serde(borrow)]
    incarnation: Cow<'a, str>,
    #[serde(default)]
    clusterid: Uuid,
    #[serde(default)]
    clusterincarnation: Number,
    sequence: Number,
    shard: Number,
    offset: Number,
    #[serde(borrow)]
    data: Data<'a>,
}

#[derive(Deserialize)]
struct Data<'a> {
    #[serde(borrow)]
    event_id: Cow<'a, str>,
    #[serde(borrow)]
    infrastructure_status: Status<'a>,
}

#[derive(Deserialize)]
struct Status<'a> {
    #[serde(borrow)]
    resource_id: Cow<'a, str>,
    health_status: HealthStatus,
    previous_status: Option<HealthStatus>,
}

/// A number, or a string that contains one, because CloudEvents extensions have no 64-bit integers. `u64::MAX` is
/// rejected, so that adding 1 cannot overflow.
#[derive(Default)]
pub(super) struct Number(pub(super) u64);

impl Line {
    /// Parses a line without its newline.
    ///
    /// # Errors
    ///
    /// The line is neither a valid event nor a valid gap.
    pub(super) fn parse(line: &[u8], line_ref: LineRef) -> Result<Self, String> {
        if line.trim_ascii().is_empty() {
            return Err("an empty line".to_owned());
        }
        // Gaps are rare and have few of an event's fields, so try them only if the line is not an event.
        match serde_json::from_slice(line) {
            Ok(raw) => ParsedEvent::check(raw, line, line_ref).map(Self::Event),
            Err(e) => match Gap::parse(line, line_ref) {
                Some(gap) => gap.map(Self::Gap),
                None => Err(format!("is not a Bellwether event: {e}")),
            },
        }
    }

    /// Returns the location of the line.
    pub(super) fn at(&self) -> LineRef {
        match self {
            Self::Event(event) => event.at,
            Self::Gap(gap) => gap.at,
        }
    }

    /// Returns the stream that the line belongs to.
    pub(super) fn stream(&self) -> StreamId {
        match self {
            Self::Event(event) => event.stream,
            Self::Gap(gap) => gap.stream,
        }
    }

    /// Returns the first offset that the line covers.
    pub(super) fn first_offset(&self) -> u64 {
        match self {
            Self::Event(event) => event.offset,
            Self::Gap(gap) => gap.from,
        }
    }

    /// Returns the last offset that the line covers.
    pub(super) fn last_offset(&self) -> u64 {
        match self {
            Self::Event(event) => event.offset,
            Self::Gap(gap) => gap.to,
        }
    }

    /// Returns the time of the line.
    pub(super) fn time(&self) -> WallTime {
        match self {
            Self::Event(event) => event.time,
            Self::Gap(gap) => gap.time,
        }
    }
}

impl ParsedEvent {
    fn check(raw: Raw<'_>, line: &[u8], line_ref: LineRef) -> Result<Self, String> {
        if raw.specversion != "1.0" {
            return Err(format!("is a CloudEvent of version {}, not 1.0", raw.specversion));
        }
        if raw.data.event_id != raw.id {
            return Err("data.event_id differs from the event's id".to_owned());
        }
        if raw.data.infrastructure_status.resource_id != raw.subject {
            return Err("the payload is about another resource than the subject".to_owned());
        }
        let id = Uuid::parse_str(&raw.id).map_err(|_| "the id is not a UUID".to_owned())?;
        let time = WallTime::parse_rfc3339(&raw.time).ok_or("the time is not RFC 3339")?;
        let incarnation =
            Incarnation::from_str(&raw.incarnation).map_err(|e| format!("incarnation: {e}"))?;
        let status = raw.data.infrastructure_status;
        let cluster =
            ClusterIncarnation { id: raw.clusterid, incarnation: raw.clusterincarnation.0 };
        Ok(Self {
            at: line_ref,
            fingerprint: fingerprint(line),
            id: id.as_u64_pair().1,
            stream: StreamId { cluster, shard: raw.shard.0 },
            offset: raw.offset.0,
            subject: raw.subject.as_ref().into(),
            incarnation,
            sequence: raw.sequence.0,
            kind: kind(&raw.kind)?,
            status: status.health_status,
            previous: status.previous_status,
            time,
        })
    }
}

fn kind(name: &str) -> Result<EventKind, String> {
    [
        EventKind::Declared,
        EventKind::StatusUpdated,
        EventKind::Removed,
        EventKind::Changed,
        EventKind::Action,
    ]
    .into_iter()
    .find(|kind| kind.type_name() == name)
    .ok_or_else(|| format!("`{name}` is not a known type of event"))
}

fn fingerprint(line: &[u8]) -> u64 {
    let mut hasher = DefaultHasher::new();
    hasher.write(line);
    hasher.finish()
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct Visitor;
        impl de::Visitor<'_> for Visitor {
            type Value = Number;

            fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str("an integer")
            }

            fn visit_u64<E: de::Error>(self, number: u64) -> Result<Number, E> {
                match number {
                    u64::MAX => Err(E::custom("expected a number below 2^64 - 1")),
                    _ => Ok(Number(number)),
                }
            }

            fn visit_str<E: de::Error>(self, text: &str) -> Result<Number, E> {
                let number: u64 = text.parse().map_err(|_| E::custom("expected an integer"))?;
                self.visit_u64(number)
            }
        }
        deserializer.deserialize_any(Visitor)
    }
}
