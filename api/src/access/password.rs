//! Password hashes: Argon2id (RFC 9106), computed on a blocking thread.
//!
//! Invariant: a verification does the same work whether or not there is a hash to compare with.

use argon2::{Algorithm, Argon2, Params, Version};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use subtle::ConstantTimeEq;

use super::token::random;
use crate::{
    error::{ApiError, Kind},
    state::ApiState,
};

const MIN_PASSWORD_BYTES: usize = 12;
const MAX_PASSWORD_BYTES: usize = 1_024;
/// The parameters that OWASP's Password Storage Cheat Sheet recommends: 19 MiB, two passes and one lane.
const MEMORY_KIB: u32 = 19 * 1_024;
const PASSES: u32 = 2;

/// A stored hash. It has its own parameters, so that later versions can raise them. It must not implement `Debug`.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct PasswordHash {
    memory_kib: u32,
    passes: u32,
    salt: [u8; 16],
    digest: [u8; 32],
}

impl PasswordHash {
    const BLANK: Self =
        Self { memory_kib: MEMORY_KIB, passes: PASSES, salt: [0; 16], digest: [0; 32] };

    pub(super) async fn new(api: &ApiState, password: String) -> Result<Self, ApiError> {
        let salted = Self { salt: random()?, ..Self::BLANK };
        Ok(Self { digest: salted.compute(api, password).await?, ..salted })
    }

    /// Returns true if there is a hash and the password matches it.
    pub(super) async fn verify(
        api: &ApiState,
        stored: Option<&Self>,
        password: String,
    ) -> Result<bool, ApiError> {
        let digest = stored.unwrap_or(&Self::BLANK).compute(api, password).await?;
        Ok(stored.is_some_and(|stored| stored.digest.ct_eq(&digest).into()))
    }

    /// Hashes a password with the salt and the parameters of `self`.
    async fn compute(&self, api: &ApiState, password: String) -> Result<[u8; 32], ApiError> {
        let permit = api.rate_limits().acquire_password_hash().await?;
        let Self { memory_kib, passes, salt, .. } = *self;
        let hashed = tokio::task::spawn_blocking(move || {
            // The thread holds the permit, because it continues when the client disconnects.
            let _permit = permit;
            let params = Params::new(memory_kib, passes, 1, None).ok()?;
            let argon2 = Argon2::new(Algorithm::Argon2id, Version::V0x13, params);
            let mut digest = [0; 32];
            argon2.hash_password_into(password.as_bytes(), &salt, &mut digest).ok()?;
            Some(digest)
        });
        let digest = hashed.await.ok().flatten();
        digest.ok_or_else(|| ApiError::new(Kind::Internal, "cannot hash the password"))
    }
}

/// Decodes a password or a link's key. Unlike the common decoders, it never quotes the value in an error.
pub(super) fn secret(value: &Value) -> Result<String, String> {
    let text = value.as_str().filter(|text| text.len() <= MAX_PASSWORD_BYTES);
    text.map(str::to_owned)
        .ok_or_else(|| format!("expected a string of at most {MAX_PASSWORD_BYTES} bytes"))
}

/// Decodes a password that is to be stored.
pub(super) fn new_password(value: &Value) -> Result<String, String> {
    let password = secret(value)?;
    if password.len() < MIN_PASSWORD_BYTES {
        return Err(format!("is too short; use at least {MIN_PASSWORD_BYTES} characters"));
    }
    Ok(password)
}
