//! Reads a plain or compressed file by offset, and recognises content that was read before.
//!
//! Invariant: only the regular file that was listed is read, even if its path has since become a link.

use std::{
    fs::{self, File, Metadata},
    io::{self, ErrorKind, Read},
    os::{
        fd::AsRawFd,
        unix::fs::{FileExt, MetadataExt},
    },
    path::Path,
};

use flate2::read::MultiGzDecoder;
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

use super::list::Entry;
use crate::unix_millis;

/// The bytes that are hashed at the start of a file and before an offset. Filebeat's fingerprint has the same length.
pub(super) const HASHED_BYTES: usize = 1_024;

/// The identity of a file. It omits the device, whose number can change at a reboot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct FileId {
    pub(super) inode: u64,
    /// Distinguishes the uses of an inode, where the file system records it.
    pub(super) created_at: Option<u64>,
}

/// The metadata that shows a change of a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Stamp {
    pub(super) file: FileId,
    pub(super) size: u64,
    pub(super) modified_at: u64,
}

impl From<&Metadata> for Stamp {
    fn from(metadata: &Metadata) -> Self {
        let created_at = metadata.created().ok().map(unix_millis);
        Self {
            file: FileId { inode: metadata.ino(), created_at },
            size: metadata.len(),
            modified_at: metadata.modified().map_or(0, unix_millis),
        }
    }
}

/// An offset, and a fingerprint of the content before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Mark {
    pub(super) offset: u64,
    /// `None` until the file has been opened.
    hashes: Option<Hashes>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Hashes {
    first_line: u64,
    head: u64,
    tail: u64,
}

impl Mark {
    pub(super) const fn unverified(offset: u64) -> Self {
        Self { offset, hashes: None }
    }

    /// Returns the mark at an offset of a file, or at its end if it is shorter.
    pub(super) fn of(entry: &Entry, offset: u64) -> io::Result<Self> {
        Ok(Content::open(entry)?.cursor(offset)?.mark())
    }

    pub(super) fn accepts(&self, found: &Self) -> bool {
        self.offset == found.offset && (self.hashes.is_none() || self.hashes == found.hashes)
    }

    pub(super) fn has_same_first_line(&self, other: &Self) -> bool {
        self.hashes.zip(other.hashes).is_some_and(|(own, other)| own.first_line == other.first_line)
    }

    /// Returns true if `bytes` are all the hashed bytes before the offset.
    pub(super) fn follows(&self, bytes: &[u8]) -> bool {
        self.hashes.is_some_and(|hashes| hashes.tail == xxh3_64(bytes))
    }

    /// Returns true if a file that starts with `head` may have the marked content, or the first part of it.
    pub(super) fn may_start_with(&self, head: &[u8]) -> bool {
        let Some(hashes) = self.hashes.filter(|_| self.offset > 0) else { return false };
        match head.get(..hashed_length(self.offset)) {
            Some(head) => xxh3_64(head) == hashes.head,
            None => hash_first_line(head) == hashes.first_line,
        }
    }
}

/// An offset with the bytes for its [`Mark`]. They are the bytes that were read, whatever the file has by now.
#[derive(Default)]
pub(super) struct Cursor {
    pub(super) offset: u64,
    head: Vec<u8>,
    tail: Vec<u8>,
}

impl Cursor {
    pub(super) fn advance(&mut self, bytes: &[u8]) {
        self.offset += bytes.len() as u64;
        self.head.extend_from_slice(&bytes[..bytes.len().min(HASHED_BYTES - self.head.len())]);
        self.tail.extend_from_slice(&bytes[bytes.len().saturating_sub(HASHED_BYTES)..]);
        self.tail.drain(..self.tail.len().saturating_sub(HASHED_BYTES));
    }

    /// Returns the hashed bytes before the offset.
    pub(super) fn tail(&self) -> &[u8] {
        &self.tail
    }

