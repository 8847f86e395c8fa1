//! Wire formats for samples: Prometheus remote write and exposition, Pushgateway and OTLP. No I/O.
//!
//! Invariant: the decoded size of a message is bounded, regardless of its compression ratio.

pub mod exposition;
#[doc(hidden)]
pub mod fuzzing;
mod gzip;
pub mod otlp;
mod protobuf;
pub mod push;
pub mod remote_read;
pub mod remote_write;

pub use gzip::gunzip;
use series::{Admission, Batch, Datum, LabelsRef};

/// Maximum decoded size of one message's samples and labels.
pub const MAX_DECODED_BYTES: usize = 64 << 20;

/// An error that rejects a whole message.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DecodeError {
    /// The message is malformed.
    #[error("{0}")]
    Malformed(String),
    /// The decoded message exceeds this many bytes.
    #[error("the message unpacks to more than {} MiB: send smaller batches", .0 >> 20)]
    TooLarge(usize),
}

impl DecodeError {
    fn malformed(reason: impl std::fmt::Display) -> Self {
        Self::Malformed(reason.to_string())
    }
}

/// Contents of a decoded message.
#[derive(Debug, Default)]
pub struct Decoded {
    /// The valid entries.
    pub batch: Batch,
    /// Count of the invalid entries, and the reasons.
    pub admission: Admission,
    /// Bytes of labels processed so far.
    work: usize,
}

impl From<Batch> for Decoded {
    fn from(batch: Batch) -> Self {
        Self { batch, ..Self::default() }
    }
}

impl Decoded {
    /// Bounds the decoding time: a few bytes of a message can refer to long labels repeatedly.
    fn charge(&mut self, bytes: usize) -> Result<(), DecodeError> {
        self.work += bytes;
        if self.work > 8 * MAX_DECODED_BYTES {
            Err(DecodeError::TooLarge(MAX_DECODED_BYTES))
        } else {
            Ok(())
        }
    }

    /// Adds an entry.
    ///
    /// # Errors
    ///
    /// Fails if the decoded message has become too large.
    pub fn push(
        &mut self,
        labels: LabelsRef<'_>,
        time: i64,
        datum: &Datum,
    ) -> Result<(), DecodeError> {
        self.charge(labels.size())?;
        self.batch.push(labels, time, datum);
        if self.batch.size() > MAX_DECODED_BYTES {
            Err(DecodeError::TooLarge(MAX_DECODED_BYTES))
        } else {
            Ok(())
        }
    }
}
