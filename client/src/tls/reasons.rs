//! Failure reasons for certificate and session errors, with the remedy where possible.

use rustls::{AlertDescription, Error, PeerIncompatible, pki_types::CertificateDer};
use x509_parser::{prelude::X509Certificate, public_key::PublicKey};

use super::{
    certificate::{linked, name_of, names, read, unix_day},
    client::ClientAuth,
};

/// Maximum number of a certificate's names in a reason.
const MAX_LISTED_NAMES: usize = 3;
pub(super) const CLIENT_CERTIFICATE_REQUIRED: &str =
    "the server requires a client certificate; set client_cert_file";
/// The failure reason for a server that responds in another protocol.
pub const NOT_TLS: &str = "TLS: the response is not TLS";
const TOO_OLD: &str = "TLS: the server supports only versions older than TLS 1.2, which is too old";
const NOTHING_IN_COMMON: &str =
    "TLS: no version or cipher in common; the server needs TLS 1.2 with ECDHE, or TLS 1.3";
pub(super) const NO_PROTOCOL: &str = "TLS: the server supports neither HTTP/1.1 nor HTTP/2";
/// OIDs of signature algorithms that can be forged (RFC 3279).
const BROKEN_ALGORITHMS: [(&str, &str); 4] = [
    ("1.2.840.113549.1.1.4", "MD5"),
    ("1.2.840.113549.1.1.5", "SHA-1"),
    ("1.2.840.10045.4.1", "SHA-1"),
    ("1.2.840.10040.4.3", "SHA-1"),
];

