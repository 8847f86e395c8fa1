//! Configuration keys and metrics of `grpc` checks.

use client::timings;
use kit::keys;
use model::{
    kind::{Absent, Check, Key, KeyProblems, Metric, ValueType},
    origins::SecretDestination,
};
use serde::Deserialize;
use serde_json::{Map, Value};
use url::Host;

use crate::http::{HttpCheck, declared::warnings, http_key};

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
#[serde(try_from = "Map<String, Value>")]
pub struct GrpcCheck {
    pub(super) request: HttpCheck,
    /// Empty for the server as a whole.
    pub(super) service: String,
}

impl TryFrom<Map<String, Value>> for GrpcCheck {
    type Error = serde_json::Error;

    fn try_from(keys: Map<String, Value>) -> Result<Self, Self::Error> {
        let text = |key: &str| keys.get(key).and_then(Value::as_str).unwrap_or_default();
        let scheme = if keys.get("tls") == Some(&Value::Bool(true)) { "https" } else { "http" };
        let url = format!("{scheme}://{}/grpc.health.v1.Health/Check", text("address"));
        let service = text("service").to_owned();
        let request = HttpCheck { method: "POST".to_owned(), ..HttpCheck::for_url(&url, keys)? };
        Ok(Self { request, service })
    }
}

impl Check for GrpcCheck {
    const NAME: &'static str = "grpc";
    const ABOUT: &'static str =
        "A call of the standard gRPC health service, which must return SERVING.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: orders
    address: orders.example:50051
    check:
      grpc: { service: shop.Orders, tls: true }
";
    const KEYS: &'static [Key] = &[
        keys::ADDRESS,
        Key::new(
            "service",
            ValueType::Text(255),
            "The service to check; the whole server if absent.",
        ),
        Key::new("tls", ValueType::Bool, "Connect with TLS.").or(Absent::Implied("false")),
        Key::new(
            "headers",
            ValueType::Headers,
            "Metadata to send; a value can be `{ secret: NAME }`.",
        ),
        http_key("bearer_token_file"),
        http_key("bearer_token_secret"),
        http_key("basic_auth"),
        http_key("verify"),
        http_key("ca_file"),
        http_key("ca_secret"),
        http_key("min_days"),
        http_key("server_name"),
        http_key("client_cert_file"),
        http_key("client_cert_secret"),
        http_key("client_key_file"),
        http_key("client_key_secret"),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        timings::RESOLVE,
        timings::CONNECT,
        timings::TLS,
        timings::FIRST_BYTE,
        timings::CERTIFICATE,
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        HttpCheck::validate(document, found);
        let address =
            document.get("address").and_then(|address| address.as_str()?.rsplit_once(':'));
        if address.is_some_and(|(host, _)| Host::parse(host).is_err()) {
            found.add("address", "has a host that is neither a name nor an IP address");
        }
    }

    fn warnings(&self, found: &mut KeyProblems) {
        warnings::request(&self.request, "TLS is off; set `tls: true`", found);
    }

    fn normalize(document: &mut Map<String, Value>) {
        HttpCheck::normalize(document);
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        self.request.secrets_used()
    }

    fn has_same_destinations(&self, previous: &Self) -> bool {
        self.request.has_same_destinations(&previous.request)
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}
