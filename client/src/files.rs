//! Reads the token and certificate files of checks. They are read when a probe runs, so a new or renewed file takes
//! effect immediately.
//!
//! Invariant: the contents of a secret file never appear in a message.

mod reads;

use std::{fs::Metadata, path::Path, time::SystemTime};

use model::Miss;

use self::reads::READS;
use crate::{budget::Budget, error::ProbeError, file_threads::CHECK_FILE_THREADS};

pub(crate) const MAX_CERTIFICATES: u64 = 4 * 1024 * 1024;

/// Modification time and size, for detecting that a file has changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    modified: Option<SystemTime>,
    length: u64,
}

impl Stamp {
    /// Returns the file's current stamp, or `None` if its metadata cannot be read.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        std::fs::metadata(path).ok().map(|metadata| Self::from(&metadata))
    }

    /// Like [`Self::of`], on a file thread, for files that may be on a network mount.
    pub(crate) async fn of_async(path: &Path) -> Option<Self> {
        let (name, path) = (path.display().to_string(), path.to_owned());
        CHECK_FILE_THREADS.run(&name, move || Self::of(&path)).await.ok().flatten()
    }
}

impl From<&Metadata> for Stamp {
    fn from(metadata: &Metadata) -> Self {
        Self { modified: metadata.modified().ok(), length: metadata.len() }
    }
}

/// Reads a certificate file.
pub(crate) async fn certificates(path: &Path) -> Result<Vec<u8>, ProbeError> {
    read(path, MAX_CERTIFICATES).await
}

/// Awaits file access within the budget, since a network mount may hang.
pub async fn with_timeout<T>(
    work: impl Future<Output = Result<T, ProbeError>>,
    budget: Budget,
) -> Result<T, ProbeError> {
    let late = || {
        ProbeError::missed(Miss::Secret, "a file that the check needs could not be read in time")
    };
    budget.run(work, late).await
}

/// Reads a file of at most `limit` bytes. Concurrent callers share one read.
pub async fn read(path: &Path, limit: u64) -> Result<Vec<u8>, ProbeError> {
    READS.read(path, limit).await.map(|found| found.to_vec())
}
