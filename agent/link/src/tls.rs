//! The inner TLS session, which authenticates the cluster.
//!
//! Invariant: an agent sends nothing until the server has proved that it holds the pinned key. The server presents a
//! raw public key (RFC 7250), which has no name and no expiry, so neither addresses nor clocks matter.

use std::{
    fmt,
    net::Ipv4Addr,
    sync::{Arc, LazyLock},
};

use base64::{Engine, prelude::BASE64_STANDARD as BASE64};
use rustls::{
    CertificateError, ClientConfig, DigitallySignedStruct, ServerConfig, SignatureScheme,
    client::{
        Resumption,
        danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier},
    },
    crypto::{CryptoProvider, aws_lc_rs, verify_tls13_signature_with_raw_key},
    pki_types::{CertificateDer, PrivatePkcs8KeyDer, ServerName, UnixTime},
    server::AlwaysResolvesServerRawPublicKeys,
    sign::CertifiedKey,
    version::TLS13,
};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use crate::{
    Error, KeyPin, Receiver, Sender, channel,
    protocol::{FromAgent, FromNode, MAX_MESSAGE_BYTES},
};

/// Maximum size of an agent's first message, which arrives before it is authenticated.
pub(crate) const MAX_HELLO_BYTES: usize = 4 << 10;
const WRONG_KEY: rustls::Error =
    rustls::Error::InvalidCertificate(CertificateError::ApplicationVerificationFailure);

static PROVIDER: LazyLock<Arc<CryptoProvider>> =
    LazyLock::new(|| Arc::new(aws_lc_rs::default_provider()));

/// The key with which all nodes of a cluster authenticate to agents. Cloning is cheap. It serialises as a string that
/// contains the private key.
#[derive(Clone, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct ServerIdentity {
    private_key: Arc<[u8]>,
    pin: KeyPin,
    config: Arc<ServerConfig>,
}

impl ServerIdentity {
    /// Generates an ECDSA P-256 key.
    ///
    /// # Errors
    /// The cryptographic library fails.
    pub fn generate() -> Result<Self, String> {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)
            .map_err(|error| error.to_string())?;
        Self::from_pkcs8(key.serialize_der()).map_err(|error| error.to_string())
    }

    /// Returns the digest that tokens contain.
    #[must_use]
    pub fn pin(&self) -> KeyPin {
        self.pin
    }

    fn from_pkcs8(der: Vec<u8>) -> Result<Self, rustls::Error> {
        let private_key = der.as_slice().into();
        let key = PROVIDER.key_provider.load_private_key(PrivatePkcs8KeyDer::from(der).into())?;
        let public_key = key.public_key().ok_or(rustls::InconsistentKeys::Unknown)?.to_vec();
        let pin = KeyPin::of(&public_key);
        let config = server_config(CertifiedKey::new(vec![public_key.into()], key))?;
        Ok(Self { private_key, pin, config })
    }
}

fn server_config(key: CertifiedKey) -> Result<Arc<ServerConfig>, rustls::Error> {
    let mut config = ServerConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])?
        .with_no_client_auth()
        .with_cert_resolver(Arc::new(AlwaysResolvesServerRawPublicKeys::new(Arc::new(key))));
    config.send_tls13_tickets = 0;
    Ok(Arc::new(config))
}

impl fmt::Debug for ServerIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ServerIdentity({})", self.pin)
    }
}

impl From<ServerIdentity> for String {
    fn from(identity: ServerIdentity) -> Self {
        BASE64.encode(identity.private_key)
    }
}

impl TryFrom<String> for ServerIdentity {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let identity = BASE64.decode(text).ok().and_then(|der| Self::from_pkcs8(der).ok());
        identity.ok_or("the key for agents is not a PKCS #8 key in base64")
    }
}

/// Runs a node's side of the handshake. The caller sets the timeout.
///
/// The first message is limited to 4 KiB. Authenticate it before receiving another.
///
/// # Errors
/// The handshake fails, as it does with an agent of another cluster.
pub async fn accept(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    identity: &ServerIdentity,
) -> Result<(Sender<FromNode>, Receiver<FromAgent>), Error> {
    let acceptor = TlsAcceptor::from(Arc::clone(&identity.config));
    let session = Box::pin(acceptor.accept(stream)).await?;
    Ok(channel::split(Box::new(session), MAX_HELLO_BYTES))
}

