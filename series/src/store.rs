//! All samples of a node: the index, the head, and the blocks in one directory.
//!
//! Invariants:
//! - a reader always finds a sample in the head, in the head being flushed, or in a block;
//! - no file is read or written under the lock that readers and the writer share.

mod by_id;
mod changes;
mod compaction;
mod deletion;
mod describe;
mod exemplars;
mod flush;
mod inherited;
mod repair;
mod rollup;
mod select;
#[cfg(test)]
mod tests;

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
};

use parking_lot::{Mutex, RwLock};
use tracing::warn;

use crate::{
    Batch, Block, Datum, Keyframe, Labels, LabelsRef, NAME, admission::UP, codec, frame::Delta,
    head::Head, index::Index,
};
pub use by_id::{SeriesIds, SeriesSample};
use changes::Changes;
pub use changes::Version;
pub use compaction::Policy;
pub use deletion::Deletion;
use deletion::Tombstone;
pub use describe::{Cardinality, Usage};
use exemplars::ExemplarsAndMetadata;
pub use rollup::Rollup;
pub use select::{Selection, SelectionTooLarge, decode_on_this_thread};

/// A time series database in one directory.
#[derive(Debug)]
pub struct Store {
    directory: PathBuf,
    pub(crate) inner: RwLock<Inner>,
    exemplars_and_metadata: Mutex<ExemplarsAndMetadata>,
    /// Sequence number of the next file.
    next: AtomicU64,
    flush_lock: Mutex<()>,
    /// Held while replacing blocks or freeing series ids.
    compaction_lock: Mutex<()>,
    /// Held while adding, removing or saving tombstones.
    tombstone_lock: Mutex<()>,
    closing: AtomicBool,
    /// Blocks whose files have been deleted, with their sizes.
    deleted: Mutex<Vec<(Weak<Block>, u64)>>,
}

#[derive(Debug, Default)]
pub(crate) struct Inner {
    pub(crate) index: Index,
    pub(crate) head: Head,
    flushing: Option<Arc<Head>>,
    /// Days of the quarantined blocks.
    quarantined_days: Vec<i64>,
    /// Sorted by first timestamp.
    blocks: Vec<Arc<Block>>,
    /// Deletions whose samples are still in blocks.
    tombstones: Vec<Arc<Tombstone>>,
    changes: Changes,
}

impl Inner {
    fn add(&mut self, blocks: impl IntoIterator<Item = Block>) {
        self.blocks.extend(blocks.into_iter().map(Arc::new));
        self.blocks.sort_by_key(|block| block.summary.first);
    }

    /// Returns the memory used by series, regardless of the samples in the head.
    pub(crate) fn series_bytes(&self) -> usize {
        self.index.bytes + self.blocks.iter().map(|block| block.memory()).sum::<usize>()
    }
}

impl Store {
    /// Creates a store without files, which must never be flushed.
    #[must_use]
    pub fn in_memory() -> Self {
        Self {
            directory: PathBuf::new(),
            inner: RwLock::default(),
            exemplars_and_metadata: Mutex::default(),
            next: AtomicU64::new(0),
            flush_lock: Mutex::default(),
            compaction_lock: Mutex::default(),
            tombstone_lock: Mutex::default(),
            closing: AtomicBool::new(false),
            deleted: Mutex::default(),
        }
    }

    /// Keeps the samples of a store without files at about `max_bytes`, by dropping the older half.
    pub fn drop_old_samples(&self, max_bytes: usize) {
        let inner = &mut *self.inner.write();
        if inner.head.bytes > max_bytes / 2 {
            inner.flushing = Some(Arc::new(std::mem::take(&mut inner.head)));
        }
    }

