//! Validation of provider URLs: HTTPS is required, except on loopback (for local testing).

use url::{Host, Url};

/// Returns true if the URL's host is `localhost` or a loopback address.
pub(crate) fn is_loopback(url: &Url) -> bool {
    match url.host() {
        Some(Host::Domain(name)) => name == "localhost",
        Some(Host::Ipv4(ip)) => ip.is_loopback(),
        Some(Host::Ipv6(ip)) => ip.is_loopback(),
        None => false,
    }
}

/// Parses an issuer URL. Returns `None` if it is invalid (OpenID Connect Discovery 1.0, section 2).
pub(crate) fn issuer(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    let is_bare = url.username().is_empty()
        && url.password().is_none()
        && url.query().is_none()
        && url.fragment().is_none();
    let is_safe = url.scheme() == "https" || url.scheme() == "http" && is_loopback(&url);
    (is_bare && is_safe).then_some(url)
}

/// Parses an endpoint URL from the issuer's metadata. Only a loopback issuer may use plain HTTP endpoints, so that a
/// remote issuer cannot direct requests to services on loopback.
pub(crate) fn endpoint(text: &str, issuer: &str) -> Option<Url> {
    let url = Url::parse(text).ok()?;
    let is_local = issuer.starts_with("http:") && url.scheme() == "http" && is_loopback(&url);
    (url.scheme() == "https" || is_local).then_some(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn issuer_must_use_https_or_loopback() {
        for good in [
            "https://login.example",
            "https://login.example/realms/a/",
            "http://127.0.0.1:8080",
            "http://127.9.9.9",
            "http://[::1]:1/a",
            "http://localhost:3000/",
        ] {
            assert!(issuer(good).is_some(), "{good}");
        }
        for bad in [
            "",
            "login.example",
            "http://login.example",
            "http://localhost.example",
            "http://10.0.0.1",
            "ftp://localhost",
            "https://me@login.example",
            "https://:secret@login.example",
            "https://login.example?a=b",
            "https://login.example/#a",
        ] {
            assert!(issuer(bad).is_none(), "{bad}");
        }
    }

    #[test]
    fn remote_issuer_cannot_use_plain_http_endpoints() {
        let (distant, local) = ("https://login.example", "http://127.0.0.1:8080");
        assert!(endpoint("https://keys.example/a", distant).is_some());
        assert!(endpoint("http://127.0.0.1:8080/keys", local).is_some());
        assert!(endpoint("http://127.0.0.1:8080/keys", distant).is_none());
        assert!(endpoint("http://keys.example", local).is_none());
        assert!(endpoint("urn:nowhere", distant).is_none());
    }
}
