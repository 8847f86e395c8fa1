//! Reads the names, subject and expiry of certificates.

use std::{
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
    time::{Duration, UNIX_EPOCH},
};

use model::{Outcome, WallTime};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use x509_parser::{
    prelude::{FromDer, GeneralName, X509Certificate},
    x509::X509Name,
};

use crate::clock;

const SECONDS_PER_DAY: f64 = 86_400.0;

/// The expiry of a certificate, in seconds since 1970.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Expiry {
    at: i64,
    /// The name of the CA, unless this is the server's own certificate.
    issuer: Option<String>,
}

impl Expiry {
    pub(super) const NEVER: Self = Self { at: i64::MAX, issuer: None };

    /// Reads `notAfter` (RFC 5280, section 4.1.2.5) of a server's own certificate.
    pub(super) fn of(certificate: &CertificateDer<'_>) -> Option<Self> {
        Some(Self { at: read(certificate)?.validity().not_after.timestamp(), issuer: None })
    }

    /// Reads the expiry of a CA certificate.
    pub(super) fn of_issuer(certificate: &CertificateDer<'_>) -> Option<Self> {
        let read = read(certificate)?;
        let issuer = Some(name_of(read.subject()));
        Some(Self { at: read.validity().not_after.timestamp(), issuer })
    }

    /// Returns the earliest expiry among the server's certificate and the issuer certificates sent with it.
    pub(super) fn of_linked(chain: &[CertificateDer<'_>]) -> Option<Self> {
        let linked = linked(chain);
        let issuers = linked.iter().skip(1).filter_map(|issuer| Self::of_issuer(issuer));
        issuers.chain(Self::of(linked.first()?)).min()
    }

    /// Returns the days until expiry; negative once it has expired.
    pub fn days_left(&self) -> f64 {
        let now = clock::precise_now().duration_since(UNIX_EPOCH).unwrap_or_default();
        #[expect(clippy::cast_precision_loss, reason = "seconds of a date are far below 2^53")]
        let end = self.at as f64;
        (end - now.as_secs_f64()) / SECONDS_PER_DAY
    }

    /// Returns the first second after expiry, since 1970.
    pub(super) fn after(&self) -> Duration {
        Duration::from_secs(u64::try_from(self.at.saturating_add(1)).unwrap_or(0))
    }

    /// Returns a warning if the certificate expires in fewer than `min_days`.
    pub fn verdict(&self, min_days: u32) -> Outcome {
        let days = self.days_left();
        if days >= f64::from(min_days) {
            return Outcome::passed();
        }
        let (whose, ends) = (self.subject(), day(self.at));
        if days < 0.0 {
            return Outcome::warning(format!("{whose} expired on {ends}"));
        }
        let whole = days.floor();
        let unit = if whole == 1.0 { "day" } else { "days" };
        Outcome::warning(format!("{whose} expires in {whole} {unit}, on {ends}"))
    }

    fn subject(&self) -> String {
        match &self.issuer {
            None => "certificate".to_owned(),
            Some(name) => format!("certificate of the issuer {name:?}"),
        }
    }
}

/// Parses a certificate of any version.
pub(super) fn read<'a>(certificate: &'a CertificateDer<'_>) -> Option<X509Certificate<'a>> {
    X509Certificate::from_der(certificate).ok().map(|(_, read)| read)
}

/// Returns the server's certificate followed by its issuers, as far as the server sent them.
pub(super) fn linked<'a, 'b>(chain: &'a [CertificateDer<'b>]) -> Vec<&'a CertificateDer<'b>> {
    let mut linked: Vec<&CertificateDer<'_>> = chain.first().into_iter().collect();
    while let Some(last) = linked.last().and_then(|last| read(last)) {
        let signed_it = |other: &&CertificateDer<'_>| {
            read(other).is_some_and(|other| other.subject().as_raw() == last.issuer().as_raw())
        };
        let issuer = chain.iter().filter(|other| !linked.contains(other)).find(signed_it);
        match issuer {
            Some(issuer) if linked.len() < chain.len() => linked.push(issuer),
            _ => break,
        }
    }
    linked
}

/// Returns the display name of a subject or issuer.
pub(super) fn name_of(name: &X509Name<'_>) -> String {
    let mut parts = name.iter_common_name().chain(name.iter_organization());
    let part = parts.find_map(|part| part.as_str().ok()).map(str::to_owned);
    part.unwrap_or_else(|| name.to_string())
}

