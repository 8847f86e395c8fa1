//! The samples that wait for the store: segment files, which are sent and deleted whole, oldest first. A restart
//! repeats at most one.
//!
//! Invariant: a segment grows only until it is read, and only in the process that created it, so nothing follows a torn
//! write.

use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Read},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use kit::spool;
use parking_lot::Mutex;
use series::Batch;

/// Uncompressed size at which a segment is closed. That is about one full request for each concurrent sender.
pub(super) const SEGMENT_BYTES: usize = 8 << 20;
/// A full queue drops no more than this fraction at once, as an agent's spool does.
const MIN_SEGMENTS: u64 = 16;

pub(super) struct Queue {
    directory: PathBuf,
    /// `None` until the directory has been listed.
    files: Mutex<Option<Files>>,
    /// Readable while the disk is stalled.
    bytes: AtomicU64,
}

#[derive(Default)]
struct Files {
    /// Oldest first.
    segments: VecDeque<SegmentFile>,
    bytes: u64,
    next_number: u64,
    /// The last segment, while it takes further blocks.
    open: Option<File>,
    uncompressed_bytes: usize,
}

struct SegmentFile {
    number: u64,
    bytes: u64,
}

/// The content of a segment.
#[derive(Default)]
pub(super) struct Segment {
    pub(super) number: u64,
    pub(super) blocks: Vec<Block>,
    /// Number of unreadable ranges, each with at least one sample.
    pub(super) damaged: u64,
    /// True if nothing else was queued when it was read.
    pub(super) is_last: bool,
}

pub(super) struct Block {
    pub(super) queued_at: i64,
    pub(super) batch: Batch,
}

impl Queue {
    pub(super) fn new(directory: PathBuf) -> Self {
        Self { directory, files: Mutex::default(), bytes: AtomicU64::default() }
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Relaxed)
    }

    /// Adds a batch, which then survives a crash of the process. Returns the number of old samples that were dropped to
    /// stay within `max_bytes`.
    pub(super) fn append(&self, batch: &Batch, now: i64, max_bytes: u64) -> io::Result<u64> {
        let block = spool::seal(&[&now.to_be_bytes()[..], &batch.pack()].concat());
        self.with_files(|files| {
            let file = files.open.take().map_or_else(|| self.create(files), Ok)?;
            let file = files.open.insert(file);
            let last = files.segments.back_mut().expect("the open file is listed");
            // After a failure, the next block overwrites the torn one.
            file.write_all_at(&block, last.bytes)?;
            last.bytes += block.len() as u64;
            files.bytes += block.len() as u64;
            files.uncompressed_bytes += batch.size();
            let is_full =
                files.uncompressed_bytes >= SEGMENT_BYTES || last.bytes >= max_bytes / MIN_SEGMENTS;
            if let Some(closed) = files.open.take_if(|_| is_full) {
                self.sync_file(&closed)?;
            }
            self.shrink(files, max_bytes)
        })
    }

    /// Makes the appended batches survive a power failure.
    pub(super) fn sync(&self) -> io::Result<()> {
        self.with_files(|files| {
            // The others were synced when they were full. The sender closes the first without that.
            for segment in files.segments.front().into_iter().chain(files.segments.back()) {
                self.sync_file(&File::open(self.path(segment.number))?)?;
            }
            Ok(())
        })
    }

    /// Returns the same segment until it is removed.
    pub(super) fn oldest(&self) -> io::Result<Option<Segment>> {
        let found = self.with_files(|files| {
            let is_last = files.segments.len() == 1;
            files.open.take_if(|_| is_last);
            Ok(files.segments.front().map(|first| (first.number, is_last)))
        })?;
        found.map(|(number, is_last)| Ok(Segment { is_last, ..self.read(number)? })).transpose()
    }

    pub(super) fn remove(&self, number: u64) -> io::Result<()> {
        self.with_files(|files| {
            let index = files.segments.iter().position(|segment| segment.number == number);
            index.map_or(Ok(()), |index| self.delete(files, index))
        })
    }

    fn with_files<T>(&self, work: impl FnOnce(&mut Files) -> io::Result<T>) -> io::Result<T> {
        let mut guard = self.files.lock();
        let files = guard.take().map_or_else(|| list(&self.directory), Ok)?;
        let files = guard.insert(files);
        let result = work(files);
        self.bytes.store(files.bytes, Relaxed);
        result
    }

    fn create(&self, files: &mut Files) -> io::Result<File> {
        raft::make_private(&self.directory)?;
        let file = File::create(self.path(files.next_number))?;
        files.segments.push_back(SegmentFile { number: files.next_number, bytes: 0 });
        files.next_number = files.next_number.wrapping_add(1);
        files.uncompressed_bytes = 0;
        Ok(file)
    }

    /// Drops the oldest segments, except the first, which is being sent.
    fn shrink(&self, files: &mut Files, max_bytes: u64) -> io::Result<u64> {
        let mut dropped = 0;
        while files.bytes > max_bytes && files.segments.len() > 2 {
            let segment = self.read(files.segments[1].number)?;
            self.delete(files, 1)?;
            let entries = segment.blocks.iter().flat_map(|block| block.batch.entries());
            dropped += segment.damaged + entries.count() as u64;
        }
        Ok(dropped)
    }

    fn delete(&self, files: &mut Files, index: usize) -> io::Result<()> {
        match fs::remove_file(self.path(files.segments[index].number)) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
            _ => files.bytes -= files.segments.remove(index).map_or(0, |segment| segment.bytes),
        }
        Ok(())
    }

    /// A missing file or a bad sector counts as damage, so that it does not block the queue.
    fn read(&self, number: u64) -> io::Result<Segment> {
        let mut bytes = Vec::new();
        let is_complete = match File::open(self.path(number)) {
            Ok(file) => file.take(2 * SEGMENT_BYTES as u64).read_to_end(&mut bytes).is_ok(),
            Err(error) if error.kind() == io::ErrorKind::NotFound => false,
            Err(error) => return Err(error),
        };
        let mut segment = Segment { number, damaged: (!is_complete).into(), ..Segment::default() };
        let mut rest = &bytes[..];
        while let Some((skipped, (block, after))) =
            (0..rest.len()).find_map(|start| Some((start, decode(&rest[start..])?)))
        {
            segment.damaged += u64::from(skipped > 0);
            segment.blocks.push(block);
            rest = after;
        }
        segment.damaged += u64::from(!rest.is_empty());
        Ok(segment)
    }

    fn sync_file(&self, file: &File) -> io::Result<()> {
        file.sync_data()?;
        File::open(&self.directory)?.sync_all()
    }

    fn path(&self, number: u64) -> PathBuf {
        self.directory.join(format!("{number:012}.spool"))
    }
}

