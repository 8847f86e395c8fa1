//! Configuration and metrics of `http` checks.

pub(super) mod assertions;
pub(super) mod keys;
pub(super) mod path;
#[cfg(test)]
mod tests;
pub(super) mod warnings;

use std::{collections::BTreeMap, fmt};

use client::{
    secrets::{BasicAuth, SecretRef},
    timings,
    tls::CertificateKeys,
};
use kit::keys::{normalize_client_key, validate_certificates};
use model::{
    kind::{Check, Key, KeyProblems, Metric},
    origins::{RequestRouting, SecretDestination},
};
use serde::Deserialize;
use serde_json::{Map, Value};
use url::Url;

use self::assertions::{AssertionKeys, Operator};
use super::oauth2::OAuth2Keys;

/// See [`Check::ABOUT`].
#[derive(Clone, Deserialize)]
#[serde(from = "RawHttpCheck")]
pub struct HttpCheck {
    pub(super) url: String,
    pub(super) method: String,
    pub(super) headers: BTreeMap<String, String>,
    /// Headers whose values are entries of the node's `secrets:` map.
    pub(super) secret_headers: BTreeMap<String, String>,
    /// Further entries of `secrets:` that the request may reveal, in its body or through a session.
    pub(super) other_secrets: Vec<String>,
    pub(super) body: Option<String>,
    pub(super) bearer_token: Option<SecretRef>,
    pub(super) basic_auth: Option<BasicAuth>,
    pub(super) oauth2: Option<OAuth2Keys>,
    pub(super) status: Vec<StatusRange>,
    /// The items of `assert`, after those that `body_contains`, `body_regex` and `json_path` abbreviate.
    pub(super) assertions: Vec<AssertionKeys>,
    pub(super) follow_redirects: u8,
    pub(super) verify: bool,
    pub(super) min_days: Option<u32>,
    pub(super) server_name: Option<String>,
    pub(super) proxy_url: Option<String>,
    pub(super) proxy_auth: Option<BasicAuth>,
    pub(super) certificates: CertificateKeys,
}

/// The check as written in the configuration.
#[derive(Deserialize)]
struct RawHttpCheck {
    url: String,
    method: Option<String>,
    #[serde(default)]
    headers: BTreeMap<String, Header>,
    body: Option<String>,
    bearer_token_file: Option<String>,
    bearer_token_secret: Option<String>,
    basic_auth: Option<BasicAuth>,
    oauth2: Option<OAuth2Keys>,
    status: Option<Vec<StatusRange>>,
    body_contains: Option<String>,
    body_regex: Option<String>,
    json_path: Option<String>,
    equals: Option<Value>,
    #[serde(default)]
    assert: Vec<AssertionKeys>,
    #[serde(default)]
    follow_redirects: u8,
    verify: Option<bool>,
    min_days: Option<u32>,
    server_name: Option<String>,
    proxy_url: Option<String>,
    proxy_auth: Option<BasicAuth>,
    #[serde(flatten)]
    certificates: CertificateKeys,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Header {
    Plain(String),
    Secret { secret: String },
}

/// A range of status codes, both ends included. Written `200` or `200-299`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct StatusRange {
    pub(super) from: u16,
    pub(super) to: u16,
}

impl StatusRange {
    pub(super) const SUCCESS: Self = Self { from: 200, to: 299 };
}

impl TryFrom<String> for StatusRange {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let (from, to) = text.split_once('-').unwrap_or((&text, &text));
        let both = from.trim().parse().ok().zip(to.trim().parse().ok());
        let (from, to) = both.ok_or("invalid status")?;
        let is_range = (100..=599).contains(&from) && (from..=599).contains(&to);
        is_range.then_some(Self { from, to }).ok_or("invalid status")
    }
}

impl fmt::Display for StatusRange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.from == self.to {
            write!(f, "{}", self.from)
        } else {
            write!(f, "{}-{}", self.from, self.to)
        }
    }
}

impl From<RawHttpCheck> for HttpCheck {
    fn from(raw: RawHttpCheck) -> Self {
        let (mut headers, mut secret_headers) = (BTreeMap::new(), BTreeMap::new());
        for (name, value) in raw.headers {
            match value {
                Header::Plain(value) => headers.insert(name, value),
                Header::Secret { secret } => secret_headers.insert(name, secret),
            };
        }
        let shorthands = [
            raw.body_contains
                .map(|text| AssertionKeys::on_body("body_contains", Operator::Contains, text)),
            raw.body_regex
                .map(|text| AssertionKeys::on_body("body_regex", Operator::Matches, text)),
            raw.json_path.map(|path| AssertionKeys::on_json(path, raw.equals)),
        ];
        let assertions = shorthands.into_iter().flatten().chain(raw.assert).collect();
        Self {
            url: raw.url,
            method: raw.method.unwrap_or_else(|| "GET".to_owned()),
            headers,
            secret_headers,
            other_secrets: Vec::new(),
            body: raw.body,
            bearer_token: SecretRef::of(raw.bearer_token_file, raw.bearer_token_secret),
            basic_auth: raw.basic_auth,
            oauth2: raw.oauth2,
            status: raw.status.unwrap_or_else(|| vec![StatusRange::SUCCESS]),
            assertions,
            follow_redirects: raw.follow_redirects,
            verify: raw.verify.unwrap_or(true),
            min_days: raw.min_days,
            server_name: raw.server_name,
            proxy_url: raw.proxy_url,
            proxy_auth: raw.proxy_auth,
            certificates: raw.certificates,
        }
    }
}

