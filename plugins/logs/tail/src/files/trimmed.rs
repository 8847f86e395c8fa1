//! Finds the last lines that were read in a log whose start has been cut off, as by `tail -n 1000` or `sed -i`.
//!
//! Invariant: a file that a job has written again is not taken for a trimmed one, even if it ends with the same lines.

use std::io;

use memchr::memchr_iter;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    Record,
    content::{Content, Cursor, HASHED_BYTES, Mark},
    list::Entry,
};
use crate::MAX_LINE_BYTES;

/// Bounds the search to a quarter of the bytes that a run may read.
const MAX_SEARCHED_BYTES: u64 = 64 << 20;
/// Covers the hashed bytes with lines of 16 bytes.
const MAX_ENDINGS: usize = 64;

/// The hashes of the last two, three and more lines before a mark. They recognise a remainder that is too short for the
/// mark's own hash. A single line is not enough, because a program may repeat it.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Endings(Vec<u64>);

impl Endings {
    pub(super) fn of(tail: &[u8]) -> Self {
        let line_starts = memchr_iter(b'\n', tail).rev().map(|newline| newline + 1);
        // The first two are those of the unread line and of the last one that was read.
        let endings = line_starts.skip(2).take(MAX_ENDINGS);
        Self(endings.map(|start| xxh3_64(&tail[start..])).collect())
    }
}

/// Returns the offset in `entry` that corresponds to the mark of `record`, if `entry` is that file without its start.
pub(super) fn offset(entry: &Entry, record: &Record) -> io::Result<Option<u64>> {
    if Mark::of(entry, HASHED_BYTES as u64)?.has_same_first_line(&record.mark) {
        return Ok(None);
    }
    let limit = record.mark.offset.min(MAX_SEARCHED_BYTES);
    let mut content = Content::open(entry)?;
    let mut cursor = Cursor::default();
    while cursor.offset < limit {
        let chunk = content.after(&cursor, MAX_LINE_BYTES)?;
        if chunk.is_empty() {
            break;
        }
        for line in chunk.split_inclusive(|byte| *byte == b'\n') {
            cursor.advance(line);
            if cursor.offset < limit && is_at_mark(cursor.tail(), record) {
                return Ok(Some(cursor.offset));
            }
        }
    }
    Ok(None)
}

fn is_at_mark(tail: &[u8], record: &Record) -> bool {
    if tail.len() == HASHED_BYTES {
        record.mark.follows(tail)
    } else {
        record.endings.0.contains(&xxh3_64(tail))
    }
}
