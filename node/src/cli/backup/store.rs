//! Where backups are kept. Paths in it are `BACKUP/FILE`, or `FILE` if it is a backup itself.

use std::path::PathBuf;

use futures_util::future::BoxFuture;
use hyper::body::Bytes;

use super::folder::Folder;
use crate::cli::error::CliError;

/// How places in a bucket begin.
const BUCKET: &str = "s3://";

/// A directory, or a part of a bucket.
pub(super) trait Store {
    /// What people call a path in it.
    fn shown(&self, path: &str) -> String;

    /// The folders in it.
    fn folders(&self) -> BoxFuture<'_, Result<Vec<String>, CliError>>;

    /// A file of at most so many bytes; none if it is not there.
    fn read<'a>(
        &'a self,
        path: &'a str,
        most: u64,
    ) -> BoxFuture<'a, Result<Option<Vec<u8>>, CliError>>;

    /// Begins a file that only its owner may read.
    fn create<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Box<dyn Writing>, CliError>>;

    /// Removes a folder with the files in it.
    fn remove<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<(), CliError>>;
}

/// A file that is being written.
pub(super) trait Writing: Send {
    /// Adds to it.
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, Result<(), CliError>>;

    /// Returns once all of it is durable.
    fn finish(self: Box<Self>) -> BoxFuture<'static, Result<(), CliError>>;
}

/// The store that somebody has named.
pub(super) fn open(place: &str) -> Result<Box<dyn Store>, CliError> {
    if place.starts_with(BUCKET) {
        return bucket(place);
    }
    if place.contains("://") {
        return Err(CliError::Usage(format!(
            "expected a directory or {BUCKET}BUCKET/PREFIX, found {place}"
        )));
    }
    Ok(Box::new(Folder::new(PathBuf::from(place))))
}

#[cfg(feature = "s3")]
fn bucket(place: &str) -> Result<Box<dyn Store>, CliError> {
    Ok(Box::new(super::bucket::Bucket::open(place)?))
}

#[cfg(not(feature = "s3"))]
fn bucket(_: &str) -> Result<Box<dyn Store>, CliError> {
    Err(CliError::Failed(crate::kinds::missing_feature("s3")))
}

/// A path from a folder, which may be none, and a file.
pub(super) fn path(folder: &str, file: &str) -> String {
    if folder.is_empty() { file.to_owned() } else { format!("{folder}/{file}") }
}
