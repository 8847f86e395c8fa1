//! Root certificates: the system's, read once, and those of files, shared between checks
//! and read again when a file changes.

use std::{
    collections::HashMap,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
};

use model::Miss;
use parking_lot::Mutex;
use rustls::crypto::CryptoProvider;

use super::{judge::Judge, pem};
use crate::{
    budget::Budget,
    error::ProbeError,
    files::{Stamp, certificates, in_time},
};

/// The CAs that a check trusts.
#[derive(Debug, Clone)]
pub enum Trust {
    /// Certificates are not verified.
    Anybody,
    /// The system's CAs.
    System,
    /// The CAs in a file, instead of the system's.
    File(Arc<CaFile>),
}

/// A CA file, loaded on demand.
#[derive(Debug)]
pub struct CaFile {
    path: PathBuf,
    read: Mutex<Option<(Stamp, Arc<Judge>)>>,
}

/// A cache of the root certificates in use.
pub(super) struct Roots {
    provider: Arc<CryptoProvider>,
    system: Mutex<Option<Arc<Judge>>>,
    files: Mutex<HashMap<PathBuf, Weak<CaFile>>>,
}

impl Roots {
    pub(super) fn new(provider: Arc<CryptoProvider>) -> Self {
        Self { provider, system: Mutex::default(), files: Mutex::default() }
    }

    pub(super) fn trust(&self, verify: bool, ca_file: Option<&str>) -> Trust {
        match ca_file {
            _ if !verify => Trust::Anybody,
            Some(path) => Trust::File(self.file(Path::new(path))),
            None => Trust::System,
        }
    }

    pub(super) async fn judge(
        &self,
        trust: &Trust,
        budget: Budget,
    ) -> Result<Option<Arc<Judge>>, ProbeError> {
        match trust {
            Trust::Anybody => Ok(None),
            Trust::System => in_time(self.system(), budget).await.map(Some),
            Trust::File(file) => in_time(self.of_file(file), budget).await.map(Some),
        }
    }

    fn file(&self, path: &Path) -> Arc<CaFile> {
        let mut files = self.files.lock();
        if let Some(file) = files.get(path).and_then(Weak::upgrade) {
            return file;
        }
        files.retain(|_, file| file.strong_count() > 0);
        let file = Arc::new(CaFile { path: path.to_owned(), read: Mutex::default() });
        files.insert(path.to_owned(), Arc::downgrade(&file));
        file
    }

    async fn system(&self) -> Result<Arc<Judge>, ProbeError> {
        if let Some(judge) = self.system.lock().clone() {
            return Ok(judge);
        }
        let provider = Arc::clone(&self.provider);
        let reading = move || Judge::of(&rustls_native_certs::load_native_certs().certs, &provider);
        let found = tokio::task::spawn_blocking(reading).await.unwrap_or_default();
        let judge = found.map(Arc::new).ok_or_else(|| {
            ProbeError::missed(
                Miss::Secret,
                "this system has no root certificates; install ca-certificates or set ca_file",
            )
        })?;
        *self.system.lock() = Some(Arc::clone(&judge));
        Ok(judge)
    }

    async fn of_file(&self, file: &CaFile) -> Result<Arc<Judge>, ProbeError> {
        let stamp = Stamp::of_distant(&file.path).await;
        if let (Some(stamp), Some((read, judge))) = (stamp, &*file.read.lock())
            && stamp == *read
        {
            return Ok(Arc::clone(judge));
        }
        let found = pem::certificates(&certificates(&file.path).await?);
        let judge = found.and_then(|found| Judge::of_named(found, &self.provider));
        let judge = judge.map(Arc::new).ok_or_else(|| {
            let path = file.path.display();
            ProbeError::missed(Miss::Secret, format!("{path} contains no usable PEM certificate"))
        })?;
        *file.read.lock() = stamp.map(|stamp| (stamp, Arc::clone(&judge)));
        Ok(judge)
    }
}
