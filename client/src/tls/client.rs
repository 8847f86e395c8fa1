//! Client certificates, for servers that request one.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use model::Miss;
use parking_lot::Mutex;
use rustls::{
    SignatureScheme, client::ResolvesClientCert, crypto::CryptoProvider, sign::CertifiedKey,
};

use super::pem;
use crate::{
    budget::Budget,
    error::ProbeError,
    files::{Stamp, certificates, with_timeout},
};

/// The files of a client certificate and its key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientCertificate {
    /// The certificate and those of its issuers, as PEM.
    pub cert_file: String,
    /// The key, as PEM; the same file if both are in one.
    pub key_file: String,
}

impl ClientCertificate {
    /// Combines the keys `client_cert_file` and `client_key_file`.
    pub fn of(cert_file: Option<String>, key_file: Option<String>) -> Option<Self> {
        let cert_file = cert_file?;
        Some(Self { key_file: key_file.unwrap_or_else(|| cert_file.clone()), cert_file })
    }
}

type Stamps = [Option<Stamp>; 2];

/// A client certificate and key, reloaded when either file changes.
#[derive(Debug)]
pub struct ClientFiles {
    certificate: PathBuf,
    key: PathBuf,
    read: Mutex<Option<(Stamps, Arc<CertifiedKey>)>>,
}

impl ClientFiles {
    /// Reads nothing yet: the files may appear later.
    pub fn new(files: &ClientCertificate) -> Self {
        let (certificate, key) = (PathBuf::from(&files.cert_file), PathBuf::from(&files.key_file));
        Self { certificate, key, read: Mutex::default() }
    }

    pub(super) async fn read(
        &self,
        provider: &CryptoProvider,
        budget: Budget,
    ) -> Result<Arc<CertifiedKey>, ProbeError> {
        with_timeout(self.reload_if_changed(provider), budget).await
    }

    async fn reload_if_changed(
        &self,
        provider: &CryptoProvider,
    ) -> Result<Arc<CertifiedKey>, ProbeError> {
        let stamps = [Stamp::of_async(&self.certificate).await, Stamp::of_async(&self.key).await];
        if let Some((then, read)) = &*self.read.lock()
            && *then == stamps
            && stamps.iter().all(Option::is_some)
        {
            return Ok(Arc::clone(read));
        }
        let unusable = |path: &PathBuf, reason: String| {
            ProbeError::missed(Miss::Secret, format!("{} {reason}", path.display()))
        };
        let chain = pem::certificates(&certificates(&self.certificate).await?)
            .ok_or_else(|| unusable(&self.certificate, "contains no PEM certificate".to_owned()))?;
        let key = pem::key(&certificates(&self.key).await?)
            .map_err(|reason| unusable(&self.key, reason))?;
        let key = provider.key_provider.load_private_key(key);
        let key = key.map_err(|_| {
            unusable(&self.key, "contains a key of an unknown type, or one that is too weak".into())
        })?;
        let both = CertifiedKey::new(chain, key);
        if let Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) =
            both.keys_match()
        {
            let of = format!("contains a key that does not match {}", self.certificate.display());
            return Err(unusable(&self.key, of));
        }
        let both = Arc::new(both);
        *self.read.lock() = Some((stamps, Arc::clone(&both)));
        Ok(both)
    }
}

/// Supplies the client certificate for one session, and records whether the server requested it.
#[derive(Debug)]
pub(super) struct ClientAuth {
    certificate: Option<Arc<CertifiedKey>>,
    requested: AtomicBool,
}

impl ClientAuth {
    pub(super) fn new(certificate: Option<Arc<CertifiedKey>>) -> Self {
        Self { certificate, requested: AtomicBool::new(false) }
    }

    fn was_requested(&self) -> bool {
        self.requested.load(Ordering::Relaxed)
    }

    /// Returns true if a certificate was sent to the server.
    pub(super) fn was_sent(&self) -> bool {
        self.was_requested() && self.certificate.is_some()
    }

    /// Returns true if the server requested a certificate and the check has none.
    pub(super) fn is_certificate_missing(&self) -> bool {
        self.was_requested() && self.certificate.is_none()
    }
}

impl ResolvesClientCert for ClientAuth {
    fn resolve(
        &self,
        _authorities: &[&[u8]],
        _schemes: &[SignatureScheme],
    ) -> Option<Arc<CertifiedKey>> {
        self.requested.store(true, Ordering::Relaxed);
        self.certificate.clone()
    }

    fn has_certs(&self) -> bool {
        self.certificate.is_some()
    }
}
