//! Cookies of one probe run, kept across its redirects (RFC 6265).

use cookie_store::CookieStore;
use hyper::{
    HeaderMap,
    header::{COOKIE, HeaderValue, SET_COOKIE},
};

use super::redirect::Hop;

/// A cookie jar. Its size is bounded by the size limit of response heads.
#[derive(Debug, Default)]
pub(super) struct CookieJar(CookieStore);

impl CookieJar {
    /// Stores the cookies that a response sets. Invalid cookies are ignored, as in browsers.
    pub(super) fn store(&mut self, headers: &HeaderMap, from: &Hop) {
        for cookie in headers.get_all(SET_COOKIE) {
            let text = String::from_utf8_lossy(cookie.as_bytes());
            self.0.parse(&text, &from.cookie_url()).ok();
        }
    }

    /// Builds the `Cookie` header for a request from the stored cookies and the configured ones that they do not
    /// override. Configured cookies go only to the configured host.
    pub(super) fn header(&self, declared: &HeaderMap, to: &Hop) -> Option<HeaderValue> {
        if self.0.iter_any().next().is_none() && !declared.contains_key(COOKIE) {
            return None;
        }
        let to_url = to.cookie_url();
        let stored: Vec<_> = self.0.get_request_values(&to_url).collect();
        let declared = declared.get(COOKIE).filter(|_| to.on_configured_host);
        let declared = declared.map(|value| String::from_utf8_lossy(value.as_bytes()));
        let declared = declared.as_deref().unwrap_or_default();
        let name = |pair: &str| pair.split('=').next().unwrap_or_default().trim().to_owned();
        let still = declared.split(';').map(str::trim).filter(|pair| {
            !pair.is_empty() && !stored.iter().any(|(known, _)| *known == name(pair))
        });
        let all: Vec<String> = still
            .map(str::to_owned)
            .chain(stored.iter().map(|(name, value)| format!("{name}={value}")))
            .collect();
        if all.is_empty() { None } else { HeaderValue::from_str(&all.join("; ")).ok() }
    }
}

#[cfg(test)]
mod tests {
    use hyper::Method;

    use super::*;

    fn at(url: &str) -> Hop {
        let url = url.parse().expect("a URL");
        Hop {
            url,
            method: Method::GET,
            with_body: false,
            on_configured_host: true,
            virtual_host: None,
        }
    }

    /// Returns the `Cookie` header for `to` after `http://shop.example/a/b` has set these cookies.
    fn sent(set: &[&str], to: &str) -> String {
        let mut headers = HeaderMap::new();
        for cookie in set {
            headers.append(SET_COOKIE, HeaderValue::from_str(cookie).expect("it can be sent"));
        }
        let mut cookie_jar = CookieJar::default();
        cookie_jar.store(&headers, &at("http://shop.example/a/b"));
        let declared = HeaderValue::from_static("team=shop; a=0");
        let header = cookie_jar.header(&[(COOKIE, declared)].into_iter().collect(), &at(to));
        header.expect("some are declared").to_str().expect("it is text").to_owned()
    }

    #[test]
    fn cookies_respect_domain_path_and_expiry() {
        for (set, to, expected) in [
            ("a=1; Path=/", "http://shop.example/", "team=shop; a=1"),
            ("a=1", "http://shop.example/a/c", "team=shop; a=1"),
            ("a=1", "http://shop.example/", "team=shop; a=0"),
            ("a=1; Path=/; Domain=shop.example", "http://www.shop.example/", "team=shop; a=1"),
            ("a=1; Path=/", "http://www.shop.example/", "team=shop; a=0"),
            ("a=1; Path=/; Domain=other.example", "http://other.example/", "team=shop; a=0"),
            ("a=1; Path=/; Max-Age=0", "http://shop.example/", "team=shop; a=0"),
            (
                "a=1; Path=/; Expires=Thu, 01 Jan 1970 00:00:00 GMT",
                "http://shop.example/",
                "team=shop; a=0",
            ),
            ("no cookie", "http://shop.example/", "team=shop; a=0"),
        ] {
            assert_eq!(sent(&[set], to), expected, "{set}");
        }
        let replaced = ["a=1; Path=/", "a=2; Path=/", "b=\"x y\"; Path=/; HttpOnly"];
        let found = sent(&replaced, "http://shop.example/");
        assert!(found.starts_with("team=shop; ") && found.contains("a=2"), "{found}");
        assert!(!found.contains("a=1") && found.contains("b="), "{found}");
    }

    #[test]
    fn secure_cookie_is_not_sent_over_http() {
        let set = ["a=1; Path=/; Secure"];
        assert_eq!(sent(&set, "http://shop.example/"), "team=shop; a=0");
    }
}
