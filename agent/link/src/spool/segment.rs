//! A segment: the file `NUMBER.LEVEL.spool`, followed by the blocks that are not yet written to it.
//!
//! Invariant: a segment only grows, and only in the process that created it, so nothing follows a torn write.

use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Read, Seek, SeekFrom},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use super::{block::MAX_RECORD_BYTES, retention::Level};

/// No valid segment is larger, so the rest of a larger file is not read.
const MAX_FILE_BYTES: u64 = 2 * MAX_RECORD_BYTES as u64;

pub(super) struct Segment {
    number: u64,
    level: Level,
    /// The length of the synced part.
    written: u64,
    unwritten: Vec<u8>,
    is_new: bool,
    failed_reads: u32,
    /// The offset of the first unacknowledged block.
    pub(super) acknowledged: u64,
}

/// Returns the segments of a directory, oldest first. Ignores other files.
pub(super) fn list(directory: &Path) -> io::Result<VecDeque<Segment>> {
    let mut segments = Vec::new();
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        if let Some((number, level)) = entry.file_name().to_str().and_then(parse_name) {
            let written = entry.metadata()?.len().min(MAX_FILE_BYTES);
            segments.push(Segment { written, is_new: false, ..Segment::new(number, level) });
        }
    }
    segments.sort_by_key(Segment::id);
    // A crash during compaction leaves the original and a copy that may be incomplete.
    segments.dedup_by(|copy, original| {
        (copy.number == original.number).then(|| copy.delete(directory)).is_some()
    });
    Ok(segments.into())
}

fn file_name(number: u64, level: Level) -> String {
    format!("{number:010}.{}.spool", level as u8)
}

fn parse_name(name: &str) -> Option<(u64, Level)> {
    let number = name.split('.').next()?.parse().ok()?;
    let level = Level::ALL.into_iter().find(|level| file_name(number, *level) == name)?;
    Some((number, level))
}

impl Segment {
    pub(super) fn new(number: u64, level: Level) -> Self {
        let unwritten = Vec::new();
        Self {
            number,
            level,
            written: 0,
            unwritten,
            is_new: true,
            failed_reads: 0,
            acknowledged: 0,
        }
    }

    pub(super) fn id(&self) -> (u64, Level) {
        (self.number, self.level)
    }

    pub(super) fn len(&self) -> u64 {
        self.written + self.memory_bytes()
    }

    pub(super) fn memory_bytes(&self) -> u64 {
        self.unwritten.len() as u64
    }

    /// Returns true if new records may be added.
    pub(super) fn is_open(&self) -> bool {
        self.is_new && self.level == Level::All
    }

    pub(super) fn failed_reads(&self) -> u32 {
        self.failed_reads
    }

    pub(super) fn push(&mut self, block: &[u8]) {
        self.unwritten.reserve_exact(block.len());
        self.unwritten.extend_from_slice(block);
    }

    /// Writes and syncs the blocks in memory. After a failure, the next call writes them at the same offset.
    pub(super) fn write(&mut self, directory: &Path) -> io::Result<()> {
        if self.unwritten.is_empty() {
            return Ok(());
        }
        let is_first = self.written == 0;
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(is_first)
            .open(self.path(directory))?;
        file.write_all_at(&self.unwritten, self.written)?;
        file.sync_data()?;
        if is_first {
            File::open(directory)?.sync_all()?;
        }
        (self.written, self.unwritten) = (self.len(), Vec::new());
        Ok(())
    }

    /// Returns the unacknowledged bytes. Those that are missing from the file are zeros, which count as damage.
    pub(super) fn read(&mut self, directory: &Path) -> io::Result<Vec<u8>> {
        let on_disk = self.written.saturating_sub(self.acknowledged);
        let mut bytes = Vec::with_capacity((self.len() - self.acknowledged) as usize);
        if on_disk > 0 {
            let read = File::open(self.path(directory)).and_then(|mut file| {
                file.seek(SeekFrom::Start(self.acknowledged))?;
                file.take(on_disk).read_to_end(&mut bytes)
            });
            ignore_missing(read).inspect_err(|_| self.failed_reads += 1)?;
        }
        bytes.resize(on_disk as usize, 0);
        bytes.extend(&self.unwritten[self.acknowledged.saturating_sub(self.written) as usize..]);
        Ok(bytes)
    }

    /// Deletes the file. One that remains is uploaded again after a restart, which is harmless.
    pub(super) fn delete(&self, directory: &Path) {
        let path = self.path(directory);
        if let Err(error) = ignore_missing(fs::remove_file(&path))
            && self.written > 0
        {
            tracing::warn!("cannot delete {}: {error}", path.display());
        }
    }

    fn path(&self, directory: &Path) -> PathBuf {
        directory.join(file_name(self.number, self.level))
    }
}

fn ignore_missing<T>(result: io::Result<T>) -> io::Result<()> {
    match result {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}
