//! Turns listening sockets into services. The IPv4 and IPv6 sockets of a port are one service, and a published port
//! belongs to its container.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use super::{
    containers::Container,
    foreign,
    listeners::{Listener, Ports},
    owners::Owners,
    ports::{Speaks, usual},
};

/// The maximum number of services that get a check.
const MOST: usize = 100;
/// The default ports of a node.
const OWN_PORTS: [u16; 3] = [7420, 7421, 7422];
/// The port of the kernel's NFS server.
const NFS: u16 = 2049;
/// Processes that hold a port on behalf of another process.
const HOLDERS: [&str; 5] = ["systemd", "docker-proxy", "rootlessport", "pasta", "slirp4netns"];
/// Servers that abort a TLS handshake without a known SNI name.
const WANT_THEIR_NAME: [&str; 2] = ["caddy", "nginx-proxy-manager"];

/// The owner of a port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Who {
    /// A container, with its image and the port inside the container.
    Container { name: String, image: String, inner: u16 },
    /// A process on this host.
    Program(String),
    /// The owner is not visible to this user.
    Unseen,
}

/// A listening port, with the address at which it is reachable locally.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Open {
    pub(super) address: SocketAddr,
    pub(super) who: Who,
}

/// A service that gets a check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Service {
    pub(super) name: String,
    pub(super) open: Open,
    pub(super) speaks: Speaks,
}

/// The reason why a port gets no check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Reason {
    /// The port belongs to Bellwether.
    Own,
    /// The port belongs to the kernel, or to a process that is not visible from here.
    NoProgram,
    /// The port is ephemeral, so it changes when the process restarts.
    Ephemeral,
}

/// All listening services.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Services {
    pub(super) watched: Vec<Service>,
    /// The number of services beyond the limit.
    pub(super) beyond: usize,
    pub(super) left_out: BTreeMap<Reason, Vec<Open>>,
}

impl Services {
    /// Classifies the listening ports.
    pub(super) fn of(ports: &Ports, owners: &Owners, containers: &[Container]) -> Self {
        let (mut found, mut services) = (Vec::new(), Self::default());
        for open in open_ports(ports, owners, containers) {
            match open.reason(ports, owners) {
                Some(reason) => services.left_out.entry(reason).or_default().push(open),
                None => found.push(open),
            }
        }
        services.beyond = found.len().saturating_sub(MOST);
        found.truncate(MOST);
        services.watched = named(found);
        services
    }
}

/// Returns each port once per owner, with the address that is least likely to change.
fn open_ports(ports: &Ports, owners: &Owners, containers: &[Container]) -> Vec<Open> {
    let published = containers.iter().flat_map(|container| {
        container.published.iter().map(|port| {
            let (name, image) = (container.name.clone(), container.image.clone());
            (port.address, Who::Container { name, image, inner: port.inner })
        })
    });
    let own = ports.listeners.iter();
    let own = own.filter(|one| !is_published(one, containers) && !is_on_link(one.address.ip()));
    let own = own.map(|listener| {
        let program = owners.names.get(&listener.inode).cloned();
        (listener.address, program.map_or(Who::Unseen, Who::Program))
    });
    let mut found: Vec<_> = published
        .chain(own)
        .map(|(address, who)| {
            let ip = reached_at(address.ip(), ports.has_ipv6_loopback);
            (address.port(), who, distance(ip), ip)
        })
        .collect();
    found.sort();
    found.dedup_by(|next, first| (next.0, &next.1) == (first.0, &first.1));
    let mut seen = BTreeSet::new();
    found.retain(|(port, _, _, ip)| seen.insert((*port, *ip)));
    let open = |(port, who, _, ip)| Open { address: SocketAddr::new(ip, port), who };
    found.into_iter().map(open).collect()
}

/// Returns true if the listener only forwards a container's published port.
fn is_published(listener: &Listener, containers: &[Container]) -> bool {
    let (ip, port) = (listener.address.ip(), listener.address.port());
    containers.iter().flat_map(|container| &container.published).any(|published| {
        let at = published.address;
        at.port() == port && (at.ip().is_unspecified() || at.ip() == ip)
    })
}

/// A link-local address is unusable without its interface, which `/proc` does not list.
fn is_on_link(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(ip) if ip.is_unicast_link_local())
}

/// Returns the address at which a listener is reachable from this host.
fn reached_at(ip: IpAddr, has_ipv6_loopback: bool) -> IpAddr {
    match ip {
        IpAddr::V6(any) if any.is_unspecified() && has_ipv6_loopback => Ipv6Addr::LOCALHOST.into(),
        any if any.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        other => other,
    }
}

fn distance(ip: IpAddr) -> u8 {
    match ip {
        IpAddr::V4(Ipv4Addr::LOCALHOST) => 0,
        ip if ip.is_loopback() => 1,
        IpAddr::V4(_) => 2,
        IpAddr::V6(_) => 3,
    }
}

impl Open {
    fn reason(&self, ports: &Ports, owners: &Owners) -> Option<Reason> {
        let port = self.address.port();
        let is_own = matches!(&self.who, Who::Program(name) if name == "bellwether");
        if is_own || OWN_PORTS.contains(&port) {
            Some(Reason::Own)
        } else if self.who == Who::Unseen && (owners.is_complete || port == NFS) {
            Some(Reason::NoProgram)
        } else {
            ports.ephemeral.contains(&port).then_some(Reason::Ephemeral)
        }
    }

    /// Returns the usual service name and protocol of the port.
    fn usual(&self) -> Option<(&'static str, Speaks)> {
        let inner = if let Who::Container { inner, .. } = self.who { usual(inner) } else { None };
        inner.or_else(|| usual(self.address.port()))
    }

    fn speaks(&self) -> Speaks {
        let server = match &self.who {
            Who::Container { image, .. } => image,
            Who::Program(name) => name,
            Who::Unseen => "",
        };
        let wants_its_name = WANT_THEIR_NAME.iter().any(|name| server.contains(name));
        match self.usual() {
            Some((_, Speaks::Tls)) if wants_its_name => Speaks::TlsByName,
            Some((_, speaks)) => speaks,
            None => Speaks::Anything,
        }
    }

    /// Returns a resource name for the service, if one is known.
    pub(super) fn name(&self) -> Option<String> {
        let usual = || self.usual().map(|(name, _)| name.to_owned());
        match &self.who {
            Who::Container { name, .. } => foreign::name(name),
            Who::Program(name) if HOLDERS.contains(&name.as_str()) => {
                usual().or_else(|| foreign::name(name))
            }
            Who::Program(name) => foreign::name(name),
            Who::Unseen => usual(),
        }
    }
}

fn named(found: Vec<Open>) -> Vec<Service> {
    let by_port = |open: &Open| format!("port-{}", open.address.port());
    let names = found.iter().map(|open| open.name().unwrap_or_else(|| by_port(open)));
    let names: Vec<String> = names.collect();
    let is_shared = |name: &String| names.iter().filter(|other| *other == name).count() > 1;
    let mut taken = BTreeSet::new();
    let services = found.into_iter().zip(&names).map(|(open, name)| {
        let port = open.address.port();
        let mut name = if is_shared(name) { format!("{name}-{port}") } else { name.clone() };
        while !taken.insert(name.clone()) {
            name.push_str("-too");
        }
        Service { name, speaks: open.speaks(), open }
    });
    services.collect()
}
