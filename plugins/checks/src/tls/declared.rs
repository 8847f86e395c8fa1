//! Configuration keys and metrics of `tls` checks.

use client::{dial::Endpoint, timings, tls::CertificateKeys};
use kit::{host_names, keys};
use model::{
    kind::{Absent, Check, Key, KeyProblems, Metric, ValueType},
    origins::{RequestRouting, SecretDestination},
};
use serde::Deserialize;
use serde_json::{Map, Value};
use url::Url;

use super::starttls::StartTls;

const PROTOCOLS: &[&str] = &["smtp", "imap", "pop3", "ldap", "postgresql", "mysql"];

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct TlsCheck {
    pub(super) address: String,
    pub(super) server_name: Option<String>,
    #[serde(default = "verified")]
    pub(super) verify: bool,
    pub(super) min_days: u32,
    pub(super) starttls: Option<StartTls>,
    #[serde(flatten)]
    pub(super) certificates: CertificateKeys,
}

const fn verified() -> bool {
    true
}

impl TlsCheck {
    /// Returns the server, under each name that the check gives it.
    pub(super) fn destinations(&self) -> Vec<SecretDestination> {
        // The endpoint has no destination if a URL would name another host than the one that is dialed.
        let is_plain =
            Endpoint::parse(&self.address).is_some_and(|to| !to.destinations().is_empty());
        let url = Url::parse(&format!("https://{}", self.address)).ok().filter(|_| is_plain);
        let names = self.server_name.iter().cloned().collect();
        let routing = RequestRouting::new(names, None, self.verify);
        url.map(|url| routing.destinations(&url)).unwrap_or_default()
    }
}

impl Check for TlsCheck {
    const NAME: &'static str = "tls";
    const ABOUT: &'static str = "A TLS handshake, and how long the certificates are still valid.";
    const EXAMPLE: &'static str = "\
resources:
  - type: SERVICE
    name: imaps
    address: mail.example:993
    interval: 1h
    check:
      tls: { min_days: 21 }
";
    const KEYS: &'static [Key] = &[
        keys::ADDRESS,
        Key::new(
            "server_name",
            ValueType::Text(255),
            "The name to send (SNI) and to verify; the host if absent.",
        ),
        keys::VERIFY,
        Key::new("min_days", ValueType::Integer(0, keys::MAX_DAYS), keys::MIN_DAYS)
            .or(Absent::Filled("14")),
        keys::CA_FILE,
        keys::CA_SECRET,
        Key::new(
            "starttls",
            ValueType::OneOf("protocol", PROTOCOLS),
            "The protocol to upgrade to TLS (STARTTLS). If absent, the connection starts with TLS.",
        ),
        keys::CLIENT_CERT_FILE,
        keys::CLIENT_CERT_SECRET,
        keys::CLIENT_KEY_FILE,
        keys::CLIENT_KEY_SECRET,
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        timings::DURATION,
        timings::RESOLVE,
        timings::CONNECT,
        timings::TLS,
        timings::CERTIFICATE,
    ]);

    fn validate(document: &Map<String, Value>, found: &mut KeyProblems) {
        keys::validate_certificates(document, found);
    }

    fn normalize(document: &mut Map<String, Value>) {
        keys::normalize_client_key(document);
    }

    fn warnings(&self, found: &mut KeyProblems) {
        host_names::address(&self.address, found);
        keys::warn_unused_ca(self.verify, &self.certificates, found);
        keys::server_name(self.server_name.as_deref(), found);
    }

    fn secrets_used(&self) -> Vec<(String, SecretDestination)> {
        self.certificates.secrets_used(&self.destinations())
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}