/// Runs an agent's side of the handshake on an open stream; see [`crate::connect`]. The caller sets the timeout.
///
/// # Errors
/// The handshake fails, or the server does not have the pinned key.
pub async fn handshake(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    pin: KeyPin,
) -> Result<(Sender<FromAgent>, Receiver<FromNode>), Error> {
    let mut config = ClientConfig::builder_with_provider(Arc::clone(&PROVIDER))
        .with_protocol_versions(&[&TLS13])
        .map_err(|error| Error::Connection(error.to_string()))?
        .dangerous()
        .with_custom_certificate_verifier(Arc::new(PinVerifier(pin)))
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    // An address as the name omits the server name indication.
    let name = ServerName::from(Ipv4Addr::UNSPECIFIED);
    match Box::pin(TlsConnector::from(Arc::new(config)).connect(name, stream)).await {
        Ok(session) => Ok(channel::split(Box::new(session), MAX_MESSAGE_BYTES)),
        Err(error) if client::error::cause(&error) == Some(&WRONG_KEY) => Err(Error::WrongCluster),
        Err(error) => Err(error.into()),
    }
}

#[derive(Debug)]
struct PinVerifier(KeyPin);

impl ServerCertVerifier for PinVerifier {
    fn verify_server_cert(
        &self,
        key: &CertificateDer<'_>,
        _others: &[CertificateDer<'_>],
        _name: &ServerName<'_>,
        _ocsp: &[u8],
        _now: UnixTime,
    ) -> Result<ServerCertVerified, rustls::Error> {
        (KeyPin::of(key) == self.0).then(ServerCertVerified::assertion).ok_or(WRONG_KEY)
    }

    fn verify_tls12_signature(
        &self,
        _message: &[u8],
        _key: &CertificateDer<'_>,
        _signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        Err(rustls::PeerIncompatible::Tls12NotOffered.into())
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        key: &CertificateDer<'_>,
        signature: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, rustls::Error> {
        let algorithms = &PROVIDER.signature_verification_algorithms;
        verify_tls13_signature_with_raw_key(message, &key.as_ref().into(), signature, algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        PROVIDER.signature_verification_algorithms.supported_schemes()
    }

    fn requires_raw_public_keys(&self) -> bool {
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn try_handshake(identity: &ServerIdentity, pin: KeyPin) -> Option<Error> {
        let (agent, node) = tokio::io::duplex(1 << 16);
        tokio::join!(handshake(agent, pin), accept(node, identity)).0.err()
    }

    #[tokio::test]
    async fn only_the_pinned_key_is_accepted_also_after_it_was_stored() {
        let [own, other] = [(); 2].map(|()| ServerIdentity::generate().unwrap());
        let stored = serde_json::to_string(&(&own, own.pin())).unwrap();
        let (loaded, pin) = serde_json::from_str(&stored).unwrap();
        assert_eq!(try_handshake(&loaded, pin).await, None);
        assert_eq!(try_handshake(&other, pin).await, Some(Error::WrongCluster));
    }

    #[tokio::test]
    async fn the_public_key_without_its_private_key_is_rejected() {
        let [own, other] = [(); 2].map(|()| ServerIdentity::generate().unwrap());
        let [own_key, other_key] = [&own, &other].map(|identity| {
            let der = PrivatePkcs8KeyDer::from(identity.private_key.to_vec());
            PROVIDER.key_provider.load_private_key(der.into()).unwrap()
        });
        let public_key = own_key.public_key().unwrap().to_vec();
        let config = server_config(CertifiedKey::new(vec![public_key.into()], other_key)).unwrap();
        let error = try_handshake(&ServerIdentity { config, ..other }, own.pin()).await.unwrap();
        assert!(error.to_string().contains("BadSignature"), "{error}");
    }
}
