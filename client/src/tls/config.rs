//! A rustls configuration from PEM files, for protocol libraries that do the handshake themselves. Load it for each
//! connection: the files may be replaced while the node runs.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

use rustls::{
    ClientConfig, RootCertStore,
    crypto::aws_lc_rs,
    pki_types::{
        CertificateDer, PrivateKeyDer,
        pem::{self, PemObject},
    },
};
use serde::Deserialize;

use super::{pem::strict_certificates, verifier::ClusterTime};
use crate::file_threads::SINK_FILE_THREADS;

/// A file of [`TlsFiles`] that cannot be used.
#[derive(Debug, thiserror::Error)]
#[error("{location}: {problem}; {remedy}")]
pub struct TlsFilesError {
    /// The file, or another source of the problem.
    pub location: String,
    /// The problem.
    pub problem: String,
    /// The fix.
    pub remedy: &'static str,
}

/// The `tls` section of a sink.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct TlsFiles {
    /// CA certificates to trust; the system's if absent.
    pub ca_file: Option<PathBuf>,
    /// The client certificate.
    pub cert_file: Option<PathBuf>,
    /// Its key.
    pub key_file: Option<PathBuf>,
}

impl TlsFiles {
    /// Reads the files on the threads reserved for sinks.
    ///
    /// # Errors
    /// A file is unreadable, or the key does not match the certificate.
    pub async fn load(&self) -> Result<Arc<ClientConfig>, TlsFilesError> {
        let files = self.clone();
        // The system's CAs are many files, so the whole set of files shares one lock name.
        let name = format!("{self:?}");
        let loaded = SINK_FILE_THREADS.run(&name, move || files.read()).await;
        loaded
            .unwrap_or_else(|panic| Err(unusable("TLS", panic.to_string(), "check the node's log")))
    }

    fn read(&self) -> Result<Arc<ClientConfig>, TlsFilesError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let builder = ClientConfig::builder_with_details(provider, Arc::new(ClusterTime))
            .with_safe_default_protocol_versions()
            .map_err(|error| unusable("TLS", error.to_string(), "check the node's log"))?
            .with_root_certificates(self.roots()?);
        let (Some(cert), Some(key)) = (&self.cert_file, &self.key_file) else {
            return Ok(Arc::new(builder.with_no_client_auth()));
        };
        let remedy = "set a certificate and its own private key, both as PEM";
        let failed =
            |error: rustls::Error| unusable(&cert.display().to_string(), error.to_string(), remedy);
        let config = builder.with_client_auth_cert(certificates(cert)?, private_key(key)?);
        config.map(Arc::new).map_err(failed)
    }

    fn roots(&self) -> Result<RootCertStore, TlsFilesError> {
        let mut roots = RootCertStore::empty();
        let Some(path) = &self.ca_file else {
            roots.add_parsable_certificates(rustls_native_certs::load_native_certs().certs);
            if roots.is_empty() {
                let problem = "it has no trusted CA certificates".to_owned();
                return Err(unusable(
                    "this system",
                    problem,
                    "install ca-certificates or set tls.ca_file",
                ));
            }
            return Ok(roots);
        };
        for certificate in certificates(path)? {
            let added = roots.add(certificate);
            added.map_err(|error| unreadable(path, &error.to_string()))?;
        }
        Ok(roots)
    }
}

fn certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, TlsFilesError> {
    let read = std::fs::read(path).map_err(pem::Error::Io);
    read.and_then(|file| strict_certificates(&file)).map_err(|error| match error {
        pem::Error::NoItemsFound => unreadable(path, "it contains no PEM certificate"),
        error => unreadable(path, &error.to_string()),
    })
}

fn private_key(path: &Path) -> Result<PrivateKeyDer<'static>, TlsFilesError> {
    PrivateKeyDer::from_pem_file(path).map_err(|error| unreadable(path, &error.to_string()))
}

fn unreadable(path: &Path, problem: &str) -> TlsFilesError {
    let remedy = "make it a PEM file that the node's user can read";
    unusable(&path.display().to_string(), format!("it cannot be read: {problem}"), remedy)
}

fn unusable(place: &str, problem: String, remedy: &'static str) -> TlsFilesError {
    TlsFilesError { location: place.to_owned(), problem, remedy }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn error_message(files: &TlsFiles) -> String {
        files.read().unwrap_err().to_string()
    }

    #[test]
    fn errors_name_the_unusable_file() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| Some(directory.path().join(name));
        let own = rcgen::generate_simple_self_signed(["b.example".to_owned()]).unwrap();
        let other = rcgen::generate_simple_self_signed(["b.example".to_owned()]).unwrap();
        for (name, content) in [
            ("ca.pem", own.cert.pem()),
            ("own.key", own.signing_key.serialize_pem()),
            ("other.key", other.signing_key.serialize_pem()),
            ("none.pem", "nothing".to_owned()),
        ] {
            fs::write(directory.path().join(name), content).unwrap();
        }
        let good =
            TlsFiles { ca_file: at("ca.pem"), cert_file: at("ca.pem"), key_file: at("own.key") };
        assert!(good.read().is_ok());
        let none = error_message(&TlsFiles { ca_file: at("none.pem"), ..good.clone() });
        assert!(none.contains("none.pem") && none.contains("PEM"), "{none}");
        let gone = error_message(&TlsFiles { key_file: at("gone.key"), ..good.clone() });
        assert!(gone.contains("gone.key"), "{gone}");
        let mixed = error_message(&TlsFiles { key_file: at("other.key"), ..good });
        assert!(mixed.contains("ca.pem") && mixed.contains("its own private key"), "{mixed}");
    }
}
