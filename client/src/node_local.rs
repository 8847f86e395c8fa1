//! Hosts that mean another machine on each node, so that no other node can make a request in this one's place.

use std::net::IpAddr;

const NAMES: [&str; 4] =
    ["localhost", "localhost.localdomain", "host.docker.internal", "host.containers.internal"];

/// Returns true for a loopback or link-local address, with or without brackets, and for a lowercase name of one.
#[must_use]
pub fn is_node_local(host: &str) -> bool {
    let name = host.trim_end_matches('.');
    match host.trim_matches(['[', ']']).parse().map(|ip: IpAddr| ip.to_canonical()) {
        Ok(IpAddr::V4(ip)) => ip.is_loopback() || ip.is_unspecified() || ip.is_link_local(),
        Ok(IpAddr::V6(ip)) => ip.is_loopback() || ip.is_unspecified() || ip.is_unicast_link_local(),
        Err(_) => NAMES.contains(&name) || name.ends_with(".localhost"),
    }
}

/// Like [`is_node_local`], for a host that may have a scheme and a port.
#[must_use]
pub fn is_local_peer(peer: &str) -> bool {
    let authority = peer.split_once("://").map_or(peer, |(_, rest)| rest);
    let without_port = authority.rsplit_once(':').map_or(authority, |(host, _)| host);
    is_node_local(authority) || is_node_local(without_port)
}
