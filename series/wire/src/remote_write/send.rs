//! Encodes remote write 1.0 messages.

use prost::encoding::{double, int64, uint32};
use series::{Datum, LabelsRef, NAME};

use super::{TYPES, histogram};
use crate::protobuf::put_bytes;

/// A message under construction.
#[derive(Debug, Default)]
pub struct Message {
    bytes: Vec<u8>,
    series: Vec<u8>,
    inner: Vec<u8>,
    /// Byte offset of each entry.
    starts: Vec<usize>,
}

fn put_labels(out: &mut Vec<u8>, scratch: &mut Vec<u8>, labels: LabelsRef<'_>) {
    for (name, value) in labels.iter() {
        scratch.clear();
        put_bytes(scratch, 1, name.as_bytes());
        put_bytes(scratch, 2, value.as_bytes());
        put_bytes(out, 1, scratch);
    }
    scratch.clear();
}

fn put_float(series: &mut Vec<u8>, scratch: &mut Vec<u8>, time: i64, value: f64) {
    scratch.clear();
    double::encode(1, &value, scratch);
    int64::encode(2, &time, scratch);
    put_bytes(series, 2, scratch);
}

impl Message {
    /// Adds an entry.
    pub fn push(&mut self, labels: LabelsRef<'_>, time: i64, datum: &Datum) {
        let Self { bytes, series, inner, starts } = self;
        starts.push(bytes.len());
        series.clear();
        put_labels(series, inner, labels);
        match datum {
            Datum::Float(value) => put_float(series, inner, time, *value),
            Datum::Histogram(found) => put_bytes(series, 4, &histogram::write(time, found)),
            Datum::Exemplar(exemplar) => {
                put_labels(inner, &mut Vec::new(), exemplar.labels.view());
                double::encode(2, &exemplar.value, inner);
                int64::encode(3, &time, inner);
                put_bytes(series, 3, inner);
            }
            Datum::Metadata(metadata) => {
                uint32::encode(
                    1,
                    &(TYPES.iter().position(|kind| *kind == metadata.kind).unwrap_or(0) as u32),
                    inner,
                );
                for (number, text) in
                    [(2, labels.get(NAME)), (4, &metadata.help), (5, &metadata.unit)]
                {
                    put_bytes(inner, number, text.as_bytes());
                }
                return put_bytes(bytes, 3, inner);
            }
        }
        put_bytes(bytes, 1, series);
    }

    /// Adds many floats of one series as one entry.
    pub fn push_floats(&mut self, labels: LabelsRef<'_>, floats: impl Iterator<Item = (i64, f64)>) {
        let Self { bytes, series, inner, starts } = self;
        starts.push(bytes.len());
        series.clear();
        put_labels(series, inner, labels);
        floats.for_each(|(time, value)| put_float(series, inner, time, value));
        put_bytes(bytes, 1, series);
    }

    /// Returns the number of entries.
    #[must_use]
    pub fn entries(&self) -> usize {
        self.starts.len()
    }

    /// Returns the uncompressed size in bytes.
    #[must_use]
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Returns the compressed request body.
    #[must_use]
    pub fn body(&self) -> Vec<u8> {
        self.part(0..self.entries())
    }

    /// Returns a compressed request body with a range of the entries.
    #[must_use]
    pub fn part(&self, entries: std::ops::Range<usize>) -> Vec<u8> {
        let [from, to] = [entries.start, entries.end]
            .map(|entry| self.starts.get(entry).copied().unwrap_or(self.bytes.len()));
        snap::raw::Encoder::new()
            .compress_vec(&self.bytes[from..to])
            .expect("a message is far shorter than 4 GiB")
    }
}
