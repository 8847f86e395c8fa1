//! Batches of samples, in the encoding used in the replicated log.
//!
//! Invariant: a batch is self-contained. It identifies each series by its labels, never by an id.

use serde::{Deserialize, Serialize};

use crate::{
    Histogram, Labels, LabelsRef,
    codec::{Corrupt, Reader, Writer},
};

const VERSION: u8 = 1;
/// Maximum uncompressed size of a batch.
const MAX_BATCH_BYTES: usize = 256 << 20;

const FLOAT: u8 = 0;
const HISTOGRAM: u8 = 1;
const EXEMPLAR: u8 = 2;
const METADATA: u8 = 3;
/// Flag in an entry's kind: it has the same labels as the previous entry.
const SAME_LABELS: u8 = 0x80;

/// Payload of an entry.
#[derive(Debug, Clone, PartialEq)]
pub enum Datum {
    /// A float sample.
    Float(f64),
    /// A native histogram sample.
    Histogram(Box<Histogram>),
    /// An exemplar.
    Exemplar(Exemplar),
    /// Metadata of the metric.
    Metadata(Box<Metadata>),
}

/// One observation, with labels that link to its trace.
#[derive(Debug, Clone, PartialEq)]
pub struct Exemplar {
    /// Labels such as `trace_id`.
    pub labels: Labels,
    /// The observed value.
    pub value: f64,
}

/// Type, help text and unit of a metric.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Metadata {
    /// `counter`, `gauge` and so on.
    #[serde(rename = "type")]
    pub kind: String,
    /// Help text.
    pub help: String,
    /// Unit, such as `seconds`.
    pub unit: String,
}

/// One item of a batch.
#[derive(Debug, Clone, PartialEq)]
pub struct Entry<'a> {
    /// The series.
    pub labels: LabelsRef<'a>,
    /// Milliseconds since 1970.
    pub time: i64,
    /// The payload.
    pub datum: Datum,
}

/// Entries in the order in which they were added.
#[derive(Debug, Clone, Default)]
pub struct Batch {
    bytes: Vec<u8>,
    /// Byte range of the last entry's labels.
    labels: Option<std::ops::Range<usize>>,
    time: i64,
}

impl Batch {
    /// Creates an empty batch that is not copied until it grows beyond this uncompressed size.
    #[must_use]
    pub fn with_capacity(bytes: usize) -> Self {
        Self { bytes: Vec::with_capacity(bytes), ..Self::default() }
    }

    /// Adds an entry.
    pub fn push(&mut self, labels: LabelsRef<'_>, time: i64, datum: &Datum) {
        let same = self.labels.clone().is_some_and(|last| self.bytes[last] == *labels.0.as_bytes());
        let kind = match datum {
            Datum::Float(_) => FLOAT,
            Datum::Histogram(_) => HISTOGRAM,
            Datum::Exemplar(_) => EXEMPLAR,
            Datum::Metadata(_) => METADATA,
        };
        self.bytes.push(if same { kind | SAME_LABELS } else { kind });
        if !same {
            self.bytes.sized(labels.0.as_bytes());
            self.labels = Some(self.bytes.len() - labels.0.len()..self.bytes.len());
        }
        self.bytes.signed(time.wrapping_sub(std::mem::replace(&mut self.time, time)));
        match datum {
            Datum::Float(value) => self.bytes.float(*value),
            Datum::Histogram(histogram) => self.bytes.record(histogram),
            Datum::Metadata(metadata) => self.bytes.record(metadata),
            Datum::Exemplar(exemplar) => {
                self.bytes.sized(exemplar.labels.packed().as_bytes());
                self.bytes.float(exemplar.value);
            }
        }
    }

    /// Adds a float.
    pub fn push_float(&mut self, labels: &Labels, time: i64, value: f64) {
        self.push(labels.view(), time, &Datum::Float(value));
    }

    /// Returns the uncompressed size in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// True if the batch has no entries.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the entries, stopping at the first that cannot be decoded.
    pub fn entries(&self) -> impl Iterator<Item = Entry<'_>> {
        let (mut reader, mut last) = (Reader(&self.bytes), (LabelsRef(""), 0));
        std::iter::from_fn(move || entry(&mut reader, &mut last).ok())
    }

    /// Returns the compressed batch, prefixed by its version.
    #[must_use]
    pub fn pack(&self) -> Vec<u8> {
        compress(VERSION, &self.bytes)
    }

    /// Decodes the output of [`Self::pack`]. The result is read-only: do not add entries to it.
    ///
    /// # Errors
    ///
    /// Fails if the bytes are not a valid batch.
    pub fn unpack(packed: &[u8]) -> Result<Self, Corrupt> {
        decompress(VERSION, packed).map(Self::from_bytes)
    }

    pub(crate) fn from_bytes(bytes: Vec<u8>) -> Self {
        Self { bytes, ..Self::default() }
    }

    pub(crate) fn bytes(&self) -> &[u8] {
        &self.bytes
    }
}

pub(crate) fn compress(version: u8, bytes: &[u8]) -> Vec<u8> {
    let mut packed = vec![version];
    packed.unsigned(bytes.len() as u64);
    packed.extend(zstd::bulk::compress(bytes, 1).expect("any bytes can be compressed"));
    packed
}

pub(crate) fn decompress(version: u8, packed: &[u8]) -> Result<Vec<u8>, Corrupt> {
    let mut reader = Reader(packed);
    let (found, size) = (reader.byte()?, reader.size()?);
    if found != version || size > MAX_BATCH_BYTES {
        return Err(Corrupt);
    }
    zstd::bulk::decompress(reader.0, size).map_err(|_| Corrupt)
}

fn entry<'a>(
    reader: &mut Reader<'a>,
    last: &mut (LabelsRef<'a>, i64),
) -> Result<Entry<'a>, Corrupt> {
    let kind = reader.byte()?;
    if kind & SAME_LABELS == 0 {
        last.0 = LabelsRef(reader.text()?);
    }
    last.1 = last.1.wrapping_add(reader.signed()?);
    let datum = match kind & !SAME_LABELS {
        FLOAT => Datum::Float(reader.float()?),
        HISTOGRAM => Datum::Histogram(reader.record()?),
        METADATA => Datum::Metadata(reader.record()?),
        EXEMPLAR => {
            let labels = LabelsRef(reader.text()?).to_labels();
            Datum::Exemplar(Exemplar { labels, value: reader.float()? })
        }
        _ => return Err(Corrupt),
    };
    Ok(Entry { labels: last.0, time: last.1, datum })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_entry_round_trips() {
        let (one, other) = (Labels::of([("a", "1")]), Labels::of([("b", "2")]));
        let exemplar = Datum::Exemplar(Exemplar { labels: other.clone(), value: 0.5 });
        let histogram = Histogram { positive: vec![(-3, 2.0)], ..Histogram::default() };
        let given = [
            (&one, i64::MAX, Datum::Float(1.5)),
            (&one, i64::MIN, exemplar),
            (&other, 7, Datum::Histogram(Box::new(histogram))),
            (&one, 7, Datum::Metadata(Box::default())),
        ]
        .map(|(labels, time, datum)| Entry { labels: labels.view(), time, datum });
        let mut batch = Batch::default();
        given.iter().for_each(|entry| batch.push(entry.labels, entry.time, &entry.datum));
        assert_eq!(Batch::unpack(&batch.pack()).unwrap().entries().collect::<Vec<_>>(), given);
    }
}
