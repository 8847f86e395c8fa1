//! Errors between this node and an API server: which side is at fault, and a message with the cause and the remedy.

use std::{error::Error, io};

use client::error::{attempt_of, cause, chain, own_fault};
use kube::core::Status;
use model::attempt::{Attempt, Cause, Phase};
use rustls::{CertificateError, Error as TlsError};

use crate::{ApiResource, access::ProxyError};

/// A failed API request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ApiError {
    /// The requested resource version is gone; a full relist is required.
    VersionGone,
    /// Not found (404).
    NotFound,
    /// Forbidden (403) for this user.
    Forbidden(String),
    /// A problem on this node: its credentials, configuration or network.
    Local(String),
    /// The API server is unreachable or returned an error.
    Remote(String),
}

impl ApiError {
    /// Classifies an error `Status`.
    pub(crate) fn from_status(status: &Status) -> Self {
        let text = if status.message.is_empty() { &status.reason } else { &status.message };
        match status.code {
            410 => Self::VersionGone,
            // etcd was restored from a backup, so the known resource version lies in the future.
            504 if text.contains("Too large resource version") => Self::VersionGone,
            404 => Self::NotFound,
            403 => Self::Forbidden(user(text).to_owned()),
            429 => Self::Remote(
                "the API server is rate-limiting requests (429 Too Many Requests)".to_owned(),
            ),
            code => Self::Remote(format!("the API server returned {code}: {text}")),
        }
    }

    /// Classifies a transport error for `server`.
    pub(crate) fn from_transport(error: &(dyn Error + 'static), server: &str) -> Self {
        if let Some(proxy) = cause::<ProxyError>(error) {
            return Self::Local(proxy.to_string());
        }
        if let Some(tls) = cause::<TlsError>(error) {
            return from_tls(tls, server);
        }
        let last = root_cause(error);
        let attempt = attempt_of(error, Phase::Connecting, server);
        if let Some(remedy) = attempt.and_then(own_fault) {
            return Self::Local(format!("cannot connect to {server}: {last}; {remedy}"));
        }
        let kinds = chain(error).filter_map(|error| error.downcast_ref().map(io::Error::kind));
        match (attempt.map(|attempt| attempt.cause), kinds.last()) {
            // The configuration names a server that does not exist.
            (Some(Cause::NoAddress), _) => {
                Self::Local(format!("cannot resolve the host of {server}: {last}"))
            }
            (Some(Cause::Refused), _) => Self::Remote(format!(
                "connection refused by {server}: no API server is listening there"
            )),
            (_, Some(io::ErrorKind::TimedOut)) => {
                Self::Remote(format!("{server} is not responding"))
            }
            _ => Self::Remote(format!("the connection to {server} failed: {last}")),
        }
    }

    /// Classifies a request to `server` that has timed out.
    pub(crate) fn from_timeout(attempt: Attempt, server: &str) -> Self {
        match own_fault(attempt) {
            Some(remedy) => Self::Local(format!("cannot connect to {server}; {remedy}")),
            None => Self::Remote(format!("{server} is not responding")),
        }
    }

    /// Returns the message for users.
    pub(crate) fn text(&self) -> &str {
        match self {
            Self::VersionGone => "the requested resource version is no longer available",
            Self::NotFound => "the API server returned 404 Not Found",
            Self::Forbidden(_) => "the API server returned 403 Forbidden",
            Self::Local(text) | Self::Remote(text) => text,
        }
    }
}

fn from_tls(error: &TlsError, server: &str) -> ApiError {
    use CertificateError as C;
    let ours = |text: String| ApiError::Local(text);
    match error {
        TlsError::InvalidCertificate(C::Expired | C::ExpiredContext { .. }) => {
            ApiError::Remote(format!("the certificate of {server} has expired"))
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
pub(crate) fn forbidden_message(
    api_resource: &ApiResource,
    namespace: Option<&str>,
    user: &str,
) -> String {
    let ApiResource { group, plural, .. } = api_resource;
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

/// Returns the root cause.
pub(crate) fn root_cause<'a>(error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    chain(error).last().unwrap_or(error)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Kind, nodes::Node};

    fn classify(code: u16, message: &str) -> ApiError {
        ApiError::from_status(&Status::failure(message, "").with_code(code))
    }

    #[test]
    fn forbidden_is_reported_with_the_required_rbac_rule() {
        let message = r#"nodes is forbidden: User "system:serviceaccount:mon:bw" cannot list resource "nodes""#;
        let ApiError::Forbidden(user) = classify(403, message) else {
            panic!("expected Forbidden")
        };
        assert_eq!(
            forbidden_message(&Node::API_RESOURCE, None, &user),
            "nodes are forbidden: system:serviceaccount:mon:bw needs a ClusterRole with apiGroups [\"\"], \
             resources [nodes], verbs [list, watch]"
        );
    }

    #[test]
    fn resource_version_ahead_of_restored_etcd_requires_a_relist() {
        let text = "Too large resource version: 9000, current: 12";
        assert_eq!(classify(504, text), ApiError::VersionGone);
        assert_eq!(classify(410, "too old resource version"), ApiError::VersionGone);
        assert!(matches!(classify(504, "gateway timeout"), ApiError::Remote(_)));
    }
}
