//! Redirect handling.
//!
//! Invariant: the client never leaves the scheme, host and port that the user gave. Otherwise a server could make it
//! modify another node, or send that node a password.

use reqwest::{Method, Response, StatusCode, Url, header::LOCATION};

use super::without_credentials;
use crate::error::CliError;

/// Returns the URL to repeat the request at, or `None` if the response is not a redirect to follow.
///
/// # Errors
///
/// The redirect leads to another server or is not a URL.
pub(super) fn next(
    base: &Url,
    method: &Method,
    response: &Response,
) -> Result<Option<Url>, CliError> {
    let is_redirect = match response.status() {
        StatusCode::MOVED_PERMANENTLY
        | StatusCode::FOUND
        | StatusCode::TEMPORARY_REDIRECT
        | StatusCode::PERMANENT_REDIRECT => true,
        // A 303 points to another resource to GET; it does not repeat the original method.
        StatusCode::SEE_OTHER => method == Method::GET,
        _ => false,
    };
    let Some(location) = response.headers().get(LOCATION).filter(|_| is_redirect) else {
        return Ok(None);
    };
    let location = String::from_utf8_lossy(location.as_bytes());
    let node = without_credentials(base);
    match response.url().join(&location) {
        Ok(mut next) if next.origin() == base.origin() => {
            // Use the credentials that the user gave. These setters fail only for URLs without a host.
            let _ = next.set_username(base.username());
            let _ = next.set_password(base.password());
            Ok(Some(next))
        }
        Ok(other) => Err(CliError::Failed(format!(
            "{node} redirects to {}, which is another server; the redirect was not followed. To use that server, \
             pass it to --server",
            without_credentials(&other)
        ))),
        Err(_) => {
            Err(CliError::Failed(format!("{node} redirects to {location:?}, which is not a URL")))
        }
    }
}
