//! Reads responses, and describes failures without credentials.

use client::{
    error::own_fault,
    http::{Redactor, describe_chain, read_body},
};
use model::{attempt::Attempt, redact::REDACTED};
use reqwest::Response;
use serde::{Deserialize, Serialize};
use url::Url;

/// The part of an error response that is examined. It is longer than the quote, which redaction shortens.
const MAX_ERROR_BYTES: usize = 8 * 1_024;

/// The reason that a request failed.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum Failure {
    /// The node's network, resolver or credentials may be at fault, so another node tries. Has the attempt if the
    /// connection failed, unless the failure is from a 0.4.0 node.
    #[error("{0}")]
    Unreachable(String, Option<Attempt>),
    /// The server or the configuration is at fault.
    #[error("{0}")]
    Final(String),
}

impl Failure {
    /// Creates a failure that another node may not have, without a typed cause.
    #[must_use]
    pub fn unreachable(reason: String) -> Self {
        Self::Unreachable(reason, None)
    }

    /// Creates the failure of a request that got no complete response.
    #[must_use]
    pub fn of_request(error: reqwest::Error) -> Self {
        let attempt = client::http::attempt(&error);
        Self::Unreachable(describe_chain(error), Some(attempt))
    }

    /// Returns the attempt, if the connection failed.
    #[must_use]
    pub fn attempt(&self) -> Option<Attempt> {
        match self {
            Self::Unreachable(_, attempt) => *attempt,
            Self::Final(_) => None,
        }
    }

    /// Returns true if the sender is at fault, so that the failure says nothing about the server.
    #[must_use]
    pub fn is_own(&self) -> bool {
        self.attempt().and_then(own_fault).is_some()
    }
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self::unreachable(reason)
    }
}

/// Describes an error response by its status and the start of its body, without the credentials that
/// [`client::http::send`] has recorded.
pub async fn describe_error(mut response: Response) -> String {
    let text = response.chunk().await.ok().flatten().unwrap_or_default();
    let text = String::from_utf8_lossy(&text[..text.len().min(MAX_ERROR_BYTES)]);
    let text = Redactor::of(&response).redact(&without_query(&text, response.url()));
    // Thanos lists the addresses of its receivers before the cause of a conflict.
    let cause = text.find(" add ").filter(|_| response.status() == reqwest::StatusCode::CONFLICT);
    let text = &text[cause.unwrap_or(0)..];
    format!("HTTP {}: {:.200}", response.status(), text.trim().replace(char::is_control, " "))
}

/// Error pages often repeat the request's URL, whose query may hold a password.
fn without_query(text: &str, url: &Url) -> String {
    let pairs = url.query().unwrap_or_default().split('&');
    pairs.fold(text.to_owned(), |text, pair| match pair.split_once('=') {
        Some((name, value)) if !value.is_empty() => {
            text.replace(pair, &format!("{name}={REDACTED}"))
        }
        _ => text,
    })
}

/// Reads the body of a 2xx response.
///
/// # Errors
///
/// Fails for another status, or if the body exceeds `max` bytes.
pub async fn body(mut response: Response, max: usize) -> Result<Vec<u8>, String> {
    if !response.status().is_success() {
        return Err(describe_error(response).await);
    }
    let body = read_body(&mut response, max).await.map_err(describe_chain)?;
    body.ok_or_else(|| too_long(max))
}

/// Describes a body of more than `max` bytes.
#[must_use]
pub fn too_long(max: usize) -> String {
    format!(
        "the response is longer than the body size limit of {}",
        model::size::format(max as u64)
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_page_does_not_reveal_the_query() {
        let url = "http://db/write?u=ann&p=hunter2".parse().unwrap();
        let displayed = without_query("Cannot POST /write?u=ann&amp;p=hunter2", &url);
        assert_eq!(displayed, "Cannot POST /write?u=***&amp;p=***");
    }
}
