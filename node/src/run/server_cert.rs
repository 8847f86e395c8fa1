//! The TLS server certificate of the API, which is reloaded when its files change.

use std::{
    fs,
    path::{Path, PathBuf},
    sync::Arc,
    time::{Duration, SystemTime},
};

use api::Certificates;
use client::tls::strict_certificates;
use parking_lot::RwLock;
use rustls::{
    ServerConfig,
    crypto::aws_lc_rs,
    pki_types::{PrivateKeyDer, pem::PemObject},
};
use tokio::time::sleep;
use tracing::{error, info};

use crate::config::ListenTls;

/// The interval for polling the files.
const POLL_INTERVAL: Duration = Duration::from_secs(10);
/// The ALPN protocols (RFC 7301).
const PROTOCOLS: [&[u8]; 2] = [b"h2", b"http/1.1"];

/// The current server certificate and its files.
pub(crate) struct ServerCert {
    files: ListenTls,
    current: RwLock<(Contents, Arc<ServerConfig>)>,
}

/// The contents of both files, for detecting changes.
type Contents = [Vec<u8>; 2];

impl ServerCert {
    /// Loads the certificate and its key.
    ///
    /// # Errors
    ///
    /// A file is unusable. The message names it.
    pub(crate) fn load(files: &ListenTls) -> Result<Arc<Self>, String> {
        let contents = read(files)?;
        let config = Arc::new(config(files, &contents)?);
        Ok(Arc::new(Self { files: files.clone(), current: RwLock::new((contents, config)) }))
    }

    /// Returns the callback that supplies the current TLS configuration for each handshake.
    pub(super) fn certificates(self: &Arc<Self>) -> Certificates {
        let server_cert = Arc::clone(self);
        Arc::new(move || Arc::clone(&server_cert.current.read().1))
    }

    /// Returns the earliest expiry in the current chain.
    pub(super) fn expires(&self) -> Option<SystemTime> {
        let ([chain, _], _) = &*self.current.read();
        strict_certificates(chain).ok()?.iter().filter_map(net::tls::expires).min()
    }

    /// Polls the files until dropped. If they are invalid, the previous certificate remains active.
    pub(super) async fn watch_files(self: Arc<Self>) {
        let mut last_error = String::new();
        loop {
            sleep(POLL_INTERVAL).await;
            match self.renew() {
                Ok(true) => info!("the server certificate was renewed"),
                Ok(false) => last_error.clear(),
                Err(reason) if reason != last_error => {
                    error!("the server certificate was not renewed: {reason}");
                    last_error = reason;
                }
                Err(_) => {}
            }
        }
    }

    /// Reloads the files, and returns true if they changed.
    fn renew(&self) -> Result<bool, String> {
        let contents = read(&self.files)?;
        if contents == self.current.read().0 {
            return Ok(false);
        }
        let config = Arc::new(config(&self.files, &contents)?);
        *self.current.write() = (contents, config);
        Ok(true)
    }
}

fn read(files: &ListenTls) -> Result<Contents, String> {
    let read = |path: &PathBuf| {
        fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
    };
    Ok([read(&files.cert)?, read(&files.key)?])
}

fn config(files: &ListenTls, [cert, key]: &Contents) -> Result<ServerConfig, String> {
    let unusable =
        |path: &Path, what: &str| format!("{} contains no {what} in PEM", path.display());
    let chain = strict_certificates(cert).map_err(|_| unusable(&files.cert, "certificate"))?;
    let key = PrivateKeyDer::from_pem_slice(key);
    let key = key.map_err(|_| unusable(&files.key, "unencrypted private key"))?;
    let provider = Arc::new(aws_lc_rs::default_provider());
    let mut config = ServerConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .and_then(|builder| builder.with_no_client_auth().with_single_cert(chain, key))
        .map_err(|error| {
            let (cert, key) = (files.cert.display(), files.key.display());
            format!("{cert} and {key} cannot be used together: {error}")
        })?;
    config.alpn_protocols = PROTOCOLS.map(<[u8]>::to_vec).to_vec();
    Ok(config)
}

#[cfg(test)]
mod tests {
    use rcgen::generate_simple_self_signed;

    use super::*;

    fn write(directory: &Path) -> ListenTls {
        let made = generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let files = ListenTls { cert: directory.join("a.pem"), key: directory.join("a.key") };
        fs::write(&files.cert, made.cert.pem()).unwrap();
        fs::write(&files.key, made.signing_key.serialize_pem()).unwrap();
        files
    }

    #[test]
    fn renewed_certificate_is_served_and_an_invalid_one_is_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let files = write(directory.path());
        let server_cert = ServerCert::load(&files).unwrap();
        let previous = server_cert.certificates()();
        assert_eq!(server_cert.renew(), Ok(false));
        write(directory.path());
        assert_eq!(server_cert.renew(), Ok(true));
        let present = server_cert.certificates()();
        assert!(!Arc::ptr_eq(&previous, &present));
        fs::write(&files.cert, "nonsense").unwrap();
        assert!(server_cert.renew().unwrap_err().contains("a.pem contains no certificate"));
        assert!(Arc::ptr_eq(&present, &server_cert.certificates()()));
    }

    #[test]
    fn mismatched_key_is_rejected() {
        let [one, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let mixed = ListenTls { key: write(other.path()).key, ..write(one.path()) };
        assert!(ServerCert::load(&mixed).err().unwrap().contains("cannot be used together"));
    }
}
