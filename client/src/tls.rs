//! TLS sessions with targets, and whom to believe.
//!
//! Invariant: the handshake itself accepts any certificate, so that an unacceptable one can
//! be described; nothing is sent over a session before [`Session::verify`] has passed,
//! unless the check says not to verify. Sessions are never resumed: a resumed one would
//! show no certificate.

mod accept;
mod certificate;
mod client;
mod config;
mod judge;
mod pem;
mod reasons;
mod roots;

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

use self::{accept::Witness, client::Introduction, judge::Judge, roots::Roots};
use crate::{
    budget::Budget,
    error::{Phase, ProbeError, cause},
    timings::Timings,
};

pub use self::client::{ClientCertificate, ClientFiles};
pub use certificate::Expiry;
pub use config::{TlsFiles, TlsFilesError};
pub use pem::{has_certificates, strict_certificates};
pub use reasons::NOT_TLS;
pub use roots::{CaFile, Trust};

/// Timeout for sending `close_notify`.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(10);
/// How long a server may take to say that it refuses who comes.
const REFUSAL: Duration = Duration::from_millis(500);

/// The TLS library supports none of the default protocol versions.
#[derive(Debug, thiserror::Error)]
#[error("cannot set up TLS: {0}")]
pub struct SetupError(#[from] rustls::Error);

/// The name that a certificate must be for.
#[derive(Debug, Clone)]
pub struct Identity {
    text: String,
    name: ServerName<'static>,
}

/// What TLS probes share: one configuration, and the roots to trust.
pub struct Tls {
    usual: ClientConfig,
    roots: Roots,
}

/// Whom a check trusts and who it says that it is, read from their files.
pub struct TlsCredentials {
    judge: Option<Arc<Judge>>,
    client: Option<Arc<rustls::sign::CertifiedKey>>,
}

/// The other side of a connection, for what is said of it.
#[derive(Debug, Clone)]
pub struct Peer {
    address: SocketAddr,
    /// Absent without TLS.
    introduction: Option<Arc<Introduction>>,
}

/// A session whose certificate nobody has judged yet.
pub struct Session {
    stream: TlsStream<TcpStream>,
    witness: Arc<Witness>,
    peer: Peer,
}

impl Identity {
    /// Reads a DNS name, in any language, or an address; an IPv6 address may stand in brackets.
    pub fn new(text: &str) -> Result<Self, String> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        // The interface of a link-local address is this host's business.
        let bare = bare.split_once('%').map_or(bare, |(address, _)| address);
        let bare = bare.strip_suffix('.').unwrap_or(bare);
        let ascii = match url::Host::parse(bare) {
            Ok(url::Host::Domain(name)) => name,
            _ => bare.to_owned(),
        };
        let name = ServerName::try_from(ascii)
            .map_err(|_| format!("{text:?} is not a name that a certificate can be for"))?;
        Ok(Self { text: bare.to_owned(), name })
    }
}

impl Tls {
    pub(crate) fn new() -> Result<Self, SetupError> {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let usual = usual(&provider)?;
        Ok(Self { usual, roots: Roots::new(provider) })
    }

    /// Whom a check trusts; a file is read when the check runs.
    pub fn trust(&self, verify: bool, ca_file: Option<&str>) -> Trust {
        self.roots.trust(verify, ca_file)
    }

    /// Reads the files that a check needs.
    pub async fn credentials(
        &self,
        trust: &Trust,
        client: Option<&ClientFiles>,
        budget: Budget,
    ) -> Result<TlsCredentials, ProbeError> {
        let judge = self.roots.judge(trust, budget).await?;
        let client = match client {
            Some(files) => Some(files.read(self.usual.crypto_provider(), budget).await?),
            None => None,
        };
        Ok(TlsCredentials { judge, client })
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
        let provider = Arc::clone(self.usual.crypto_provider());
        let witness = Arc::new(Witness::new(provider, credentials.judge.is_some()));
        let introduction = Arc::new(Introduction::new(credentials.client.clone()));
        let peer = Peer { address, introduction: Some(Arc::clone(&introduction)) };
        let mut config = self.usual.clone();
        config.dangerous().set_certificate_verifier(Arc::clone(&witness) as _);
        config.client_auth_cert_resolver = introduction;
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        let connector = TlsConnector::from(Arc::new(config));
        let handshake = connector.connect(identity.name.clone(), stream);
        let work = async { handshake.await.map_err(|error| peer.fault(&error, Phase::Handshake)) };
        let stream = budget.run(work, || ProbeError::timed_out(Phase::Handshake, address)).await?;
        timings.tls = Some(started.elapsed());
        Ok(Session { stream, witness, peer })
    }
}

