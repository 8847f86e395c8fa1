//! The authorization response that the browser brings back from the provider.

use std::fmt;

use serde::Deserialize;

use super::{InvalidCredentials, metadata::Metadata, secrets::Secrets};

/// Maximum length of a provider's error text, in characters.
const MAX_ERROR_CHARS: usize = 200;

/// Query parameters of the callback (OpenID Connect Core 1.0, sections 3.1.2.5 and 3.1.2.6).
#[derive(Clone, Default, Deserialize)]
pub struct Callback {
    /// Proves that this browser started the sign-in.
    pub state: Option<String>,
    /// Authorization code, to be exchanged for a token.
    pub code: Option<String>,
    /// Issuer of the response (RFC 9207).
    pub iss: Option<String>,
    /// Error code, if authorization failed.
    pub error: Option<String>,
    /// Human-readable description of the error.
    pub error_description: Option<String>,
}

impl Callback {
    /// Returns the authorization code if the response comes from the provider and belongs to this sign-in.
    pub(crate) fn code(
        &self,
        secrets: &Secrets,
        metadata: &Metadata,
    ) -> Result<&str, InvalidCredentials> {
        if self.state.as_deref() != Some(secrets.state()) {
            return Err(InvalidCredentials::SignInMismatch);
        }
        match &self.iss {
            Some(issuer) if *issuer != metadata.issuer => return Err(InvalidCredentials::Issuer),
            None if metadata.names_itself => return Err(InvalidCredentials::Issuer),
            _ => {}
        }
        if let Some(error) = &self.error {
            let description = self.error_description.as_deref();
            return Err(InvalidCredentials::Denied(sanitize_error(
                error,
                description,
                &[secrets.state()],
            )));
        }
        self.code.as_deref().ok_or(InvalidCredentials::SignInMismatch)
    }
}

impl fmt::Debug for Callback {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Callback").finish_non_exhaustive()
    }
}

/// Formats a provider's error as one short line, redacting any secrets that it echoes.
pub(crate) fn sanitize_error(error: &str, description: Option<&str>, secrets: &[&str]) -> String {
    let mut text = [error, description.unwrap_or_default()].join(" ");
    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        text = text.replace(secret, "…");
    }
    let text: String = text.chars().filter(|c| !c.is_control()).take(MAX_ERROR_CHARS).collect();
    text.trim().to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_one_short_line_without_secrets() {
        let displayed = sanitize_error("invalid_grant", Some("code abc\r\nis spent"), &["", "abc"]);
        assert_eq!(displayed, "invalid_grant code …is spent");
        assert_eq!(
            super::sanitize_error(&"é".repeat(300), None, &[]).chars().count(),
            MAX_ERROR_CHARS
        );
    }
}
