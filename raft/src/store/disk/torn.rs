//! Repairs torn writes in RocksDB's log files before the database is opened.
//!
//! After a power cut, a file may end in blocks that were allocated but never written, which read as zeros. RocksDB
//! tolerates a log that ends within a record, but fails to open one whose last record continues in zeros. A corrupt
//! record type can make RocksDB 11.8 loop forever. A device may also have written later blocks before earlier ones.
//!
//! Invariant: only data after the last complete record is truncated, and only if it was never synced: it is all zeros,
//! or starts with a record of the newest log that is missing whole sectors. A file that ends within a record is left
//! unchanged. Any other corruption is an error that names the file and the offset.

use std::{
    fs::{self, File},
    io::{self, BufReader, Read, Seek, SeekFrom},
    iter,
    ops::RangeInclusive,
    path::{Path, PathBuf},
};

use tracing::warn;

/// Layout of a log: blocks of 32 KiB, in which each record has a header of its checksum, its
/// length and its type (RocksDB, `db/log_format.h`). The same holds for the manifest.
const BLOCK: u64 = 32 << 10;
const HEADER: u64 = 7;
/// Record types: full, first, middle, last. The others need options that this store does not set.
const KINDS: RangeInclusive<u8> = 1..=4;
/// Devices write whole sectors.
const SECTOR: u64 = 512;

/// Repairs the logs and manifests of a closed database.
pub(super) fn repair(directory: &Path) -> io::Result<()> {
    let files = match fs::read_dir(directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        files => files?,
    };
    let paths = files.map(|file| file.map(|file| file.path())).collect::<io::Result<Vec<_>>>()?;
    // File names are numbers with six or more digits. An empty log may have been created while the previous one was
    // still being written.
    let holds =
        |path: &&PathBuf| is_log(path) && fs::metadata(path).is_ok_and(|file| file.len() > 0);
    let newest = paths.iter().filter(holds).max_by_key(|path| (path.as_os_str().len(), *path));
    for path in paths.iter().filter(|path| is_log(path) || is_manifest(path)) {
        repair_file(path, Some(path) == newest)?;
    }
    Ok(())
}

fn is_log(path: &Path) -> bool {
    path.extension().is_some_and(|end| end == "log")
}

fn is_manifest(path: &Path) -> bool {
    path.file_name().unwrap_or_default().to_string_lossy().starts_with("MANIFEST-")
}

fn repair_file(path: &Path, is_newest: bool) -> io::Result<()> {
    let mut len = fs::metadata(path)?.len();
    let mut ending = read_through(path, len)?;
    if let Ending::Torn(at) | Ending::Damaged(at) = ending
        && let Some(end) = match written_until(path, at, len)? {
            None if is_newest && has_unwritten_sector(path, at)? => Some(at),
            end => end,
        }
    {
        warn!(path = %path.display(), bytes = len - end, "truncated the end of a file that a crash left unwritten");
        let file = File::options().write(true).open(path)?;
        file.set_len(end)?;
        file.sync_all()?;
        len = end;
        ending = read_through(path, len)?;
    }
    match ending {
        Ending::Complete | Ending::Torn(_) => Ok(()),
        Ending::Damaged(at) => {
            let what = format!("{}: the record at byte {at} is damaged", path.display());
            Err(io::Error::new(io::ErrorKind::InvalidData, what))
        }
    }
}

/// Returns the offset at which never-written zeros start: at `whole`, the end of the complete records, or in a later
/// sector.
fn written_until(path: &Path, whole: u64, len: u64) -> io::Result<Option<u64>> {
    let zeros = zeros_from(&File::open(path)?, len)?;
    let explained = zeros <= whole || zeros.next_multiple_of(SECTOR) < len;
    Ok((explained && whole.max(zeros) < len).then_some(whole.max(zeros)))
}

/// Returns true if a sector of the record at `at` was never written, regardless of what follows.
fn has_unwritten_sector(path: &Path, at: u64) -> io::Result<bool> {
    let mut file = File::open(path)?;
    file.seek(SeekFrom::Start(at))?;
    let mut block = Vec::new();
    file.take(BLOCK - at % BLOCK).read_to_end(&mut block)?;
    let length =
        block.get(4..6).map_or(0, |length| usize::from(u16::from_le_bytes([length[0], length[1]])));
    // The first sector was already written up to the start of this record.
    let (first, rest) = block.split_at(block.len().min((SECTOR - at % SECTOR) as usize));
    let of_record =
        (HEADER as usize + length).saturating_sub(first.len()).div_ceil(SECTOR as usize);
    let mut sectors = iter::once(first).chain(rest.chunks(SECTOR as usize).take(of_record));
    Ok(sectors.any(|sector| sector.iter().all(|byte| *byte == 0)))
}

