//! The position of an import, in a file that outlives the command.
//!
//! Invariant: the position passes a sample only after the node has responded to it.

use std::{
    fs,
    io::{self, Write},
    path::PathBuf,
};

use model::hexadecimal;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use tempfile::NamedTempFile;

use super::destination::Totals;
use crate::{error::CliError, session::state_home};

/// Times are Unix milliseconds.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    /// All samples before this time are copied.
    pub(super) next: i64,
    /// The window that starts at `next`, if a part of it is copied.
    pub(super) partial: Option<PartialWindow>,
    pub(super) until: i64,
    pub(super) totals: Totals,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct PartialWindow {
    pub(super) end: i64,
    /// The metrics up to this one, in the order of their names, are copied.
    pub(super) last_metric: String,
}

impl Checkpoint {
    pub(super) fn new(since: i64, until: i64) -> Self {
        Self { next: since, partial: None, until, totals: Totals::default() }
    }
}

/// The file of one import. It exists only while the import is incomplete.
pub(super) struct CheckpointFile {
    directory: PathBuf,
    path: PathBuf,
}

impl CheckpointFile {
    pub(super) fn new(directory: Option<PathBuf>, identity: &str) -> Result<Self, CliError> {
        let directory = directory.or_else(|| Some(state_home()?.join("bellwether/imports")));
        let directory = directory.ok_or_else(|| {
            CliError::Usage(
                "there is no home directory to save the progress in; pass --state-dir".to_owned(),
            )
        })?;
        let path = directory.join(hexadecimal(&Sha256::digest(identity)));
        Ok(Self { directory, path })
    }

    pub(super) fn read(&self) -> Result<Option<Checkpoint>, CliError> {
        let read = fs::read(&self.path).and_then(|bytes| Ok(serde_json::from_slice(&bytes)?));
        match read {
            Ok(checkpoint) => Ok(Some(checkpoint)),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(CliError::Failed(format!(
                "cannot read the progress in {}: {error}; pass --restart",
                self.path.display()
            ))),
        }
    }

    pub(super) fn write(&self, checkpoint: &Checkpoint) -> Result<(), CliError> {
        let replace = || -> io::Result<()> {
            fs::create_dir_all(&self.directory)?;
            let mut file = NamedTempFile::new_in(&self.directory)?;
            file.write_all(&serde_json::to_vec(checkpoint)?)?;
            file.as_file().sync_data()?;
            file.persist(&self.path)?;
            Ok(())
        };
        replace().map_err(|error| self.unwritable(&error))
    }

    pub(super) fn remove(&self) -> Result<(), CliError> {
        match fs::remove_file(&self.path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.unwritable(&error)),
            _ => Ok(()),
        }
    }

    fn unwritable(&self, error: &io::Error) -> CliError {
        CliError::Failed(format!(
            "cannot save the progress in {}: {error}; pass a writable --state-dir",
            self.directory.display()
        ))
    }
}
