//! Validation of token claims. No I/O: the current time is a parameter.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jsonwebtoken::dangerous::insecure_decode_claims;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{AuthError, InvalidCredentials, LEEWAY, OidcUser, Settings, groups::groups};

/// Claims that may hold a display name, in order of preference.
const NAME_CLAIMS: [&str; 3] = ["name", "preferred_username", "email"];

/// The claims of a token (OpenID Connect Core 1.0, section 2).
#[derive(Deserialize)]
#[serde(transparent)]
pub(crate) struct Claims(Map<String, Value>);

impl Claims {
    /// Decodes the claims without verifying the signature. Use the result only to reject a token.
    pub(crate) fn decode_unverified(token: &str) -> Result<Self, InvalidCredentials> {
        insecure_decode_claims(token).map_err(|_| InvalidCredentials::Malformed)
    }

    /// Validates the issuer, audience and validity period (section 3.1.3.7). `nonce` is set if the token is the result
    /// of a sign-in.
    pub(crate) fn validate(
        &self,
        settings: &Settings,
        nonce: Option<&str>,
        now: SystemTime,
    ) -> Result<(), InvalidCredentials> {
        if self.text("iss") != Some(settings.issuer_url.as_str()) {
            return Err(InvalidCredentials::Issuer);
        }
        if !self.has_valid_audience(settings) {
            return Err(InvalidCredentials::Audience);
        }
        if self.expires_at()? <= now {
            return Err(InvalidCredentials::Expired);
        }
        for begin in ["iat", "nbf"] {
            if self.time(begin)?.is_some_and(|begin| begin > now + LEEWAY) {
                return Err(InvalidCredentials::NotYetValid);
            }
        }
        if nonce.is_some() && self.text("nonce") != nonce {
            return Err(InvalidCredentials::SignInMismatch);
        }
        Ok(())
    }

    /// Returns the user that the claims describe. Call only after verifying the signature.
    pub(crate) fn user(&self, settings: &Settings) -> Result<OidcUser, AuthError> {
        let subject = self.text("sub").filter(|subject| !subject.is_empty());
        Ok(OidcUser {
            issuer: settings.issuer_url.clone(),
            subject: subject.ok_or(InvalidCredentials::Malformed)?.to_owned(),
            name: NAME_CLAIMS.iter().find_map(|name| self.text(name)).map(str::to_owned),
            groups: groups(&self.0, &settings.groups_claim)?,
            expires_at: self.expires_at()?,
        })
    }

    /// Checks the audience. With several audiences, the authorized party (`azp`) must be this client too; otherwise
    /// another audience could replay the token here.
    fn has_valid_audience(&self, settings: &Settings) -> bool {
        let is_us = |audience: &Value| {
            audience.as_str().is_some_and(|name| settings.accepts_audience(name))
        };
        match self.0.get("aud") {
            Some(Value::Array(all)) if all.len() > 1 => {
                all.iter().any(is_us) && self.0.get("azp").is_some_and(is_us)
            }
            Some(Value::Array(all)) => all.iter().any(is_us),
            Some(one) => is_us(one),
            None => false,
        }
    }

    /// Returns the expiry time, including the leeway.
    fn expires_at(&self) -> Result<SystemTime, InvalidCredentials> {
        let end = self.time("exp")?.and_then(|end| end.checked_add(LEEWAY));
        end.ok_or(InvalidCredentials::Malformed)
    }

    /// Parses a claim in Unix seconds, which may be fractional (RFC 7519, section 2).
    fn time(&self, name: &str) -> Result<Option<SystemTime>, InvalidCredentials> {
        let Some(value) = self.0.get(name) else { return Ok(None) };
        let since = value.as_f64().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let time = since.and_then(|since| UNIX_EPOCH.checked_add(since));
        time.map(Some).ok_or(InvalidCredentials::Malformed)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }
}
