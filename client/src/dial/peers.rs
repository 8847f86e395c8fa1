//! The addresses of a target that the address policy allows.
//!
//! Invariant: the policy is applied to the very address that is connected to, because a second lookup could return a
//! different one.

use std::net::SocketAddr;

use tokio::time::Instant;

use super::endpoint::{Endpoint, Host};
use crate::{
    address::Address,
    address_policy::AddressPolicy,
    budget::Budget,
    dns::{Addresses, Resolver},
    error::ProbeError,
    timings::Timings,
};

/// Resolves names and connects to targets under the address policy.
#[derive(Clone, Copy)]
pub struct Dialer<'a> {
    resolver: &'a Resolver,
    policy: Option<&'a AddressPolicy>,
}

/// Yields the allowed addresses of an endpoint, one at a time.
pub struct Peers<'a> {
    dialer: Dialer<'a>,
    endpoint: &'a Endpoint,
    addresses: Addresses,
    /// The error for the first address that was skipped.
    first_skipped: Option<ProbeError>,
}

impl<'a> Dialer<'a> {
    pub(crate) fn new(resolver: &'a Resolver, policy: Option<&'a AddressPolicy>) -> Self {
        Self { resolver, policy }
    }

    /// The addresses of an endpoint, in the order in which to try them.
    pub async fn peers(
        self,
        endpoint: &'a Endpoint,
        budget: Budget,
        timings: &mut Timings,
    ) -> Result<Peers<'a>, ProbeError> {
        let addresses = match &endpoint.host {
            Host::Address(address) => Address::from(*address).into(),
            Host::OnLink(address) => address.clone().into(),
            Host::Name(name) => {
                let started = Instant::now();
                let found = self.resolver.addresses(name, budget).await;
                timings.resolve = Some(started.elapsed());
                found?
            }
        };
        Ok(Peers { dialer: self, endpoint, addresses, first_skipped: None })
    }

    /// Checks an address against the address policy, for sockets that the caller opens itself.
    pub fn permit(self, peer: SocketAddr) -> Result<(), ProbeError> {
        self.policy.map_or(Ok(()), |policy| policy.permit(peer))
    }
}

impl Peers<'_> {
    /// Returns the next allowed address. Cancel-safe.
    pub async fn next(&mut self) -> Option<SocketAddr> {
        while let Some(address) = self.addresses.next().await {
            match self.permitted(&address) {
                Ok(peer) => return Some(peer),
                Err(error) => {
                    self.first_skipped.get_or_insert(error);
                }
            }
        }
        None
    }

    fn permitted(&self, address: &Address) -> Result<SocketAddr, ProbeError> {
        let peer = address.socket_addr(self.endpoint.port)?;
        self.dialer.permit(peer).map(|()| peer)
    }

    /// Returns the number of addresses that may remain, for dividing the budget.
    pub fn remaining(&self) -> usize {
        self.addresses.remaining()
    }

    /// Returns the error to report when no address remains. `tried` is the error from the attempts made, if any.
    pub fn exhausted(self, tried: Option<ProbeError>) -> ProbeError {
        let without = || ProbeError::no_address(format!("{} has no address", self.endpoint.host));
        tried.or(self.first_skipped).unwrap_or_else(without)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use model::spec::Origin;

    use super::*;
    use crate::{Client, secrets::Secrets};

    #[tokio::test]
    async fn blocked_addresses_are_skipped() {
        let all = ["0.0.0.0:80", "[::1]:80", "127.0.0.1:80"];
        for (allow, declared, expected) in [
            (&[][..], Origin::Api, &[][..]),
            (&["::1"], Origin::Api, &all[1..2]),
            (&["127.0.0.1", "::1"], Origin::Api, &all[1..]),
            (&[], Origin::Config, &all),
        ] {
            let net = |text: &&str| text.parse::<std::net::IpAddr>().expect("an address").into();
            let policy = AddressPolicy::new(allow.iter().map(net).collect(), Vec::new());
            let resolver =
                Resolver::fixed(&[], "0.0.0.0 shop\n127.0.0.1 shop\n::1 shop\n", "search .");
            let client =
                Client::new(resolver, Some(policy), Secrets::default()).expect("TLS can be set up");
            let endpoint = Endpoint::parse("shop:80").expect("a name and a port");
            let budget = Budget::until(Instant::now() + Duration::from_secs(10));
            let mut unused = Timings::default();
            let peers = client.dialer(declared).peers(&endpoint, budget, &mut unused).await;
            let (mut peers, mut found) = (peers.expect("the name is known"), Vec::new());
            while let Some(peer) = peers.next().await {
                found.push(peer.to_string());
            }
            assert_eq!(found, expected, "{allow:?}");
            let error = peers.exhausted(None).into_detail();
            // The advice names the address that is tried first.
            assert_eq!(error.contains("list 0.0.0.0 in"), declared == Origin::Api, "{error}");
        }
    }
}
