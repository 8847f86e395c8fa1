//! The OAuth 2.0 client credentials grant (RFC 6749, section 4.4). Concurrent requests share one token.

use std::{collections::BTreeMap, fmt, sync::Arc, time::Duration};

use client::{
    Client, SecretString,
    http::{describe_chain, read_body},
    scrub::Redactor,
    tls::TlsOptions,
};
use model::redact::is_secret;
use reqwest::{Method, StatusCode, header::CONTENT_TYPE};
use serde_json::Value;
use tokio::{sync::Mutex, time::Instant};
use url::{
    Url,
    form_urlencoded::{Serializer, byte_serialize},
};

use crate::{Failure, HttpAccess, Secret};

const TIMEOUT: Duration = Duration::from_secs(30);
const MAX_RESPONSE_BYTES: usize = 1 << 20;
/// A token is replaced this many seconds before it expires.
const EXPIRY_MARGIN_SECONDS: u64 = 10;
/// Maximum time that a token is cached, in seconds.
const MAX_LIFETIME_SECONDS: u64 = 3_600;

/// A client of one token endpoint, for scrapes, receivers and checks.
pub struct OAuth2 {
    pub(crate) client_id: String,
    pub(crate) client_secret: Option<Secret>,
    pub(crate) token_url: Url,
    /// Parameters of the token request, including `grant_type` and `scope`.
    pub(crate) params: Vec<(String, String)>,
    pub(crate) access: HttpAccess,
    /// The current token, and the time to replace it.
    pub(crate) token: Mutex<Option<(SecretString, Instant)>>,
}

/// The settings of an [`OAuth2`] client whose caller has read the secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct Grant {
    /// URL of the token endpoint.
    pub token_url: Url,
    /// Client id.
    pub client_id: String,
    /// Client secret.
    pub client_secret: SecretString,
    /// Scopes to request.
    pub scopes: Vec<String>,
    /// Additional parameters of the token request.
    pub endpoint_params: BTreeMap<String, String>,
    /// CA certificates (PEM) that replace the system's.
    pub ca: Option<Vec<u8>>,
}

/// An access token.
#[derive(Debug)]
pub struct Token {
    /// The bearer token.
    pub value: SecretString,
    /// True if it was issued for an earlier request, so that it may have been revoked since.
    pub is_cached: bool,
}

impl From<Grant> for OAuth2 {
    fn from(grant: Grant) -> Self {
        let tls = TlsOptions { ca: grant.ca, ..TlsOptions::default() };
        Self {
            client_id: grant.client_id,
            client_secret: Some(Secret::Inline(grant.client_secret)),
            token_url: grant.token_url,
            params: request_params(grant.endpoint_params, &grant.scopes),
            access: HttpAccess { tls, ..HttpAccess::default() },
            token: Mutex::default(),
        }
    }
}

/// Adds `grant_type` and `scope`, unless the user's parameters have them.
pub(crate) fn request_params(
    mut params: BTreeMap<String, String>,
    scopes: &[String],
) -> Vec<(String, String)> {
    params.entry("grant_type".to_owned()).or_insert_with(|| "client_credentials".to_owned());
    let scope = scopes.join(" ");
    if !scope.is_empty() {
        params.entry("scope".to_owned()).or_insert(scope);
    }
    params.into_iter().collect()
}

// A copy is made to be changed, so it fetches its own token.
impl Clone for OAuth2 {
    fn clone(&self) -> Self {
        Self {
            client_id: self.client_id.clone(),
            client_secret: self.client_secret.clone(),
            token_url: self.token_url.clone(),
            params: self.params.clone(),
            access: self.access.clone(),
            token: Mutex::default(),
        }
    }
}

impl fmt::Debug for OAuth2 {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OAuth2").field("client_id", &self.client_id).finish_non_exhaustive()
    }
}

