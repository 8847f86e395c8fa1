//! Validation of token claims. No I/O: the current time is a parameter.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use jsonwebtoken::dangerous::insecure_decode_claims;
use serde::Deserialize;
use serde_json::{Map, Value};

use super::{LEEWAY, Person, Reason, Rejected, Settings, groups::groups};

/// Claims that may hold a display name, in order of preference.
const NAMES: [&str; 3] = ["name", "preferred_username", "email"];

/// The claims of a token (OpenID Connect Core 1.0, section 2).
#[derive(Deserialize)]
#[serde(transparent)]
pub(crate) struct Claims(Map<String, Value>);

impl Claims {
    /// Decodes the claims without verifying the signature. Use the result only to reject a token.
    pub(crate) fn unproven(token: &str) -> Result<Self, Reason> {
        insecure_decode_claims(token).map_err(|_| Reason::Malformed)
    }

    /// Validates the issuer, audience and validity period (section 3.1.3.7). `nonce` is set if the token is the result
    /// of a sign-in.
    pub(crate) fn check(
        &self,
        settings: &Settings,
        nonce: Option<&str>,
        now: SystemTime,
    ) -> Result<(), Reason> {
        if self.text("iss") != Some(settings.issuer_url.as_str()) {
            return Err(Reason::Issuer);
        }
        if !self.is_for_us(settings) {
            return Err(Reason::Audience);
        }
        if self.expires_at()? <= now {
            return Err(Reason::Expired);
        }
        for begin in ["iat", "nbf"] {
            if self.time(begin)?.is_some_and(|begin| begin > now + LEEWAY) {
                return Err(Reason::NotYetValid);
            }
        }
        if nonce.is_some() && self.text("nonce") != nonce {
            return Err(Reason::OtherSignIn);
        }
        Ok(())
    }

    /// Returns the user that the claims describe. Call only after verifying the signature.
    pub(crate) fn person(&self, settings: &Settings) -> Result<Person, Rejected> {
        let subject = self.text("sub").filter(|subject| !subject.is_empty());
        Ok(Person {
            issuer: settings.issuer_url.clone(),
            subject: subject.ok_or(Reason::Malformed)?.to_owned(),
            name: NAMES.iter().find_map(|name| self.text(name)).map(str::to_owned),
            groups: groups(&self.0, &settings.groups_claim)?,
            expires_at: self.expires_at()?,
        })
    }

    /// Checks the audience. With several audiences, the authorized party (`azp`) must be this client too; otherwise
    /// another audience could replay the token here.
    fn is_for_us(&self, settings: &Settings) -> bool {
        let is_us = |audience: &Value| audience.as_str().is_some_and(|name| settings.is_us(name));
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
    fn expires_at(&self) -> Result<SystemTime, Reason> {
        let end = self.time("exp")?.and_then(|end| end.checked_add(LEEWAY));
        end.ok_or(Reason::Malformed)
    }

    /// Parses a claim in Unix seconds, which may be fractional (RFC 7519, section 2).
    fn time(&self, name: &str) -> Result<Option<SystemTime>, Reason> {
        let Some(value) = self.0.get(name) else { return Ok(None) };
        let since = value.as_f64().and_then(|seconds| Duration::try_from_secs_f64(seconds).ok());
        let time = since.and_then(|since| UNIX_EPOCH.checked_add(since));
        time.map(Some).ok_or(Reason::Malformed)
    }

    fn text(&self, name: &str) -> Option<&str> {
        self.0.get(name)?.as_str()
    }
}
