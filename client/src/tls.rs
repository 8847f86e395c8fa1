//! TLS sessions with targets, and certificate verification.
//!
//! Invariant: the handshake itself accepts any certificate, so that an invalid one can be described. No request or
//! secret is sent until [`Session::verify`] has passed, unless the check disables verification. Sessions are never
//! resumed, because a resumed session presents no certificate.

mod accept;
mod certificate;
mod client;
mod config;
mod keys;
mod options;
mod pem;
mod reasons;
mod roots;
mod verified;
mod verifier;

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use rustls::{
    ClientConfig,
    client::Resumption,
    crypto::{CryptoProvider, aws_lc_rs},
    pki_types::{CertificateDer, ServerName},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, timeout_at},
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use self::{
    accept::{HandshakeVerifier, Verification},
    client::ClientAuth,
    roots::Roots,
    verifier::ChainVerifier,
};
use crate::{
    budget::Budget,
    error::{Phase, ProbeError, cause},
    graceful_close,
    secrets::Secrets,
    timings::Timings,
};

pub use self::client::ClientFiles;
pub use certificate::Expiry;
pub use config::{TlsFiles, TlsFilesError};
pub use keys::CertificateKeys;
pub use options::TlsOptions;
pub use pem::{has_certificates, strict_certificates};
pub use reasons::NOT_TLS;
pub use roots::{CaFile, CaSecret, Trust};

/// Timeout for sending `close_notify`.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(10);
/// Time to wait for the server to reject the client certificate.
const REJECTION_TIMEOUT: Duration = Duration::from_millis(500);

/// The TLS library supports none of the default protocol versions.
#[derive(Debug, thiserror::Error)]
#[error("cannot set up TLS: {0}")]
pub struct SetupError(#[from] rustls::Error);

/// The name that a certificate must match.
#[derive(Debug, Clone)]
pub struct Identity {
    text: String,
    name: ServerName<'static>,
}

/// The base configuration and trusted roots that all TLS probes share.
pub struct Tls {
    base_config: ClientConfig,
    roots: Roots,
    secrets: Secrets,
}

/// A check's trusted CAs and client certificate, loaded from their files.
pub struct TlsCredentials {
    verifier: Option<Arc<ChainVerifier>>,
    client: Option<Arc<rustls::sign::CertifiedKey>>,
}

/// The remote end of a connection, for classifying and describing errors.
#[derive(Debug, Clone)]
pub struct Peer {
    address: SocketAddr,
    /// Absent without TLS.
    client_auth: Option<Arc<ClientAuth>>,
}

/// A session whose certificate has not been verified yet.
pub struct Session {
    stream: TlsStream<TcpStream>,
    proof: Arc<HandshakeVerifier>,
    peer: Peer,
}

impl Identity {
    /// Parses a DNS name, internationalized or not, or an IP address. An IPv6 address may be in brackets.
    pub fn new(text: &str) -> Result<Self, String> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        // The interface of a link-local address is not part of the server's identity.
        let bare = bare.split_once('%').map_or(bare, |(address, _)| address);
        let bare = bare.strip_suffix('.').unwrap_or(bare);
        let ascii = match url::Host::parse(bare) {
            Ok(url::Host::Domain(name)) => name,
            _ => bare.to_owned(),
        };
        let name = ServerName::try_from(ascii)
            .map_err(|_| format!("{text:?} is not a valid name for a certificate"))?;
        Ok(Self { text: bare.to_owned(), name })
    }

    /// Returns the name that is sent as SNI; `None` for an IP address.
    pub fn server_name(&self) -> Option<&str> {
        if let ServerName::DnsName(name) = &self.name { Some(name.as_ref()) } else { None }
    }
}