/// Returns the subject alternative names or, without that extension, the common name as in legacy certificates.
pub(super) fn names(certificate: &X509Certificate<'_>) -> Vec<String> {
    let extension = certificate.subject_alternative_name().ok().flatten();
    let Some(extension) = extension else {
        let common = certificate.subject().iter_common_name();
        return common.filter_map(|name| name.as_str().ok().map(str::to_owned)).collect();
    };
    let names = extension.value.general_names.iter().filter_map(|name| match name {
        GeneralName::DNSName(name) => Some((*name).to_owned()),
        GeneralName::IPAddress(bytes) => address(bytes).map(|address| address.to_string()),
        _ => None,
    });
    names.collect()
}

/// Returns true if a certificate name matches the server name (RFC 9525, section 6.3).
pub(super) fn covers(pattern: &str, name: &ServerName<'_>) -> bool {
    match name {
        ServerName::IpAddress(address) => {
            pattern.parse::<IpAddr>().is_ok_and(|known| known == IpAddr::from(*address))
        }
        ServerName::DnsName(name) => {
            let name = name.as_ref();
            let beneath = pattern.strip_prefix("*.");
            let parent = name.split_once('.').map(|(_, parent)| parent);
            pattern.eq_ignore_ascii_case(name)
                || beneath.zip(parent).is_some_and(|(one, other)| one.eq_ignore_ascii_case(other))
        }
        _ => false,
    }
}

fn address(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(|bytes| Ipv4Addr::from(bytes).into());
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(|bytes| Ipv6Addr::from(bytes).into())).ok()
}

/// Formats a time as a UTC date.
pub(super) fn unix_day(time: UnixTime) -> String {
    day(i64::try_from(time.as_secs()).unwrap_or(i64::MAX))
}

/// Formats seconds since 1970 as a UTC date.
fn day(seconds: i64) -> String {
    let text = WallTime(seconds.saturating_mul(1_000)).to_string();
    text.split('T').next().unwrap_or_default().to_owned()
}

#[cfg(test)]
mod tests {
    use model::Severity;
    use proptest::prelude::*;

    use super::*;

    fn in_days(days: f64) -> Expiry {
        let now = UNIX_EPOCH.elapsed().expect("the clock is right");
        #[expect(clippy::cast_possible_truncation, reason = "seconds of a date fit")]
        let at = (now.as_secs_f64() + days * SECONDS_PER_DAY) as i64;
        Expiry { at, issuer: None }
    }

    #[test]
    fn a_certificate_that_ends_soon_is_a_warning_with_the_day() {
        let expiry = in_days(6.5);
        let Outcome::Failed { severity: Severity::Warning, reason } = expiry.verdict(14) else {
            panic!("6 days are fewer than 14");
        };
        assert_eq!(reason, format!("certificate expires in 6 days, on {}", day(expiry.at)));
        assert!(in_days(14.5).verdict(14).is_passed());
        assert!(in_days(0.5).verdict(0).is_passed());
        assert!(!in_days(-1.0).verdict(0).is_passed());
    }

    #[test]
    fn days_are_written_as_dates() {
        assert_eq!(day(1_767_225_600), "2026-01-01");
        assert_eq!(day(i64::MAX), "9999-12-31");
    }

    #[test]
    fn names_match_hosts_as_in_browsers() {
        let covers = |pattern: &str, name: &str| {
            covers(pattern, &ServerName::try_from(name.to_owned()).expect("a name"))
        };
        assert!(covers("Shop.example", "shop.example") && covers("*.example", "shop.example"));
        assert!(covers("::1", "0:0::1") && covers("127.0.0.1", "127.0.0.1"));
        assert!(!covers("*.example", "a.shop.example") && !covers("*.example", "example"));
        assert!(!covers("*.0.0.1", "127.0.0.1"));
    }

    proptest! {
        #[test]
        fn parsing_any_bytes_never_panics(bytes: Vec<u8>) {
            let certificate = CertificateDer::from(bytes);
            prop_assert_eq!(Expiry::of(&certificate), None);
            prop_assert_eq!(Expiry::of_linked(&[certificate.clone(), certificate]), None);
        }
    }
}