    /// Opens a directory, creating it if necessary. A block with a corrupt table of contents is quarantined.
    ///
    /// # Errors
    ///
    /// Fails on an I/O error.
    pub fn open(directory: &Path) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let store = Self { directory: directory.to_owned(), ..Self::in_memory() };
        for entry in fs::read_dir(directory)? {
            let path = entry?.path();
            let Some((_, number)) = day_and_number(&path) else { continue };
            store.next.fetch_max(number.saturating_add(1), Ordering::Relaxed);
            match path.extension().and_then(|extension| extension.to_str()) {
                Some("new") => fs::remove_file(&path)?,
                Some("part") => store.load(&path)?,
                _ => {}
            }
        }
        store.refresh_quarantined();
        store.load_tombstones()?;
        Ok(store)
    }

    fn load(&self, path: &Path) -> io::Result<()> {
        match self.read_table(path) {
            Ok(block) => self.inner.write().add([block]),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                warn!(file = %path.display(), "a history file is damaged and was quarantined");
                fs::rename(path, path.with_extension(repair::QUARANTINE_EXTENSION))?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn read_table(&self, path: &Path) -> io::Result<Block> {
        Block::open(path, |page, summary| {
            let index = &mut self.inner.write().index;
            let enter = |labels: &LabelsRef<'_>| {
                let id = index.get_or_insert(*labels);
                index.extend_range(id, summary.first, summary.last);
                id
            };
            page.iter().map(enter).collect()
        })
    }

    /// Appends a batch. Queries see it immediately, and it is durable after the next [`Self::flush`].
    pub fn append(&self, batch: &Batch) {
        self.append_within(batch, usize::MAX);
    }

    /// Like [`Self::append`], but creates no new series except `up` once series use more than `series_bytes`. Returns
    /// the number of dropped samples.
    pub fn append_within(&self, batch: &Batch, series_bytes: usize) -> u64 {
        let inner = &mut *self.inner.write();
        let is_full = inner.series_bytes() > series_bytes;
        let (Inner { index, head, changes, .. }, mut last, mut dropped) = (inner, None, 0);
        let mut earliest = i64::MAX;
        for entry in batch.entries() {
            if matches!(entry.datum, Datum::Exemplar(_) | Datum::Metadata(_)) {
                self.exemplars_and_metadata.lock().insert(entry);
                continue;
            }
            if is_full && index.find(entry.labels).is_none() && entry.labels.get(NAME) != UP {
                dropped += 1;
                continue;
            }
            let known = last.filter(|(labels, _)| *labels == entry.labels);
            let id = known.map(|(_, id)| id).unwrap_or_else(|| {
                let previous = last.map(|(_, id)| id);
                let id = index
                    .find_after(previous, entry.labels)
                    .unwrap_or_else(|| index.get_or_insert(entry.labels));
                previous.inspect(|previous| index.link(*previous, id));
                id
            });
            last = Some((entry.labels, id));
            index.extend_range(id, entry.time, entry.time);
            earliest = earliest.min(entry.time);
            match &entry.datum {
                Datum::Float(value) => head.push(id, entry.time, *value),
                Datum::Histogram(histogram) => head.push_histogram(id, entry.time, histogram),
                Datum::Exemplar(_) | Datum::Metadata(_) => {}
            }
        }
        changes.record(earliest);
        dropped
    }

    /// Appends a delta by series ids. If that is not possible, appends nothing and returns false: use [`Delta::expand`].
    #[must_use]
    pub fn append_delta(&self, keyframe: &Keyframe, delta: &Delta) -> bool {
        let Ok(values) = codec::delta::read(&keyframe.values, &delta.values) else { return false };
        let inner = &mut *self.inner.write();
        let Some(samples) = keyframe.samples(&inner.index, &values) else { return false };
        for (id, value) in samples {
            inner.index.extend_range(id, delta.time, delta.time);
            inner.head.push(id, delta.time, value);
        }
        inner.changes.record(delta.time);
        true
    }

    /// Returns the index's copy of a series' labels, which takes no further memory, or `None` if the series is new.
    #[must_use]
    pub fn interned(&self, labels: &Labels) -> Option<Labels> {
        let index = &self.inner.read().index;
        index.find(labels.view()).map(|id| index.get(id).labels.clone())
    }

    /// Aborts a running compaction and prevents new ones.
    pub fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
    }

    /// Returns an unused file name.
    fn fresh_path(&self, day: i64) -> PathBuf {
        self.directory.join(format!("{day}_{}.part", self.next.fetch_add(1, Ordering::Relaxed)))
    }

    fn blocks(&self) -> Vec<Arc<Block>> {
        self.inner.read().blocks.clone()
    }
}

fn day_and_number(path: &Path) -> Option<(i64, u64)> {
    let (day, number) = path.file_stem()?.to_str()?.split_once('_')?;
    Some((day.parse().ok()?, number.parse().ok()?))
}
