//! The outbound networking state that the checks and sinks of a node share.

use std::{collections::BTreeSet, net::SocketAddr};

use model::spec::Origin;

use crate::{
    address_policy::AddressPolicy,
    dial::Dialer,
    dns::Resolver,
    secrets::Secrets,
    tls::{SetupError, Tls},
};

/// A resolver with its cache, an address policy, TLS roots and secrets.
pub struct Client {
    /// Resolves names. Connect through [`Self::dialer`], which applies the address policy.
    pub resolver: Resolver,
    /// Starts TLS sessions.
    pub tls: Tls,
    /// The node's `secrets:` map and the stored secrets.
    pub secrets: Secrets,
    policy: Option<AddressPolicy>,
    /// False if the policy also applies to targets from a configuration file.
    trusts_config: bool,
}

impl Client {
    /// Opens no socket and reads no file. Without a policy, every address is allowed.
    ///
    /// # Errors
    /// TLS cannot be configured.
    pub fn new(
        resolver: Resolver,
        policy: Option<AddressPolicy>,
        secrets: Secrets,
    ) -> Result<Self, SetupError> {
        Ok(Self { resolver, tls: Tls::new(secrets.clone())?, secrets, policy, trusts_config: true })
    }

    /// Applies the address policy to every target, as an agent must: its checks are all declared elsewhere.
    #[must_use]
    pub fn restrict_all_targets(self) -> Self {
        Self { trusts_config: false, ..self }
    }

    /// A client with the same address policy and other secrets.
    ///
    /// # Errors
    /// TLS cannot be configured.
    pub fn with_secrets(&self, secrets: Secrets) -> Result<Self, SetupError> {
        let client = Self::new(Resolver::system(), self.policy.clone(), secrets)?;
        Ok(Self { trusts_config: self.trusts_config, ..client })
    }

    /// A client with the same secrets, whose address policy has these exceptions.
    ///
    /// # Errors
    /// TLS cannot be configured.
    pub fn with_exceptions(&self, exceptions: BTreeSet<SocketAddr>) -> Result<Self, SetupError> {
        let policy = self.policy.as_ref().map(|policy| policy.with_exceptions(exceptions));
        let client = Self::new(Resolver::system(), policy, self.secrets.clone())?;
        Ok(Self { trusts_config: self.trusts_config, ..client })
    }

    /// A client with the system's resolver, no address policy and no secrets.
    ///
    /// # Errors
    /// TLS cannot be configured.
    pub fn unrestricted() -> Result<Self, SetupError> {
        Self::new(Resolver::system(), None, Secrets::default())
    }

    /// The dialer for a target declared at `declared`. By default, the address policy applies only to targets from
    /// the API.
    #[must_use]
    pub fn dialer(&self, declared: Origin) -> Dialer<'_> {
        Dialer::new(&self.resolver, self.policy.as_ref().filter(|_| self.restricts(declared)))
    }

    /// Returns true if the address policy applies to a target declared at `declared`.
    #[must_use]
    pub fn restricts(&self, declared: Origin) -> bool {
        declared == Origin::Api || !self.trusts_config
    }
}
