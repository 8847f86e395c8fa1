//! Refuses changes that a page of another site has a browser ask for: a form without a body, or with a plain
//! one, is sent wherever a page likes, and nobody is asked first.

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

/// What a browser says of who asks (W3C Fetch Metadata), where it trusts the connection.
const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// Lets pass what changes nothing, and what a page of this node or no page at all asks for.
pub(crate) async fn refuse_foreign_pages(
    State(hosts): State<Hosts>,
    request: Request,
    next: Next,
) -> Response {
    match check_site(&hosts, request.headers(), request.uri()) {
        Err(error) if !request.method().is_safe() => error.into_response(),
        _ => next.run(request).await,
    }
}

/// Refuses what a page of another site asks for.
pub(crate) fn check_site(hosts: &Hosts, headers: &HeaderMap, uri: &Uri) -> Result<(), ApiError> {
    if !is_foreign(hosts, headers, uri) {
        return Ok(());
    }
    let detail = "a page of another site has sent this request; send it without a browser, or from a \
                  page of this node; a proxy in between must pass `Host` on";
    Err(ApiError::new(Kind::ForeignSite, detail))
}

/// Whether a browser asks for a page that did not come from here. Others than browsers say nothing of either.
fn is_foreign(hosts: &Hosts, headers: &HeaderMap, uri: &Uri) -> bool {
    if let Some(site) = headers.get(FETCH_SITE) {
        return site != "same-origin" && site != "none";
    }
    let Some(origin) = headers.get(ORIGIN) else { return false };
    // The proxy at the external URL may replace `Host`, or drop its port.
    if hosts.external().is_some_and(|external| origin == external.origin.as_str()) {
        return false;
    }
    // HTTP/2 has the host beside the path, and then the header does not count.
    let beside = uri.authority().map(|authority| authority.as_str().as_bytes());
    let Some(host) = beside.or(headers.get(HOST).map(HeaderValue::as_bytes)) else { return true };
    // One that is `null` names nobody.
    let page = origin.to_str().ok().and_then(|origin| origin.split_once("://"));
    page.is_none_or(|(_, page)| !page.as_bytes().eq_ignore_ascii_case(host))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn foreign(headers: &[(&'static str, &'static str)]) -> bool {
        foreign_to("/-/reload", headers)
    }

    fn foreign_to(target: &'static str, headers: &[(&'static str, &'static str)]) -> bool {
        let headers = headers
            .iter()
            .map(|(name, value)| (HeaderName::from_static(name), HeaderValue::from_static(value)));
        let headers: HeaderMap = headers.collect();
        is_foreign(&Hosts::default(), &headers, &Uri::from_static(target))
    }

    #[test]
    fn who_is_no_browser_is_never_foreign() {
        assert!(!foreign(&[]));
        assert!(!foreign(&[("host", "n1:7420")]));
    }

    #[test]
    fn what_the_browser_says_of_the_page_counts() {
        for (site, is_so) in
            [("same-origin", false), ("none", false), ("same-site", true), ("cross-site", true)]
        {
            // A proxy may have changed the host.
            let origin = ("origin", "https://monitor.example");
            assert_eq!(foreign(&[("sec-fetch-site", site), origin]), is_so, "{site}");
        }
    }

    #[test]
    fn else_the_page_must_come_from_the_host_that_is_asked() {
        for (host, origin, is_so) in [
            ("n1:7420", "http://n1:7420", false),
            ("monitor.example", "https://Monitor.example", false),
            ("n1:7420", "http://n1:8080", true),
            ("n1:7420", "http://elsewhere.example", true),
            ("n1:7420", "null", true),
        ] {
            assert_eq!(foreign(&[("host", host), ("origin", origin)]), is_so, "{origin}");
        }
        // HTTP/2 has the host beside the path.
        let target = "http://n1:7420/-/reload";
        assert!(!foreign_to(target, &[("origin", "http://n1:7420")]));
        let odd = [("origin", "http://elsewhere.example"), ("host", "elsewhere.example")];
        assert!(foreign_to(target, &odd));
    }
}