impl OAuth2 {
    /// Returns the cached token, or requests one under the address policy of `policy`.
    ///
    /// # Errors
    /// A file is unusable, the address is not allowed, or the endpoint issues no token.
    pub async fn token(&self, policy: Option<&Arc<Client>>) -> Result<Token, Failure> {
        let mut cached = self.token.lock().await;
        if let Some((token, _)) = cached.as_ref().filter(|(_, until)| Instant::now() < *until) {
            return Ok(Token { value: token.clone(), is_cached: true });
        }
        let mut access = self.access.clone();
        if let Some(client) = policy {
            access.restrict(client);
        }
        // Servers expect the client's credentials either in a header or in the form.
        let mut fetched = Box::pin(self.fetch(&access, false)).await;
        if fetched.is_err() {
            fetched = Box::pin(self.fetch(&access, true)).await;
        }
        let fresh = fetched.map_err(|failure| {
            // A token server that refuses the connection must not pass for a target that does.
            let attempt = failure.attempt().filter(|_| failure.is_own());
            Failure::Unreachable(format!("oauth2: cannot get a token: {failure}"), attempt)
        })?;
        Ok(Token { value: cached.insert(fresh).0.clone(), is_cached: false })
    }

    /// Returns true if a response may mean that its token has expired or was revoked. RFC 6750 specifies 401, but many
    /// gateways send 403.
    #[must_use]
    pub fn is_rejection(status: u16) -> bool {
        status == StatusCode::UNAUTHORIZED || status == StatusCode::FORBIDDEN
    }

    /// Discards the cached token after a server has rejected it. Does not wait for a token request in progress.
    pub fn expire_token(&self) {
        if let Ok(mut cached) = self.token.try_lock() {
            *cached = None;
        }
    }

    /// Returns true if token requests use a proxy, which would bypass an address policy.
    #[must_use]
    pub fn has_proxy(&self) -> bool {
        self.access.has_proxy()
    }

    async fn fetch(
        &self,
        access: &HttpAccess,
        is_in_form: bool,
    ) -> Result<(SecretString, Instant), Failure> {
        let secret = Secret::text(self.client_secret.as_ref()).await?;
        let mut request = access.anonymous(Method::POST, self.token_url.clone()).await?;
        let mut params = self.params.clone();
        if is_in_form {
            params.push(("client_id".to_owned(), self.client_id.clone()));
            params.push(("client_secret".to_owned(), secret.clone()));
        } else {
            let encoded = |text: &str| byte_serialize(text.as_bytes()).collect::<String>();
            request = request.basic_auth(encoded(&self.client_id), Some(encoded(&secret)));
        }
        let form = Serializer::new(String::new()).extend_pairs(params).finish();
        let request = request.header(CONTENT_TYPE, "application/x-www-form-urlencoded").body(form);
        let mut response = request.timeout(TIMEOUT).send().await.map_err(Failure::of_request)?;
        let body = read_body(&mut response, MAX_RESPONSE_BYTES).await.map_err(describe_chain)?;
        let body: Value = serde_json::from_slice(&body.unwrap_or_default()).unwrap_or_default();
        // Only the error code is reported, because the rest of the response may repeat the secret.
        let token = body["access_token"].as_str().ok_or_else(|| {
            let code = body["error"].as_str().unwrap_or("the response has no access_token");
            let mut redactor = Redactor::of_secret(&secret);
            let secret_params = self.params.iter().filter(|(name, _)| is_secret(name));
            secret_params.for_each(|(_, value)| redactor.add(value));
            let code = redactor.redact(code);
            format!("HTTP {}: {code:.60}", response.status())
        })?;
        let lifetime = &body["expires_in"];
        let seconds = lifetime.as_u64().or_else(|| lifetime.as_str()?.parse().ok());
        let seconds = seconds.unwrap_or(u64::MAX).min(MAX_LIFETIME_SECONDS);
        let usable = Duration::from_secs(seconds.saturating_sub(EXPIRY_MARGIN_SECONDS));
        Ok((token.into(), Instant::now() + usable))
    }
}
