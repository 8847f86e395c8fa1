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
    files::{MAX_CERTIFICATES, Stamp, certificates, with_timeout},
    secrets::{SecretRef, Secrets},
};

/// A client certificate and key, parsed again when either changes.
pub struct ClientFiles {
    certificate: SecretRef,
    key: SecretRef,
    read: Mutex<Option<(Versions, Arc<CertifiedKey>)>>,
}

type Versions = [Version; 2];

/// The state of a certificate or key, for detecting that it has changed.
#[derive(PartialEq)]
enum Version {
    File(PathBuf, Option<Stamp>),
    Secret(Vec<u8>),
}

impl Version {
    async fn of(source: &SecretRef, secrets: &Secrets, budget: Budget) -> Result<Self, ProbeError> {
        if let SecretRef::File(path) = source {
            let path = PathBuf::from(path);
            let stamp = Stamp::of_async(&path).await;
            return Ok(Self::File(path, stamp));
        }
        let (_, content) = Box::pin(secrets.read_up_to(source, MAX_CERTIFICATES, budget)).await?;
        Ok(Self::Secret(content))
    }

    async fn content(&self) -> Result<Vec<u8>, ProbeError> {
        match self {
            Self::File(path, _) => certificates(path).await,
            Self::Secret(content) => Ok(content.clone()),
        }
    }
}

impl ClientFiles {
    /// Reads nothing yet: the files and secrets may appear later.
    pub(super) fn new(certificate: SecretRef, key: SecretRef) -> Self {
        Self { certificate, key, read: Mutex::default() }
    }

    pub(super) async fn read(
        &self,
        provider: &CryptoProvider,
        secrets: &Secrets,
        budget: Budget,
    ) -> Result<Arc<CertifiedKey>, ProbeError> {
        with_timeout(Box::pin(self.reload_if_changed(provider, secrets, budget)), budget).await
    }

    async fn reload_if_changed(
        &self,
        provider: &CryptoProvider,
        secrets: &Secrets,
        budget: Budget,
    ) -> Result<Arc<CertifiedKey>, ProbeError> {
        let versions = [
            Version::of(&self.certificate, secrets, budget).await?,
            Version::of(&self.key, secrets, budget).await?,
        ];
        if let Some((then, read)) = &*self.read.lock()
            && *then == versions
            && !versions.iter().any(|version| matches!(version, Version::File(_, None)))
        {
            return Ok(Arc::clone(read));
        }
        let unusable = |source: &SecretRef, reason: String| {
            ProbeError::missed(Miss::Secret, format!("{source} {reason}"))
        };
        let chain = pem::certificates(&versions[0].content().await?)
            .ok_or_else(|| unusable(&self.certificate, "contains no PEM certificate".to_owned()))?;
        let key = pem::key(&versions[1].content().await?)
            .map_err(|reason| unusable(&self.key, reason))?;
        let key = provider.key_provider.load_private_key(key);
        let key = key.map_err(|_| {
            unusable(&self.key, "contains a key of an unknown type, or one that is too weak".into())
        })?;
        let both = CertifiedKey::new(chain, key);
        if let Err(rustls::Error::InconsistentKeys(rustls::InconsistentKeys::KeyMismatch)) =
            both.keys_match()
        {
            let of = format!("contains a key that does not match {}", self.certificate);
            return Err(unusable(&self.key, of));
        }
        let both = Arc::new(both);
        *self.read.lock() = Some((versions, Arc::clone(&both)));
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