/// Returns the offset of the trailing zeros.
fn zeros_from(mut file: &File, len: u64) -> io::Result<u64> {
    let mut end = len;
    while end > 0 {
        let start = (end - 1) / BLOCK * BLOCK;
        let mut block = vec![0; usize::try_from(end - start).unwrap_or_default()];
        file.seek(SeekFrom::Start(start))?;
        file.read_exact(&mut block)?;
        if let Some(last) = block.iter().rposition(|byte| *byte != 0) {
            return Ok(start + last as u64 + 1);
        }
        end = start;
    }
    Ok(0)
}

/// How a log ends. The offset is the end of its complete records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ending {
    /// With a complete record.
    Complete,
    /// Within a record.
    Torn(u64),
    /// With an invalid record, regardless of what follows.
    Damaged(u64),
}

fn read_through(path: &Path, len: u64) -> io::Result<Ending> {
    let mut reader = BufReader::with_capacity(1 << 20, File::open(path)?);
    let mut at = 0;
    while at < len {
        let left = BLOCK - at % BLOCK;
        if left < HEADER {
            // The rest of the block is padding.
            io::copy(&mut reader.by_ref().take(left), &mut io::sink())?;
            at += left;
            continue;
        }
        match record(&mut reader, left - HEADER)? {
            RecordCheck::Complete(length) => at += length,
            RecordCheck::Torn => return Ok(Ending::Torn(at)),
            RecordCheck::Damaged => return Ok(Ending::Damaged(at)),
        }
    }
    Ok(Ending::Complete)
}

enum RecordCheck {
    /// A valid record of this length, including its header.
    Complete(u64),
    Torn,
    Damaged,
}

/// Reads the next record, whose body has at most `max_length` bytes.
fn record(reader: &mut impl Read, max_length: u64) -> io::Result<RecordCheck> {
    let mut header = Vec::new();
    reader.take(HEADER).read_to_end(&mut header)?;
    let [c0, c1, c2, c3, l0, l1, kind] = header[..] else { return Ok(RecordCheck::Torn) };
    let length = u64::from(u16::from_le_bytes([l0, l1]));
    if length > max_length || !KINDS.contains(&kind) {
        return Ok(RecordCheck::Damaged);
    }
    let mut body = Vec::new();
    reader.take(length).read_to_end(&mut body)?;
    let stored = u32::from_le_bytes([c0, c1, c2, c3]);
    let intact = |body| stored == masked(crc32c::crc32c_append(crc32c::crc32c(&[kind]), body));
    if (body.len() as u64) < length {
        // A complete record with a flipped bit in its length can appear to extend past the end of the file.
        let mut lengths = (0..16).filter_map(|bit| usize::try_from(length ^ (1 << bit)).ok());
        let damaged = lengths.any(|length| body.get(..length).is_some_and(intact));
        return Ok(if damaged { RecordCheck::Damaged } else { RecordCheck::Torn });
    }
    Ok(if intact(&body) { RecordCheck::Complete(HEADER + length) } else { RecordCheck::Damaged })
}

