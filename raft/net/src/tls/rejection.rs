//! Classifies failed TLS handshakes by reason and by the side that rejected them.

use std::{error::Error as StdError, fmt};

use client::error::cause;
use rustls::{AlertDescription, CertificateError, Error};

/// A rejected handshake, with a message for the log and a label for metrics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandshakeRejection {
    /// The side that rejected it.
    pub by: Side,
    /// The reason.
    pub reason: Reason,
}

/// One of the two sides of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Side {
    /// This node rejected the peer.
    Local,
    /// The peer rejected this node with a TLS alert (RFC 8446, section 6.2).
    Remote,
}

/// The reason a handshake was rejected.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    /// No certificate was presented.
    NoCertificate,
    /// The certificate is signed by an untrusted CA.
    UntrustedCa,
    /// The certificate has expired. A TLS alert does not distinguish this from [`Reason::NotYetValid`].
    Expired,
    /// The certificate is not valid yet, possibly because of clock skew.
    NotYetValid,
    /// The certificate's extended key usage does not allow this side of a connection.
    WrongUsage,
    /// The peer does not use TLS.
    NotTls,
    /// Any other error, including a closed connection.
    Other(String),
}

impl HandshakeRejection {
    /// Classifies an error from a handshake or from the first read after it. In TLS 1.3, the client finishes its
    /// handshake before the server has verified its certificate.
    #[must_use]
    pub fn of(error: &(dyn StdError + 'static)) -> Self {
        match cause::<Error>(error) {
            Some(Error::AlertReceived(alert)) => {
                Self { by: Side::Remote, reason: classify_alert(*alert) }
            }
            Some(found) => Self { by: Side::Local, reason: classify_error(found) },
            None => Self { by: Side::Local, reason: Reason::Other(error.to_string()) },
        }
    }

    /// Returns the label for metrics: `no_certificate`, `foreign_authority`, `expired`, `not_yet_valid`, `wrong_usage`,
    /// `not_tls` or `other`.
    #[must_use]
    pub fn label(&self) -> &'static str {
        match self.reason {
            Reason::NoCertificate => "no_certificate",
            Reason::UntrustedCa => "foreign_authority",
            Reason::Expired => "expired",
            Reason::NotYetValid => "not_yet_valid",
            Reason::WrongUsage => "wrong_usage",
            Reason::NotTls => "not_tls",
            Reason::Other(_) => "other",
        }
    }
}

impl fmt::Display for HandshakeRejection {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.by {
            Side::Local => f.write_str(local_message(&self.reason)),
            Side::Remote => f.write_str(remote_message(&self.reason)),
        }
    }
}

/// Returns the message for a rejection by this node.
fn local_message(reason: &Reason) -> &str {
    match reason {
        Reason::NoCertificate => {
            "the peer presented no certificate; if it is a node, give it a `tls` section"
        }
        Reason::UntrustedCa => {
            "the peer's certificate is not signed by a CA in this node's ca_file; check that both nodes belong \
             to the same cluster"
        }
        Reason::Expired => {
            "the peer's certificate has expired; renew it on the machine that has ca.key, with `bellwether certs \
             --out DIR --renew NAME`"
        }
        Reason::NotYetValid => {
            "the peer's certificate is not valid yet; compare the clocks of both machines"
        }
        Reason::WrongUsage => {
            "the peer's certificate is missing an extended key usage; a node needs both serverAuth and clientAuth"
        }
        Reason::NotTls => {
            "the peer does not use TLS; give all nodes of a cluster a `tls` section, or none"
        }
        Reason::Other(text) => text,
    }
}

/// Returns the message for a rejection by the peer.
fn remote_message(reason: &Reason) -> &str {
    match reason {
        Reason::NoCertificate => "the peer requires a certificate, but this node presented none",
        Reason::UntrustedCa => {
            "this node's certificate is not signed by a CA in the peer's ca_file; check that both nodes belong \
             to the same cluster"
        }
        Reason::Expired | Reason::NotYetValid => {
            "the peer rejected this node's certificate as expired or not valid yet; renew it with `bellwether \
             certs --out DIR --renew NAME`, or compare the clocks of both machines"
        }
        Reason::WrongUsage => {
            "the peer rejected this node's certificate for a missing extended key usage; a node needs both \
             serverAuth and clientAuth"
        }
        Reason::NotTls => "the peer did not understand this node's TLS handshake",
        Reason::Other(text) => text,
    }
}

/// Classifies a local rustls error.
fn classify_error(error: &Error) -> Reason {
    match error {
        Error::NoCertificatesPresented => Reason::NoCertificate,
        Error::InvalidCertificate(certificate) => classify_certificate_error(certificate),
        Error::InvalidMessage(_) => Reason::NotTls,
        Error::NoApplicationProtocol => Reason::Other("the peer does not offer HTTP/2".to_owned()),
        other => Reason::Other(other.to_string()),
    }
}

fn classify_certificate_error(error: &CertificateError) -> Reason {
    match error {
        // A bad signature means another CA with the same name, and all clusters' CAs share one name.
        CertificateError::UnknownIssuer | CertificateError::BadSignature => Reason::UntrustedCa,
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => Reason::Expired,
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            Reason::NotYetValid
        }
        CertificateError::InvalidPurpose | CertificateError::InvalidPurposeContext { .. } => {
            Reason::WrongUsage
        }
        other => Reason::Other(format!("the peer's certificate is invalid: {other}")),
    }
}

/// Classifies a TLS alert, assuming that the peer is also a Bellwether node.
fn classify_alert(alert: AlertDescription) -> Reason {
    match alert {
        AlertDescription::CertificateRequired => Reason::NoCertificate,
        // `DecryptError` is sent for a bad signature; see `classify_certificate_error`.
        AlertDescription::UnknownCA | AlertDescription::DecryptError => Reason::UntrustedCa,
        AlertDescription::CertificateExpired => Reason::Expired,
        AlertDescription::UnsupportedCertificate => Reason::WrongUsage,
        AlertDescription::NoApplicationProtocol => {
            Reason::Other("the peer does not support HTTP/2 over TLS".to_owned())
        }
        other => Reason::Other(format!("the peer rejected the handshake: {other:?}")),
    }
}
