//! Parses hosts and ports from the configuration.

use std::{
    fmt,
    net::{IpAddr, SocketAddr},
};

use model::origins::{RequestRouting, SecretDestination};
use url::Url;

use crate::{address::Address, dns::names};

/// A host name or an IP address.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Host {
    /// An address, which needs no resolution.
    Address(IpAddr),
    /// A link-local address with its interface.
    OnLink(Address),
    /// A name, converted to ASCII if possible.
    Name(String),
}

/// A host and a port.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// A name or an address.
    pub host: Host,
    /// The port; 0 for protocols without one.
    pub port: u16,
}

impl Host {
    /// Parses a name or an address. An IPv6 address may be in brackets.
    pub fn parse(text: &str) -> Self {
        match Address::parse(text) {
            Some(address) if address == Address::from(address.ip()) => Self::Address(address.ip()),
            Some(address) => Self::OnLink(address),
            None => Self::Name(names::ascii(text).map_or_else(|| text.to_owned(), Into::into)),
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Address(address) => address.fmt(f),
            Self::OnLink(address) => address.fmt(f),
            Self::Name(name) => f.write_str(name),
        }
    }
}

impl Endpoint {
    /// Parses `host:port`.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        let port = port.parse().ok().filter(|port| *port > 0)?;
        (!host.is_empty()).then(|| Self { host: Host::parse(host), port })
    }

    /// The recipients of a secret that is sent here by a protocol other than HTTP. They match origins that are
    /// written as `host:port`.
    pub fn destinations(&self) -> Vec<SecretDestination> {
        let authority = match &self.host {
            Host::Address(ip) => SocketAddr::new(*ip, self.port).to_string(),
            host => format!("{host}:{}", self.port),
        };
        // With one of these characters, the URL would name another host than the one that is dialed.
        let is_plain = !authority.contains(['@', '/', '\\', '?', '#', '%']);
        let url = Url::parse(&format!("https://{authority}")).ok().filter(|_| is_plain);
        url.map(|url| RequestRouting::new(Vec::new(), None, false).destinations(&url))
            .unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn endpoints_are_parsed() {
        let name = Endpoint::parse("db.example:5432").expect("a name and a port");
        assert_eq!(name, Endpoint { host: Host::Name("db.example".into()), port: 5432 });
        let v6 = Endpoint::parse("[::1]:80").expect("an address in brackets");
        assert_eq!(v6.host, Host::Address("::1".parse().expect("an address")));
        let on_link = Endpoint::parse("[fe80::1%eth0]:80").expect("an address and its interface");
        assert_eq!(on_link.host.to_string(), "fe80::1%eth0");
        let umlaut = Endpoint::parse("müller.example:80").expect("a name and a port");
        assert_eq!(umlaut.host, Host::Name("xn--mller-kva.example".into()));
        for text in ["", ":80", "db", "db:", "db:0", "db:65536", "db:x"] {
            assert_eq!(Endpoint::parse(text), None, "{text}");
        }
    }

    #[test]
    fn secrets_go_to_the_host_that_is_dialed() {
        let places = |text| {
            let places = Endpoint::parse(text).expect("a host and a port").destinations();
            places.iter().map(ToString::to_string).collect::<Vec<_>>()
        };
        assert_eq!(places("DB.example:5432"), ["db.example:5432"]);
        assert_eq!(places("[::1]:443"), ["[::1]:443"]);
        assert!(places("other.example@db.example:5432").is_empty());
    }

    proptest! {
        #[test]
        fn parsing_any_text_never_panics(text in ".{0,60}") {
            if let Some(endpoint) = Endpoint::parse(&text) {
                prop_assert!(endpoint.port > 0);
                prop_assert!(!endpoint.host.to_string().is_empty());
            }
        }

        #[test]
        fn every_address_with_a_port_is_an_endpoint(address: IpAddr, port in 1u16..) {
            let endpoint = Endpoint::parse(&SocketAddr::new(address, port).to_string());
            prop_assert_eq!(endpoint, Some(Endpoint { host: Host::Address(address), port }));
        }
    }
}
