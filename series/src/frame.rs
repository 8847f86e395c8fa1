//! The samples of one log command: batches, and deltas that refer to a [`crate::Keyframe`] instead of repeating labels.
//!
//! Invariant: a packed [`Batch`], which is all that version 0.2.0 writes, reads as a frame with one part.

use crate::{
    Batch,
    batch::{compress, decompress},
    codec::{Corrupt, Reader, Writer, delta},
};

const VERSION: u8 = 2;
const BATCH: u8 = 0;
const DELTA: u8 = 1;

/// The log index of a keyframe, and its hash.
pub type KeyframeId = (u64, u64);

/// At most one float for each series of a keyframe, all with the same time.
#[derive(Debug, Clone)]
pub struct Delta {
    /// The keyframe.
    pub keyframe: KeyframeId,
    pub(crate) time: i64,
    pub(crate) values: Vec<u8>,
}

/// One part of a frame.
#[derive(Debug, Clone)]
pub enum Part {
    /// Entries with their labels.
    Batch(Batch),
    /// Values without labels.
    Delta(Delta),
}

impl Part {
    /// Returns the keyframe that is needed to read the part.
    #[must_use]
    pub fn keyframe(&self) -> Option<KeyframeId> {
        if let Self::Delta(delta) = self { Some(delta.keyframe) } else { None }
    }

    /// Returns the uncompressed size in bytes. A delta counts several times, because remote write expands it.
    #[must_use]
    pub fn weight(&self) -> usize {
        match self {
            Self::Batch(batch) => batch.size(),
            Self::Delta(delta) => 4 * delta.values.len(),
        }
    }
}

/// Compresses parts into a frame.
#[must_use]
pub fn pack(parts: &[Part]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for part in parts {
        match part {
            Part::Batch(batch) => {
                bytes.push(BATCH);
                bytes.sized(batch.bytes());
            }
            Part::Delta(Delta { keyframe: (index, hash), time, values }) => {
                bytes.push(DELTA);
                bytes.unsigned(*index);
                bytes.unsigned(*hash);
                bytes.signed(*time);
                bytes.sized(values);
            }
        }
    }
    compress(VERSION, &bytes)
}

/// Decodes the output of [`pack`] or [`Batch::pack`].
///
/// # Errors
///
/// Fails if the bytes are neither.
pub fn unpack(packed: &[u8]) -> Result<Vec<Part>, Corrupt> {
    if packed.first() == Some(&VERSION) {
        parts(&decompress(VERSION, packed)?)
    } else {
        Ok(vec![Part::Batch(Batch::unpack(packed)?)])
    }
}

fn parts(bytes: &[u8]) -> Result<Vec<Part>, Corrupt> {
    let (mut reader, mut parts) = (Reader(bytes), Vec::new());
    while !reader.is_empty() {
        parts.push(match reader.byte()? {
            BATCH => Part::Batch(Batch::from_bytes(reader.sized()?.to_vec())),
            DELTA => Part::Delta(Delta {
                keyframe: (reader.unsigned()?, reader.unsigned()?),
                time: reader.signed()?,
                values: reader.sized()?.to_vec(),
            }),
            _ => return Err(Corrupt),
        });
    }
    Ok(parts)
}

/// Checks that no uncompressed frame causes a panic.
#[doc(hidden)]
pub fn fuzz(bytes: &[u8]) {
    for part in parts(bytes).into_iter().flatten() {
        match part {
            Part::Batch(batch) => batch.entries().for_each(drop),
            Part::Delta(found) => drop(delta::read(&[0.5, f64::MAX, f64::NAN], &found.values)),
        }
    }
}
