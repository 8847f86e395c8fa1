//! A side file that records how far each group's log was synced (SEMANTICS 26).
//!
//! It is written once a second, outside the database, to detect a database that was rolled back: a node must not vote
//! with a log that has lost acknowledged entries.
//!
//! The file has two halves that are overwritten alternately. A crash can corrupt only the half being written, and the
//! other is a second older. No file metadata changes, so its sync neither waits for the file system's journal nor
//! delays the log's syncs on the same disk.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, ErrorKind},
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

use super::{
    permissions::replace_atomically,
    record::{Record, decode, encode},
    types::StoredLogId,
};

const NAME: &str = "SYNCED";
/// The size of a half is a multiple of this.
const PAGE: usize = 4_096;
/// Size of the little-endian length prefix of a half's record.
const LENGTH: usize = 4;

/// The last synced position of each group's log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Watermarks(pub(crate) BTreeMap<u64, Mark>);

/// A log position. It needs the term, because a new leader may truncate entries of older terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    /// `None` in files written by older, single-node versions.
    pub(crate) term: Option<u64>,
    pub(crate) index: u64,
}

impl Mark {
    /// Returns true if a log that ends at `end` (`None` if empty) has lost synced entries.
    pub(crate) fn is_beyond(self, end: Option<StoredLogId>) -> bool {
        let (term, index) = end.map_or((0, 0), |end| (end.term, end.index));
        match self.term {
            Some(synced) => (term, index) < (synced, self.index),
            None => index < self.index,
        }
    }
}

impl From<StoredLogId> for Mark {
    fn from(id: StoredLogId) -> Self {
        Self { term: Some(id.term), index: id.index }
    }
}

impl Record for Watermarks {
    const VERSION: u8 = 2;

    fn migrate(version: u8, bytes: &[u8]) -> Option<Self> {
        if version != 1 {
            return None;
        }
        let (indexes, rest) = postcard::take_from_bytes::<BTreeMap<u64, u64>>(bytes).ok()?;
        let mark = |(group, index)| (group, Mark { term: None, index });
        rest.is_empty().then(|| Self(indexes.into_iter().map(mark).collect()))
    }
}

/// The contents of one half. The higher number is newer.
#[derive(Debug, Serialize, Deserialize)]
struct Half {
    number: u64,
    marks: Watermarks,
}

impl Record for Half {
    const VERSION: u8 = 1;
}

/// The side file of a data directory. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct WatermarkFile {
    path: PathBuf,
    open: Arc<Mutex<Option<Halves>>>,
}

/// The open file.
#[derive(Debug)]
struct Halves {
    file: File,
    /// The size of a half in bytes.
    size: usize,
    /// The number of the last written half.
    number: u64,
}

impl WatermarkFile {
    pub(crate) fn new(directory: &Path) -> Self {
        Self { path: directory.join(NAME), open: Arc::default() }
    }

    pub(crate) fn read(&self) -> io::Result<Watermarks> {
        let bytes = match fs::read(&self.path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Watermarks::default()),
            Err(error) => return Err(error),
        };
        let (first, second) = bytes.split_at(bytes.len() / 2);
        let halves = [first, second].into_iter().filter_map(decode_half);
        match halves.max_by_key(|half| half.number) {
            Some(latest) => Ok(latest.marks),
            // Older versions wrote the marks without halves.
            None => Ok(decode(NAME.as_bytes(), &bytes)?),
        }
    }

    /// Writes the marks durably. A crash leaves the old or the new marks.
    pub(crate) fn write(&self, marks: &Watermarks) -> io::Result<()> {
        let mut open = self.open.lock();
        let number = open.as_ref().map_or(1, |halves| halves.number + 1);
        let encoded = encode_half(&Half { number, marks: marks.clone() });
        match open.as_mut().filter(|halves| encoded.len() <= halves.size) {
            Some(halves) => halves.overwrite(number, &encoded),
            None => {
                // If this fails, the next attempt must create the file again.
                *open = None;
                *open = Some(Halves::create(&self.path, number, &encoded)?);
                Ok(())
            }
        }
    }
}

impl Halves {
    /// Replaces the file atomically.
    fn create(path: &Path, number: u64, encoded: &[u8]) -> io::Result<Self> {
        // Leave space for the marks to grow, since their numbers are varint-encoded.
        let size = (2 * encoded.len()).next_multiple_of(PAGE);
        let mut halves = vec![0; 2 * size];
        let offset = half_offset(number, size);
        halves[offset..offset + encoded.len()].copy_from_slice(encoded);
        Ok(Self { file: replace_atomically(path, &halves)?, size, number })
    }

    fn overwrite(&mut self, number: u64, encoded: &[u8]) -> io::Result<()> {
        self.file.write_all_at(encoded, half_offset(number, self.size) as u64)?;
        self.file.sync_data()?;
        self.number = number;
        Ok(())
    }
}

