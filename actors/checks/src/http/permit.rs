//! Whether the secrets of a check may go where it asks.
//!
//! Invariant: no request is made before all of its secrets may go to everybody who will read them.

use client::{
    ProbeError,
    secrets::{BasicAuth, SecretRef, Secrets},
};
use model::{origins::Reach, spec::Origin};

use super::{HttpCheck, redirect::Step};

/// See the module.
pub(super) struct Permit {
    declared: Origin,
    reach: Reach,
    /// What the server gets.
    secrets: Vec<SecretRef>,
    /// What the proxy gets.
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

    /// Whether a request may be made with all that belongs to it. Away from home it carries none of the server's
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
