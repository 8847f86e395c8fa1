//! Sends one request over a new connection and reads the response head.

use std::{
    net::SocketAddr,
    sync::atomic::{AtomicBool, Ordering},
};

use client::{
    Budget, Phase, ProbeError,
    dial::{Dialer, Endpoint, Host},
    timings::Timings,
    tls::{ClientFiles, Expiry, Identity, Peer, Trust, no_protocol},
};
use hyper::{Request, body::Bytes, header::PROXY_AUTHORIZATION};
use kit::Shared;
use model::hidden;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::Instant,
};
use url::Url;

use super::{
    answer::Answer,
    overheard::{Overheard, Version},
    plain::Plain,
    proxy::{self, Proxy},
    version1, version2,
};

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin> Stream for S {}

/// A connection that is ready for a request.
struct Line {
    stream: Box<dyn Stream>,
    peer: Peer,
    version: Version,
}

/// The connection settings for one request.
#[derive(Clone, Copy)]
pub(super) struct Caller<'a> {
    pub(super) shared: &'a Shared,
    pub(super) dialer: Dialer<'a>,
    pub(super) trust: &'a Trust,
    pub(super) client: Option<&'a ClientFiles>,
    pub(super) proxy: Option<&'a Proxy>,
    /// The name to send as SNI and to verify.
    pub(super) name: &'a str,
    /// True if the server is known to support only HTTP/2.
    pub(super) http2: &'a AtomicBool,
    pub(super) budget: Budget,
}

/// Measurements of one request, also filled in if it fails.
#[derive(Default)]
pub(super) struct Seen {
    pub(super) timings: Timings,
    pub(super) expiry: Option<Expiry>,
}

/// The reason that an attempt got no response.
enum Unanswered {
    ProbeError(ProbeError),
    /// The request must be retried with this HTTP version.
    Speaks(Version),
}

impl From<ProbeError> for Unanswered {
    fn from(fault: ProbeError) -> Self {
        Self::ProbeError(fault)
    }
}

