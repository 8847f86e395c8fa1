//! Parses IP addresses. A link-local address is valid only on one interface, which may follow it: `fe80::1%eth0` (RFC
//! 4007, section 11).

use std::{
    fmt,
    net::{IpAddr, Ipv6Addr, SocketAddr, ToSocketAddrs},
};

use model::Miss;

use crate::error::ProbeError;

/// An IP address with an optional interface name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Address {
    ip: IpAddr,
    interface: Option<Box<str>>,
}

impl Address {
    /// Parses an address. An IPv6 address may be in brackets.
    pub fn parse(text: &str) -> Option<Self> {
        let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
        if let Ok(ip) = bare.parse() {
            return Some(Self { ip, interface: None });
        }
        let (ip, interface) = bare.split_once('%')?;
        let ip = IpAddr::V6(ip.parse::<Ipv6Addr>().ok()?);
        // Interface names contain neither character (`dev_valid_name` in Linux).
        let usable = !interface.is_empty() && !interface.contains(['/', ' ']);
        usable.then(|| Self { ip, interface: Some(interface.into()) })
    }

    /// Returns the address without its interface.
    pub fn ip(&self) -> IpAddr {
        self.ip
    }

    /// Returns the socket address. The interface index is looked up each time, because it may change at runtime.
    pub fn socket_addr(&self, port: u16) -> Result<SocketAddr, ProbeError> {
        let Some(interface) = &self.interface else {
            return Ok(SocketAddr::new(self.ip, port));
        };
        // For an IP literal, getaddrinfo(3) makes no network query.
        let found = (self.to_string().as_str(), port).to_socket_addrs().ok();
        found.and_then(|mut found| found.next()).ok_or_else(|| {
            ProbeError::missed(Miss::NoRoute, format!("this host has no interface {interface:?}"))
        })
    }
}

impl From<IpAddr> for Address {
    fn from(ip: IpAddr) -> Self {
        Self { ip, interface: None }
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.interface {
            Some(interface) => write!(f, "{}%{interface}", self.ip),
            None => self.ip.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_may_name_its_interface() {
        for (text, displayed) in [
            ("192.0.2.1", "192.0.2.1"),
            ("[2001:db8::1]", "2001:db8::1"),
            ("fe80::1%eth0", "fe80::1%eth0"),
            ("[fe80::1%br-lan.7]", "fe80::1%br-lan.7"),
        ] {
            assert_eq!(Address::parse(text).expect(text).to_string(), displayed);
        }
        for text in ["shop.example", "192.0.2.1%eth0", "fe80::1%", "fe80::1%a/b", ""] {
            assert_eq!(Address::parse(text), None, "{text}");
        }
    }

    #[test]
    fn interface_is_resolved_by_name_and_a_missing_one_is_a_miss() {
        let here = Address::parse("fe80::1%lo")
            .expect("an address")
            .socket_addr(80)
            .expect("there is a lo");
        assert!(matches!(here, SocketAddr::V6(v6) if v6.scope_id() > 0 && v6.port() == 80));
        let gone = Address::parse("fe80::1%gone0").expect("an address").socket_addr(80);
        let detail = r#"this host has no interface "gone0""#;
        assert_eq!(gone, Err(ProbeError::missed(Miss::NoRoute, detail)));
    }
}