impl Tls {
    pub(crate) fn new(secrets: Secrets) -> Result<Self, SetupError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let config = base_config(&provider)?;
        Ok(Self { base_config: config, roots: Roots::new(provider), secrets })
    }

    /// Returns the trust setting of a check. A CA file is read when the check runs.
    pub fn trust(&self, verify: bool, ca_file: Option<&str>) -> Trust {
        self.roots.trust(verify, ca_file)
    }

    /// Reads the files and secrets that a check needs. Call [`CertificateKeys::authorize`] first.
    pub async fn credentials(
        &self,
        trust: &Trust,
        client: Option<&ClientFiles>,
        budget: Budget,
    ) -> Result<TlsCredentials, ProbeError> {
        let verifier = self.roots.verifier(trust, &self.secrets, budget).await?;
        let provider = self.base_config.crypto_provider();
        let client = match client {
            Some(files) => Some(files.read(provider, &self.secrets, budget).await?),
            None => None,
        };
        Ok(TlsCredentials { verifier, client })
    }

    /// Starts TLS on a connection and verifies the server as the credentials require. The [`Peer`] classifies later
    /// errors of the stream.
    pub async fn connect(
        &self,
        connection: (TcpStream, SocketAddr),
        (identity, credentials): (&Identity, &TlsCredentials),
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<(TlsStream<TcpStream>, Peer), ProbeError> {
        let session =
            self.handshake(connection, (identity, credentials), &[], budget, timings).await?;
        if let (_, Err(error)) = session.verify(credentials, identity) {
            session.close(budget).await;
            return Err(error);
        }
        Ok((session.stream, session.peer))
    }

    /// Performs a handshake that offers these protocols (RFC 7301) and accepts any certificate: call
    /// [`Session::verify`] before sending anything.
    pub async fn handshake(
        &self,
        (stream, address): (TcpStream, SocketAddr),
        (identity, credentials): (&Identity, &TlsCredentials),
        protocols: &[&[u8]],
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<Session, ProbeError> {
        let started = Instant::now();
        let provider = Arc::clone(self.base_config.crypto_provider());
        let verification = if credentials.verifier.is_some() {
            Verification::Deferred
        } else {
            Verification::Never
        };
        let proof = Arc::new(HandshakeVerifier::new(provider, verification));
        let client_auth = Arc::new(ClientAuth::new(credentials.client.clone()));
        let peer = Peer { address, client_auth: Some(Arc::clone(&client_auth)) };
        let mut config = self.base_config.clone();
        config.dangerous().set_certificate_verifier(Arc::clone(&proof) as _);
        config.client_auth_cert_resolver = client_auth;
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        let connector = TlsConnector::from(Arc::new(config));
        let handshake = connector.connect(identity.name.clone(), stream).into_fallible();
        let work = async {
            handshake.await.map_err(|(error, stream)| {
                graceful_close::close(stream);
                peer.classify_error(&error, Phase::Handshake)
            })
        };
        let stream = budget.run(work, || ProbeError::timed_out(Phase::Handshake, address)).await?;
        timings.tls = Some(started.elapsed());
        Ok(Session { stream, proof, peer })
    }
}

/// Returns the error for a handshake in which the server supports none of the offered ALPN protocols.
pub fn no_protocol() -> ProbeError {
    ProbeError::failed(reasons::NO_PROTOCOL)
}

impl Peer {
    /// Creates a peer without TLS.
    pub fn plain(address: SocketAddr) -> Self {
        Self { address, client_auth: None }
    }

    /// Its address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Returns true if the connection uses TLS.
    pub fn is_secured(&self) -> bool {
        self.client_auth.is_some()
    }

    /// Classifies an error of the stream to this peer.
    pub fn classify_error(&self, error: &io::Error, phase: Phase) -> ProbeError {
        let Some(client_auth) = &self.client_auth else {
            return ProbeError::io(error, phase, self.address);
        };
        match cause::<rustls::Error>(error) {
            Some(tls) => ProbeError::failed(reasons::session(tls, client_auth)),
            None => self.with_certificate_hint(ProbeError::io(error, phase, self.address)),
        }
    }

    /// Returns true if the peer requested a client certificate and the check has none.
    pub fn wants_certificate(&self) -> bool {
        self.client_auth.as_ref().is_some_and(|displayed| displayed.is_certificate_missing())
    }

    /// Adds the likely cause, a missing client certificate, to the error of a connection that ended early.
    pub fn with_certificate_hint(&self, error: ProbeError) -> ProbeError {
        if !self.wants_certificate() {
            return error;
        }
        error.map_reason(|reason| format!("{reason}; {}", reasons::CLIENT_CERTIFICATE_REQUIRED))
    }
}

impl Session {
    /// Verifies the certificate chain, its dates and name, and the server's proof that it holds the key. Also returns
    /// the earliest expiry in the chain.
    pub fn verify(
        &self,
        credentials: &TlsCredentials,
        identity: &Identity,
    ) -> (Option<Expiry>, Result<(), ProbeError>) {
        let (_, connection) = self.stream.get_ref();
        let chain: &[CertificateDer<'_>] = connection.peer_certificates().unwrap_or_default();
        let first = || Expiry::of_linked(chain);
        let Some(verifier) = &credentials.verifier else {
            return (first(), Ok(()));
        };
        if chain.is_empty() {
            return (None, Err(ProbeError::failed("TLS: the server has no certificate")));
        }
        if !self.proof.is_key_proven() {
            return (first(), Err(ProbeError::failed(reasons::unproven(chain))));
        }
        match verifier.verify(chain, &identity.name) {
            Ok(expiry) => (Some(expiry), Ok(())),
            Err(error) => {
                let reason = reasons::invalid_certificate(&error, chain, &identity.text);
                (first(), Err(ProbeError::failed(reason)))
            }
        }
    }

    /// Returns the server's certificate followed by its issuers, as far as the server sent them.
    pub fn certificates(&self) -> Vec<CertificateDer<'static>> {
        let chain = self.stream.get_ref().1.peer_certificates().unwrap_or_default();
        certificate::linked(chain).into_iter().cloned().collect()
    }

    /// Returns the negotiated ALPN protocol.
    pub fn protocol(&self) -> Option<&[u8]> {
        self.stream.get_ref().1.alpn_protocol()
    }

    /// The server, for classifying later errors of the stream.
    pub fn peer(&self) -> Peer {
        self.peer.clone()
    }

    /// Borrows the stream, to end the protocol that runs over it.
    pub fn stream(&mut self) -> &mut TlsStream<TcpStream> {
        &mut self.stream
    }

    /// Returns the stream. The caller must verify the session before it sends a request.
    pub fn into_stream(self) -> TlsStream<TcpStream> {
        self.stream
    }

    /// Sends `close_notify` and drains the connection in the background, so that the server logs no error.
    pub async fn close(mut self, budget: Budget) {
        let end = budget.at_most(CLOSE_TIMEOUT).end();
        timeout_at(end, self.stream.shutdown()).await.ok();
        graceful_close::close(self.stream);
    }

    /// Returns true if the server requested the client certificate and received it.
    pub fn sent_client_certificate(&self) -> bool {
        self.peer.client_auth.as_ref().is_some_and(|client_auth| client_auth.was_sent())
    }

    /// Like [`Self::close`], but fails if the server rejects the client certificate, which in TLS 1.3 happens only
    /// after the handshake.
    pub async fn close_checking_client_auth(mut self, budget: Budget) -> Result<(), ProbeError> {
        if !self.sent_client_certificate() {
            self.close(budget).await;
            return Ok(());
        }
        let mut rest = [0; 1_024];
        let closing = async {
            self.stream.shutdown().await?;
            while self.stream.read(&mut rest).await? > 0 {}
            io::Result::Ok(())
        };
        let closed = timeout_at(budget.at_most(REJECTION_TIMEOUT).end(), closing).await;
        graceful_close::close(self.stream);
        match closed {
            Ok(Err(error)) if cause::<rustls::Error>(&error).is_some() => {
                Err(self.peer.classify_error(&error, Phase::Handshake))
            }
            // A server that closes without an alert, or keeps sending, has not rejected the certificate.
            _ => Ok(()),
        }
    }
}

fn base_config(provider: &Arc<CryptoProvider>) -> Result<ClientConfig, rustls::Error> {
    let accept_any = Arc::new(HandshakeVerifier::new(Arc::clone(provider), Verification::Deferred));
    let mut config = ClientConfig::builder_with_provider(Arc::clone(provider))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(accept_any)
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    Ok(config)
}
