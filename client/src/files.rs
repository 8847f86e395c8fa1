//! Files that checks name: tokens and certificates. They are read when a probe runs, so
//! that a file that appears or is renewed counts at once.
//!
//! Invariant: what a secret file holds never reaches a message.

mod reads;

use std::{fs::Metadata, path::Path, time::SystemTime};

use model::Miss;

use self::reads::READS;
use crate::{budget::Budget, error::ProbeError, file_threads::OF_CHECKS};

const MAX_CERTIFICATES: u64 = 4 * 1024 * 1024;

/// Tells whether a file is still the same one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    modified: Option<SystemTime>,
    length: u64,
}

impl Stamp {
    /// The stamp of a file now; `None` where it cannot be seen.
    pub(crate) fn of(path: &Path) -> Option<Self> {
        std::fs::metadata(path).ok().map(|metadata| Self::from(&metadata))
    }

    /// The same, where the file may be another host's.
    pub(crate) async fn of_distant(path: &Path) -> Option<Self> {
        let (name, path) = (path.display().to_string(), path.to_owned());
        OF_CHECKS.run(&name, move || Self::of(&path)).await.ok().flatten()
    }
}

impl From<&Metadata> for Stamp {
    fn from(metadata: &Metadata) -> Self {
        Self { modified: metadata.modified().ok(), length: metadata.len() }
    }
}

/// The contents of a file of certificates.
pub(crate) async fn certificates(path: &Path) -> Result<Vec<u8>, ProbeError> {
    read(path, MAX_CERTIFICATES).await
}

/// Awaits work with files, which may hang where they are another host's.
pub async fn in_time<T>(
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
    let content = READS.read(path, limit).await;
    content.map(|found| found.to_vec()).map_err(|error| ProbeError::missed(Miss::Secret, &*error))
}
