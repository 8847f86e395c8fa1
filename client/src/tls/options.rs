//! A rustls configuration from certificates in memory, with the options of Prometheus's `tls_config`. It accepts the
//! same certificates as checks do.

use std::{
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use parking_lot::Mutex;
use rustls::{
    CertificateError, ClientConfig, Error, OtherError,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, PrivateKeyDer, ServerName},
    sign::{CertifiedKey, SingleCertAndKey},
    version::{TLS12, TLS13},
};

use super::{
    Identity,
    accept::{HandshakeVerifier, Verification, key_of},
    pem, reasons,
    verifier::ChainVerifier,
};

/// Time for which further clients share one reading of the system's CAs. It is the default scrape interval of
/// Prometheus, within which all jobs connect for the first time.
const SYSTEM_CAS_TTL: Duration = Duration::from_secs(60);

/// TLS settings of a client. Certificates and keys are the contents of their files.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct TlsOptions {
    /// CA certificates to trust; the system's if absent.
    pub ca: Option<Vec<u8>>,
    /// The client certificate and its key.
    pub client: Option<(Vec<u8>, Vec<u8>)>,
    /// The name that the server's certificate must have, instead of the host's.
    pub server_name: Option<String>,
    /// Accepts any server certificate.
    pub insecure_skip_verify: bool,
    /// Turns TLS 1.2 off.
    pub no_tls12: bool,
    /// Turns TLS 1.3 off.
    pub no_tls13: bool,
}

impl TlsOptions {
    /// Builds the configuration. The system's CAs are read at the first handshake.
    ///
    /// # Errors
    /// A certificate, the key or the server name is invalid.
    pub fn config(&self) -> Result<ClientConfig, String> {
        self.build(true)
    }

    /// Like [`Self::config`], for callers that classify a rejected server certificate by its [`CertificateError`].
    ///
    /// # Errors
    /// A certificate, the key or the server name is invalid.
    pub fn config_with_typed_errors(&self) -> Result<ClientConfig, String> {
        self.build(false)
    }

    /// Verifies the chain that `host` has presented, as DER, to a library that accepts no configuration. That library
    /// must have verified the handshake's signature.
    ///
    /// # Errors
    /// The server is not trusted, or the CA file is invalid.
    pub fn verify(&self, chain: Vec<Vec<u8>>, host: &str) -> Result<(), String> {
        let verification = self.verification(&aws_lc_rs::default_provider(), true)?;
        let Verification::Immediate(trust) = verification else { return Ok(()) };
        let chain: Vec<_> = chain.into_iter().map(CertificateDer::from).collect();
        let (leaf, others) = chain.split_first().ok_or("the server has no certificate")?;
        trust.verify(leaf, others, &Identity::new(host)?.name).map_err(|error| match error {
            Error::General(reason) => reason,
            other => other.to_string(),
        })
    }

    /// Returns the client certificate, without its issuers.
    #[must_use]
    pub fn client_certificate(&self) -> Option<CertificateDer<'static>> {
        pem::certificates(&self.client.as_ref()?.0)?.into_iter().next()
    }

    fn build(&self, describes_errors: bool) -> Result<ClientConfig, String> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let versions = [(!self.no_tls12).then_some(&TLS12), (!self.no_tls13).then_some(&TLS13)];
        let verification = self.verification(&provider, describes_errors)?;
        let verifier = HandshakeVerifier::new(Arc::clone(&provider), verification);
        let builder = ClientConfig::builder_with_provider(Arc::clone(&provider))
            .with_protocol_versions(&versions.into_iter().flatten().collect::<Vec<_>>())
            .map_err(|error| error.to_string())?
            .dangerous()
            .with_custom_certificate_verifier(Arc::new(verifier));
        let Some((certificate, key)) = &self.client else {
            return Ok(builder.with_no_client_auth());
        };
        let key = certified_key(certificate, key, &provider)?;
        Ok(builder.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(key))))
    }

    fn verification(
        &self,
        provider: &CryptoProvider,
        describes_errors: bool,
    ) -> Result<Verification, String> {
        if self.insecure_skip_verify {
            return Ok(Verification::Never);
        }
        let chain = match &self.ca {
            Some(ca) => OnceLock::from(Arc::new(
                pem::certificates(ca)
                    .and_then(|found| ChainVerifier::from_ca_file(found, provider))
                    .ok_or("the CA file contains no usable PEM certificate")?,
            )),
            None => OnceLock::new(),
        };
        let name = self.server_name.as_deref().map(Identity::new).transpose()?;
        Ok(Verification::Immediate(Trust { chain, name, describes_errors }))
    }
}

