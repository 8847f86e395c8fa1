//! Builds header values from secrets. `Permit` authorizes a request before any secret is read.
//!
//! Invariant: the contents of a secret file never appear in a message.

use std::path::Path;

use base64::{Engine, engine::general_purpose::STANDARD};
use client::{
    Budget, ProbeError,
    secrets::{BasicAuth, SecretRef, Secrets, without_line_break},
};
use hyper::header::HeaderValue;
use model::Miss;

/// The value of the `Authorization` header for a bearer token (RFC 6750).
pub(super) async fn bearer(
    secrets: &Secrets,
    secret: &SecretRef,
    budget: Budget,
) -> Result<HeaderValue, ProbeError> {
    let (path, text) = secrets.read_unchecked(secret, budget).await?;
    let token = std::str::from_utf8(&text).unwrap_or_default().trim();
    // Some services, such as NetBox, show a new token with its scheme. A token itself has no space.
    let token = token.strip_prefix("Bearer ").unwrap_or(token);
    let header = HeaderValue::from_str(&format!("Bearer {token}"));
    match header {
        Ok(mut header) if !token.is_empty() => {
            header.set_sensitive(true);
            Ok(header)
        }
        _ => Err(not_one_line(&path, "token")),
    }
}

/// The value of an `Authorization` header for a user name and password, in UTF-8 (RFC 7617).
pub(super) async fn basic(
    secrets: &Secrets,
    auth: &BasicAuth,
    budget: Budget,
) -> Result<HeaderValue, ProbeError> {
    let (path, text) = secrets.read_unchecked(&auth.password, budget).await?;
    let password = without_line_break(&text);
    if password.iter().any(u8::is_ascii_control) {
        return Err(not_one_line(&path, "password"));
    }
    let both = [auth.username.as_bytes(), b":", password].concat();
    let header = HeaderValue::from_str(&format!("Basic {}", STANDARD.encode(both)));
    let mut header = header.map_err(|_| not_one_line(&path, "password"))?;
    header.set_sensitive(true);
    Ok(header)
}

/// Reads a secret as the complete value of a header.
pub(super) async fn secret_header(
    secrets: &Secrets,
    secret: &SecretRef,
    budget: Budget,
) -> Result<HeaderValue, ProbeError> {
    let (path, text) = secrets.read_unchecked(secret, budget).await?;
    match HeaderValue::from_bytes(text.trim_ascii()) {
        Ok(mut header) if !header.is_empty() => {
            header.set_sensitive(true);
            Ok(header)
        }
        _ => Err(not_one_line(&path, "value")),
    }
}

fn not_one_line(path: &Path, what: &str) -> ProbeError {
    let detail = format!("{} does not contain a single-line {what}", path.display());
    ProbeError::missed(Miss::Secret, detail)
}
