//! Errors in a node's credentials, with their remedies.

use std::{
    io::{self, ErrorKind},
    path::PathBuf,
};

/// An error in this node's credentials. Its message names the file and the remedy.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    /// A file is missing or unreadable.
    #[error("cannot read {path}: {reason}; {}", remedy(reason))]
    Unreadable {
        /// The file.
        path: PathBuf,
        /// The I/O error.
        reason: io::Error,
    },
    /// A file has no certificate.
    #[error("{path} contains no certificate in PEM format; expected -----BEGIN CERTIFICATE-----")]
    NoCertificate {
        /// The file.
        path: PathBuf,
    },
    /// A file has no key, or only an encrypted one.
    #[error("{path} contains no private key in PEM format; encrypted keys are not supported")]
    NoKey {
        /// The file.
        path: PathBuf,
    },
    /// A file cannot be parsed.
    #[error(
        "{path} is damaged or in an unsupported format; copy it again, or create a new one with `bellwether certs`"
    )]
    Malformed {
        /// The file.
        path: PathBuf,
    },
    /// Certificate and key are not a pair.
    #[error(
        "the key in {key} does not belong to the certificate in {cert}; use both files from the same run of \
         `bellwether certs`"
    )]
    KeyMismatch {
        /// The key's file.
        key: PathBuf,
        /// The certificate's file.
        cert: PathBuf,
    },
    /// The certificate is not signed by a trusted CA.
    #[error(
        "the certificate in {cert} is not signed by a CA in {ca}; issue it with this cluster's ca.pem and ca.key"
    )]
    UntrustedCa {
        /// The certificate's file.
        cert: PathBuf,
        /// The CA file.
        ca: PathBuf,
    },
    /// The certificate has expired.
    #[error(
        "the certificate in {cert} expired on {on}; renew it on the machine that has ca.key, with `bellwether \
         certs --out DIR --renew NAME`"
    )]
    Expired {
        /// The certificate's file.
        cert: PathBuf,
        /// The expiry date, in UTC.
        on: String,
    },
    /// The certificate is not valid yet.
    #[error(
        "the certificate in {cert} is not valid before {from}; if that date has passed, correct this machine's \
         clock"
    )]
    NotYetValid {
        /// The certificate's file.
        cert: PathBuf,
        /// The first valid date, in UTC.
        from: String,
    },
    /// The certificate does not allow both server and client use, which a node needs.
    #[error(
        "the certificate in {cert} needs the extended key usages serverAuth and clientAuth; issue a new one with \
         both"
    )]
    WrongUsage {
        /// The certificate's file.
        cert: PathBuf,
    },
    /// The certificate has no DNS name to identify the node.
    #[error(
        "the certificate in {cert} has no DNS name; issue a new one with this node's name as its DNS name"
    )]
    NoDnsName {
        /// The certificate's file.
        cert: PathBuf,
    },
    /// The certificate is for another node.
    #[error(
        "the certificate of tls.cert_file is for {carried}, node.name is {name}; issue one for this node to \
         replace {cert}: bellwether certs --out DIR {name}"
    )]
    OtherNode {
        /// The certificate's file.
        cert: PathBuf,
        /// The names in the certificate.
        carried: String,
        /// This node's name.
        name: String,
    },
    /// Other nodes would reject the certificate for another reason.
    #[error(
        "other nodes would reject the certificate in {cert}: {reason}; issue a new one with `bellwether certs`"
    )]
    Unacceptable {
        /// The certificate's file.
        cert: PathBuf,
        /// The error from rustls.
        reason: rustls::Error,
    },
}

fn remedy(error: &io::Error) -> &'static str {
    match error.kind() {
        ErrorKind::NotFound => "create it with `bellwether certs`, or correct its path under `tls`",
        ErrorKind::PermissionDenied => "make it readable by the user that the node runs as",
        _ => "check its path under `tls`",
    }
}