/// Reads and parses hundreds of files, unless another client has just done so.
fn system_verifier() -> Option<Arc<ChainVerifier>> {
    static LATEST: Mutex<Option<(Instant, Arc<ChainVerifier>)>> = Mutex::new(None);
    let mut latest = LATEST.lock();
    if let Some((read_at, verifier)) = &*latest
        && read_at.elapsed() < SYSTEM_CAS_TTL
    {
        return Some(Arc::clone(verifier));
    }
    let certificates = rustls_native_certs::load_native_certs().certs;
    let verifier = Arc::new(ChainVerifier::of(&certificates, &aws_lc_rs::default_provider())?);
    *latest = Some((Instant::now(), Arc::clone(&verifier)));
    Some(verifier)
}

/// Pairs a certificate with its key. rustls's own comparison rejects certificates of version 1.
fn certified_key(
    chain: &[u8],
    key: &[u8],
    provider: &CryptoProvider,
) -> Result<CertifiedKey, String> {
    let invalid = "the client certificate contains no PEM certificate";
    let chain = pem::certificates(chain).ok_or(invalid)?;
    let certified = chain.first().and_then(key_of).ok_or(invalid)?;
    let labelled = pem::key(key).map_err(|reason| format!("the client key {reason}"))?;
    // Some tools write a PEM label that does not match the encoding.
    let key = PrivateKeyDer::try_from(labelled.secret_der().to_vec()).unwrap_or(labelled);
    let key = provider.key_provider.load_private_key(key).map_err(
        |_| "the client key is not supported; use RSA with at least 2048 bits, ECDSA or Ed25519",
    )?;
    if key.public_key().is_some_and(|public| *public != *certified) {
        return Err("the client certificate and key cannot be used: they do not match".to_owned());
    }
    Ok(CertifiedKey::new(chain, key))
}

fn typed(error: webpki::Error) -> CertificateError {
    use webpki::Error as E;
    match error {
        E::CertExpired { .. } => CertificateError::Expired,
        E::CertNotValidYet { .. } => CertificateError::NotValidYet,
        E::CertNotValidForName(_) => CertificateError::NotValidForName,
        E::UnknownIssuer | E::InvalidSignatureForPublicKey => CertificateError::UnknownIssuer,
        other => CertificateError::Other(OtherError(Arc::new(other))),
    }
}

/// The CAs and the name that a server must have.
#[derive(Debug)]
pub(super) struct Trust {
    /// Without a CA file, empty until a handshake finds the system's CAs. Many clients never use TLS.
    chain: OnceLock<Arc<ChainVerifier>>,
    name: Option<Identity>,
    describes_errors: bool,
}

impl Trust {
    fn verifier(&self) -> Option<&Arc<ChainVerifier>> {
        self.chain.get().or_else(|| {
            let system = system_verifier()?;
            Some(self.chain.get_or_init(|| system))
        })
    }

    pub(super) fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        host: &ServerName<'_>,
    ) -> Result<(), Error> {
        let no_roots =
            "this system has no root certificates; install ca-certificates or set ca_file";
        let verifier = self.verifier().ok_or_else(|| Error::General(no_roots.to_owned()))?;
        let name = self.name.as_ref().map_or_else(|| host.to_owned(), |own| own.name.clone());
        let mut chain = vec![leaf.clone().into_owned()];
        chain.extend(others.iter().map(|other| other.clone().into_owned()));
        match verifier.verify(&chain, &name) {
            Ok(_) => Ok(()),
            Err(error) if !self.describes_errors => Err(typed(error).into()),
            Err(error) => {
                Err(Error::General(reasons::invalid_certificate(&error, &chain, &name.to_str())))
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use rcgen::generate_simple_self_signed;

    use super::*;

    #[test]
    fn clients_read_the_system_cas_on_demand_and_share_them() {
        let trust = || {
            let built = TlsOptions::default().verification(&aws_lc_rs::default_provider(), true);
            let Ok(Verification::Immediate(trust)) = built else { panic!("{built:?}") };
            trust
        };
        let first = trust();
        assert!(first.chain.get().is_none());
        assert_eq!(first.verifier().map(Arc::as_ptr), trust().verifier().map(Arc::as_ptr));
    }

    #[test]
    fn errors_name_the_unusable_part() {
        let [own, other] =
            [(); 2].map(|()| generate_simple_self_signed(["a.example".to_owned()]).unwrap());
        let (certificate, key) = (own.cert.pem(), own.signing_key.serialize_pem());
        let error = |authority: &str, chain: &str, key: &str| {
            let (ca, client) = (Some(authority.into()), Some((chain.into(), key.into())));
            TlsOptions { ca, client, ..TlsOptions::default() }.config().err()
        };
        let mislabelled = key.replace("PRIVATE KEY", "RSA PRIVATE KEY");
        assert_eq!(error(&certificate, &certificate, &mislabelled), None);
        for (found, expected) in [
            (error("none", &certificate, &key), "the CA file contains no"),
            (error(&certificate, "none", &key), "the client certificate contains no"),
            (error(&certificate, &certificate, "none"), "the client key contains no"),
            (error(&certificate, &other.cert.pem(), &key), "the client certificate and key cannot"),
        ] {
            assert!(found.as_ref().is_some_and(|found| found.starts_with(expected)), "{found:?}");
        }
    }
}
