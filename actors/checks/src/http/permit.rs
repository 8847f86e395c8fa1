//! Authorizes sending a check's secrets to the destinations of a request.
//!
//! Invariant: a request is sent only if each of its secrets is allowed for every party that can read it.

use client::{
    ProbeError,
    secrets::{BasicAuth, SecretRef, Secrets},
};
use model::{origins::Reach, spec::Origin};

use super::{HttpCheck, redirect::Step};

/// The secrets of a check, and the settings that determine their destinations.
pub(super) struct Permit {
    declared: Origin,
    reach: Reach,
    /// Secrets sent to the server.
    secrets: Vec<SecretRef>,
    /// The secret sent to the proxy.
    of_proxy: Option<SecretRef>,
}

impl Permit {
    pub(super) fn new(check: &HttpCheck, declared: Origin) -> Self {
        let password = |auth: &BasicAuth| auth.password.clone();
        let headers = check.secret_headers.values().cloned().map(SecretRef::Named);
        let secrets = check.bearer_token.iter().cloned();
        Self {
            declared,
            reach: check.reach(),
            secrets: secrets
                .chain(check.basic_auth.as_ref().map(password))
                .chain(headers)
                .collect(),
            of_proxy: check.proxy_auth.as_ref().map(password),
        }
    }

    /// Authorizes all secrets of a request. A request that has left the configured host carries none of the server's
    /// secrets.
    pub(super) fn ask(&self, secrets: &Secrets, step: &Step) -> Result<(), ProbeError> {
        let places = if step.at_home { self.reach.places(&step.url) } else { Vec::new() };
        let own = self.secrets.iter().flat_map(|secret| places.iter().map(move |at| (secret, at)));
        let proxy = self.reach.proxy();
        let others = self.of_proxy.iter().zip(&proxy);
        own.chain(others)
            .try_for_each(|(secret, place)| secrets.authorize(secret, self.declared, place))
    }
}
