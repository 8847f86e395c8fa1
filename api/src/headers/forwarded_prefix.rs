//! The path prefix under which a reverse proxy serves the API (`X-Forwarded-Prefix`).
//!
//! Invariant: the prefix is used only for links in the response to the same request.

use std::convert::Infallible;

use axum::{
    extract::FromRequestParts,
    http::{HeaderMap, HeaderName, request::Parts},
};

pub(crate) const FORWARDED_PREFIX: HeaderName = HeaderName::from_static("x-forwarded-prefix");
const MAX_PREFIX_BYTES: usize = 500;

/// The prefix that a proxy stripped from the request path; empty if there is none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct ForwardedPrefix(String);

impl ForwardedPrefix {
    /// Returns an API path as the client must request it.
    pub(crate) fn path(&self, path: &str) -> String {
        format!("{}{path}", self.0)
    }

    pub(crate) fn is_set(&self) -> bool {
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
    text.starts_with('/')
        && !text.contains("//")
        && text.len() <= MAX_PREFIX_BYTES
        && text.chars().all(plain)
}

impl<S: Sync> FromRequestParts<S> for ForwardedPrefix {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(Self::read(&parts.headers))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn docs_path(values: &[&str]) -> String {
        let mut headers = HeaderMap::new();
        for value in values {
            headers.append(FORWARDED_PREFIX, value.parse().unwrap());
        }
        ForwardedPrefix::read(&headers).path("/docs")
    }

    #[test]
    fn prefixes_are_prepended_to_paths() {
        assert_eq!(docs_path(&[]), "/docs");
        assert_eq!(docs_path(&["/monitor/"]), "/monitor/docs");
        assert_eq!(docs_path(&["/a, /b"]), "/a/b/docs");
        assert_eq!(docs_path(&["/a", "/b"]), "/a/b/docs");
    }

    #[test]
    fn invalid_prefix_is_ignored() {
        let long = format!("/{}", "x".repeat(MAX_PREFIX_BYTES));
        for bad in ["//evil.example", "evil.example", "/a>; rel=x", "/a b", "/a\"", "/", "", &long]
        {
            assert_eq!(docs_path(&[bad]), "/docs", "{bad}");
        }
        assert_eq!(
            docs_path(&["/", "/evil.example"]),
            "/evil.example/docs",
            "still a path on this host"
        );
    }
}
