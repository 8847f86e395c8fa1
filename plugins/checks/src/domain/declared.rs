//! Configuration keys and metrics of `domain` checks.

use kit::keys;
use model::{
    decode::text,
    kind::{Check, CustomType, Key, KeyProblems, Metric, ValueType},
    origins::SecretDestination,
};
use serde::Deserialize;
use serde_json::{Map, Value, json};
use url::Host;

use super::IANA_BOOTSTRAP_URL;
use crate::http::{HttpCheck, http_key};

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct DomainCheck {
    /// In lowercase ASCII.
    pub(super) name: String,
    pub(super) min_days: u32,
    pub(super) rdap_url: Option<String>,
    pub(super) bootstrap_url: Option<String>,
    pub(super) registrar: Option<bool>,
    /// The keys that are shared with `http` checks.
    #[serde(flatten)]
    pub(super) connection: Map<String, Value>,
}

const DOMAIN: CustomType =
    CustomType {
        read: |value| {
            let is_label = |label: &str| {
                (1..=63).contains(&label.len())
                    && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-')
            };
            match Host::parse(text(253)(value)?.trim().trim_end_matches('.')) {
                Ok(Host::Domain(name))
                    if name.len() <= 253 && name.contains('.') && name.split('.').all(is_label) =>
                {
                    Ok(name.into())
                }
                _ => Err("expected a domain such as example.com, without a scheme, port or path"
                    .to_owned()),
            }
        },
        schema: || json!({"type": "string", "minLength": 3, "maxLength": 253}),
    };

impl Check for DomainCheck {
    const NAME: &'static str = "domain";
    const ABOUT: &'static str = "The expiry of a domain's registration, from its registry (RDAP).";
    const EXAMPLE: &'static str = "\
resources:
  - type: ENDPOINT
    name: shop-domain
    check:
      domain: { name: shop.example, min_days: 45 }
";
    const KEYS: &'static [Key] = &[
        Key::new(
            "name",
            ValueType::Custom(&DOMAIN),
            "The registered domain, without a subdomain such as www.",
        )
        .required(),
        Key::new(
            "min_days",
            ValueType::Integer(0, keys::MAX_DAYS),
            "WARNING if the registration expires in fewer days.",
        )
        .defaults_to("30"),
        Key::new(
            "rdap_url",
            ValueType::Url,
            "The base URL of the RDAP server; found through `bootstrap_url` if absent.",
        ),
        Key::new(
            "bootstrap_url",
            ValueType::Url,
            "The list of RDAP servers (RFC 9224); IANA's if absent.",
        ),
        Key::new(
            "registrar",
            ValueType::Bool,
            "Confirm the registry's date with the registrar. Default: `true`.",
        ),
        Key { about: "Verify the certificates of these servers.", ..keys::VERIFY },
        keys::CA_FILE,
        keys::CA_SECRET,
        http_key("proxy_url"),
    ];
    const METRICS: Option<&'static [Metric]> =
        Some(&[Metric::new("domain_expiry_days", "days", "Time until the registration expires.")]);

    /// Servers that are found at run time are authorized then.
    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        let url = self.rdap_url.as_deref().or(self.bootstrap_url.as_deref());
        let request =
            HttpCheck::for_url(url.unwrap_or(IANA_BOOTSTRAP_URL), self.connection.clone());
        request.map(|request| request.secrets_used()).unwrap_or_default()
    }

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        keys::validate_certificates(document, found);
        if document.contains_key("rdap_url") && document.contains_key("bootstrap_url") {
            found.add("bootstrap_url", "set this or rdap_url, not both");
        }
        if document
            .get("rdap_url")
            .and_then(Value::as_str)
            .is_some_and(|url| url.contains(['?', '#']))
        {
            found.add("rdap_url", "is a base URL; remove its query or fragment");
        }
    }
}
