//! Gets the OAuth 2.0 token of an `http` check.
//!
//! Invariants:
//! - a missing token is a miss, because it says nothing about the target;
//! - the client secret must be allowed for the token endpoint, and for the target, which gets the token.

use std::{collections::BTreeMap, sync::Arc};

use client::{Budget, Client, ProbeError, secrets::SecretRef};
use endpoint::{Grant, OAuth2};
use hyper::header::HeaderValue;
use kit::keys;
use model::{
    Miss,
    kind::{FileContent, Key, KeyProblems, ValueType},
    origins::{RequestRouting, SecretDestination},
    spec::Origin,
};
use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Map, Value};
use url::Url;

pub(super) const KEY: Key = Key::new(
    "oauth2",
    ValueType::Object(&[
        Key::new("token_url", ValueType::Url, "The URL of the token endpoint.").required(),
        Key::new("client_id", ValueType::Text(1_000), "The client id.").required(),
        Key::new(
            "client_secret_file",
            ValueType::File(FileContent::Anything),
            "The file that holds the client secret.",
        ),
        Key::new(
            "client_secret_secret",
            ValueType::Secret,
            "The entry of `secrets:` that holds the client secret.",
        ),
        Key::new("scopes", ValueType::List(32, &ValueType::Text(1_000)), "Scopes to request."),
        Key::new(
            "endpoint_params",
            ValueType::Map(32, &ValueType::Text(4_096)),
            "Additional parameters of the token request, such as `audience`.",
        )
        .secret(),
        keys::CA_FILE,
        keys::CA_SECRET,
    ]),
    "Gets a bearer token with OAuth 2.0 client credentials. Without a token, the target is UNKNOWN.",
);

/// The values of [`KEY`].
#[derive(Clone, Deserialize)]
pub(super) struct OAuth2Keys {
    token_url: String,
    client_id: String,
    client_secret_file: Option<String>,
    client_secret_secret: Option<String>,
    #[serde(default)]
    scopes: Vec<String>,
    #[serde(default)]
    endpoint_params: BTreeMap<String, String>,
    ca_file: Option<String>,
    ca_secret: Option<String>,
}

/// The token of one probe.
pub(super) struct TokenSource {
    keys: OAuth2Keys,
    /// The client for the latest values of the secrets, which may be rotated.
    current: Mutex<Option<(Grant, Arc<OAuth2>)>>,
}

/// Rejects combinations of keys that conflict.
pub(super) fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
    let Some(Value::Object(oauth2)) = document.get("oauth2") else { return };
    let others = ["basic_auth", "bearer_token_file", "bearer_token_secret"];
    if let Some(other) = others.into_iter().find(|key| document.contains_key(*key)) {
        found.add("oauth2", format!("set this or {other}, not both"));
    }
    if oauth2.contains_key("client_secret_file") == oauth2.contains_key("client_secret_secret") {
        found.add("oauth2", "set either client_secret_file or client_secret_secret");
    }
    if oauth2.contains_key("ca_file") && oauth2.contains_key("ca_secret") {
        found.add("oauth2", "set ca_file or ca_secret, not both");
    }
}

impl OAuth2Keys {
    pub(super) fn client_secret(&self) -> Option<SecretRef> {
        SecretRef::of(self.client_secret_file.clone(), self.client_secret_secret.clone())
    }

    pub(super) fn client_secret_name(&self) -> Option<&str> {
        self.client_secret_secret.as_deref()
    }

    pub(super) fn origin(&self) -> Option<url::Origin> {
        Url::parse(&self.token_url).ok().map(|url| url.origin())
    }

    /// Returns the token endpoint, which is reached without the check's proxy and always verified.
    pub(super) fn destinations(&self) -> Vec<SecretDestination> {
        let routing = RequestRouting::new(Vec::new(), None, true);
        Url::parse(&self.token_url).map(|url| routing.destinations(&url)).unwrap_or_default()
    }

    /// Returns the entries of `secrets:` that a token request uses, each with its destination.
    pub(super) fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let places = self.destinations();
        let names = self.client_secret_secret.iter().chain(&self.ca_secret);
        names
            .flat_map(|name| places.iter().map(move |place| (name.clone(), place.clone())))
            .collect()
    }

    async fn read(
        &self,
        client: &Client,
        origin: Origin,
        budget: Budget,
    ) -> Result<Grant, ProbeError> {
        let token_url = Url::parse(&self.token_url)
            .map_err(|error| no_token(format!("oauth2: cannot use `token_url`: {error}")))?;
        let secret =
            self.client_secret().ok_or_else(|| no_token("oauth2: the client secret is missing"))?;
        let places = self.destinations();
        let secret = client.secrets.read(&secret, origin, &places, budget).await?;
        let ca = match SecretRef::of(self.ca_file.clone(), self.ca_secret.clone()) {
            Some(ca) => Some(client.secrets.read(&ca, origin, &places, budget).await?),
            None => None,
        };
        Ok(Grant {
            token_url,
            client_id: self.client_id.clone(),
            client_secret: String::from_utf8_lossy(&secret).trim().into(),
            scopes: self.scopes.clone(),
            endpoint_params: self.endpoint_params.clone(),
            ca,
        })
    }
}

impl TokenSource {
    pub(super) fn new(keys: OAuth2Keys) -> Self {
        Self { keys, current: Mutex::default() }
    }

    /// Returns the value of the `Authorization` header.
    pub(super) async fn authorization(
        &self,
        client: &Arc<Client>,
        origin: Origin,
        budget: Budget,
    ) -> Result<HeaderValue, ProbeError> {
        let oauth2 = self.client_for(self.keys.read(client, origin, budget).await?);
        let policy = client.restricts(origin).then_some(client);
        let fetching =
            async { oauth2.token(policy).await.map_err(|failure| no_token(failure.to_string())) };
        // A slow token endpoint must not use up the target's time, which would count as its timeout.
        let timed_out = || no_token("oauth2: cannot get a token: the request timed out");
        let token = budget.share(2).run(fetching, timed_out).await?;
        let header = HeaderValue::from_str(&format!("Bearer {}", token.value.expose()));
        let mut header =
            header.map_err(|_| no_token("oauth2: the token has a control character"))?;
        header.set_sensitive(true);
        Ok(header)
    }

    /// Discards the token, so that the next request gets a new one.
    pub(super) fn expire(&self) {
        *self.current.lock() = None;
    }

    fn client_for(&self, grant: Grant) -> Arc<OAuth2> {
        let mut current = self.current.lock();
        if let Some((_, oauth2)) = current.as_ref().filter(|(known, _)| *known == grant) {
            return Arc::clone(oauth2);
        }
        let oauth2 = Arc::new(OAuth2::from(grant.clone()));
        *current = Some((grant, Arc::clone(&oauth2)));
        oauth2
    }
}

fn no_token(detail: impl Into<String>) -> ProbeError {
    ProbeError::missed(Miss::Secret, detail)
}
