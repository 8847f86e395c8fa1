//! Backups in a local directory.
//!
//! Invariant: a backup is readable only by its owner at all times.

use std::{
    fs::{self, DirBuilder, File, OpenOptions},
    io::{self, ErrorKind, Read as _, Write as _},
    os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _},
    path::{Path, PathBuf},
};

use futures_util::future::{BoxFuture, FutureExt as _, ready};
use hyper::body::Bytes;

use super::store::{Store, Writing};
use crate::cli::error::CliError;

/// A backup store in a local directory.
pub(super) struct Folder(PathBuf);

impl Folder {
    pub(super) fn new(path: PathBuf) -> Self {
        Self(path)
    }

    fn folders_in(&self) -> io::Result<Vec<String>> {
        let mut found = Vec::new();
        for entry in fs::read_dir(&self.0)? {
            let entry = entry?;
            if entry.path().is_dir() {
                found.extend(entry.file_name().into_string());
            }
        }
        Ok(found)
    }

    fn begin(&self, path: &str) -> io::Result<PathBuf> {
        let path = self.0.join(path);
        if let Some(folder) = path.parent() {
            DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        }
        Ok(path)
    }
}

fn read(path: &Path, most: u64) -> io::Result<Option<Vec<u8>>> {
    let mut bytes = Vec::new();
    match File::open(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        file => file?.take(most.saturating_add(1)).read_to_end(&mut bytes)?,
    };
    Ok(Some(bytes))
}

impl Store for Folder {
    fn shown(&self, path: &str) -> String {
        self.0.join(path).display().to_string().trim_end_matches('/').to_owned()
    }

    fn folders(&self) -> BoxFuture<'_, Result<Vec<String>, CliError>> {
        ready(self.folders_in().map_err(|error| cannot("read", &self.0, &error))).boxed()
    }

    fn read<'a>(
        &'a self,
        path: &'a str,
        most: u64,
    ) -> BoxFuture<'a, Result<Option<Vec<u8>>, CliError>> {
        let path = self.0.join(path);
        ready(read(&path, most).map_err(|error| cannot("read", &path, &error))).boxed()
    }

    fn create<'a>(&'a self, path: &'a str) -> BoxFuture<'a, Result<Box<dyn Writing>, CliError>> {
        let made = self.begin(path).and_then(|path| {
            let file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
            Ok(Box::new(Written { file, path }) as Box<dyn Writing>)
        });
        ready(made.map_err(|error| cannot("write", &self.0.join(path), &error))).boxed()
    }

    fn remove<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<(), CliError>> {
        let path = self.0.join(folder);
        let removed = match fs::remove_dir_all(&path) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
            removed => removed.map_err(|error| cannot("remove", &path, &error)),
        };
        ready(removed).boxed()
    }
}

/// A file that is being written.
struct Written {
    file: File,
    path: PathBuf,
}

impl Written {
    /// Syncs the file and its directory entry.
    fn sync(&self) -> io::Result<()> {
        self.file.sync_all()?;
        File::open(self.path.parent().unwrap_or(Path::new(".")))?.sync_all()
    }
}

impl Writing for Written {
    fn write(&mut self, bytes: Bytes) -> BoxFuture<'_, Result<(), CliError>> {
        let written = self.file.write_all(&bytes);
        ready(written.map_err(|error| cannot("write", &self.path, &error))).boxed()
    }

    fn finish(self: Box<Self>) -> BoxFuture<'static, Result<(), CliError>> {
        ready(self.sync().map_err(|error| cannot("write", &self.path, &error))).boxed()
    }
}

fn cannot(what: &str, path: &Path, error: &io::Error) -> CliError {
    let remedy = match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => {
            "; free up disk space, or choose another directory"
        }
        ErrorKind::PermissionDenied => "; run this as the owner, or choose another directory",
        _ => "",
    };
    CliError::Failed(format!("cannot {what} {}: {error}{remedy}", path.display()))
}
