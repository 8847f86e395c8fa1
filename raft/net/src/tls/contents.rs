//! The raw contents of the CA, certificate and key files.

use std::{fs, os::unix::fs::PermissionsExt, path::Path, time::SystemTime};

use rustls::{
    RootCertStore,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{Error as PemError, PemObject},
    },
};
use tracing::warn;

use super::{TlsError, TlsFiles};

/// Permission bits for the group and for others.
const GROUP_AND_OTHER_BITS: u32 = 0o077;

/// The bytes of the files, retained so that a reload can detect changes.
#[derive(PartialEq, Eq)]
pub(super) struct Contents {
    ca: Vec<u8>,
    cert: Vec<u8>,
    key: Vec<u8>,
}

impl Contents {
    pub(super) fn read(files: &TlsFiles) -> Result<Self, TlsError> {
        Ok(Self { ca: read(&files.ca)?, cert: read(&files.cert)?, key: read(&files.key)? })
    }

    /// Parses the trusted CAs.
    pub(super) fn roots(&self, path: &Path) -> Result<RootCertStore, TlsError> {
        let mut roots = RootCertStore::empty();
        for certificate in certificates(&self.ca, path)? {
            roots.add(certificate).map_err(|_| TlsError::Malformed { path: path.to_owned() })?;
        }
        Ok(roots)
    }

    /// Parses this node's certificate chain.
    pub(super) fn chain(&self, path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
        certificates(&self.cert, path)
    }

    /// Returns the earliest expiry of the trusted CAs and of the intermediates in this node's chain.
    pub(super) fn ca_expires(&self) -> Option<SystemTime> {
        let intermediates = CertificateDer::pem_slice_iter(&self.cert).skip(1);
        let all = CertificateDer::pem_slice_iter(&self.ca).chain(intermediates);
        all.filter_map(|certificate| super::expires(&certificate.ok()?)).min()
    }

    pub(super) fn key(&self, path: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
        warn_if_permissive(path);
        PrivateKeyDer::from_pem_slice(&self.key).map_err(|error| match error {
            PemError::NoItemsFound => TlsError::NoKey { path: path.to_owned() },
            _ => TlsError::Malformed { path: path.to_owned() },
        })
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    fs::read(path).map_err(|reason| TlsError::Unreadable { path: path.to_owned(), reason })
}

fn certificates(pem: &[u8], path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsError> {
    let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match found {
        Err(_) => Err(TlsError::Malformed { path: path.to_owned() }),
        Ok(found) if found.is_empty() => Err(TlsError::NoCertificate { path: path.to_owned() }),
        Ok(found) => Ok(found),
    }
}

/// Warns if other users can access the key. This is not an error, because containers often mount secrets with
/// permissive default modes.
fn warn_if_permissive(path: &Path) {
    let mode = fs::metadata(path).map_or(0, |found| found.permissions().mode() & 0o777);
    if mode & GROUP_AND_OTHER_BITS != 0 {
        let (path, mode) = (path.display(), format!("{mode:o}"));
        warn!(%path, mode, "other users of this machine can access the private key; run chmod 600 on it");
    }
}