impl HttpCheck {
    /// Builds the request of another kind from the keys that it shares with `http`.
    pub(crate) fn for_url(
        url: &str,
        mut keys: Map<String, Value>,
    ) -> Result<Self, serde_json::Error> {
        keys.insert("url".to_owned(), url.into());
        serde_json::from_value(keys.into())
    }

    /// Returns the entries of `secrets:` that the server receives.
    pub(super) fn server_secrets(&self) -> impl Iterator<Item = &str> {
        let password = self.basic_auth.as_ref().map(|auth| &auth.password);
        let named = self.bearer_token.iter().chain(password).filter_map(SecretRef::name);
        let named = named.chain(self.oauth2.as_ref().and_then(OAuth2Keys::client_secret_name));
        named.chain(self.secret_headers.values().chain(&self.other_secrets).map(String::as_str))
    }

    fn target_destinations(&self) -> Vec<SecretDestination> {
        Url::parse(&self.url).map(|url| self.routing().destinations(&url)).unwrap_or_default()
    }

    /// Returns the settings that determine which servers and proxies can read the requests.
    pub(super) fn routing(&self) -> RequestRouting {
        // Both `Host` and `host` may be configured; either one may be sent.
        let by_header = self.headers.iter().filter(|(name, _)| name.eq_ignore_ascii_case("host"));
        let names = by_header.map(|(_, host)| host).chain(&self.server_name).cloned().collect();
        let proxy = self.proxy_url.as_deref().and_then(|url| Url::parse(url).ok());
        RequestRouting::new(names, proxy, self.verify)
    }
}

/// Returns the destinations of a request's certificates. An `http` URL uses them only after a redirect to `https`.
pub(super) fn tls_destinations(routing: &RequestRouting, url: &Url) -> Vec<SecretDestination> {
    let mut secure = url.clone();
    secure.set_scheme("https").map(|()| routing.destinations(&secure)).unwrap_or_default()
}

impl Check for HttpCheck {
    const NAME: &'static str = "http";
    const ABOUT: &'static str = "An HTTP request and the expected response.";
    const EXAMPLE: &'static str = "\
resources:
  - type: ENDPOINT
    name: shop
    url: https://shop.example/
    check:
      http: { follow_redirects: 3, body_contains: Add to cart }
";
    const HAS_DETAILS: bool = true;
    const KEYS: &'static [Key] = keys::KEYS;
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        timings::RESOLVE,
        timings::CONNECT,
        timings::TLS,
        timings::FIRST_BYTE,
        Metric::new("status_code", "", "The status of the last response."),
        Metric::new("body_bytes", "bytes", "The size of the body as it is sent.")
            .needing("a body or a `Content-Length`"),
        timings::CERTIFICATE,
        Metric::new("value:*", "", "A number from the response, by the `metric` of its assertion.")
            .needing("an assertion with this `metric`"),
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        validate_certificates(document, found);
        keys::validate(document, found);
        if let Some(Value::Array(items)) = document.get("assert") {
            assertions::validate(items, found);
        }
    }

    fn normalize(document: &mut Map<String, Value>) {
        normalize_client_key(document);
    }

    fn warnings(&self, found: &mut KeyProblems) {
        warnings::all(self, found);
    }

    fn destinations(&self) -> Vec<SecretDestination> {
        // `token_url` can have variables too.
        let issuers = self.oauth2.iter().flat_map(OAuth2Keys::destinations);
        self.target_destinations().into_iter().chain(issuers).collect()
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let request_routing = self.routing();
        let places = self.target_destinations();
        let named = self.server_secrets();
        let own =
            named.flat_map(|name| places.iter().map(|place| (name.to_owned(), place.clone())));
        let of_proxy = self.proxy_auth.as_ref().and_then(|auth| auth.password.name());
        let servers = Url::parse(&self.url).map(|url| tls_destinations(&request_routing, &url));
        own.chain(of_proxy.map(str::to_owned).zip(request_routing.proxy()))
            .chain(self.certificates.secrets_used(&servers.unwrap_or_default()))
            .chain(self.oauth2.iter().flat_map(OAuth2Keys::secrets_used))
            .collect()
    }

    fn has_same_destinations(&self, previous: &Self) -> bool {
        let origin = |check: &Self| Url::parse(&check.url).ok().map(|url| url.origin());
        let issuer = |check: &Self| check.oauth2.as_ref().and_then(OAuth2Keys::origin);
        self.routing() == previous.routing()
            && origin(self) == origin(previous)
            && issuer(self) == issuer(previous)
    }

    fn is_repeatable(&self) -> bool {
        matches!(self.method.as_str(), "GET" | "HEAD" | "OPTIONS")
    }
}
