//! The keys with which a check names its CA certificates and its client certificate.

use std::sync::Arc;

use model::{origins::SecretDestination, spec::Origin};
use serde::Deserialize;

use super::{CaSecret, ClientFiles, Tls, Trust};
use crate::{
    error::ProbeError,
    secrets::{SecretRef, Secrets},
};

/// The certificate keys of a check. Include them in a declaration with `#[serde(flatten)]`.
#[derive(Debug, Clone, Default, Deserialize)]
pub struct CertificateKeys {
    /// The file with the CA certificates.
    pub ca_file: Option<String>,
    /// The secret with the CA certificates.
    pub ca_secret: Option<String>,
    /// The file with the client certificate and those of its issuers.
    pub client_cert_file: Option<String>,
    /// The secret with the client certificate and those of its issuers.
    pub client_cert_secret: Option<String>,
    /// The file with the private key, unless it is with the certificate.
    pub client_key_file: Option<String>,
    /// The secret with the private key, unless it is with the certificate.
    pub client_key_secret: Option<String>,
}

impl CertificateKeys {
    /// Returns the name of the key that sets the CA certificates, if one does.
    pub fn ca_key(&self) -> Option<&'static str> {
        let file = self.ca_file.is_some().then_some("ca_file");
        file.or(self.ca_secret.is_some().then_some("ca_secret"))
    }

    /// Returns the name of the key that sets the client certificate, if one does.
    pub fn client_cert_key(&self) -> Option<&'static str> {
        let file = self.client_cert_file.is_some().then_some("client_cert_file");
        file.or(self.client_cert_secret.is_some().then_some("client_cert_secret"))
    }

    /// Returns the CAs to trust. They are read when the check runs.
    pub fn trust(&self, tls: &Tls, verify: bool) -> Trust {
        match &self.ca_secret {
            Some(name) if verify => Trust::Secret(Arc::new(CaSecret::new(name))),
            _ => tls.trust(verify, self.ca_file.as_deref()),
        }
    }

    /// Returns the client certificate, if there is one. It is read when the check runs.
    pub fn client_files(&self) -> Option<ClientFiles> {
        let certificate =
            SecretRef::of(self.client_cert_file.clone(), self.client_cert_secret.clone())?;
        let key = SecretRef::of(self.client_key_file.clone(), self.client_key_secret.clone());
        let key = key.unwrap_or_else(|| certificate.clone());
        Some(ClientFiles::new(certificate, key))
    }

    /// Returns the names of the secrets with which the check authenticates.
    pub fn client_secrets(&self) -> impl Iterator<Item = &str> {
        self.client_cert_secret.iter().chain(&self.client_key_secret).map(String::as_str)
    }

    /// Returns the names of all secrets.
    pub fn secrets(&self) -> impl Iterator<Item = &str> {
        self.ca_secret.as_deref().into_iter().chain(self.client_secrets())
    }

    /// Pairs each secret with each destination.
    pub fn secrets_used(&self, to: &[SecretDestination]) -> Vec<(String, SecretDestination)> {
        let mut used = Vec::new();
        for name in self.secrets() {
            used.extend(to.iter().map(|destination| (name.to_owned(), destination.clone())));
        }
        used
    }

    /// Verifies that the secrets may be used with all of `to`. CA certificates are never sent, but they decide who
    /// counts as the server, and so who receives other secrets.
    ///
    /// # Errors
    /// A secret is unknown or may not be used there.
    pub fn authorize(
        &self,
        secrets: &Secrets,
        declared: Origin,
        to: &[SecretDestination],
    ) -> Result<(), ProbeError> {
        self.secrets().try_for_each(|name| {
            secrets.authorize_all(&SecretRef::Named(name.to_owned()), declared, to)
        })
    }
}
