//! Storage for backups. Paths are `BACKUP/FILE`, or `FILE` if the store itself is a backup.

use std::{ops::Range, path::PathBuf};

use cli::error::CliError;
use futures_util::future::BoxFuture;
use hyper::body::Bytes;
use reqwest::Url;

use super::directory::DirectoryStore;

/// The URL prefix of S3 locations.
const BUCKET: &str = "s3://";

/// A failure to read a file.
pub(super) struct ReadError {
    pub(super) error: CliError,
    /// True if the store works, but denies access to this file.
    pub(super) is_denied: bool,
}

impl From<ReadError> for CliError {
    fn from(failure: ReadError) -> Self {
        failure.error
    }
}

/// A local directory, or a prefix in a bucket.
pub(super) trait Store {
    /// Formats a path in the store for messages.
    fn display_path(&self, path: &str) -> String;

    /// Lists the top-level directories.
    fn directories(&self) -> BoxFuture<'_, Result<Vec<String>, CliError>>;

    /// Reads a file, or returns `None` if it does not exist. A result longer than `max` bytes means that the file is
    /// too large.
    fn read<'a>(
        &'a self,
        path: &'a str,
        max: u64,
    ) -> BoxFuture<'a, Result<Option<Vec<u8>>, ReadError>>;

    /// Reads part of a file, or returns `None` if it does not exist. The result is shorter if the file ends early.
    fn read_range<'a>(
        &'a self,
        path: &'a str,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Option<Vec<u8>>, CliError>>;

    /// True if reading a file needs no network.
    fn is_local(&self) -> bool;

    /// Gives a file a second path without transferring it. Returns false if that is not possible.
    fn duplicate<'a>(&'a self, from: &'a str, to: &'a str) -> BoxFuture<'a, bool>;

    /// Creates a file that only its owner can read.
    fn create<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Box<dyn PartWriter>, CliError>>;

    /// Removes a directory and its files.
    fn remove<'a>(&'a self, directory: &'a str) -> BoxFuture<'a, Result<(), CliError>>;
}

/// A file that is being written.
pub(super) trait PartWriter: Send {
    /// Appends bytes.
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, Result<(), CliError>>;

    /// Returns once the file is durable.
    fn finish(self: Box<Self>) -> BoxFuture<'static, Result<(), CliError>>;

    /// Frees what has been written, unless [`Store::remove`] does. Errors are ignored.
    fn abort(self: Box<Self>) -> BoxFuture<'static, ()> {
        Box::pin(async {})
    }
}

/// Opens the store at a directory or an S3 URL.
pub(super) fn open(location: &str) -> Result<Box<dyn Store>, CliError> {
    if location.starts_with(BUCKET) {
        return bucket(location);
    }
    if location.contains("://") {
        return Err(CliError::Usage(format!(
            "expected a directory or {BUCKET}BUCKET/PREFIX, found {location}"
        )));
    }
    Ok(Box::new(DirectoryStore::new(PathBuf::from(location))))
}

/// Validates a location without using it or the environment.
///
/// # Errors
///
/// It is a URL that this build cannot use. The message does not quote it, because it may contain a password.
pub(crate) fn check_location(location: &str) -> Result<(), String> {
    if !location.contains("://") {
        return Ok(());
    }
    let names_bucket = |url: Url| {
        url.host_str().is_some() && url.username().is_empty() && url.password().is_none()
    };
    if !location.starts_with(BUCKET) || !Url::parse(location).is_ok_and(names_bucket) {
        return Err(format!("expected a directory, or {BUCKET}BUCKET/PREFIX without credentials"));
    }
    if cfg!(feature = "s3") { Ok(()) } else { Err(crate::kinds::missing_feature("s3")) }
}

#[cfg(feature = "s3")]
fn bucket(location: &str) -> Result<Box<dyn Store>, CliError> {
    Ok(Box::new(super::bucket::Bucket::open(location, &super::bucket::environment())?))
}

#[cfg(not(feature = "s3"))]
fn bucket(_: &str) -> Result<Box<dyn Store>, CliError> {
    Err(CliError::Failed(crate::kinds::missing_feature("s3")))
}

/// Joins a directory, which may be empty, and a file name.
pub(super) fn path(directory: &str, file: &str) -> String {
    if directory.is_empty() { file.to_owned() } else { format!("{directory}/{file}") }
}
