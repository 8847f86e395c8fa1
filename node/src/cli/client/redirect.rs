//! Redirect handling.
//!
//! Invariant: the client never leaves the scheme, host and port that the user gave. Otherwise a server could make it
//! modify another node, or send that node a password.

use reqwest::{Method, Response, StatusCode, Url, header::LOCATION};

use super::shown;
use crate::cli::error::CliError;

/// Returns the URL to repeat the request at, or `None` if the response is not a redirect to follow.
///
/// # Errors
///
/// The redirect leads to another server or is not a URL.
pub(super) fn next(
    base: &Url,
    method: &Method,
    answer: &Response,
) -> Result<Option<Url>, CliError> {
    let is_sent_on = match answer.status() {
        StatusCode::MOVED_PERMANENTLY
        | StatusCode::FOUND
        | StatusCode::TEMPORARY_REDIRECT
        | StatusCode::PERMANENT_REDIRECT => true,
        // A 303 points to another resource to GET; it does not repeat the original method.
        StatusCode::SEE_OTHER => method == Method::GET,
        _ => false,
    };
    let Some(location) = answer.headers().get(LOCATION).filter(|_| is_sent_on) else {
        return Ok(None);
    };
    let location = String::from_utf8_lossy(location.as_bytes());
    let node = shown(base);
    match answer.url().join(&location) {
        Ok(mut next) if next.origin() == base.origin() => {
            // Use the credentials that the user gave. These setters fail only for URLs without a host.
            let _ = next.set_username(base.username());
            let _ = next.set_password(base.password());
            Ok(Some(next))
        }
        Ok(elsewhere) => Err(CliError::Failed(format!(
            "{node} redirects to {}, which is another server; the redirect was not followed. To use that server, \
             pass it to --server",
            shown(&elsewhere)
        ))),
        Err(_) => {
            Err(CliError::Failed(format!("{node} redirects to {location:?}, which is not a URL")))
        }
    }
}
