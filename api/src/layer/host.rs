//! Rejects requests for unknown host names. See [`Hosts`] for the reason and the accepted names.

use axum::{
    extract::{Request, State},
    http::{Version, header::HOST},
    middleware::Next,
    response::{IntoResponse, Response},
};

use crate::{
    error::{ApiError, Kind},
    hosts::Hosts,
};

/// Maximum length of a rejected name in the error message.
const MAX_QUOTED_CHARS: usize = 253;

/// Allows requests for an accepted name or an IP address, and those without a host.
pub(crate) async fn reject_unknown_hosts(
    State(hosts): State<Hosts>,
    request: Request,
    next: Next,
) -> Response {
    match check_host(&hosts, &request) {
        Ok(()) => next.run(request).await,
        Err(error) => error.into_response(),
    }
}

/// Validates the host of a request. Also used by gRPC.
///
/// # Errors
///
/// Fails if the host is unknown or malformed.
pub(crate) fn check_host(hosts: &Hosts, request: &Request) -> Result<(), ApiError> {
    let Some(host) = requested_host(request)? else { return Ok(()) };
    match hosts.accepts(host) {
        Some(true) => Ok(()),
        Some(false) => {
            let host: String = host.chars().take(MAX_QUOTED_CHARS).collect();
            let detail = format!(
                "{host} is not a name of this node; if it should be, add it to `listen.hosts` in the \
                 node's configuration and restart the node, or use the node's address"
            );
            Err(ApiError::new(Kind::UnknownHost, detail))
        }
        None => Err(ApiError::invalid_at("Host", "expected a host, with or without a port")),
    }
}

/// Returns the requested host without its port (RFC 9110, section 7.2). `Host` is required only in HTTP/1.1, and must
/// not be repeated (RFC 9112, section 3.2).
fn requested_host(request: &Request) -> Result<Option<&str>, ApiError> {
    let mut lines = request.headers().get_all(HOST).iter();
    let line = lines.next();
    if lines.next().is_some() || (line.is_none() && request.version() == Version::HTTP_11) {
        return Err(ApiError::invalid_at("Host", "expected this header once"));
    }
    // If the request target includes the host, as in HTTP/2, the header is ignored.
    if let Some(authority) = request.uri().authority() {
        return Ok(Some(authority.host()));
    }
    let Some(line) = line else { return Ok(None) };
    let host = std::str::from_utf8(line.as_bytes()).ok().and_then(without_port);
    host.map(Some).ok_or_else(|| ApiError::invalid_at("Host", "expected a host and a port"))
}

fn without_port(text: &str) -> Option<&str> {
    match text.rsplit_once(':') {
        // A colon inside the brackets of an IPv6 address is not a port separator.
        Some((host, port)) if !port.ends_with(']') => {
            port.bytes().all(|digit| digit.is_ascii_digit()).then_some(host)
        }
        _ => Some(text),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_stripped() {
        for (text, host) in [
            ("n1:7420", Some("n1")),
            ("n1:", Some("n1")),
            ("n1", Some("n1")),
            ("[::1]:80", Some("[::1]")),
            ("[::1]", Some("[::1]")),
            ("n1:a", None),
        ] {
            assert_eq!(without_port(text), host, "{text}");
        }
    }
}
