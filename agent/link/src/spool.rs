//! A backlog on disk: a queue of segment files, read from the oldest and deleted once acknowledged. An agent stores its
//! records in one, and a node the pings that it cannot commit.
//!
//! Records that cannot be written stay in memory, compressed, and are read like any others. The read position is not
//! stored, so a restart repeats the acknowledged part of one segment.
//!
//! Invariant: the segments stay within the limits for disk and memory, and every loss is counted.

pub mod block;
mod retention;
mod segment;

use std::{
    collections::VecDeque,
    fs::{self, DirBuilder},
    io,
    marker::PhantomData,
    os::unix::fs::DirBuilderExt,
    path::PathBuf,
    time::UNIX_EPOCH,
};

use model::agent::LateResult;
use serde::{Serialize, de::DeserializeOwned};

use self::{block::Blocks, retention::Level, segment::Segment};
use crate::protocol::{Record, Status};

/// A block or an upload takes no further record once it has this size, uncompressed. A slow link must be able to send
/// it without delaying the responses to checks for long.
pub const BATCH_BYTES: usize = 128 << 10;
const MIN_SPOOL_BYTES: u64 = 64 << 10;
const SEGMENT_BYTES: u64 = 256 << 10;
/// Limit for the segments that cannot be written.
pub const MAX_MEMORY_BYTES: u64 = 2 << 20;
/// A segment is dropped after this many failed reads, so that it does not block the others.
pub const MAX_READ_ATTEMPTS: u32 = 6;

/// A type of record that a spool can store.
pub trait Spooled: Serialize + DeserializeOwned {
    /// Returns the check result in this record. A full spool drops all other records first.
    fn as_result(&self) -> Option<&LateResult> {
        None
    }
}

impl Spooled for Record {
    fn as_result(&self) -> Option<&LateResult> {
        if let Self::Result(result) = self { Some(result) } else { None }
    }
}

/// The queue in one directory. Its methods block on the disk.
pub struct Spool<R> {
    directory: PathBuf,
    max_bytes: u64,
    /// Oldest first.
    segments: VecDeque<Segment>,
    next_number: u64,
    dropped: u64,
    write_error: Option<String>,
    /// Pauses reading until [`Self::retry`].
    read_error: Option<String>,
    records: PhantomData<R>,
}

/// The oldest unacknowledged records.
pub struct Batch<R> {
    /// The records, oldest first.
    pub records: Vec<R>,
    /// The position that acknowledges them.
    pub end: Position,
}

/// The end of a batch.
#[derive(Clone, Copy)]
pub struct Position {
    segment: (u64, Level),
    offset: u64,
    /// The losses within the batch. They count on acknowledgement, since a batch may be read several times.
    damaged: u64,
}

