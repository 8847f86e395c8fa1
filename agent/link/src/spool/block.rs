//! The format of a segment: a sequence of independent [blocks](kit::spool), each a zstd frame with one JSON record per
//! line.
//!
//! Invariant: damage loses only the blocks that it touches. The reader searches for the next valid block.

use std::{marker::PhantomData, mem};

use super::{BATCH_BYTES, Spooled};
use crate::protocol::MAX_MESSAGE_BYTES;

/// Ensures that every batch fits in a message.
pub const MAX_RECORD_BYTES: usize = MAX_MESSAGE_BYTES / 2;
const LEVEL: i32 = 3;

/// Returns the blocks, and the number of records that were left out because of their size.
#[must_use]
pub fn encode<R: Spooled>(records: &[R]) -> (Vec<Vec<u8>>, u64) {
    let (mut blocks, mut text, mut skipped) = (Vec::new(), Vec::new(), 0);
    for record in records {
        match serde_json::to_vec(record) {
            Ok(line) if line.len() < MAX_RECORD_BYTES => text.extend([line, vec![b'\n']].concat()),
            _ => skipped += 1,
        }
        if text.len() >= BATCH_BYTES {
            blocks.push(seal(&mem::take(&mut text)));
        }
    }
    blocks.extend((!text.is_empty()).then(|| seal(&text)));
    (blocks, skipped)
}

/// Returns the block for lines of JSON.
#[must_use]
pub fn seal(text: &[u8]) -> Vec<u8> {
    let frame = zstd::bulk::compress(text, LEVEL).expect("the buffer has the worst-case size");
    kit::spool::seal(&frame)
}

/// Iterates over the records of each valid block.
pub struct Blocks<'a, R> {
    pub(super) rest: &'a [u8],
    pub(super) decoded_bytes: usize,
    /// A lower bound of the lost records: one per damaged range or invalid line.
    pub(super) damaged: u64,
    records: PhantomData<R>,
}

impl<'a, R: Spooled> Blocks<'a, R> {
    /// Starts at the beginning of `bytes`.
    #[must_use]
    pub fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes, decoded_bytes: 0, damaged: 0, records: PhantomData }
    }

    fn parse(&mut self, text: &[u8]) -> Vec<R> {
        self.decoded_bytes += text.len();
        let lines = text.split_inclusive(|byte| *byte == b'\n');
        let parse = |line| serde_json::from_slice(line).inspect_err(|_| self.damaged += 1).ok();
        lines.filter_map(parse).collect()
    }
}

impl<R: Spooled> Iterator for Blocks<'_, R> {
    type Item = Vec<R>;

    fn next(&mut self) -> Option<Vec<R>> {
        let bytes = mem::take(&mut self.rest);
        let found = (0..bytes.len()).find_map(|start| Some((start, unseal(&bytes[start..])?)));
        let skipped = found.as_ref().map_or(bytes.len(), |(start, _)| *start);
        self.damaged += u64::from(skipped > 0);
        let (_, (text, rest)) = found?;
        self.rest = rest;
        Some(self.parse(&text))
    }
}

/// Returns the text of the block at the start of `bytes`, and the bytes after it.
fn unseal(bytes: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let (frame, rest) = kit::spool::unseal(bytes)?;
    let size = usize::try_from(zstd::zstd_safe::get_frame_content_size(frame).ok()??).ok();
    let size = size.filter(|size| *size <= BATCH_BYTES + MAX_RECORD_BYTES)?;
    Some((zstd::bulk::decompress(frame, size).ok()?, rest))
}