fn decode(bytes: &[u8]) -> Option<(Block, &[u8])> {
    let (payload, rest) = spool::unseal(bytes)?;
    let (time, packed) = payload.split_first_chunk()?;
    Some((Block { queued_at: i64::from_be_bytes(*time), batch: Batch::unpack(packed).ok()? }, rest))
}

fn list(directory: &Path) -> io::Result<Files> {
    let mut files = Files::default();
    if !directory.try_exists()? {
        return Ok(files);
    }
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let parse = |name: &str| name.strip_suffix(".spool")?.parse::<u64>().ok();
        let Some(number) = entry.file_name().to_str().and_then(parse) else { continue };
        let bytes = entry.metadata()?.len();
        files.segments.push_back(SegmentFile { number, bytes });
        files.bytes += bytes;
        files.next_number = files.next_number.max(number.saturating_add(1));
    }
    files.segments.make_contiguous().sort_by_key(|segment| segment.number);
    Ok(files)
}

#[cfg(test)]
mod tests {
    use std::ops::Range;

    use series::{Labels, NAME};

    use super::*;

    const LIMIT: u64 = 4_096;

    /// Appends one sample for each time, and returns the number of dropped ones.
    fn append(queue: &Queue, times: Range<i64>) -> u64 {
        let append_one = |time| {
            let mut batch = Batch::default();
            batch.push_float(&Labels::of([(NAME, "m")]), time, 1.0);
            queue.append(&batch, time, LIMIT).unwrap()
        };
        times.map(append_one).sum()
    }

    fn drain(queue: &Queue) -> Vec<i64> {
        let mut times = Vec::new();
        while let Some(segment) = queue.oldest().unwrap() {
            let entries = segment.blocks.iter().flat_map(|block| block.batch.entries());
            times.extend(entries.map(|entry| entry.time));
            queue.remove(segment.number).unwrap();
        }
        times
    }

    #[test]
    fn a_restart_continues_in_order_with_what_was_not_removed() {
        let directory = tempfile::tempdir().unwrap();
        let queue = Queue::new(directory.path().into());
        append(&queue, 0..2);
        let sent = queue.oldest().unwrap().unwrap();
        append(&queue, 2..30);
        queue.remove(sent.number).unwrap();
        assert!(sent.is_last && !queue.oldest().unwrap().unwrap().is_last);

        let restarted = Queue::new(directory.path().into());
        append(&restarted, 30..32);
        assert_eq!(drain(&restarted), Vec::from_iter(2..32));
        assert_eq!(restarted.bytes(), 0);
        assert_eq!(fs::read_dir(&directory).unwrap().count(), 0);
    }

    #[test]
    fn a_full_queue_drops_old_samples_and_counts_each() {
        let directory = tempfile::tempdir().unwrap();
        let queue = Queue::new(directory.path().into());
        let dropped = append(&queue, 0..150);
        let files = fs::read_dir(&directory).unwrap();
        assert!(files.map(|file| file.unwrap().metadata().unwrap().len()).sum::<u64>() <= LIMIT);
        let retained = drain(&queue);
        assert!(retained.ends_with(&Vec::from_iter(100..150)), "{retained:?}");
        assert_eq!(retained.len() as u64 + dropped, 150);
    }

    #[test]
    fn damage_and_a_torn_write_lose_only_their_blocks() {
        let directory = tempfile::tempdir().unwrap();
        let queue = Queue::new(directory.path().into());
        append(&queue, 0..3);
        let mut bytes = fs::read(queue.path(0)).unwrap();
        bytes[15] ^= 1;
        bytes.pop();
        fs::write(queue.path(0), bytes).unwrap();
        assert_eq!(queue.oldest().unwrap().unwrap().damaged, 2);
        assert_eq!(drain(&queue), [1]);
    }
}