impl<R: Spooled> Spool<R> {
    /// Opens or creates the spool. Problems of the disk appear in [`Self::status`].
    #[must_use]
    pub fn open(directory: PathBuf, max_bytes: u64) -> Self {
        let listed = segment::list(&directory);
        let next_number = match &listed {
            Ok(segments) => segments.back().map_or(0, |last| last.id().0.saturating_add(1)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => 0,
            // The directory may become readable, and its files must not be overwritten then.
            Err(_) => UNIX_EPOCH.elapsed().map_or(1 << 32, |time| time.as_secs() << 10),
        };
        let mut spool = Self {
            directory,
            max_bytes,
            segments: listed.unwrap_or_default(),
            next_number,
            dropped: 0,
            write_error: None,
            read_error: None,
            records: PhantomData,
        };
        spool.resize(max_bytes);
        spool.retry();
        spool
    }

    /// Sets the limit, and compacts the segments that exceed it.
    pub fn resize(&mut self, max_bytes: u64) {
        self.max_bytes = max_bytes.max(MIN_SPOOL_BYTES);
        self.shrink(self.max_bytes, Segment::len);
    }

    /// Adds records, and syncs them to disk if that is possible.
    pub fn append(&mut self, records: &[R]) {
        let (blocks, too_large) = block::encode(records);
        self.dropped += too_large;
        let segment_bytes = SEGMENT_BYTES.min(self.max_bytes / 16);
        for block in &blocks {
            if !self
                .segments
                .back()
                .is_some_and(|last| last.is_open() && last.len() < segment_bytes)
            {
                self.segments.push_back(Segment::new(self.next_number, Level::All));
                self.next_number = self.next_number.wrapping_add(1);
            }
            self.segments.back_mut().expect("an open segment was just ensured").push(block);
        }
        self.shrink(self.max_bytes, Segment::len);
        let written = self.write();
        self.record_write(written);
        self.shrink(MAX_MEMORY_BYTES, Segment::memory_bytes);
    }

    /// Resumes reading, writes what is in memory, and tests whether the disk accepts data.
    pub fn retry(&mut self) {
        self.read_error = None;
        let probe = self.directory.join("write-test");
        let written = self.write().and_then(|()| fs::write(&probe, b"\n"));
        let _ = fs::remove_file(probe);
        self.record_write(written);
    }

    /// Returns the same records until they are acknowledged.
    pub fn read(&mut self) -> Option<Batch<R>> {
        while self.is_readable() {
            let oldest = self.segments.front_mut()?;
            match oldest.read(&self.directory) {
                Ok(bytes) => match read_batch::<R>(oldest, &bytes) {
                    batch if batch.records.is_empty() => self.acknowledge(batch.end),
                    batch => return Some(batch),
                },
                Err(_) if oldest.failed_reads() >= MAX_READ_ATTEMPTS => {
                    self.dropped += 1;
                    self.remove(0);
                }
                Err(error) => self.read_error = Some(self.describe("read", &error)),
            }
        }
        None
    }

    /// Deletes a batch. If its segment was compacted meanwhile, the remaining records are read again.
    pub fn acknowledge(&mut self, end: Position) {
        let Some(oldest) = self.segments.front_mut().filter(|s| s.id() == end.segment) else {
            return;
        };
        self.dropped += end.damaged;
        oldest.acknowledged = end.offset;
        if end.offset >= oldest.len() {
            self.remove(0);
        }
    }

    /// Returns true if [`Self::read`] may return records.
    #[must_use]
    pub fn is_readable(&self) -> bool {
        !self.segments.is_empty() && self.read_error.is_none()
    }

    /// Returns true if the last read or write has failed, so that [`Self::retry`] is due.
    #[must_use]
    pub fn has_failed(&self) -> bool {
        self.write_error.is_some() || self.read_error.is_some()
    }

    /// Returns the size of the backlog, the losses and the last error.
    #[must_use]
    pub fn status(&self) -> Status {
        Status {
            spool_bytes: self.segments.iter().map(|s| s.len() - s.acknowledged).sum(),
            dropped_records: self.dropped,
            spool_error: self.write_error.clone().or_else(|| self.read_error.clone()),
            ..Status::default()
        }
    }

    fn write(&mut self) -> io::Result<()> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        self.segments.iter_mut().try_for_each(|segment| segment.write(&self.directory))
    }

    fn record_write(&mut self, written: io::Result<()>) {
        self.write_error = written.err().map(|error| self.describe("write to", &error));
    }

    fn describe(&self, action: &str, error: &io::Error) -> String {
        let directory = self.directory.display();
        format!("cannot {action} {directory}: {error}; check its disk space and permissions")
    }

    fn remove(&mut self, index: usize) {
        if let Some(segment) = self.segments.remove(index) {
            segment.delete(&self.directory);
        }
    }
}

/// Decodes the start of `bytes`, the unacknowledged part of `segment`.
fn read_batch<R: Spooled>(segment: &Segment, bytes: &[u8]) -> Batch<R> {
    let (mut blocks, mut records) = (Blocks::<R>::new(bytes), Vec::new());
    while blocks.decoded_bytes < BATCH_BYTES
        && let Some(block) = blocks.next()
    {
        records.extend(block);
    }
    let offset = segment.len() - blocks.rest.len() as u64;
    Batch { records, end: Position { segment: segment.id(), offset, damaged: blocks.damaged } }
}
