//! Errors between this node and an API server: which side is at fault, and a message with the cause and the remedy.

use std::{error::Error, io};

use kube::core::Status;
use rustls::{CertificateError, Error as TlsError};

use crate::Served;

/// A failed API request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// The requested resource version is gone; a full relist is required.
    Forgotten,
    /// Not found (404).
    Absent,
    /// Forbidden (403) for this user.
    Forbidden(String),
    /// A problem on this node: its credentials, configuration or network.
    Ours(String),
    /// The API server is unreachable or returned an error.
    Theirs(String),
}

impl Trouble {
    /// Classifies an error `Status`.
    pub(crate) fn of_status(status: &Status) -> Self {
        let text = if status.message.is_empty() { &status.reason } else { &status.message };
        match status.code {
            410 => Self::Forgotten,
            // etcd was restored from a backup, so the known resource version lies in the future.
            504 if text.contains("Too large resource version") => Self::Forgotten,
            404 => Self::Absent,
            403 => Self::Forbidden(user(text).to_owned()),
            429 => Self::Theirs("the API server is rate-limiting requests (429 Too Many Requests)".to_owned()),
            code => Self::Theirs(format!("the API server returned {code}: {text}")),
        }
    }

    /// Classifies a transport error for `server`.
    pub(crate) fn of_way(error: &(dyn Error + 'static), server: &str) -> Self {
        if let Some(tls) = cause::<TlsError>(error) {
            return of_tls(tls, server);
        }
        let last = root(error).to_string();
        if says(error, "dns error") {
            return Self::Ours(format!("cannot resolve the host of {server}: {last}"));
        }
        use io::ErrorKind as E;
        match cause::<io::Error>(error).map(io::Error::kind) {
            Some(E::ConnectionRefused) => {
                Self::Theirs(format!("connection refused by {server}: no API server is listening there"))
            }
            Some(E::TimedOut) => Self::Theirs(format!("{server} is not responding")),
            Some(E::NetworkUnreachable | E::NetworkDown) => {
                Self::Ours(format!("this node has no route to {server}"))
            }
            _ => Self::Theirs(format!("the connection to {server} failed: {last}")),
        }
    }

    /// Returns the message for users.
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::Forgotten => "the requested resource version is no longer available",
            Self::Absent => "the API server returned 404 Not Found",
            Self::Forbidden(_) => "the API server returned 403 Forbidden",
            Self::Ours(text) | Self::Theirs(text) => text,
        }
    }
}

fn of_tls(error: &TlsError, server: &str) -> Trouble {
    use CertificateError as C;
    let ours = |text: String| Trouble::Ours(text);
    match error {
        TlsError::InvalidCertificate(C::Expired | C::ExpiredContext { .. }) => {
            Trouble::Theirs(format!("the certificate of {server} has expired"))
        }
        TlsError::InvalidCertificate(C::UnknownIssuer | C::BadSignature) => ours(format!(
            "the certificate of {server} is signed by an untrusted CA; configure the cluster's CA certificate"
        )),
        TlsError::InvalidCertificate(C::NotValidForName | C::NotValidForNameContext { .. }) => {
            ours(format!(
                "the certificate of {server} is not valid for this name; use a name from the certificate, or set \
                 tls-server-name"
            ))
        }
        TlsError::InvalidCertificate(C::Other(other))
            if other.to_string().contains("CaUsedAsEndEntity") =>
        {
            ours(format!(
                "the certificate of {server} is a CA certificate; give the API server a certificate signed by that CA"
            ))
        }
        TlsError::InvalidMessage(_) => ours(format!("{server} does not speak TLS")),
        other => ours(format!("TLS handshake with {server} failed: {other}")),
    }
}

/// Extracts the user name from a Forbidden message.
fn user(message: &str) -> &str {
    let named = message.split_once("User \"").and_then(|(_, rest)| rest.split_once('"'));
    named.map_or("this user", |(user, _)| user)
}

/// Describes the RBAC rule that `user` needs to watch a kind.
pub(crate) fn lacking(served: &Served, namespace: Option<&str>, user: &str) -> String {
    let Served { group, plural, .. } = served;
    if user == "system:anonymous" {
        return format!(
            "{plural} are forbidden: this source sends no credentials; set `token_secret`"
        );
    }
    let role = role(namespace, (group, plural), "list, watch");
    format!("{plural} are forbidden: {user} needs {role}")
}

/// Describes the RBAC rule that grants these verbs on a resource.
pub(crate) fn role(
    namespace: Option<&str>,
    (group, resource): (&str, &str),
    verbs: &str,
) -> String {
    let role = match namespace {
        Some(namespace) => format!("a Role in {namespace}"),
        None => "a ClusterRole".to_owned(),
    };
    format!("{role} with apiGroups [{group:?}], resources [{resource}], verbs [{verbs}]")
}

/// Returns the first error of type `E` in the chain of sources.
pub(crate) fn cause<'a, E: Error + 'static>(error: &'a (dyn Error + 'static)) -> Option<&'a E> {
    chain(error).find_map(|error| error.downcast_ref())
}

fn says(error: &(dyn Error + 'static), text: &str) -> bool {
    chain(error).any(|error| error.to_string().starts_with(text))
}

/// Returns the root cause.
pub(crate) fn root<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    chain(error).last().unwrap_or(error)
}

fn chain<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    std::iter::successors(Some(error), |error| beneath(*error))
}

fn beneath<'a>(error: &'a (dyn Error + 'static)) -> Option<&'a (dyn Error + 'static)> {
    // `io::Error::source` skips the wrapped error and returns that error's source.
    match error.downcast_ref::<io::Error>().and_then(io::Error::get_ref) {
        Some(inside) => Some(inside),
        None => error.source(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Kind, nodes::Node};

    fn answer(code: u16, message: &str) -> Trouble {
        Trouble::of_status(&Status::failure(message, "").with_code(code))
    }

    #[test]
    fn a_missing_right_is_told_as_the_rule_that_gives_it() {
        let message = r#"nodes is forbidden: User "system:serviceaccount:mon:bw" cannot list resource "nodes""#;
        let Trouble::Forbidden(user) = answer(403, message) else { panic!("expected Forbidden") };
        assert_eq!(
            lacking(&Node::SERVED, None, &user),
            "nodes are forbidden: system:serviceaccount:mon:bw needs a ClusterRole with apiGroups [\"\"], \
             resources [nodes], verbs [list, watch]"
        );
    }

    #[test]
    fn what_lies_ahead_of_a_restored_store_is_forgotten() {
        let text = "Too large resource version: 9000, current: 12";
        assert_eq!(answer(504, text), Trouble::Forgotten);
        assert_eq!(answer(410, "too old resource version"), Trouble::Forgotten);
        assert!(matches!(answer(504, "gateway timeout"), Trouble::Theirs(_)));
    }
}