/// Masks a checksum as RocksDB stores it (`util/crc32c.h`).
fn masked(sum: u32) -> u32 {
    sum.rotate_right(15).wrapping_add(0xa282_ead8)
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;

    use super::*;
    use crate::store::disk::{Batch, Disk, RocksDisk, Space, View};

    const LARGE: usize = 20_000;

    /// Creates a database with a small and a large synced record. Also returns the log's length before the large one.
    fn written() -> (TempDir, PathBuf, u64) {
        let directory = tempfile::tempdir().unwrap();
        let disk = RocksDisk::open(directory.path()).unwrap();
        put(&disk, b"small", 100);
        let log = log_of(directory.path());
        let before = fs::metadata(&log).unwrap().len();
        put(&disk, b"large", LARGE);
        drop(disk);
        (directory, log, before)
    }

    fn put(disk: &RocksDisk, key: &[u8], length: usize) {
        let mut batch = Batch::default();
        batch.put(Space::Log, key.to_vec(), vec![7; length]);
        disk.write(&batch).unwrap();
        disk.sync().unwrap();
    }

    fn log_of(directory: &Path) -> PathBuf {
        let files = fs::read_dir(directory).unwrap().map(|file| file.unwrap().path());
        files.filter(|path| path.extension().is_some_and(|end| end == "log")).max().unwrap()
    }

    /// Zeroes the end of a file, like blocks that were allocated but not written.
    fn unwritten_from(log: &Path, at: u64) {
        let file = File::options().write(true).open(log).unwrap();
        let len = file.metadata().unwrap().len();
        file.set_len(at).unwrap();
        file.set_len(len).unwrap();
    }

    fn lengths(directory: &Path) -> [Option<usize>; 2] {
        let disk = RocksDisk::open(directory).unwrap();
        let length = |key: &[u8]| disk.get(Space::Log, key).unwrap().map(|value| value.len());
        [length(b"small"), length(b"large")]
    }

    #[test]
    fn a_partly_written_last_record_is_discarded() {
        for written_of_it in [0, 3, 7, 20, 4_000, 19_000] {
            let (directory, log, before) = written();
            unwritten_from(&log, before + written_of_it);
            assert_eq!(lengths(directory.path()), [Some(100), None], "{written_of_it}");
        }
    }

    #[test]
    fn a_multi_block_record_that_ends_in_zeros_is_discarded() {
        let directory = tempfile::tempdir().unwrap();
        let disk = RocksDisk::open(directory.path()).unwrap();
        put(&disk, b"small", 100);
        put(&disk, b"large", 100_000);
        drop(disk);
        let log = log_of(directory.path());
        unwritten_from(&log, BLOCK);
        assert_eq!(lengths(directory.path()), [Some(100), None]);
    }

    #[test]
    fn a_last_record_with_sectors_written_out_of_order_is_discarded() {
        let (directory, log, before) = written();
        let intact = fs::read(&log).unwrap();
        let sectors = usize::try_from(before.next_multiple_of(SECTOR)).unwrap();
        for hole in [usize::try_from(before).unwrap()..sectors, sectors..sectors + 4_096] {
            let mut bytes = intact.clone();
            bytes[hole.clone()].fill(0);
            fs::write(&log, bytes).unwrap();
            repair(directory.path()).unwrap();
            assert_eq!(fs::metadata(&log).unwrap().len(), before, "{hole:?}");
        }
        assert_eq!(lengths(directory.path()), [Some(100), None]);
    }

    #[test]
    fn a_hole_in_an_older_log_is_corruption() {
        let (directory, log, before) = written();
        let mut bytes = fs::read(&log).unwrap();
        let hole = usize::try_from(before.next_multiple_of(SECTOR)).unwrap();
        bytes[hole..hole + 4_096].fill(0);
        fs::write(&log, bytes).unwrap();
        let next = directory.path().join("999999.log");
        fs::write(&next, record_of(1, b"more")).unwrap();
        assert_eq!(repair(directory.path()).unwrap_err().kind(), io::ErrorKind::InvalidData);
    }

    fn record_of(kind: u8, body: &[u8]) -> Vec<u8> {
        let sum = masked(crc32c::crc32c_append(crc32c::crc32c(&[kind]), body));
        let length = u16::try_from(body.len()).unwrap().to_le_bytes();
        [&sum.to_le_bytes()[..], &length, &[kind], body].concat()
    }

    fn repaired(bytes: &[u8]) -> io::Result<Vec<u8>> {
        let directory = tempfile::tempdir().unwrap();
        let log = directory.path().join("000004.log");
        fs::write(&log, bytes).unwrap();
        repair(directory.path()).map(|()| fs::read(&log).unwrap())
    }

    #[test]
    fn complete_records_survive_even_if_they_end_in_zeros() {
        let record = record_of(1, &[0; 3_000]);
        assert_eq!(repaired(&record).unwrap(), record);
        for zeros in [1, 10, 5_000] {
            let followed = [&record[..], &vec![0; zeros]].concat();
            assert_eq!(repaired(&followed).unwrap(), record, "{zeros}");
        }
    }

    #[test]
    fn zeros_that_do_not_fill_a_sector_are_corruption() {
        let mut record = record_of(1, &[7; 3_000]);
        let len = record.len();
        record[len - 5..].fill(0);
        let rejected = repaired(&record).unwrap_err().to_string();
        assert!(rejected.contains("000004.log: the record at byte 0"), "{rejected}");
    }

    #[test]
    fn any_flipped_bit_in_a_synced_record_is_an_error_that_names_the_file() {
        let (first, last) = (record_of(1, b"first"), record_of(1, &[7; 600]));
        let intact = [first.clone(), last].concat();
        for bit in 0..first.len() * 8 {
            let mut bytes = intact.clone();
            bytes[bit / 8] ^= 1 << (bit % 8);
            let rejected = repaired(&bytes).unwrap_err().to_string();
            assert!(rejected.contains("000004.log: the record at byte 0"), "bit {bit}: {rejected}");
        }
    }

    #[test]
    fn a_record_type_that_would_hang_rocksdb_is_rejected() {
        let (directory, log, before) = written();
        let kind = usize::try_from(before).unwrap() + 6;
        let mut bytes = fs::read(&log).unwrap();
        assert!(KINDS.contains(&bytes[kind]));
        bytes[kind] |= 4;
        bytes[kind] = bytes[kind].max(5);
        fs::write(&log, bytes).unwrap();
        let rejected = RocksDisk::open(directory.path()).err().unwrap();
        assert_eq!(rejected.kind(), io::ErrorKind::InvalidData, "{rejected}");
    }

    #[test]
    fn a_missing_directory_or_an_empty_log_needs_no_repair() {
        repair(Path::new("/nowhere/at/all")).unwrap();
        let empty = tempfile::tempdir().unwrap();
        fs::write(empty.path().join("000004.log"), "").unwrap();
        repair(empty.path()).unwrap();
    }
}
