//! CSRF protection: rejects state-changing requests from other sites. A page can submit an empty or plain-text form to
//! any URL without a CORS preflight.

use axum::{
    extract::{Request, State},
    http::{
        HeaderMap, HeaderName, HeaderValue, Uri,
        header::{HOST, ORIGIN},
    },
    middleware::Next,
    response::{IntoResponse, Response},
};

use crate::{
    error::{ApiError, Kind},
    hosts::Hosts,
};

/// W3C Fetch Metadata header, which browsers send only to trustworthy origins.
const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Allows safe methods, same-origin requests and clients that are not browsers.
pub(crate) async fn reject_cross_site(
    State(hosts): State<Hosts>,
    request: Request,
    next: Next,
) -> Response {
    match check_site(&hosts, request.headers(), request.uri()) {
        Err(error) if !request.method().is_safe() => error.into_response(),
        _ => next.run(request).await,
    }
}

/// Rejects a cross-site request.
pub(crate) fn check_site(hosts: &Hosts, headers: &HeaderMap, uri: &Uri) -> Result<(), ApiError> {
    if !is_cross_site(hosts, headers, uri) {
        return Ok(());
    }
    let detail = "this request came from a page on another site; send it without a browser or from a page on this node; a \
     reverse proxy must forward `Host`";
    Err(ApiError::new(Kind::CrossSite, detail))
}

/// Returns true if a browser sent the request for a page from another origin. Other clients send neither header.
fn is_cross_site(hosts: &Hosts, headers: &HeaderMap, uri: &Uri) -> bool {
    if let Some(site) = headers.get(FETCH_SITE) {
        return site != "same-origin" && site != "none";
    }
    let Some(origin) = headers.get(ORIGIN) else { return false };
    // The proxy at the external URL may replace `Host`, or drop its port.
    if hosts.external().is_some_and(|external| origin == external.origin.as_str()) {
        return false;
    }
    // In HTTP/2 the host is in the URI's authority, which takes precedence over the header.
    let beside = uri.authority().map(|authority| authority.as_str().as_bytes());
    let Some(host) = beside.or(headers.get(HOST).map(HeaderValue::as_bytes)) else { return true };
    // `Origin: null` counts as cross-site.
    let page = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    page.is_none_or(|(_, page)| !page.as_bytes().eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cross_site(headers: &[(&'static str, &'static str)]) -> bool {
        cross_site_to("/-/reload", headers)
    }

    fn cross_site_to(target: &'static str, headers: &[(&'static str, &'static str)]) -> bool {
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)));
        let headers: HeaderMap = headers.collect();
        is_cross_site(&Hosts::default(), &headers, &Uri::from_static(target))
    }

    #[test]
    fn non_browser_requests_are_never_cross_site() {
        assert!(!cross_site(&[]));
        assert!(!cross_site(&[("host", "n1:7420")]));
    }

    #[test]
    fn sec_fetch_site_takes_precedence() {
        for (site, expected) in
            [("same-origin", false), ("none", false), ("same-site", true), ("cross-site", true)]
        {
            // A proxy may have changed the host.
            let origin = ("origin", "https://monitor.example");
            assert_eq!(cross_site(&[("sec-fetch-site", site), origin]), expected, "{site}");
        }
    }

    #[test]
    fn origin_must_match_the_host_without_sec_fetch_site() {
        for (host, origin, expected) in [
            ("n1:7420", "http://n1:7420", false),
            ("monitor.example", "https://Monitor.example", false),
            ("n1:7420", "http://n1:8080", true),
            ("n1:7420", "http://elsewhere.example", true),
            ("n1:7420", "null", true),
        ] {
            assert_eq!(cross_site(&[("host", host), ("origin", origin)]), expected, "{origin}");
        }
        // In HTTP/2 the host is in the URI's authority.
        let target = "http://n1:7420/-/reload";
        assert!(!cross_site_to(target, &[("origin", "http://n1:7420")]));
        let odd = [("origin", "http://elsewhere.example"), ("host", "elsewhere.example")];
        assert!(cross_site_to(target, &odd));
    }
}
