//! Sends a request over HTTP/1.1.

use client::{Phase, ProbeError, error::cause, tls::Peer};
use http_body_util::Full;
use hyper::{Request, body::Bytes, client::conn::http1::Builder};
use hyper_util::rt::TokioIo;
use tokio::io::{AsyncRead, AsyncWrite};

use super::response::{Body, Driver, HttpResponse};

pub(super) const MAX_HEAD: usize = 64 * 1024;
const MAX_HEADERS: usize = 100;

/// Sends a request over a dedicated connection and reads the response head.
pub(super) async fn send(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<Bytes>,
    peer: Peer,
) -> Result<HttpResponse, ProbeError> {
    let broken = |error| classify_error(&error, Phase::Waiting, &peer);
    let mut builder = Builder::new();
    builder.max_header_size(MAX_HEAD).max_headers(MAX_HEADERS);
    let (mut sender, connection) = builder.handshake(TokioIo::new(stream)).await.map_err(broken)?;
    let mut connection = Driver::new(async move {
        // Connection errors reach the caller through the response future.
        connection.await.ok();
    });
    let sending = sender.send_request(request.map(Full::new));
    let (head, body) = connection.drive(sending).await.map_err(broken)?.into_parts();
    let head = hyper::Response::from_parts(head, ());
    Ok(HttpResponse::new(head, Body::Http1(body), connection, peer))
}

/// Classifies a hyper error.
pub(super) fn classify_error(error: &hyper::Error, phase: Phase, peer: &Peer) -> ProbeError {
    if error.is_parse() && error.to_string().contains("too large") {
        let kib = MAX_HEAD / 1024;
        return ProbeError::failed(format!(
            "the response head exceeds {kib} KiB or {MAX_HEADERS} headers"
        ));
    }
    if error.is_parse() {
        return ProbeError::failed(format!("malformed HTTP response: {error}"));
    }
    match cause::<std::io::Error>(error) {
        Some(io) if is_malformed(io) => {
            ProbeError::failed(format!("malformed HTTP response: {io}"))
        }
        Some(io) => peer.classify_error(io, phase),
        None if error.is_user() => ProbeError::failed(format!("cannot send the request: {error}")),
        None => peer.with_certificate_hint(ProbeError::closed(phase, peer.address())),
    }
}

/// Returns true for body framing errors. Like TLS errors, they arrive as `io::Error` of kind `InvalidData`.
fn is_malformed(error: &std::io::Error) -> bool {
    let framing =
        matches!(error.kind(), std::io::ErrorKind::InvalidInput | std::io::ErrorKind::InvalidData);
    framing && cause::<rustls::Error>(error).is_none()
}
