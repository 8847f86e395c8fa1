//! The brokers of a Kafka cluster, and the credentials for them.

use client::tls::CertificateKeys;
use serde::Deserialize;

/// The values of [`crate::keys`]. Include it in a declaration with `#[serde(flatten)]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Settings {
    /// The bootstrap brokers, each as `HOST:PORT`.
    pub brokers: Vec<String>,
    /// Encryption; none if absent.
    pub tls: Option<Tls>,
    /// Authentication; none if absent.
    pub sasl: Option<Sasl>,
}

/// The `tls` section. Its files are read for each connection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
pub struct Tls {
    /// `Some(false)` turns TLS off.
    pub enabled: Option<bool>,
    /// CA certificates to trust; the system's if absent.
    pub ca_file: Option<String>,
    /// The client certificate.
    pub cert_file: Option<String>,
    /// Its key.
    pub key_file: Option<String>,
    /// The secret to use instead of `ca_file`.
    pub ca_secret: Option<String>,
    /// The secret to use instead of `cert_file`.
    pub cert_secret: Option<String>,
    /// The secret to use instead of `key_file`.
    pub key_secret: Option<String>,
}

impl Tls {
    /// Returns the same keys as a check has them.
    #[must_use]
    pub fn certificates(&self) -> CertificateKeys {
        CertificateKeys {
            ca_file: self.ca_file.clone(),
            ca_secret: self.ca_secret.clone(),
            client_cert_file: self.cert_file.clone(),
            client_cert_secret: self.cert_secret.clone(),
            client_key_file: self.key_file.clone(),
            client_key_secret: self.key_secret.clone(),
        }
    }
}

/// The `sasl` section. The password is read for each connection.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub struct Sasl {
    /// The mechanism.
    pub mechanism: Mechanism,
    /// The user name.
    pub user: String,
    /// The file with the password.
    pub password_file: Option<String>,
    /// The entry of `secrets:` with the password.
    pub password_secret: Option<String>,
}

/// A SASL mechanism.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
pub enum Mechanism {
    /// RFC 4616, which sends the password itself.
    #[serde(rename = "plain")]
    Plain,
    /// RFC 7677.
    #[serde(rename = "scram-sha-256")]
    ScramSha256,
    /// RFC 5802 with SHA-512.
    #[serde(rename = "scram-sha-512")]
    ScramSha512,
}

impl Mechanism {
    /// The names of all mechanisms in the configuration.
    pub const NAMES: [&str; 3] = ["plain", "scram-sha-256", "scram-sha-512"];

    pub(crate) const fn protocol_name(self) -> &'static str {
        match self {
            Self::Plain => "PLAIN",
            Self::ScramSha256 => "SCRAM-SHA-256",
            Self::ScramSha512 => "SCRAM-SHA-512",
        }
    }
}
