//! Stores the state of each check in one file, whose modification time is that of the last run.
//!
//! Invariant: a position and the counts up to it are replaced together. After a crash, the previous pair leads to the
//! same counts.

use std::{
    fs::{self, DirBuilder, File},
    io::{self, ErrorKind, Write},
    os::unix::fs::{DirBuilderExt, OpenOptionsExt},
    path::PathBuf,
    time::{Duration, UNIX_EPOCH},
};

use model::ResourceId;
use serde::{Deserialize, Serialize};
use tail::{files, unix_millis};
use xxhash_rust::xxh3::xxh3_128;

use crate::{declared::MAX_WINDOW, journal, window::Window};

/// All that a check carries from one run to the next. Only the position of its current input is set.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct State {
    pub(crate) files: Option<files::Position>,
    pub(crate) journal: Option<journal::Position>,
    pub(crate) syslog: Option<u64>,
    pub(crate) window: Window,
}

pub(crate) struct Stored {
    pub(crate) state: State,
    pub(crate) ran_at: u64,
}

pub(crate) struct Store {
    pub(crate) directory: PathBuf,
}

impl Store {
    /// Deletes the states of the checks that have not run for the longest window, while others have.
    pub(crate) fn open(directory: PathBuf) -> Self {
        let dated =
            |entry: fs::DirEntry| Some((entry.metadata().ok()?.modified().ok()?, entry.path()));
        let entries = fs::read_dir(&directory).into_iter().flatten().flatten();
        let files: Vec<_> = entries.filter_map(dated).collect();
        let latest = files.iter().map(|(ran_at, _)| *ran_at).max();
        for (ran_at, path) in files {
            if Some(ran_at + MAX_WINDOW.as_duration()) < latest {
                // The next start retries.
                let _ = fs::remove_file(path);
            }
        }
        Self { directory }
    }

    /// Returns `None` before a check's first run, and [`ErrorKind::InvalidData`] for a damaged file.
    pub(crate) fn load(&self, id: &ResourceId) -> io::Result<Option<Stored>> {
        let path = self.path(id);
        let bytes = match fs::read(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
            other => other?,
        };
        let state = serde_json::from_slice(&bytes).map_err(|_| ErrorKind::InvalidData)?;
        Ok(Some(Stored { state, ran_at: unix_millis(fs::metadata(path)?.modified()?) }))
    }

    /// Records a run, and its state if that has changed.
    pub(crate) fn save(
        &self,
        id: &ResourceId,
        changed: Option<&State>,
        now: u64,
    ) -> io::Result<()> {
        let path = self.path(id);
        if let Some(state) = changed {
            DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
            let temporary = path.with_extension("tmp");
            let mut file = File::options()
                .write(true)
                .create(true)
                .truncate(true)
                .mode(0o600)
                .open(&temporary)?;
            file.write_all(&serde_json::to_vec(state)?)?;
            file.sync_data()?;
            fs::rename(temporary, &path)?;
        }
        File::open(path)?.set_modified(UNIX_EPOCH + Duration::from_millis(now))
    }

    fn path(&self, id: &ResourceId) -> PathBuf {
        self.directory.join(format!("{:032x}.json", xxh3_128(id.as_str().as_bytes())))
    }
}
