//! Progress that the history persists across restarts, in a file next to its blocks.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

const NAME: &str = "PROGRESS";
/// A second file with the same contents. Without either, all deletions are replayed, which also removes samples that
/// were written after them.
const COPY: &str = "PROGRESS.copy";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// Index up to which each group's journal has been flushed to blocks.
    pub(crate) flushed: Vec<u64>,
    /// Index up to which each group's journal was deleted before the receivers had it.
    pub(crate) dropped: Vec<u64>,
    /// Time from which this node may have lost samples.
    pub(crate) lost: Option<i64>,
}

pub(crate) struct ProgressFile {
    directory: PathBuf,
    current: Mutex<Progress>,
    writing: Mutex<()>,
}

impl ProgressFile {
    /// Reads the file or its copy. If the file is missing or corrupt, a node that `may_have_had` samples treats all of
    /// them as lost.
    pub(crate) fn read(directory: &Path, applied: &[u64], may_have_had: bool) -> Self {
        let mut now = load(&directory.join(NAME)).unwrap_or_else(|| {
            let copy = load(&directory.join(COPY)).unwrap_or_default();
            Progress { lost: may_have_had.then_some(0).or(copy.lost), ..copy }
        });
        for indexes in [&mut now.flushed, &mut now.dropped] {
            // A log that has lost its tail reuses those indexes.
            *indexes = (0..)
                .zip(applied)
                .map(|(group, applied)| {
                    indexes.get(group).map_or(0, |index: &u64| *index.min(applied))
                })
                .collect();
        }
        Self {
            directory: directory.to_owned(),
            current: Mutex::new(now),
            writing: Mutex::default(),
        }
    }

    pub(crate) fn get(&self) -> MutexGuard<'_, Progress> {
        self.current.lock()
    }

    /// Updates and writes the progress. The change takes effect in memory even if the write fails.
    pub(crate) fn update(&self, change: impl FnOnce(&mut Progress)) -> io::Result<()> {
        let _one = self.writing.lock();
        change(&mut self.get());
        let bytes = postcard::to_vec(&*self.get()).map_err(io::Error::other)?;
        let bytes = [&xxhash_rust::xxh3::xxh3_64(&bytes).to_le_bytes()[..], &bytes].concat();
        let write = |name| raft::replace_atomically(&self.directory.join(name), &bytes).map(drop);
        write(COPY).and(write(NAME))
    }

    /// Records that samples from this time on must be copied from a peer.
    pub(crate) fn mark_lost(&self, since: i64) -> io::Result<()> {
        self.update(|progress| {
            progress.lost = Some(progress.lost.map_or(since, |known| known.min(since)));
        })
    }
}

fn load(path: &Path) -> Option<Progress> {
    let bytes = fs::read(path).ok()?;
    let (sum, rest) = bytes.split_first_chunk()?;
    let is_intact = xxhash_rust::xxh3::xxh3_64(rest) == u64::from_le_bytes(*sum);
    postcard::from_bytes(rest).ok().filter(|_| is_intact)
}
