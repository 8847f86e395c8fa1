//! Root certificates: the system's, read once, and those of files, shared between checks
//! and read again when a file changes.

use std::{
    collections::HashMap,
    fmt,
    path::{Path, PathBuf},
    sync::{Arc, Weak},
};

use model::Miss;
use parking_lot::Mutex;
use rustls::crypto::CryptoProvider;

use super::{pem, verifier::ChainVerifier};
use crate::{
    budget::Budget,
    error::ProbeError,
    files::{MAX_CERTIFICATES, Stamp, certificates, with_timeout},
    secrets::{SecretRef, Secrets},
};

/// The CAs that a check trusts.
#[derive(Debug, Clone)]
pub enum Trust {
    /// Certificates are not verified.
    Unverified,
    /// The system's CAs.
    System,
    /// The CAs in a file, instead of the system's.
    File(Arc<CaFile>),
    /// The CAs in a secret, instead of the system's.
    Secret(Arc<CaSecret>),
}

/// A CA file, loaded on demand.
#[derive(Debug)]
pub struct CaFile {
    path: PathBuf,
    read: Mutex<Option<(Stamp, Arc<ChainVerifier>)>>,
}

/// A secret with CA certificates, parsed again when its value changes.
pub struct CaSecret {
    secret: SecretRef,
    read: Mutex<Option<(Vec<u8>, Arc<ChainVerifier>)>>,
}

impl CaSecret {
    pub(super) fn new(name: &str) -> Self {
        Self { secret: SecretRef::Named(name.to_owned()), read: Mutex::default() }
    }
}

/// Omits the value, which may also contain a private key.
impl fmt::Debug for CaSecret {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("CaSecret").field(&self.secret).finish()
    }
}

/// A cache of the root certificates in use.
pub(super) struct Roots {
    provider: Arc<CryptoProvider>,
    system: Mutex<Option<Arc<ChainVerifier>>>,
    files: Mutex<HashMap<PathBuf, Weak<CaFile>>>,
}

impl Roots {
    pub(super) fn new(provider: Arc<CryptoProvider>) -> Self {
        Self { provider, system: Mutex::default(), files: Mutex::default() }
    }

    pub(super) fn trust(&self, verify: bool, ca_file: Option<&str>) -> Trust {
        match ca_file {
            _ if !verify => Trust::Unverified,
            Some(path) => Trust::File(self.file(Path::new(path))),
            None => Trust::System,
        }
    }

    pub(super) async fn verifier(
        &self,
        trust: &Trust,
        secrets: &Secrets,
        budget: Budget,
    ) -> Result<Option<Arc<ChainVerifier>>, ProbeError> {
        match trust {
            Trust::Unverified => Ok(None),
            Trust::System => with_timeout(self.system(), budget).await.map(Some),
            Trust::File(file) => with_timeout(self.of_file(file), budget).await.map(Some),
            Trust::Secret(ca) => Box::pin(self.of_secret(ca, secrets, budget)).await.map(Some),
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

    async fn system(&self) -> Result<Arc<ChainVerifier>, ProbeError> {
        if let Some(verifier) = self.system.lock().clone() {
            return Ok(verifier);
        }
        let provider = Arc::clone(&self.provider);
        let reading =
            move || ChainVerifier::of(&rustls_native_certs::load_native_certs().certs, &provider);
        let found = tokio::task::spawn_blocking(reading).await.unwrap_or_default();
        let verifier = found.map(Arc::new).ok_or_else(|| {
            ProbeError::missed(
                Miss::Secret,
                "this system has no root certificates; install ca-certificates or set ca_file",
            )
        })?;
        *self.system.lock() = Some(Arc::clone(&verifier));
        Ok(verifier)
    }

    async fn of_secret(
        &self,
        ca: &CaSecret,
        secrets: &Secrets,
        budget: Budget,
    ) -> Result<Arc<ChainVerifier>, ProbeError> {
        let (_, content) = secrets.read_up_to(&ca.secret, MAX_CERTIFICATES, budget).await?;
        if let Some((read, verifier)) = &*ca.read.lock()
            && *read == content
        {
            return Ok(Arc::clone(verifier));
        }
        let verifier = self.parse(&content, &ca.secret.to_string())?;
        *ca.read.lock() = Some((content, Arc::clone(&verifier)));
        Ok(verifier)
    }

    fn parse(&self, content: &[u8], source: &str) -> Result<Arc<ChainVerifier>, ProbeError> {
        let found = pem::certificates(content);
        let verifier = found.and_then(|found| ChainVerifier::from_ca_file(found, &self.provider));
        verifier.map(Arc::new).ok_or_else(|| {
            ProbeError::missed(Miss::Secret, format!("{source} contains no usable PEM certificate"))
        })
    }

    async fn of_file(&self, file: &CaFile) -> Result<Arc<ChainVerifier>, ProbeError> {
        let stamp = Stamp::of_async(&file.path).await;
        if let (Some(stamp), Some((read, verifier))) = (stamp, &*file.read.lock())
            && stamp == *read
        {
            return Ok(Arc::clone(verifier));
        }
        let content = certificates(&file.path).await?;
        let verifier = self.parse(&content, &file.path.display().to_string())?;
        *file.read.lock() = stamp.map(|stamp| (stamp, Arc::clone(&verifier)));
        Ok(verifier)
    }
}
