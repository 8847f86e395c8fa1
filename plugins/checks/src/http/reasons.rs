//! Failure reasons that name the request.
//!
//! Invariant: URLs in reasons have no credentials, query or fragment, and are short enough that the hint after them
//! fits into [`model::outcome::MAX_REASON`].

use client::{ProbeError, tls::NOT_TLS};
use hyper::{StatusCode, header::LOCATION};
use url::Url;

use super::{declared::StatusRange, redirect::Hop, response::HttpResponse};

/// Maximum length of a URL in a reason, in bytes.
const MAX_URL_BYTES: usize = 80;
/// Maximum number of expected status ranges in a reason.
const MAX_RANGES: usize = 4;

/// Builds the error for an unexpected status.
pub(super) fn unexpected_status(
    hop: &Hop,
    response: &HttpResponse,
    expected: &[StatusRange],
) -> ProbeError {
    let status = response.status();
    let mut reason = format!("{} {}", hop.method, display_url(&hop.url));
    let mut hint = "";
    if let Some(location) = location(hop, response) {
        reason.push_str(&format!(" was redirected ({status}) to {location}"));
        // A check that expects only redirects or an upgrade must not follow them.
        if expected.iter().any(|range| range.from < 300 && range.to >= 200) {
            hint = "; set `follow_redirects: 3` or use that URL";
        }
    } else {
        reason.push_str(&format!(" returned {status}"));
        // The standard phrase, because the server's own is untrusted and HTTP/2 has none.
        let phrase = StatusCode::from_u16(status).ok().and_then(|code| code.canonical_reason());
        if let Some(phrase) = phrase {
            reason.push_str(&format!(" {phrase}"));
        }
    }
    // Some servers signal a missing client certificate only by the status.
    if matches!(status, 400 | 401 | 403 | 495 | 496) && response.peer().wants_certificate() {
        hint = "; the server requested a client certificate; set client_cert_file";
    }
    if !expected.is_empty() && expected != [StatusRange::SUCCESS] {
        let ranges: Vec<_> = expected.iter().take(MAX_RANGES).map(ToString::to_string).collect();
        let more = if expected.len() > MAX_RANGES { ", ..." } else { "" };
        reason.push_str(&format!(", expected {}{more}", ranges.join(", ")));
    }
    reason.push_str(hint);
    ProbeError::failed(reason)
}

/// Prefixes a failure with the request. Misses are not about the target and stay unchanged.
pub(super) fn with_request(hop: &Hop, error: ProbeError) -> ProbeError {
    error.map_reason(|reason| format!("{} {}: {reason}", hop.method, display_url(&hop.url)))
}

/// Suggests `http://` if an `https://` URL points to a plain-text port.
pub(super) fn with_scheme_hint(hop: &Hop, error: ProbeError) -> ProbeError {
    if !matches!(&error, ProbeError::Failed { reason, .. } if reason == NOT_TLS) {
        return error;
    }
    let hint = "check the port, or use an http:// URL";
    with_request(hop, error.map_reason(|reason| format!("{reason}; {hint}")))
}

/// Formats the origin and the path of an HTTP URL.
pub(super) fn display_url(url: &Url) -> String {
    shorten(&format!("{}{}", url.origin().ascii_serialization(), url.path()))
}

/// Truncates a URL, and removes its query, its fragment, and path parameters such as `;jsessionid=`.
pub(super) fn shorten(url: &str) -> String {
    let url = url.split(['?', '#', ';']).next().unwrap_or_default();
    if url.len() <= MAX_URL_BYTES {
        return url.to_owned();
    }
    let end = url.floor_char_boundary(MAX_URL_BYTES - 3);
    format!("{}...", &url[..end])
}

/// Returns the destination of a redirect that could be followed; only its path if the origin is the same.
fn location(hop: &Hop, response: &HttpResponse) -> Option<String> {
    if !matches!(response.status(), 301..=303 | 307 | 308) {
        return None;
    }
    let text = String::from_utf8_lossy(response.headers().get(LOCATION)?.as_bytes());
    let url = hop.url.join(&text).ok().filter(|url| matches!(url.scheme(), "http" | "https"))?;
    Some(if url.origin() == hop.url.origin() { shorten(url.path()) } else { display_url(&url) })
}
