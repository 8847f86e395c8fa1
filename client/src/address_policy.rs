//! Restricts the addresses that checks declared over the API may connect to, so that an API caller cannot reach what
//! only this host can, such as its cloud credentials (SSRF).

#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    sync::Arc,
};

use ipnet::IpNet;
use model::Miss;
use parking_lot::Mutex;

use crate::error::ProbeError;

/// Cloud metadata services, which give credentials and settings to any caller inside a machine or container.
const METADATA: [IpAddr; 17] = [
    v4(169, 254, 169, 254),                         // most clouds
    v4(169, 254, 170, 2),                           // Amazon ECS
    v4(169, 254, 170, 23),                          // Amazon EKS
    v4(169, 254, 169, 252),                         // Google Kubernetes Engine
    v4(169, 254, 0, 23),                            // Tencent
    v4(169, 254, 42, 42),                           // Scaleway
    v4(168, 63, 129, 16),                           // Azure
    v4(100, 100, 100, 200),                         // Alibaba
    v4(192, 0, 0, 192),                             // Oracle
    v6([0xfe80, 0, 0, 0, 0, 0, 0xa9fe, 0xa9fe]),    // OpenStack
    v6([0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254]),      // Amazon
    v6([0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x23]),       // Amazon EKS
    v6([0xfd20, 0xce, 0, 0, 0, 0, 0, 0x254]),       // Google
    v6([0xfd00, 0xc1, 0, 0, 0, 0, 0xa9fe, 0xa9fe]), // Oracle
    v6([0xfd00, 0x42, 0, 0, 0, 0, 0, 0x42]),        // Scaleway
    v6([0xfd00, 0xa9fe, 0xa9fe, 0, 0, 0, 0, 1]),    // Akamai
    v6([0xfd00, 0x100, 0, 0, 0, 0, 0x100, 0x200]),  // Alibaba
];

/// Blocks metadata services, loopback and similar addresses. Private networks are always allowed, since they are what
/// users monitor.
#[derive(Debug, Clone, Default)]
pub struct AddressPolicy {
    allow: Vec<IpNet>,
    own_ports: Vec<u16>,
    /// The blocked peers that this one check may reach nevertheless.
    exceptions: BTreeSet<SocketAddr>,
    /// Set by [`Self::recording`], and shared with clones.
    recorded: Option<Arc<Mutex<BTreeSet<SocketAddr>>>>,
}

impl AddressPolicy {
    /// Creates the policy of a node that listens on `own_ports`. `allow` lists exceptions; a metadata service is
    /// allowed only by an entry for its exact address.
    #[must_use]
    pub fn new(allow: Vec<IpNet>, mut own_ports: Vec<u16>) -> Self {
        // Port 0 means a port chosen by the system, and is also used for ICMP.
        own_ports.retain(|port| *port > 0);
        Self { allow, own_ports, ..Self::default() }
    }

    /// Returns the policy for one check, which may also reach `exceptions`, unless they are metadata services.
    #[must_use]
    pub fn with_exceptions(&self, exceptions: BTreeSet<SocketAddr>) -> Self {
        Self { exceptions, ..self.clone() }
    }

    /// Returns a policy that finds the exceptions that a check needs: it permits and records the peers that would need
    /// one. It rejects all others, so that no other host notices the search.
    #[must_use]
    pub fn recording(&self) -> Self {
        Self { recorded: Some(Arc::default()), ..self.clone() }
    }

    /// Returns the peers that a [recording](Self::recording) policy has permitted.
    #[must_use]
    pub fn recorded(&self) -> BTreeSet<SocketAddr> {
        self.recorded.as_ref().map(|peers| peers.lock().clone()).unwrap_or_default()
    }

