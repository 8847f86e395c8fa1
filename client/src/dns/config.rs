//! Parses `/etc/resolv.conf` (resolv.conf(5)).

use std::{io, net::Ipv4Addr, time::Duration};

use hickory_proto::rr::Name;
use resolv_conf::{Config, ScopedIp};
use tracing::warn;

use crate::{address::Address, dns::names};

pub(super) const RESOLV_CONF: &str = "/etc/resolv.conf";
/// The limits of glibc, so that checks resolve like other programs on this host.
const MAX_SERVERS: usize = 3;
const MAX_NDOTS: u32 = 15;
const MAX_ATTEMPTS: u32 = 5;
const MAX_TIMEOUT_SECONDS: u32 = 30;

/// The resolver settings.
#[derive(Debug, Clone)]
pub(super) struct Settings {
    pub(super) servers: Vec<Address>,
    pub(super) search: Vec<Name>,
    pub(super) ndots: usize,
    /// Time after which the next server is queried.
    pub(super) timeout: Duration,
    pub(super) attempts: u32,
    /// Start each query at the next server (round robin).
    pub(super) rotate: bool,
    pub(super) edns: bool,
    /// Use only TCP.
    pub(super) tcp_only: bool,
    /// Send no AAAA queries.
    pub(super) without_ipv6: bool,
}

impl Settings {
    /// Parses the file. If it is missing or lists no name server, localhost is used.
    pub(super) fn read(text: io::Result<Vec<u8>>) -> Result<Self, String> {
        match text {
            Ok(text) => Ok(Self::parse(&String::from_utf8_lossy(&text))),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Self::parse("")),
            Err(error) => Err(format!("cannot read {RESOLV_CONF}: {error}")),
        }
    }

    fn parse(text: &str) -> Self {
        let (config, problems) =
            Config::parse_with_errors(text.trim_start_matches('\u{feff}').as_bytes());
        for problem in problems {
            warn!("{RESOLV_CONF}: {problem}");
        }
        let mut servers: Vec<Address> = config.nameservers.iter().filter_map(address).collect();
        servers.truncate(MAX_SERVERS);
        if servers.is_empty() {
            servers.push(Address::from(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST)));
        }
        Self {
            servers,
            search: search(&config),
            ndots: usize::try_from(config.ndots.min(MAX_NDOTS)).unwrap_or(1),
            timeout: Duration::from_secs(config.timeout.clamp(1, MAX_TIMEOUT_SECONDS).into()),
            attempts: config.attempts.clamp(1, MAX_ATTEMPTS),
            rotate: config.rotate,
            edns: config.edns0,
            tcp_only: config.use_vc,
            without_ipv6: config.no_aaaa,
        }
    }
}

fn address(server: &ScopedIp) -> Option<Address> {
    Address::parse(&server.to_string())
}

/// Returns the domains of the last `search` or `domain` line, or else the domain of the host name.
fn search(config: &Config) -> Vec<Name> {
    let mut domains: Vec<String> = config.get_last_search_or_domain().cloned().collect();
    if config.get_search().is_none() && config.get_domain().is_none() {
        domains.extend(config.get_system_domain());
    }
    let absolute = |domain: &String| {
        let mut name = names::parse(domain)?;
        name.set_fqdn(true);
        Some(name)
    };
    // The root domain yields the name itself, which is queried anyway.
    domains.iter().filter_map(absolute).filter(|domain| !domain.is_root()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Settings {
        Settings::read(Ok(text.as_bytes().to_vec())).expect("it can be read")
    }

    fn texts<T: ToString>(items: &[T]) -> Vec<String> {
        items.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn servers_search_list_and_options_are_those_of_the_file() {
        let settings = read(
            "# by hand\r\nnameserver\t10.0.0.1 # caf\u{e9}\r\nnameserver fe80::1%eth0\n\
             domain old.example\nsearch corp.example  Lab_1.example.\n\
             options ndots:2 timeout:1 attempts:3 rotate edns0 use-vc no-aaaa no-such-option\n",
        );
        assert_eq!(texts(&settings.servers), ["10.0.0.1", "fe80::1%eth0"]);
        assert_eq!(texts(&settings.search), ["corp.example.", "Lab_1.example."]);
        assert_eq!((settings.ndots, settings.attempts), (2, 3));
        assert_eq!(settings.timeout, Duration::from_secs(1));
        let Settings { rotate, edns, tcp_only, without_ipv6, .. } = settings;
        assert_eq!([rotate, edns, tcp_only, without_ipv6], [true; 4]);
    }

    #[test]
    fn the_last_of_domain_and_search_counts() {
        let settings = read("search a.example b.example\ndomain c.example\n");
        assert_eq!(texts(&settings.search), ["c.example."]);
    }

    #[test]
    fn localhost_is_the_default_name_server() {
        assert_eq!(texts(&read("# none\nsearch x\n").servers), ["127.0.0.1"]);
        let none = Settings::read(Err(io::ErrorKind::NotFound.into())).expect("none is needed");
        assert_eq!(texts(&none.servers), ["127.0.0.1"]);
        assert_eq!((none.ndots, none.attempts, none.timeout.as_secs()), (1, 2, 5));
        let error = Settings::read(Err(io::ErrorKind::PermissionDenied.into())).unwrap_err();
        assert!(error.contains(RESOLV_CONF), "{error}");
    }

    #[test]
    fn values_are_clamped_to_glibcs_limits() {
        let many = "nameserver 10.0.0.1\n".repeat(9);
        let settings = read(&format!("{many}options ndots:99 timeout:0 attempts:0\n"));
        assert_eq!((settings.servers.len(), settings.ndots, settings.attempts), (3, 15, 1));
        assert_eq!(settings.timeout, Duration::from_secs(1));
    }
}
