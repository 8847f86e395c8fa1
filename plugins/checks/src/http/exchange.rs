//! Sends one request over a new connection and reads the response head.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use client::{
    Budget, Phase, ProbeError,
    dial::{Endpoint, Host},
    graceful_close::CloseOnDrop,
    timings::Timings,
    tls::{ClientFiles, Expiry, Identity, Peer, Session, Trust, no_protocol},
};
use hyper::{Request, body::Bytes, header::PROXY_AUTHORIZATION};
use kit::Shared;
use model::{redact, spec::Origin};
use tokio::{net::TcpStream, time::Instant};
use url::Url;

use super::{
    http1, http2,
    proxy::{self, Proxy},
    response::HttpResponse,
    sniff::{SniffingStream, Version},
};
use crate::tls::TlsFindings;

/// A connection that is ready for a request.
struct HttpConnection {
    stream: CloseOnDrop,
    peer: Peer,
    version: Version,
}

/// The connection settings for one request.
#[derive(Clone, Copy)]
pub(super) struct Requester<'a> {
    pub(super) shared: &'a Arc<Shared>,
    pub(super) origin: Origin,
    pub(super) findings: Option<&'a TlsFindings>,
    pub(super) trust: &'a Trust,
    pub(super) client: Option<&'a ClientFiles>,
    pub(super) proxy: Option<&'a Proxy>,
    /// The name to send as SNI and to verify.
    pub(super) name: &'a str,
    /// True if the server is known to support only HTTP/2.
    pub(super) http2: &'a AtomicBool,
    /// The only HTTP version to use, if the protocol needs one.
    pub(super) required_version: Option<Version>,
    pub(super) budget: Budget,
}

/// Measurements of one request, also filled in if it fails.
#[derive(Default)]
pub(super) struct RequestStats {
    pub(super) timings: Timings,
    pub(super) expiry: Option<Expiry>,
}

/// The reason that an attempt got no response.
enum AttemptError {
    ProbeError(ProbeError),
    /// The request must be retried with this HTTP version.
    WrongVersion(Version),
}

impl From<ProbeError> for AttemptError {
    fn from(error: ProbeError) -> Self {
        Self::ProbeError(error)
    }
}

