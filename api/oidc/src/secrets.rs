//! Secrets that bind an authorization response to the browser that started the sign-in.

use std::fmt;

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};

/// The secrets of one sign-in. Together with the provider's response, they are enough to impersonate the user.
#[derive(Clone, Serialize, Deserialize)]
pub struct Secrets {
    /// Returned in the callback.
    state: String,
    /// Returned in the ID token.
    nonce: String,
    /// Proves to the provider that the token request comes from the client that started the sign-in (PKCE, RFC 7636).
    verifier: String,
}

impl Secrets {
    pub(crate) fn new() -> Self {
        Self { state: random(), nonce: random(), verifier: random() }
    }

    /// Returns the `state` parameter, by which a server can look up these secrets on callback.
    #[must_use]
    pub fn state(&self) -> &str {
        &self.state
    }

    pub(crate) fn nonce(&self) -> &str {
        &self.nonce
    }

    pub(crate) fn verifier(&self) -> &str {
        &self.verifier
    }

    /// Returns the PKCE code challenge (RFC 7636, section 4.2).
    pub(crate) fn challenge(&self) -> String {
        BASE64_URL_SAFE_NO_PAD.encode(Sha256::digest(&self.verifier))
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

/// Returns 256 random bits, Base64-encoded.
fn random() -> String {
    BASE64_URL_SAFE_NO_PAD.encode(rand::random::<[u8; 32]>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn challenge_matches_the_rfc_example() {
        // RFC 7636, appendix B.
        let verifier = "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk".to_owned();
        let secrets = Secrets { verifier, ..Secrets::new() };
        assert_eq!(secrets.challenge(), "E9Melhoa2OwvFrEMTJguCHaoeK1t8URWbuGJSstw-cM");
    }
}
