//! The formats in which samples come and go: Prometheus's remote write and exposition, and OTLP. No I/O.
//!
//! Invariant: what a message becomes in memory is bounded, however well it was compressed.

pub mod exposition;
pub mod otlp;
mod protobuf;
pub mod remote_write;

use std::io::Read;

use series::{Admission, Batch, Datum, LabelsRef};

/// The most bytes that the samples of one message may take with their labels.
const MOST_BYTES: usize = 64 << 20;

/// Why nothing of a message is taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Fault {
    /// It is not what it claims to be.
    #[error("{0}")]
    Malformed(String),
    /// It unpacks to more than so many bytes.
    #[error("the message unpacks to more than {} MiB: send smaller batches", .0 >> 20)]
    TooLarge(usize),
}

impl Fault {
    fn malformed(why: impl std::fmt::Display) -> Self {
        Self::Malformed(why.to_string())
    }
}

/// What a message holds.
#[derive(Debug, Default)]
pub struct Decoded {
    /// What could be read.
    pub batch: Batch,
    /// What could not, and why.
    pub admission: Admission,
    /// The bytes of labels that were gone through.
    work: usize,
}

impl From<Batch> for Decoded {
    fn from(batch: Batch) -> Self {
        Self { batch, ..Self::default() }
    }
}

impl Decoded {
    /// Bounds the time that a message takes: a few bytes of it may refer to long labels again and again.
    fn charge(&mut self, bytes: usize) -> Result<(), Fault> {
        self.work += bytes;
        if self.work > 8 * MOST_BYTES { Err(Fault::TooLarge(MOST_BYTES)) } else { Ok(()) }
    }

    /// Adds an entry.
    ///
    /// # Errors
    /// The message has become too large.
    pub fn push(&mut self, labels: LabelsRef<'_>, time: i64, datum: &Datum) -> Result<(), Fault> {
        self.charge(labels.size())?;
        self.batch.push(labels, time, datum);
        if self.batch.size() > MOST_BYTES { Err(Fault::TooLarge(MOST_BYTES)) } else { Ok(()) }
    }
}

/// Unpacks gzip to at most so many bytes.
///
/// # Errors
/// It is something else, or larger.
pub fn gunzip(packed: &[u8], most: usize) -> Result<Vec<u8>, Fault> {
    let mut plain = Vec::new();
    let read =
        flate2::read::MultiGzDecoder::new(packed).take(most as u64 + 1).read_to_end(&mut plain);
    read.map_err(|error| Fault::Malformed(format!("the body is not gzip: {error}")))?;
    if plain.len() > most { Err(Fault::TooLarge(most)) } else { Ok(plain) }
}