    /// Returns an error unless a check may connect to `peer`. Sends nothing.
    pub fn permit(&self, peer: SocketAddr) -> Result<(), ProbeError> {
        let ip = embedded_ipv4(peer.ip());
        let blocked = self.blocked_reason((ip, peer.port()), is_local_address);
        if let Some(recorded) = &self.recorded {
            if blocked.is_none() || METADATA.contains(&ip) {
                return Err(ProbeError::missed(
                    Miss::Permission,
                    format!("{peer} gets no exception"),
                ));
            }
            recorded.lock().insert(SocketAddr::new(ip, peer.port()));
            return Ok(());
        }
        let Some(what) = blocked else {
            return Ok(());
        };
        let displayed = if peer.port() == 0 { peer.ip().to_string() } else { peer.to_string() };
        let detail = format!(
            "checks and receivers that are declared over the API may not reach {displayed}, {what}; to allow it, \
             list {ip} in `targets.allow` of the node's configuration"
        );
        Err(ProbeError::missed(Miss::Permission, detail))
    }

    /// Describes the address if it is blocked. `is_local` returns true for addresses of this host.
    fn blocked_reason(
        &self,
        (ip, port): (IpAddr, u16),
        is_local: impl FnOnce(IpAddr) -> bool,
    ) -> Option<&'static str> {
        if METADATA.contains(&ip) {
            let is_named = self.allow.contains(&IpNet::from(ip));
            return (!is_named).then_some("a cloud's metadata service");
        }
        let is_exception = self.exceptions.contains(&SocketAddr::new(ip, port));
        if is_exception || self.allow.iter().any(|net| net.contains(&ip)) {
            return None;
        }
        let is_own = || self.own_ports.contains(&port) && is_local(ip);
        special(ip).or_else(|| is_own().then_some("a port of this node itself"))
    }
}

/// Describes an address that has meaning only on this host or its own network.
fn special(ip: IpAddr) -> Option<&'static str> {
    let (is_unspecified, is_link_local) = match ip {
        // All of 0.0.0.0/8 is "this network" (RFC 1122, section 3.2.1.3).
        IpAddr::V4(ip) => (ip.octets()[0] == 0, ip.is_link_local()),
        IpAddr::V6(ip) => (ip.is_unspecified(), ip.is_unicast_link_local()),
    };
    let kinds = [
        (ip.is_loopback(), "a loopback address"),
        (is_unspecified, "an unspecified address"),
        (is_link_local, "a link-local address"),
        (ip.is_multicast(), "a multicast address"),
        (ip == Ipv4Addr::BROADCAST, "the broadcast address"),
    ];
    kinds.into_iter().find_map(|(is_it, what)| is_it.then_some(what))
}

/// Extracts the IPv4 address that an IPv6 address embeds or that a gateway would translate it to.
fn embedded_ipv4(ip: IpAddr) -> IpAddr {
    let IpAddr::V6(v6) = ip else { return ip };
    let (high, low) = match v6.segments() {
        // Unspecified and loopback.
        [0, 0, 0, 0, 0, 0, 0, 0 | 1] => return ip,
        // IPv4-compatible and IPv4-mapped (RFC 4291, section 2.5.5), NAT64 (RFC 6052, RFC 8215), 6to4 (RFC 3056).
        [0, 0, 0, 0, 0, 0 | 0xffff, high, low]
        | [0x64, 0xff9b, 0, 0, 0, 0, high, low]
        | [0x64, 0xff9b, 1, _, _, _, high, low]
        | [0x2002, high, low, ..] => (high, low),
        _ => return ip,
    };
    Ipv4Addr::from_bits((u32::from(high) << 16) | u32::from(low)).into()
}

/// Returns true if the address belongs to this host: a socket can connect from no other. If any address can be bound
/// (`net.ipv4.ip_nonlocal_bind`), the connect step fails. Sends nothing, since UDP has no handshake.
fn is_local_address(ip: IpAddr) -> bool {
    const ANY_PORT: u16 = 9;
    UdpSocket::bind((ip, 0)).and_then(|socket| socket.connect((ip, ANY_PORT))).is_ok()
}

const fn v4(a: u8, b: u8, c: u8, d: u8) -> IpAddr {
    IpAddr::V4(Ipv4Addr::new(a, b, c, d))
}

const fn v6([a, b, c, d, e, f, g, h]: [u16; 8]) -> IpAddr {
    IpAddr::V6(Ipv6Addr::new(a, b, c, d, e, f, g, h))
}