    pub(super) fn is_utf16(&self) -> bool {
        matches!(self.head[..], [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
    }

    pub(super) fn mark(&self) -> Mark {
        let hashes = Hashes {
            first_line: hash_first_line(&self.head),
            head: xxh3_64(&self.head),
            tail: xxh3_64(&self.tail),
        };
        Mark { offset: self.offset, hashes: Some(hashes) }
    }
}

/// An open file.
pub(super) struct Content {
    stream: Stream,
    buffer: Vec<u8>,
}

enum Stream {
    Plain(File),
    /// It can only be read forwards. `start` is the offset of the buffer.
    Compressed {
        decoder: Box<MultiGzDecoder<File>>,
        start: u64,
    },
}

impl Content {
    pub(super) fn open(entry: &Entry) -> io::Result<Self> {
        // Opening a FIFO would otherwise block.
        let flags = OFlags::RDONLY | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
        let file = File::from(rustix::fs::open(entry.path.as_str(), flags, Mode::empty())?);
        let metadata = file.metadata()?;
        let opened = fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()));
        let is_elsewhere = opened.is_ok_and(|path| path != Path::new(&entry.path));
        if is_elsewhere || !metadata.is_file() || Stamp::from(&metadata).file != entry.stamp.file {
            return Err(race());
        }
        let stream = if entry.is_compressed() {
            Stream::Compressed { decoder: Box::new(MultiGzDecoder::new(file)), start: 0 }
        } else {
            Stream::Plain(file)
        };
        Ok(Self { stream, buffer: Vec::new() })
    }

    /// Returns the cursor at an offset, or at the end if the content is shorter.
    pub(super) fn cursor(&mut self, offset: u64) -> io::Result<Cursor> {
        if let Stream::Plain(file) = &self.stream {
            let offset = offset.min(file.metadata()?.len());
            let length = hashed_length(offset);
            let head = self.read(0, length)?.to_vec();
            let tail = self.read(offset - length as u64, length)?.to_vec();
            return if tail.len() == length {
                Ok(Cursor { offset, head, tail })
            } else {
                Err(race())
            };
        }
        let mut cursor = Cursor::default();
        loop {
            let length = (offset - cursor.offset).min(crate::MAX_LINE_BYTES as u64);
            match self.after(&cursor, length as usize)? {
                [] => return Ok(cursor),
                bytes => cursor.advance(bytes),
            }
        }
    }

    /// Returns the bytes after a cursor. Reads those before it again, to notice a file that was truncated and has regrown.
    pub(super) fn after(&mut self, cursor: &Cursor, length: usize) -> io::Result<&[u8]> {
        let overlap = cursor.tail.len();
        let bytes = self.read(cursor.offset - overlap as u64, overlap + length)?;
        bytes.strip_prefix(cursor.tail.as_slice()).ok_or_else(race)
    }

    /// Returns the length of the hole that truncation leaves if the writer does not use `O_APPEND`.
    pub(super) fn leading_hole(&self) -> u64 {
        let Stream::Plain(file) = &self.stream else { return 0 };
        rustix::fs::seek(file, rustix::fs::SeekFrom::Data(0)).unwrap_or(0)
    }

    /// Returns fewer bytes only at the end. In a compressed file, `offset` must be within the previous read.
    fn read(&mut self, offset: u64, length: usize) -> io::Result<&[u8]> {
        match &mut self.stream {
            // One system call, so that all bytes are from before a truncation or from after it.
            Stream::Plain(file) => {
                self.buffer.resize(length, 0);
                let count = file.read_at(&mut self.buffer, offset)?;
                self.buffer.truncate(count);
            }
            Stream::Compressed { decoder, start } => {
                self.buffer.drain(..(offset - *start) as usize);
                *start = offset;
                let missing = length.saturating_sub(self.buffer.len());
                decoder.take(missing as u64).read_to_end(&mut self.buffer)?;
            }
        }
        Ok(&self.buffer[..length.min(self.buffer.len())])
    }
}

/// The error for a file that was rotated during the run. The next run finds it.
pub(super) fn race() -> io::Error {
    io::Error::new(ErrorKind::NotFound, "it changed while it was read")
}

pub(super) fn is_race(error: &io::Error) -> bool {
    error.kind() == ErrorKind::NotFound
}

fn hashed_length(offset: u64) -> usize {
    offset.min(HASHED_BYTES as u64) as usize
}

fn hash_first_line(head: &[u8]) -> u64 {
    xxh3_64(&head[..memchr::memchr(b'\n', head).unwrap_or(head.len())])
}