impl Requester<'_> {
    /// Sends one request and reads the response head. Retries once if the server uses another HTTP version.
    pub(super) async fn send(
        self,
        url: &Url,
        request: Request<Bytes>,
        stats: &mut RequestStats,
    ) -> Result<HttpResponse, ProbeError> {
        let known =
            if self.http2.load(Ordering::Relaxed) { Version::Http2 } else { Version::Http1 };
        let known = self.required_version.unwrap_or(known);
        let first = Box::pin(self.send_with_version(known, url, request.clone(), stats)).await;
        let version = match first {
            Ok(response) => return Ok(response),
            Err(AttemptError::ProbeError(error)) => {
                self.http2.store(false, Ordering::Relaxed);
                return Err(error);
            }
            Err(AttemptError::WrongVersion(_)) if self.required_version.is_some() => {
                let name = if known == Version::Http2 { "HTTP/2" } else { "HTTP/1.1" };
                return Err(ProbeError::failed(format!(
                    "the server does not support {name}, which this protocol needs; check the port"
                )));
            }
            Err(AttemptError::WrongVersion(version)) => version,
        };
        self.http2.store(version == Version::Http2, Ordering::Relaxed);
        let second = Box::pin(self.send_with_version(version, url, request, stats)).await;
        second.map_err(|attempt| match attempt {
            AttemptError::ProbeError(error) => error,
            AttemptError::WrongVersion(_) => {
                ProbeError::failed("the server keeps switching between HTTP/1.1 and HTTP/2")
            }
        })
    }

    async fn send_with_version(
        self,
        version: Version,
        url: &Url,
        request: Request<Bytes>,
        stats: &mut RequestStats,
    ) -> Result<HttpResponse, AttemptError> {
        let request = self.prepare_for_proxy(url, request).await?;
        let HttpConnection { stream, peer, version } = self.open(version, url, stats).await?;
        if self.required_version.is_some_and(|required| required != version) {
            return Err(AttemptError::WrongVersion(version));
        }
        let (stream, prefix) = SniffingStream::new(stream);
        let (sent_at, address) = (Instant::now(), peer.address());
        let sending = async {
            match version {
                Version::Http1 => http1::send(stream, request, peer).await,
                // Boxed like the handshake, because every request would otherwise allocate and copy its large state.
                Version::Http2 => Box::pin(http2::send(stream, url.scheme(), request, peer)).await,
            }
        };
        let response =
            self.budget.run(sending, || ProbeError::timed_out(Phase::Waiting, address)).await;
        stats.timings.first_byte = Some(sent_at.elapsed());
        match (response, prefix.version()) {
            (Ok(response), _) if response.status() == 407 && self.proxy.is_some() => {
                Err(proxy::auth_required().into())
            }
            (Ok(response), _) => Ok(response),
            (Err(_), Some(other)) if other != version => Err(AttemptError::WrongVersion(other)),
            (Err(error), _) => Err(error.into()),
        }
    }

    /// Rewrites a plain HTTP request for a proxy: absolute URL and proxy credentials.
    async fn prepare_for_proxy(
        self,
        url: &Url,
        mut request: Request<Bytes>,
    ) -> Result<Request<Bytes>, ProbeError> {
        if let Some(proxy) = self.proxy.filter(|_| url.scheme() == "http") {
            let target = &url[..url::Position::AfterQuery];
            let unusable = |_| {
                ProbeError::failed(format!(
                    "cannot build a request for {}",
                    redact::url(url.as_str())
                ))
            };
            *request.uri_mut() = target.parse().map_err(unusable)?;
            if let Some(value) = proxy.authorization(self.shared, self.budget).await? {
                request.headers_mut().insert(PROXY_AUTHORIZATION, value);
            }
        }
        Ok(request)
    }

    /// Connects to the URL's host and verifies its certificate.
    async fn open(
        self,
        version: Version,
        url: &Url,
        stats: &mut RequestStats,
    ) -> Result<HttpConnection, AttemptError> {
        if url.scheme() != "https" {
            let (stream, address) =
                dial(self.shared, self.origin, self.proxy, url, self.budget, &mut stats.timings)
                    .await?;
            let stream = CloseOnDrop::new(stream);
            return Ok(HttpConnection { stream, peer: Peer::plain(address), version });
        }
        let (tls, budget) = (&self.shared.client.tls, self.budget);
        let identity = Identity::new(self.name).map_err(ProbeError::failed)?;
        // Load credentials first, so that an unreadable file causes no connection to the target.
        let credentials = tls.credentials(self.trust, self.client, budget).await?;
        let connection =
            dial(self.shared, self.origin, self.proxy, url, self.budget, &mut stats.timings)
                .await?;
        let protocols: &[&[u8]] = match version {
            Version::Http1 => &[b"http/1.1"],
            Version::Http2 => &[b"h2", b"http/1.1"],
        };
        let (tls_settings, timings) = ((&identity, &credentials), &mut stats.timings);
        let handshake = tls.handshake(connection, tls_settings, protocols, budget, timings);
        let session = match Box::pin(handshake).await {
            Err(error) if version == Version::Http1 && error == no_protocol() => {
                return Err(AttemptError::WrongVersion(Version::Http2));
            }
            other => other,
        };
        self.assess(url, &identity, session.as_ref().ok());
        let session = session?;
        let (expiry, verdict) = session.verify(&credentials, &identity);
        stats.expiry = expiry;
        if let Err(error) = verdict {
            Box::pin(session.close(budget)).await;
            return Err(error.into());
        }
        let version =
            if session.protocol() == Some(b"http/1.1") { Version::Http1 } else { version };
        Ok(HttpConnection {
            peer: session.peer(),
            stream: CloseOnDrop::new(session.into_stream()),
            version,
        })
    }

    fn assess(self, url: &Url, identity: &Identity, session: Option<&Session>) {
        let Some(findings) = self.findings else { return };
        findings.observe(session, identity, |budget| {
            let shared = Arc::clone(self.shared);
            let origin = self.origin;
            let proxy = self.proxy.cloned();
            let url = url.clone();
            async move {
                let timings = &mut Timings::default();
                let (stream, _) =
                    dial(&shared, origin, proxy.as_ref(), &url, budget, timings).await?;
                Ok(stream)
            }
        });
    }
}

/// Connects to the server, directly or through the proxy.
async fn dial(
    shared: &Shared,
    origin: Origin,
    proxy: Option<&Proxy>,
    url: &Url,
    budget: Budget,
    timings: &mut Timings,
) -> Result<(TcpStream, SocketAddr), ProbeError> {
    let dialer = shared.client.dialer(origin);
    let endpoint = endpoint(url)?;
    let Some(proxy) = proxy else {
        return dialer.dial(&endpoint, budget, timings).await;
    };
    // Only IP literals can be checked here; the proxy resolves names.
    if let Host::Address(ip) = endpoint.host {
        dialer.permit(SocketAddr::new(ip, endpoint.port))?;
    }
    if url.scheme() == "http" {
        return proxy.dial(dialer, budget, timings).await;
    }
    let target = format!("{}:{}", url.host_str().unwrap_or_default(), endpoint.port);
    proxy.tunnel((shared, dialer), &target, budget, timings).await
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
