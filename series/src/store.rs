//! All samples of a node: the index, the head, and the parts in one directory.
//!
//! Invariants:
//! - a sample is in the head, in the head that is being sealed, or in a part, whenever a reader looks;
//! - no file is read or written under the lock that readers and the writer share.

mod describe;
mod mend;
mod notes;
mod rollup;
mod seal;
mod select;
#[cfg(test)]
mod tests;
mod tidy;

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

use crate::{Batch, Datum, LabelsRef, Part, head::Head, index::Index};
pub use describe::{Top, Usage};
use notes::Notes;
pub use rollup::Rollup;
pub use select::{Selection, TooMany};
pub use tidy::Policy;

/// See the module.
#[derive(Debug)]
pub struct Store {
    directory: PathBuf,
    pub(crate) inner: RwLock<Inner>,
    notes: Mutex<Notes>,
    /// The number of the next file.
    next: AtomicU64,
    sealing: Mutex<()>,
    /// Held by whatever replaces parts or frees the numbers of series.
    tidying: Mutex<()>,
    closing: AtomicBool,
    /// Parts whose files are deleted, and their sizes.
    deleted: Mutex<Vec<(Weak<Part>, u64)>>,
}

#[derive(Debug, Default)]
pub(crate) struct Inner {
    pub(crate) index: Index,
    pub(crate) head: Head,
    sealed: Option<Arc<Head>>,
    /// The days of the parts that were set aside.
    aside: Vec<i64>,
    /// By their first time.
    parts: Vec<Arc<Part>>,
}

impl Inner {
    fn add(&mut self, parts: impl IntoIterator<Item = Part>) {
        self.parts.extend(parts.into_iter().map(Arc::new));
        self.parts.sort_by_key(|part| part.summary.first);
    }

    /// What series take, however few samples the head has.
    pub(crate) fn series_bytes(&self) -> usize {
        self.index.bytes + self.parts.iter().map(|part| part.memory()).sum::<usize>()
    }
}

impl Store {
    /// Opens a directory, which is made if it is missing. A part whose table is damaged is set aside.
    ///
    /// # Errors
    /// What the device says.
    pub fn open(directory: &Path) -> io::Result<Self> {
        fs::create_dir_all(directory)?;
        let store = Self {
            directory: directory.to_owned(),
            inner: RwLock::default(),
            notes: Mutex::default(),
            next: AtomicU64::new(0),
            sealing: Mutex::default(),
            tidying: Mutex::default(),
            closing: AtomicBool::new(false),
            deleted: Mutex::default(),
        };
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
        store.note_aside();
        Ok(store)
    }

    fn load(&self, path: &Path) -> io::Result<()> {
        match self.read_table(path) {
            Ok(part) => self.inner.write().add([part]),
            Err(error) if error.kind() == io::ErrorKind::InvalidData => {
                warn!(file = %path.display(), "a part of the history is damaged and set aside");
                fs::rename(path, path.with_extension(mend::ASIDE))?;
            }
            Err(error) => return Err(error),
        }
        Ok(())
    }

    fn read_table(&self, path: &Path) -> io::Result<Part> {
        Part::open(path, |page, summary| {
            let index = &mut self.inner.write().index;
            let enter = |labels: &LabelsRef<'_>| {
                let id = index.enter(*labels);
                index.widen(id, summary.first, summary.last);
                id
            };
            page.iter().map(enter).collect()
        })
    }

    /// Takes in all of a batch. Queries find it at once; it survives the process after the next [`Self::seal`].
    pub fn append(&self, batch: &Batch) {
        self.append_within(batch, usize::MAX);
    }

    /// The same, but it makes no new series once series take so many bytes. Says how many samples it has left out.
    pub fn append_within(&self, batch: &Batch, series_bytes: usize) -> u64 {
        let inner = &mut *self.inner.write();
        let is_full = inner.series_bytes() > series_bytes;
        let (Inner { index, head, .. }, mut last, mut left_out) = (inner, None, 0);
        for entry in batch.entries() {
            if matches!(entry.datum, Datum::Exemplar(_) | Datum::Metadata(_)) {
                self.notes.lock().take(entry);
                continue;
            }
            if is_full && index.find(entry.labels).is_none() {
                left_out += 1;
                continue;
            }
            let known = last.filter(|(labels, _)| *labels == entry.labels);
            let id = known.map_or_else(|| index.enter(entry.labels), |(_, id)| id);
            last = Some((entry.labels, id));
            index.widen(id, entry.time, entry.time);
            match &entry.datum {
                Datum::Float(value) => head.push(id, entry.time, *value),
                Datum::Histogram(histogram) => head.push_histogram(id, entry.time, histogram),
                Datum::Exemplar(_) | Datum::Metadata(_) => {}
            }
        }
        left_out
    }

    /// Has a merge that runs give up, and no other begin.
    pub fn close(&self) {
        self.closing.store(true, Ordering::Relaxed);
    }

    /// A name that no file has had.
    fn fresh_path(&self, day: i64) -> PathBuf {
        self.directory.join(format!("{day}_{}.part", self.next.fetch_add(1, Ordering::Relaxed)))
    }

    fn parts(&self) -> Vec<Arc<Part>> {
        self.inner.read().parts.clone()
    }
}

fn day_and_number(path: &Path) -> Option<(i64, u64)> {
    let (day, number) = path.file_stem()?.to_str()?.split_once('_')?;
    Some((day.parse().ok()?, number.parse().ok()?))
}
