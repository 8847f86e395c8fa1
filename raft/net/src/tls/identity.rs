//! Validated credentials, and the rustls configurations built from them.

use std::{sync::Arc, time::SystemTime};

use raft::{KeyDigest, Shown};
use rustls::{
    CertificateError, ClientConfig, Error, InconsistentKeys, RootCertStore, ServerConfig,
    client::{Resumption, danger::ServerCertVerifier},
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, UnixTime},
    server::{NoServerSessionStorage, WebPkiClientVerifier, danger::ClientCertVerifier},
    sign::{CertifiedKey, SingleCertAndKey},
    version::TLS13,
};

use super::{
    TlsError, TlsFiles,
    authority::Authority,
    certificate::{Certificate, day, expires},
    contents::Contents,
};
use crate::hello::carries;

/// The ALPN protocol (RFC 7301): HTTP/2.
const PROTOCOL: &[u8] = b"h2";

/// The active credentials, until the next reload.
pub(super) struct Identity {
    pub(super) contents: Contents,
    pub(super) names: Vec<String>,
    pub(super) key: KeyDigest,
    pub(super) expires: SystemTime,
    judges: Judges,
    pub(super) server: Arc<ServerConfig>,
    pub(super) client: Arc<ClientConfig>,
}

/// The verifiers for peer certificates.
struct Judges {
    of_clients: Arc<dyn ClientCertVerifier>,
    of_servers: Arc<Authority>,
}

impl Identity {
    pub(super) fn build(files: &TlsFiles, contents: Contents) -> Result<Self, TlsError> {
        // Pass the provider explicitly, so that no process-wide default is needed.
        let provider = Arc::new(aws_lc_rs::default_provider());
        let judges = Judges::new(contents.roots(&files.ca)?, &provider);
        let shown = shown(files, &contents, &provider)?;
        let Shown { names, key } = Certificate::of(&shown.cert).shown;
        if names.is_empty() {
            return Err(TlsError::Nameless { cert: files.cert.clone() });
        }
        let malformed = || TlsError::Malformed { path: files.cert.clone() };
        let expires = shown.cert.first().and_then(expires).ok_or_else(malformed)?;
        judges.judge(&shown.cert).map_err(|error| unacceptable(error, files))?;
        let resolver = Arc::new(SingleCertAndKey::from(shown));
        let (of_clients, of_servers) = (judges.of_clients.clone(), judges.of_servers.clone());
        let server = Arc::new(server(&provider, of_clients, Arc::clone(&resolver)));
        let client = Arc::new(client(&provider, of_servers, resolver));
        Ok(Self { contents, names, key, expires, judges, server, client })
    }

    /// Verifies a peer's certificate chain.
    pub(super) fn judge(&self, chain: &[CertificateDer<'_>]) -> Result<(), Error> {
        self.judges.judge(chain)
    }

    /// Checks that the certificate is for the node called `name`.
    pub(super) fn check_name(&self, files: &TlsFiles, name: &str) -> Result<(), TlsError> {
        if carries(&self.names, name) {
            return Ok(());
        }
        let (cert, carried) = (files.cert.clone(), self.names.join(", "));
        Err(TlsError::OtherNode { cert, carried, name: name.to_owned() })
    }
}

impl Judges {
    fn new(roots: RootCertStore, provider: &Arc<CryptoProvider>) -> Self {
        let roots = Arc::new(roots);
        let of_clients =
            WebPkiClientVerifier::builder_with_provider(Arc::clone(&roots), Arc::clone(provider));
        let of_clients = of_clients.build().expect("there are roots, and no revocation lists");
        Self { of_clients, of_servers: Arc::new(Authority::new(roots, provider)) }
    }

    /// Verifies a chain for both server and client use.
    fn judge(&self, chain: &[CertificateDer<'_>]) -> Result<(), Error> {
        let (leaf, others) = chain.split_first().ok_or(Error::NoCertificatesPresented)?;
        let now = UnixTime::now();
        self.of_servers.judge(leaf, others, now)?;
        self.of_clients.verify_client_cert(leaf, others, now).map(|_| ())
    }
}

/// Loads the certificate and its key, and checks that they match.
fn shown(
    files: &TlsFiles,
    contents: &Contents,
    provider: &CryptoProvider,
) -> Result<CertifiedKey, TlsError> {
    let chain = contents.chain(&files.cert)?;
    let key = contents.key(&files.key)?;
    CertifiedKey::from_der(chain, key, provider).map_err(|error| match error {
        Error::InconsistentKeys(InconsistentKeys::KeyMismatch) => {
            TlsError::KeyMismatch { key: files.key.clone(), cert: files.cert.clone() }
        }
        Error::InvalidCertificate(_) => TlsError::Malformed { path: files.cert.clone() },
        _ => TlsError::Malformed { path: files.key.clone() },
    })
}

/// Converts a verification error of this node's own certificate.
fn unacceptable(error: Error, files: &TlsFiles) -> TlsError {
    let cert = files.cert.clone();
    match error {
        Error::InvalidCertificate(CertificateError::ExpiredContext { not_after, .. }) => {
            TlsError::Expired { cert, on: day(not_after) }
        }
        Error::InvalidCertificate(CertificateError::NotValidYetContext { not_before, .. }) => {
            TlsError::NotYetValid { cert, from: day(not_before) }
        }
        // `BadSignature` occurs if another CA has the same name.
        Error::InvalidCertificate(
            CertificateError::UnknownIssuer | CertificateError::BadSignature,
        ) => TlsError::ForeignAuthority { cert, ca: files.ca.clone() },
        Error::InvalidCertificate(
            CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. },
        ) => TlsError::WrongUsage { cert },
        reason => TlsError::Unacceptable { cert, reason },
    }
}

fn server(
    provider: &Arc<CryptoProvider>,
    verifier: Arc<dyn ClientCertVerifier>,
    shown: Arc<SingleCertAndKey>,
) -> ServerConfig {
    let mut config = ServerConfig::builder_with_provider(Arc::clone(provider))
        .with_protocol_versions(&[&TLS13])
        .expect("the provider supports TLS 1.3")
        .with_client_cert_verifier(verifier)
        .with_cert_resolver(shown);
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    config.session_storage = Arc::new(NoServerSessionStorage {});
    config.send_tls13_tickets = 0;
    config
}

fn client(
    provider: &Arc<CryptoProvider>,
    verifier: Arc<dyn ServerCertVerifier>,
    shown: Arc<SingleCertAndKey>,
) -> ClientConfig {
    let mut config = ClientConfig::builder_with_provider(Arc::clone(provider))
        .with_protocol_versions(&[&TLS13])
        .expect("the provider supports TLS 1.3")
        .dangerous()
        .with_custom_certificate_verifier(verifier)
        .with_client_cert_resolver(shown);
    config.alpn_protocols = vec![PROTOCOL.to_vec()];
    config.resumption = Resumption::disabled();
    config.enable_sni = false;
    config
}
