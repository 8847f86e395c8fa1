//! Extracts names, key and expiry from certificates.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use raft::{CertIdentity, KeyDigest};
use rustls::pki_types::{CertificateDer, UnixTime};
use sha2::{Digest, Sha256};
use x509_parser::{
    prelude::{FromDer, GeneralName, X509Certificate},
    time::ASN1Time,
};

/// Returns the DNS names in the leaf certificate of a chain, or none if it cannot be parsed.
///
/// Intended for `connection.peer_certificates()`, after the handshake has verified the chain.
#[must_use]
pub fn names_of(chain: &[CertificateDer<'_>]) -> Vec<String> {
    chain.first().and_then(alternative_names).unwrap_or_default()
}

/// A peer's certificate chain, and the identity in its leaf.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Certificate {
    pub(crate) chain: Vec<CertificateDer<'static>>,
    pub(crate) identity: CertIdentity,
}

impl Certificate {
    /// Creates it from a chain that the handshake has verified.
    pub(crate) fn of(chain: &[CertificateDer<'_>]) -> Self {
        let key = chain.first().and_then(key).unwrap_or_default();
        let chain: Vec<_> = chain.iter().map(|one| one.clone().into_owned()).collect();
        Self { identity: CertIdentity { names: names_of(&chain), key }, chain }
    }
}

fn key(leaf: &CertificateDer<'_>) -> Option<KeyDigest> {
    let (_, parsed) = X509Certificate::from_der(leaf).ok()?;
    Some(KeyDigest(Sha256::digest(parsed.public_key().raw).into()))
}

/// Returns a certificate's expiry time (`notAfter`, RFC 5280, section 4.1.2.5), or `None` if it cannot be parsed.
#[must_use]
pub fn expires(certificate: &CertificateDer<'_>) -> Option<SystemTime> {
    let (_, parsed) = X509Certificate::from_der(certificate).ok()?;
    let seconds = parsed.validity().not_after.timestamp();
    Some(UNIX_EPOCH + Duration::from_secs(u64::try_from(seconds).unwrap_or(0)))
}

/// Formats a time as a UTC date.
pub(super) fn day(time: UnixTime) -> String {
    let seconds = i64::try_from(time.as_secs()).unwrap_or(i64::MAX);
    match ASN1Time::from_timestamp(seconds) {
        Ok(time) => time.to_datetime().date().to_string(),
        Err(_) => "an invalid date".to_owned(),
    }
}

fn alternative_names(leaf: &CertificateDer<'_>) -> Option<Vec<String>> {
    let (_, parsed) = X509Certificate::from_der(leaf).ok()?;
    let extension = parsed.subject_alternative_name().ok()??;
    let names = extension.value.general_names.iter().filter_map(|name| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        _ => None,
    });
    Some(names.collect())
}
