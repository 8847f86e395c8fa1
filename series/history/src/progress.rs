//! What the history remembers of itself from one start to the next, in a file beside its parts.

use std::{fs, io, path::PathBuf};

use parking_lot::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};

const NAME: &str = "PROGRESS";

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// Up to which index of each group the journal is in parts.
    pub(crate) sealed: Vec<u64>,
    /// Up to which index of each group it was deleted before the receivers had it.
    pub(crate) dropped: Vec<u64>,
    /// Since when samples may be missing that this node has had.
    pub(crate) lost: Option<i64>,
}

pub(crate) struct ProgressFile {
    path: PathBuf,
    now: Mutex<Progress>,
    writing: Mutex<()>,
}

impl ProgressFile {
    /// Reads it. Without one, a node that `may_have_had` samples takes all of them for lost.
    pub(crate) fn read(directory: &std::path::Path, applied: &[u64], may_have_had: bool) -> Self {
        let path = directory.join(NAME);
        let stored = fs::read(&path).ok().and_then(|bytes| {
            let (sum, rest) = bytes.split_first_chunk()?;
            postcard::from_bytes(rest)
                .ok()
                .filter(|_| xxhash_rust::xxh3::xxh3_64(rest) == u64::from_le_bytes(*sum))
        });
        let mut now =
            stored.unwrap_or(Progress { lost: may_have_had.then_some(0), ..Progress::default() });
        for indexes in [&mut now.sealed, &mut now.dropped] {
            // A log that has lost its end uses those indexes again.
            *indexes = (0..)
                .zip(applied)
                .map(|(group, applied)| {
                    indexes.get(group).map_or(0, |index: &u64| *index.min(applied))
                })
                .collect();
        }
        Self { path, now: Mutex::new(now), writing: Mutex::default() }
    }

    pub(crate) fn get(&self) -> MutexGuard<'_, Progress> {
        self.now.lock()
    }

    /// The change holds for this process even if it cannot be written.
    pub(crate) fn change(&self, change: impl FnOnce(&mut Progress)) -> io::Result<()> {
        let _one = self.writing.lock();
        change(&mut self.get());
        let bytes = postcard::to_stdvec(&*self.get()).map_err(io::Error::other)?;
        raft::replace(
            &self.path,
            &[&xxhash_rust::xxh3::xxh3_64(&bytes).to_le_bytes()[..], &bytes].concat(),
        )
        .map(drop)
    }

    /// Notes that samples from this time on must be copied from a peer.
    pub(crate) fn lose(&self, since: i64) -> io::Result<()> {
        self.change(|progress| {
            progress.lost = Some(progress.lost.map_or(since, |known| known.min(since)));
        })
    }
}