impl Caller<'_> {
    /// Sends one request and reads the response head. Retries once if the server uses another HTTP version.
    pub(super) async fn ask(
        self,
        url: &Url,
        request: Request<Bytes>,
        seen: &mut Seen,
    ) -> Result<Answer, ProbeError> {
        let known = if self.http2.load(Ordering::Relaxed) { Version::Two } else { Version::One };
        let first = Box::pin(self.ask_in(known, url, request.clone(), seen)).await;
        let version = match first {
            Ok(answer) => return Ok(answer),
            Err(Unanswered::ProbeError(fault)) => {
                self.http2.store(false, Ordering::Relaxed);
                return Err(fault);
            }
            Err(Unanswered::Speaks(version)) => version,
        };
        self.http2.store(version == Version::Two, Ordering::Relaxed);
        let second = Box::pin(self.ask_in(version, url, request, seen)).await;
        second.map_err(|unanswered| match unanswered {
            Unanswered::ProbeError(fault) => fault,
            Unanswered::Speaks(_) => {
                ProbeError::failed("the server keeps switching between HTTP/1.1 and HTTP/2")
            }
        })
    }

    async fn ask_in(
        self,
        version: Version,
        url: &Url,
        request: Request<Bytes>,
        seen: &mut Seen,
    ) -> Result<Answer, Unanswered> {
        let request = self.addressed(url, request).await?;
        let Line { stream, peer, version } = self.open(version, url, seen).await?;
        let (stream, beginning) = Overheard::new(stream);
        let (asked, address) = (Instant::now(), peer.address());
        let asking = async {
            match version {
                Version::One => version1::send(stream, request, peer).await,
                Version::Two => version2::send(stream, url.scheme(), request, peer).await,
            }
        };
        let answer =
            self.budget.run(asking, || ProbeError::timed_out(Phase::Waiting, address)).await;
        seen.timings.first_byte = Some(asked.elapsed());
        match (answer, beginning.version()) {
            (Ok(answer), _) if answer.status() == 407 && self.proxy.is_some() => {
                Err(proxy::wants_password().into())
            }
            (Ok(answer), _) => Ok(answer),
            (Err(_), Some(other)) if other != version => Err(Unanswered::Speaks(other)),
            (Err(fault), _) => Err(fault.into()),
        }
    }

    /// Rewrites a plain HTTP request for a proxy: absolute URL and proxy credentials.
    async fn addressed(
        self,
        url: &Url,
        mut request: Request<Bytes>,
    ) -> Result<Request<Bytes>, ProbeError> {
        if let Some(proxy) = self.proxy.filter(|_| url.scheme() == "http") {
            let target = &url[..url::Position::AfterQuery];
            let unusable =
                |_| ProbeError::failed(format!("cannot build a request for {}", hidden::url(url.as_str())));
            *request.uri_mut() = target.parse().map_err(unusable)?;
            if let Some(value) = proxy.authorization(self.shared, self.budget).await? {
                request.headers_mut().insert(PROXY_AUTHORIZATION, value);
            }
        }
        Ok(request)
    }

    /// Connects to the URL's host and verifies its certificate.
    async fn open(self, version: Version, url: &Url, seen: &mut Seen) -> Result<Line, Unanswered> {
        if url.scheme() != "https" {
            let (stream, address) = self.dial(url, &mut seen.timings).await?;
            let stream = Box::new(Plain(stream));
            return Ok(Line { stream, peer: Peer::plain(address), version });
        }
        let (tls, budget) = (&self.shared.client.tls, self.budget);
        let identity = Identity::new(self.name).map_err(ProbeError::failed)?;
        // Load credentials first, so that an unreadable file causes no connection to the target.
        let credentials = tls.credentials(self.trust, self.client, budget).await?;
        let connection = self.dial(url, &mut seen.timings).await?;
        let protocols: &[&[u8]] = match version {
            Version::One => &[b"http/1.1"],
            Version::Two => &[b"h2", b"http/1.1"],
        };
        let (who, timings) = ((&identity, &credentials), &mut seen.timings);
        let session = match tls.handshake(connection, who, protocols, budget, timings).await {
            Err(fault) if version == Version::One && fault == no_protocol() => {
                return Err(Unanswered::Speaks(Version::Two));
            }
            other => other?,
        };
        let (expiry, verdict) = session.verify(&credentials, &identity);
        seen.expiry = expiry;
        if let Err(fault) = verdict {
            session.close(budget).await;
            return Err(fault.into());
        }
        let version = if session.protocol() == Some(b"http/1.1") { Version::One } else { version };
        Ok(Line { peer: session.peer(), stream: Box::new(session.into_stream()), version })
    }

    /// Connects to the server, directly or through the proxy.
    async fn dial(
        self,
        url: &Url,
        timings: &mut Timings,
    ) -> Result<(TcpStream, SocketAddr), ProbeError> {
        let endpoint = endpoint(url)?;
        let Some(proxy) = self.proxy else {
            return self.dialer.dial(&endpoint, self.budget, timings).await;
        };
        // Only IP literals can be checked here; the proxy resolves names.
        if let Host::Address(ip) = endpoint.host {
            self.dialer.permit(SocketAddr::new(ip, endpoint.port))?;
        }
        if url.scheme() == "http" {
            return proxy.dial(self.dialer, self.budget, timings).await;
        }
        let target = format!("{}:{}", url.host_str().unwrap_or_default(), endpoint.port);
        proxy.tunnel((self.shared, self.dialer), &target, self.budget, timings).await
    }
}

/// Returns the host and port of a URL.
pub(super) fn endpoint(url: &Url) -> Result<Endpoint, ProbeError> {
    let host = match url.host() {
        Some(url::Host::Ipv4(address)) => Host::Address(address.into()),
        Some(url::Host::Ipv6(address)) => Host::Address(address.into()),
        Some(url::Host::Domain(name)) => Host::Name(name.to_owned()),
        None => return Err(ProbeError::failed(format!("{url} has no host"))),
    };
    Ok(Endpoint { host, port: url.port_or_known_default().unwrap_or(80) })
}