/// Describes a certificate verification error.
pub(super) fn invalid_certificate(
    error: &webpki::Error,
    chain: &[CertificateDer<'_>],
    expected: &str,
) -> String {
    use webpki::Error as E;
    let text = match error {
        E::CertExpired { not_after, .. } => {
            let ended = |c: &X509Certificate<'_>| c.validity().not_after.timestamp();
            format!(
                "{} expired on {}",
                certificate_with_date(chain, *not_after, ended),
                unix_day(*not_after)
            )
        }
        E::CertNotValidYet { not_before, .. } => {
            let began = |c: &X509Certificate<'_>| c.validity().not_before.timestamp();
            let subject = certificate_with_date(chain, *not_before, began);
            format!("{subject} is not valid before {}", unix_day(*not_before))
        }
        E::CertNotValidForName(_) => wrong_name(chain, expected),
        E::UnknownIssuer | E::CaUsedAsEndEntity => unknown_issuer(chain),
        E::InvalidSignatureForPublicKey | E::SignatureAlgorithmMismatch => {
            "certificate is not signed by the issuer that it names".to_owned()
        }
        E::BadDer | E::BadDerTime | E::TrailingData(_) | E::MalformedExtensions => {
            "certificate is malformed".to_owned()
        }
        E::RequiredEkuNotFoundContext(_) => "certificate is not meant for servers".to_owned(),
        E::UnsupportedCertVersion => {
            "certificate is of an old version, which clients reject; reissue it as X.509 version 3"
                .to_owned()
        }
        E::UnsupportedCriticalExtension => {
            "certificate has a critical extension that clients do not know".to_owned()
        }
        E::UnsupportedSignatureAlgorithmContext(_)
        | E::UnsupportedSignatureAlgorithmForPublicKeyContext(_) => weakly_signed(chain),
        other => format!("certificate is not acceptable: {other:?}"),
    };
    format!("TLS: {text}")
}

/// Describes why the server's proof of key possession is invalid.
pub(super) fn unproven(chain: &[CertificateDer<'_>]) -> String {
    let certificate = chain.first().and_then(|leaf| read(leaf));
    let bits = certificate.as_ref().and_then(|read| match read.public_key().parsed() {
        Ok(PublicKey::RSA(key)) => Some(key.key_size()),
        _ => None,
    });
    match bits.filter(|bits| *bits < 2_048) {
        Some(bits) => format!("TLS: certificate has a weak key of {bits} bits; 2048 are needed"),
        None => "TLS: the server did not prove that it holds its certificate's key".to_owned(),
    }
}

/// Describes an error in the handshake or the session.
pub(super) fn session(error: &Error, client_auth: &ClientAuth) -> String {
    match error {
        Error::InvalidMessage(_) => NOT_TLS.to_owned(),
        Error::AlertReceived(AlertDescription::CertificateRequired) => {
            format!("TLS: {CLIENT_CERTIFICATE_REQUIRED}")
        }
        Error::AlertReceived(_) if client_auth.is_certificate_missing() => {
            format!("TLS: {CLIENT_CERTIFICATE_REQUIRED}")
        }
        Error::AlertReceived(alert) => describe_alert(*alert, client_auth.was_sent()),
        Error::PeerIncompatible(
            PeerIncompatible::ServerDoesNotSupportTls12Or13
            | PeerIncompatible::ServerTlsVersionIsDisabledByOurConfig,
        ) => TOO_OLD.to_owned(),
        Error::PeerIncompatible(_) => NOTHING_IN_COMMON.to_owned(),
        Error::NoApplicationProtocol => NO_PROTOCOL.to_owned(),
        other => format!("TLS: {other}"),
    }
}

/// Describes a TLS alert from the server (RFC 8446, section 6.2).
fn describe_alert(alert: AlertDescription, certificate_sent: bool) -> String {
    use AlertDescription as A;
    let cause = match alert {
        A::ProtocolVersion => return TOO_OLD.to_owned(),
        A::NoApplicationProtocol => return NO_PROTOCOL.to_owned(),
        A::UnrecognisedName => {
            return "TLS: the server does not recognize the requested name; set server_name"
                .to_owned();
        }
        A::CertificateExpired => "it has expired",
        A::CertificateRevoked => "it was revoked",
        A::UnknownCA => "the server does not know its issuer",
        A::BadCertificate
        | A::UnsupportedCertificate
        | A::CertificateUnknown
        | A::AccessDenied
        | A::DecryptError
        | A::HandshakeFailure => "it is not accepted",
        other => return format!("TLS: the server sent the alert {other:?}"),
    };
    match alert {
        _ if certificate_sent => {
            format!("TLS: the server rejected the client certificate: {cause}")
        }
        A::HandshakeFailure => NOTHING_IN_COMMON.to_owned(),
        other => format!("TLS: the server sent the alert {other:?}"),
    }
}

/// Names the certificate in the chain that has this date.
fn certificate_with_date(
    chain: &[CertificateDer<'_>],
    date: rustls::pki_types::UnixTime,
    of: impl Fn(&X509Certificate<'_>) -> i64,
) -> String {
    let read: Vec<_> = chain.iter().filter_map(|certificate| read(certificate)).collect();
    let index = read.iter().position(|one| u64::try_from(of(one)) == Ok(date.as_secs()));
    match index {
        None | Some(0) => "certificate".to_owned(),
        Some(index) => {
            format!("certificate of the issuer {:?}", name_of(read[index].subject()))
        }
    }
}

/// Describes what is missing between the server's certificate and a trusted CA.
fn unknown_issuer(chain: &[CertificateDer<'_>]) -> String {
    let linked = linked(chain);
    let Some(last) = linked.last().and_then(|last| read(last)) else {
        return "issuer is unknown".to_owned();
    };
    let issuer = name_of(last.issuer());
    match last.subject().as_raw() == last.issuer().as_raw() {
        true if linked.len() == 1 => {
            "certificate is self-signed and not in ca_file; add it there to trust it".to_owned()
        }
        true => format!("issuer is unknown: {issuer:?} is not trusted here; add it to ca_file"),
        false => format!(
            "issuer is unknown: the server does not send the certificate of {issuer:?}. If that is an \
             intermediate, the server's chain is incomplete; if it is a root CA, add it to ca_file"
        ),
    }
}

fn weakly_signed(chain: &[CertificateDer<'_>]) -> String {
    let linked = linked(chain);
    let broken = linked.iter().filter_map(|certificate| read(certificate)).find_map(|read| {
        let id = read.signature_algorithm.algorithm.to_id_string();
        BROKEN_ALGORITHMS.iter().find(|(broken, _)| *broken == id).map(|(_, name)| *name)
    });
    match broken {
        Some(name) => format!("certificate is signed with {name}, which can be forged"),
        None => {
            "certificate is signed with an algorithm that is too weak or not supported".to_owned()
        }
    }
}

fn wrong_name(chain: &[CertificateDer<'_>], expected: &str) -> String {
    let certificate = chain.first().and_then(|leaf| read(leaf));
    let names = certificate.as_ref().map(names).unwrap_or_default();
    if names.iter().any(|name| name.eq_ignore_ascii_case(expected)) {
        return format!(
            "certificate has {expected} only as its common name, which clients ignore; reissue it with a \
             subjectAltName"
        );
    }
    format!("certificate is for {}, not for {expected}", list_names(names))
}

/// Lists the first few names of a certificate and counts the rest.
fn list_names(mut names: Vec<String>) -> String {
    if names.is_empty() {
        return "no host".to_owned();
    }
    let more = names.len().saturating_sub(MAX_LISTED_NAMES);
    names.truncate(MAX_LISTED_NAMES);
    let displayed = names.join(", ");
    if more == 0 { displayed } else { format!("{displayed} and {more} more") }
}