/// Returns the offset of the half with this number.
fn half_offset(number: u64, size: usize) -> usize {
    if number.is_multiple_of(2) { 0 } else { size }
}

fn encode_half(half: &Half) -> Vec<u8> {
    let record = encode(NAME.as_bytes(), half);
    let length = u32::try_from(record.len()).expect("the marks are far smaller than 4 GiB");
    [&length.to_le_bytes(), record.as_slice()].concat()
}

/// Decodes a half. Returns `None` if it is torn or was never written.
fn decode_half(bytes: &[u8]) -> Option<Half> {
    let (length, rest) = bytes.split_first_chunk::<LENGTH>()?;
    let length = usize::try_from(u32::from_le_bytes(*length)).ok()?;
    decode(NAME.as_bytes(), rest.get(..length)?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn semantics_26_the_side_file_survives_and_damage_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        let file = WatermarkFile::new(directory.path());
        assert_eq!(file.read().unwrap(), Watermarks::default());
        let mark = |term, index| Mark::from(StoredLogId { term, index });
        let marks = Watermarks(BTreeMap::from([(0, mark(2, 7)), (3, mark(1, 1))]));
        file.write(&marks).unwrap();
        assert_eq!(file.read().unwrap(), marks);
        fs::write(directory.path().join(NAME), b"garbage").unwrap();
        assert!(file.read().is_err());
    }

    fn marks(index: u64) -> Watermarks {
        let mark = Mark::from(StoredLogId { term: 1, index });
        Watermarks((0..20).map(|group| (group, mark)).collect())
    }

    #[test]
    fn semantics_26_a_torn_half_falls_back_to_the_previous_one() {
        let directory = tempfile::tempdir().unwrap();
        let file = WatermarkFile::new(directory.path());
        for index in 1..=5 {
            file.write(&marks(index)).unwrap();
            assert_eq!(file.read().unwrap(), marks(index));
        }
        let path = directory.path().join(NAME);
        let whole = fs::read(&path).unwrap();
        let half = whole.len() / 2;
        // The fifth write is in the second half.
        for cut in [0, 2, 4, 30, 60] {
            let mut torn = whole.clone();
            torn[half + cut..].fill(0);
            fs::write(&path, &torn).unwrap();
            assert_eq!(file.read().unwrap(), marks(4), "cut after {cut} bytes");
        }
        fs::write(&path, vec![0; whole.len()]).unwrap();
        assert!(file.read().is_err(), "both halves are invalid");
    }

    #[test]
    fn the_last_write_wins_across_restarts() {
        let directory = tempfile::tempdir().unwrap();
        (1..=9).for_each(|n| WatermarkFile::new(directory.path()).write(&marks(n)).unwrap());
        let file = WatermarkFile::new(directory.path());
        assert_eq!(file.read().unwrap(), marks(9));
        file.write(&marks(3)).unwrap();
        assert_eq!(file.read().unwrap(), marks(3), "marks may be lowered");
    }

    #[test]
    fn marks_that_outgrow_their_half_get_a_larger_one() {
        let directory = tempfile::tempdir().unwrap();
        let file = WatermarkFile::new(directory.path());
        file.write(&marks(1)).unwrap();
        let mark = Mark::from(StoredLogId { term: u64::MAX, index: u64::MAX });
        let many = Watermarks((0..5_000).map(|group| (group, mark)).collect());
        file.write(&many).unwrap();
        assert_eq!(file.read().unwrap(), many);
        file.write(&marks(2)).unwrap();
        assert_eq!(file.read().unwrap(), marks(2));
    }

    #[test]
    fn semantics_26_entries_truncated_by_a_later_term_are_not_data_loss() {
        let end = |term, index| Some(StoredLogId { term, index });
        let mark = Mark::from(StoredLogId { term: 3, index: 100 });
        assert!(!mark.is_beyond(end(3, 100)) && !mark.is_beyond(end(4, 91)));
        assert!(mark.is_beyond(end(3, 99)) && mark.is_beyond(end(2, 100)));
        assert!(mark.is_beyond(None));
    }

    #[test]
    fn marks_of_older_versions_compare_indexes() {
        let old = BTreeMap::from([(4_u64, 9_u64)]);
        let mut body = vec![1];
        postcard::to_extend(&old, &mut body).unwrap();
        let bytes = super::super::record::seal(NAME.as_bytes(), body);
        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join(NAME), bytes).unwrap();
        let Watermarks(marks) = WatermarkFile::new(directory.path()).read().unwrap();
        let end = |index| Some(StoredLogId { term: 1, index });
        assert!(marks[&4].is_beyond(end(8)) && !marks[&4].is_beyond(end(9)));
    }
}
