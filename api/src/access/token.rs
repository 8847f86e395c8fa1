//! The token format: `bw_ID_SECRET_SUM`. The prefix and checksum let secret scanners recognize leaked tokens.

use std::{fmt, sync::Arc};

use model::hexadecimal;
use raft::{Shards, Token};
use sha2::{Digest, Sha256};
use subtle::ConstantTimeEq;

use super::session;
use crate::error::{ApiError, Kind};

pub(super) const PREFIX: &str = "bw";
/// Sizes of the public id and of the secret, in bytes. The secret is as long as its digest.
const ID_BYTES: usize = 6;
const SECRET_BYTES: usize = 32;

/// A newly generated token. It is displayed once; the cluster stores only a digest.
pub(super) struct NewToken {
    pub(super) id: String,
    pub(super) digest: [u8; 32],
    secret: String,
}

impl NewToken {
    /// Generates a token.
    ///
    /// # Errors
    ///
    /// Fails if the system's random number generator is unavailable.
    pub(super) fn new() -> Result<Self, getrandom::Error> {
        let (mut id, mut secret) = ([0; ID_BYTES], [0; SECRET_BYTES]);
        getrandom::fill(&mut id)?;
        getrandom::fill(&mut secret)?;
        let secret = hexadecimal(&secret);
        Ok(Self { id: hexadecimal(&id), digest: digest(&secret), secret })
    }

    /// Returns the full token, including the secret.
    pub(super) fn text(&self) -> String {
        let text = format!("{PREFIX}_{}_{}", self.id, self.secret);
        format!("{text}_{}", checksum(&text))
    }
}

/// Omits the secret.
impl fmt::Debug for NewToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "token {}", self.id)
    }
}

/// Verifies a token and returns its record.
///
/// # Errors
///
/// Fails if the token is malformed, unknown or expired.
pub(super) fn verify(shards: &Shards, text: &str) -> Result<Arc<Token>, &'static str> {
    let (id, secret) = parts(text)?;
    let token = shards.token(id).filter(|token| {
        let is_same = token.digest.ct_eq(&digest(secret));
        bool::from(is_same)
    });
    let token = token.ok_or("the token is unknown; it may have been revoked")?;
    match (is_valid(shards, &token), token.is_session) {
        (true, _) => Ok(token),
        (false, true) => Err("the session has ended; sign in again"),
        (false, false) => Err("the token has expired; request a new one from an administrator"),
    }
}

/// Returns true unless the token has expired, or is a session that has ended.
pub(super) fn is_valid(shards: &Shards, token: &Token) -> bool {
    token.expires_at.is_none_or(|at| at > shards.now()) && !session::has_ended(shards, token)
}

/// Returns bytes from the system's random number generator.
pub(super) fn random<const N: usize>() -> Result<[u8; N], ApiError> {
    let mut bytes = [0; N];
    getrandom::fill(&mut bytes)
        .map_err(|error| ApiError::new(Kind::Internal, error.to_string()))?;
    Ok(bytes)
}

fn parts(text: &str) -> Result<(&str, &str), &'static str> {
    let rest = text.strip_prefix(PREFIX).and_then(|rest| rest.strip_prefix('_'));
    let rest = rest.ok_or("this is not a Bellwether token; those start with bw_")?;
    let whole = text.rsplit_once('_').filter(|(text, found)| checksum(text) == *found);
    let parts = whole.and_then(|_| rest.rsplit_once('_')?.0.split_once('_'));
    parts.ok_or("the token is incomplete or mistyped; copy it again")
}

pub(super) fn digest(secret: &str) -> [u8; 32] {
    Sha256::digest(secret).into()
}

fn checksum(text: &str) -> String {
    format!("{:08x}", crc32c::crc32c(text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_round_trips() {
        let new_token = NewToken::new().unwrap();
        let text = new_token.text();
        let (id, secret) = parts(&text).unwrap();
        assert_eq!((id, digest(secret)), (new_token.id.as_str(), new_token.digest));
        assert_eq!(text.len(), 3 + 12 + 1 + 64 + 1 + 8);
        assert_ne!(NewToken::new().unwrap().text(), text);
        assert!(!format!("{new_token:?}").contains(&new_token.secret));
    }

    #[test]
    fn mistyped_or_truncated_token_is_detected() {
        let text = NewToken::new().unwrap().text();
        let other = if text.ends_with('0') { "1" } else { "0" };
        let mistyped = format!("{}{other}", &text[..text.len() - 1]);
        for bad in [&mistyped, &text[..40], "bw_", "bw", "bw__", "bw_a_b"] {
            let reason = parts(bad).unwrap_err();
            assert!(reason.contains("copy it again") || bad == "bw", "{bad}: {reason}");
        }
        assert!(parts("ghp_123").unwrap_err().contains("bw_"));
    }
}
