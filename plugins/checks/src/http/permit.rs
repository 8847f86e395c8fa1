//! Authorizes sending a check's secrets to the destinations of a request.
//!
//! Invariant: a request is sent only if each of its secrets is allowed for every party that can read it.

use client::{
    ProbeError,
    secrets::{BasicAuth, SecretRef, Secrets},
    tls::CertificateKeys,
};
use model::{origins::RequestRouting, spec::Origin};

use super::{HttpCheck, declared::tls_destinations, oauth2::OAuth2Keys, redirect::Hop};

/// The secrets of a check, and the settings that determine their destinations.
pub(super) struct SecretGuard {
    origin: Origin,
    routing: RequestRouting,
    /// Secrets sent to the server.
    secrets: Vec<SecretRef>,
    /// The secret sent to the proxy.
    proxy_secret: Option<SecretRef>,
    certificates: CertificateKeys,
}

impl SecretGuard {
    pub(super) fn new(check: &HttpCheck, origin: Origin) -> Self {
        let password = |auth: &BasicAuth| auth.password.clone();
        let headers = check
            .secret_headers
            .values()
            .chain(&check.other_secrets)
            .cloned()
            .map(SecretRef::Named);
        let secrets = check.bearer_token.iter().cloned();
        Self {
            origin,
            routing: check.routing(),
            secrets: secrets
                .chain(check.basic_auth.as_ref().map(password))
                .chain(check.oauth2.as_ref().and_then(OAuth2Keys::client_secret))
                .chain(headers)
                .collect(),
            proxy_secret: check.proxy_auth.as_ref().map(password),
            certificates: check.certificates.clone(),
        }
    }

    /// Authorizes all secrets of a request. A request that has left the configured host carries none of the server's
    /// secrets.
    pub(super) fn authorize(&self, secrets: &Secrets, hop: &Hop) -> Result<(), ProbeError> {
        if hop.on_configured_host && self.certificates.secrets().next().is_some() {
            let servers = tls_destinations(&self.routing, &hop.url);
            self.certificates.authorize(secrets, self.origin, &servers)?;
        }
        if self.secrets.is_empty() && self.proxy_secret.is_none() {
            return Ok(());
        }
        let destinations =
            if hop.on_configured_host { self.routing.destinations(&hop.url) } else { Vec::new() };
        let own =
            self.secrets.iter().flat_map(|secret| destinations.iter().map(move |at| (secret, at)));
        let proxy = self.routing.proxy();
        let others = self.proxy_secret.iter().zip(&proxy);
        own.chain(others).try_for_each(|(secret, destination)| {
            secrets.authorize(secret, self.origin, destination)
        })
    }
}
