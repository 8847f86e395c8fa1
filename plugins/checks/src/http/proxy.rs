//! HTTP proxy support (RFC 9110, section 9.3.6).
//!
//! Invariant: an error of the proxy itself is never a failure of the target.

use std::net::SocketAddr;

use client::{
    Budget, Phase, ProbeError,
    dial::{Dialer, Endpoint},
    secrets::BasicAuth,
    timings::Timings,
};
use hyper::header::HeaderValue;
use kit::Shared;
use model::{Miss, attempt::Cause};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};
use url::Url;

use super::credentials::basic;
use super::{HttpCheck, exchange::endpoint};

const MAX_HEAD: usize = 16 * 1024;

/// The address and credentials of a proxy.
#[derive(Clone)]
pub(super) struct Proxy {
    endpoint: Endpoint,
    auth: Option<BasicAuth>,
}

impl Proxy {
    /// Returns the check's proxy, if any, or why its settings are invalid.
    pub(super) fn of(check: &HttpCheck) -> Result<Option<Self>, String> {
        let Some(url) = &check.proxy_url else { return Ok(None) };
        let url = Url::parse(url).map_err(|error| format!("cannot use proxy_url: {error}"))?;
        let endpoint = endpoint(&url).map_err(|_| "proxy_url has no host".to_owned())?;
        Ok(Some(Self { endpoint, auth: check.proxy_auth.clone() }))
    }

    /// The value of the `Proxy-Authorization` header.
    pub(super) async fn authorization(
        &self,
        shared: &Shared,
        budget: Budget,
    ) -> Result<Option<HeaderValue>, ProbeError> {
        match &self.auth {
            Some(auth) => basic(&shared.client.secrets, auth, budget).await.map(Some),
            None => Ok(None),
        }
    }

    /// Connects to the proxy.
    pub(super) async fn dial(
        &self,
        dialer: Dialer<'_>,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<(TcpStream, SocketAddr), ProbeError> {
        let dialled = dialer.dial(&self.endpoint, budget, timings).await;
        dialled.map_err(|error| match error {
            ProbeError::Failed { reason, .. } => {
                ProbeError::missed(Miss::NoRoute, format!("the proxy cannot be reached: {reason}"))
            }
            missed @ ProbeError::Missed { .. } => missed,
        })
    }

    /// Opens a CONNECT tunnel to `host:port`.
    pub(super) async fn tunnel(
        &self,
        (shared, dialer): (&Shared, Dialer<'_>),
        target: &str,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<(TcpStream, SocketAddr), ProbeError> {
        let authorization = self.authorization(shared, budget).await?;
        let (mut stream, address) = self.dial(dialer, budget, timings).await?;
        let late = || {
            let reason = format!("timed out connecting to {target} through the proxy");
            ProbeError::unreached(Phase::Connecting, Cause::TimedOut, target, reason)
        };
        let connecting = send_connect(&mut stream, target, authorization.as_ref(), address);
        let status = budget.run(connecting, late).await?;
        check_connect_status(status, target).map(|()| (stream, address))
    }
}

pub(super) fn auth_required() -> ProbeError {
    let detail = "the proxy requires authentication (status 407); set proxy_auth";
    ProbeError::missed(Miss::Permission, detail)
}

/// Classifies the status of the proxy's response to CONNECT.
fn check_connect_status(status: u16, target: &str) -> Result<(), ProbeError> {
    match status {
        200..=299 => Ok(()),
        502..=504 => {
            let reason = format!("the proxy cannot reach {target}: status {status}");
            Err(ProbeError::unreached(Phase::Connecting, Cause::Unreachable, target, reason))
        }
        407 => Err(auth_required()),
        _ => Err(ProbeError::missed(
            Miss::Permission,
            format!("the proxy rejected the connection to {target}: status {status}"),
        )),
    }
}

async fn send_connect(
    stream: &mut TcpStream,
    target: &str,
    authorization: Option<&HeaderValue>,
    address: SocketAddr,
) -> Result<u16, ProbeError> {
    let mut request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\n").into_bytes();
    if let Some(value) = authorization {
        request.extend([b"Proxy-Authorization: ", value.as_bytes(), b"\r\n"].concat());
    }
    request.extend(b"\r\n");
    let own =
        |reason: String| ProbeError::missed(Miss::NoRoute, format!("the proxy failed: {reason}"));
    let broken = |error: std::io::Error| match ProbeError::io(&error, Phase::Waiting, address) {
        ProbeError::Failed { reason, .. } => own(reason),
        missed @ ProbeError::Missed { .. } => missed,
    };
    stream.write_all(&request).await.map_err(broken)?;
    let mut head = Vec::new();
    // Read byte by byte, because anything after the head comes from the target.
    while !head.ends_with(b"\r\n\r\n") {
        if head.len() >= MAX_HEAD {
            return Err(own("its response head is too large".to_owned()));
        }
        head.push(stream.read_u8().await.map_err(broken)?);
    }
    let status = head.strip_prefix(b"HTTP/1.").and_then(|rest| rest.get(2..5));
    let status = status.and_then(|code| std::str::from_utf8(code).ok()?.parse().ok());
    status.ok_or_else(|| own("its response is not HTTP".to_owned()))
}
