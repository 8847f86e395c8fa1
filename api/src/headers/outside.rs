//! The path prefix under which a reverse proxy serves the API (`X-Forwarded-Prefix`).
//!
//! Invariant: the prefix is used only for links in the response to the same request.

use std::convert::Infallible;

use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, HeaderName, request::Parts},
};

pub(crate) const FORWARDED_PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");
const MAX: usize = 500;

/// The prefix that a proxy stripped from the request path; empty if there is none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Outside(String);

impl Outside {
    /// Returns an API path as the client must request it.
    pub(crate) fn path(&self, path: &str) -> String {
        format!("{}{path}", self.0)
    }

    pub(crate) fn is_elsewhere(&self) -> bool {
        !self.0.is_empty()
    }

    /// Joins the prefixes of all proxies, outermost first. An invalid prefix is ignored.
    fn read(headers: &HeaderMap) -> Self {
        let mut whole = String::new();
        for value in headers.get_all(FORWARDED_PREFIX) {
            let Ok(text) = value.to_str() else { return Self::default() };
            for prefix in text.split(',') {
                whole.push_str(prefix.trim().trim_end_matches('/'));
            }
        }
        if is_path(&whole) { Self(whole) } else { Self::default() }
    }
}

/// Validates a prefix. `//` is rejected because it would start a host name.
fn is_path(text: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || "/-._~%@:+".contains(c);
    text.starts_with('/') && !text.contains("//") && text.len() <= MAX && text.chars().all(plain)
}

impl<S: Sync> FromRequestParts<S> for Outside {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::read(&parts.headers))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outside(values: &[&str]) -> String {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append(FORWARDED_PREFIX, value.parse().unwrap());
        }
        Outside::read(&headers).path("/docs")
    }

    #[test]
    fn a_path_is_shown_as_the_proxies_have_it() {
        assert_eq!(outside(&[]), "/docs");
        assert_eq!(outside(&["/monitor/"]), "/monitor/docs");
        assert_eq!(outside(&["/a, /b"]), "/a/b/docs");
        assert_eq!(outside(&["/a", "/b"]), "/a/b/docs");
    }

    #[test]
    fn what_leads_elsewhere_is_passed_over() {
        let long = format!("/{}", "x".repeat(MAX));
        for bad in ["//evil.example", "evil.example", "/a>; rel=x", "/a b", "/a\"", "/", "", &long]
        {
            assert_eq!(outside(&[bad]), "/docs", "{bad}");
        }
        assert_eq!(outside(&["/", "/evil.example"]), "/evil.example/docs", "still a path on this host");
    }
}