/// The fault of a handshake in which the server knows none of the protocols that it was offered.
pub fn no_protocol() -> ProbeError {
    ProbeError::failed(reasons::NO_PROTOCOL)
}

impl Peer {
    /// One that is spoken to in clear text.
    pub fn plain(address: SocketAddr) -> Self {
        Self { address, introduction: None }
    }

    /// Its address.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Whether it is spoken to in TLS.
    pub fn is_secured(&self) -> bool {
        self.introduction.is_some()
    }

    /// What an error of a stream to it means.
    pub fn fault(&self, error: &io::Error, phase: Phase) -> ProbeError {
        let Some(introduction) = &self.introduction else {
            return ProbeError::io(error, phase, self.address);
        };
        match cause::<rustls::Error>(error) {
            Some(tls) => ProbeError::failed(reasons::session(tls, introduction)),
            None => self.explained(ProbeError::io(error, phase, self.address)),
        }
    }

    /// Whether it has asked for a certificate that the check does not have.
    pub fn wants_certificate(&self) -> bool {
        self.introduction.as_ref().is_some_and(|shown| shown.lacks_certificate())
    }

    /// A fault of a connection that ended early, with the likely cause.
    pub fn explained(&self, fault: ProbeError) -> ProbeError {
        match fault {
            ProbeError::Failed { severity, reason } if self.wants_certificate() => {
                let reason = format!("{reason}; {}", reasons::WANTS_CERTIFICATE);
                ProbeError::Failed { severity, reason }
            }
            other => other,
        }
    }
}

impl Session {
    /// When the first of the certificates ends that the session stands on, and what is wrong with them: their
    /// chain, dates and name, or that the server does not prove to hold its key.
    pub fn verify(
        &self,
        credentials: &TlsCredentials,
        identity: &Identity,
    ) -> (Option<Expiry>, Result<(), ProbeError>) {
        let (_, connection) = self.stream.get_ref();
        let chain: &[CertificateDer<'_>] = connection.peer_certificates().unwrap_or_default();
        let first = Expiry::of_linked(chain);
        let Some(judge) = &credentials.judge else {
            return (first, Ok(()));
        };
        if chain.is_empty() {
            return (None, Err(ProbeError::failed("TLS: the server has no certificate")));
        }
        if !self.witness.is_satisfied() {
            return (first, Err(ProbeError::failed(reasons::unproven(chain))));
        }
        match judge.judge(chain, &identity.name) {
            Ok(expiry) => (Some(expiry), Ok(())),
            Err(error) => {
                let reason = reasons::refused(&error, chain, &identity.text);
                (first, Err(ProbeError::failed(reason)))
            }
        }
    }

    /// Which of the offered protocols the server has chosen.
    pub fn protocol(&self) -> Option<&[u8]> {
        self.stream.get_ref().1.alpn_protocol()
    }

    /// The server, for classifying later errors of the stream.
    pub fn peer(&self) -> Peer {
        self.peer.clone()
    }

    /// The stream, for whoever has verified the session.
    pub fn into_stream(self) -> TlsStream<TcpStream> {
        self.stream
    }

    /// Says goodbye, so that the server has no error to log.
    pub async fn close(mut self, budget: Budget) {
        let end = budget.at_most(CLOSE_TIMEOUT).end();
        timeout_at(end, self.stream.shutdown()).await.ok();
    }

    /// The same, where a certificate was shown: since TLS 1.3 the server refuses it only after the handshake.
    pub async fn close_if_let_in(mut self, budget: Budget) -> Result<(), ProbeError> {
        let shown = self.peer.introduction.as_ref().is_some_and(|shown| shown.was_made());
        if !shown {
            self.close(budget).await;
            return Ok(());
        }
        let mut rest = [0; 1_024];
        let closing = async {
            self.stream.shutdown().await?;
            while self.stream.read(&mut rest).await? > 0 {}
            io::Result::Ok(())
        };
        match timeout_at(budget.at_most(REFUSAL).end(), closing).await {
            Ok(Err(error)) if cause::<rustls::Error>(&error).is_some() => {
                Err(self.peer.fault(&error, Phase::Handshake))
            }
            // Who closes without a word, or goes on talking, has not refused.
            _ => Ok(()),
        }
    }
}

fn usual(provider: &Arc<CryptoProvider>) -> Result<ClientConfig, rustls::Error> {
    let anybody = Arc::new(Witness::new(Arc::clone(provider), true));
    let mut config = ClientConfig::builder_with_provider(Arc::clone(provider))
        .with_safe_default_protocol_versions()?
        .dangerous()
        .with_custom_certificate_verifier(anybody)
        .with_no_client_auth();
    config.resumption = Resumption::disabled();
    Ok(config)
}
