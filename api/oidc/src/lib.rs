//! Authenticates users with an OpenID Connect provider, by bearer token or by browser sign-in.
//!
//! The authorization code flow (OpenID Connect Core 1.0, section 3.1, with PKCE, RFC 7636) is implemented here because
//! the `openidconnect` crate allows no clock skew, never refreshes keys and brings a second cryptography stack.
//!
//! Invariants: a user is identified by issuer and subject, never by email address. No user is authenticated before the
//! token's signature is verified. Errors and `Debug` output never contain a token, code or secret.

mod address;
mod callback;
mod claims;
mod exchange;
mod groups;
mod http;
mod kept;
mod keys;
mod metadata;
mod rejected;
mod secrets;
mod settings;

use std::{
    fmt,
    sync::Arc,
    time::{Duration, SystemTime},
};

use url::Url;

pub use self::{
    callback::Callback,
    rejected::{Reason, Rejected},
    secrets::Secrets,
    settings::{InvalidSettings, Settings},
};
use self::{claims::Claims, exchange::Exchange, kept::Kept, keys::Header};

/// Maximum size of a token, in bytes.
const LONGEST_TOKEN: usize = 16 << 10;
/// Allowed clock skew between the provider and this node.
const LEEWAY: Duration = Duration::from_secs(60);

/// A trusted OpenID Connect provider. Cheap to clone; clones share the key cache.
#[derive(Clone)]
pub struct Provider {
    settings: Arc<Settings>,
    kept: Kept,
}

/// An authenticated user. Issuer and subject together form a stable identity.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Person {
    /// Issuer URL of the provider.
    pub issuer: String,
    /// The user's id at the provider.
    pub subject: String,
    /// Display name. It is neither unique nor stable.
    pub name: Option<String>,
    /// Groups listed in the token.
    pub groups: Vec<String>,
    /// Expiry time of the token by the local clock, including the leeway.
    pub expires_at: SystemTime,
}

/// A sign-in in progress.
#[derive(Debug)]
pub struct Begun {
    /// Authorization URL to redirect the browser to.
    pub url: Url,
    /// Single-use secrets, to be stored for this browser only until it returns.
    pub secrets: Secrets,
}

impl Provider {
    /// Creates a provider from its settings, without any I/O.
    ///
    /// # Errors
    ///
    /// Fails if a setting is invalid.
    pub fn new(settings: Settings) -> Result<Self, InvalidSettings> {
        let settings = Arc::new(settings.check()?);
        Ok(Self { kept: Kept::new(Arc::clone(&settings)), settings })
    }

    /// Authenticates an ID token or access token (RFC 9068) issued by the provider.
    ///
    /// # Errors
    ///
    /// See [`Rejected`] for how to handle each failure.
    pub async fn person(&self, token: &str) -> Result<Person, Rejected> {
        self.verified(token, None).await
    }

    /// Starts a sign-in that returns to `redirect_uri`, which must be registered with the provider.
    ///
    /// # Errors
    ///
    /// Fails if the provider is unreachable or misconfigured, never because of user input.
    pub async fn begin(&self, redirect_uri: &Url) -> Result<Begun, Rejected> {
        let known = self.kept.current().await?;
        let secrets = Secrets::new();
        let url = known.metadata.sign_in(&self.settings, redirect_uri, &secrets)?;
        Ok(Begun { url, secrets })
    }

    /// Completes a sign-in and returns the user. `redirect_uri` must be the one passed to [`Provider::begin`].
    ///
    /// # Errors
    ///
    /// See [`Rejected`] for how to handle each failure.
    pub async fn finish(
        &self,
        secrets: &Secrets,
        redirect_uri: &Url,
        callback: &Callback,
    ) -> Result<Person, Rejected> {
        let known = self.kept.current().await?;
        let code = callback.code(secrets, &known.metadata)?;
        let exchange = Exchange { settings: &self.settings, redirect_uri, code, secrets };
        let token = exchange.id_token(&known.metadata).await?;
        self.verified(&token, Some(secrets.nonce())).await
    }

    async fn verified(&self, token: &str, nonce: Option<&str>) -> Result<Person, Rejected> {
        if token.len() > LONGEST_TOKEN {
            return Err(Reason::TooLong.into());
        }
        let now = SystemTime::now();
        let header = Header::of(token)?;
        // Reject invalid claims before checking the signature, so that an expired token signed by a retired key is
        // reported as expired and triggers no key fetch. The authoritative check is the one on the verified claims
        // below.
        Claims::unproven(token)?.check(&self.settings, nonce, now)?;
        let known = self.kept.current().await?;
        let proven = match known.keys.verify(&header, token) {
            Err(Reason::UnknownKey) => self.kept.newer(&known).await?.keys.verify(&header, token),
            verified => verified,
        }?;
        proven.check(&self.settings, nonce, now)?;
        proven.person(&self.settings)
    }
}

impl fmt::Debug for Provider {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Provider").field("settings", &self.settings).finish_non_exhaustive()
    }
}
