//! The host names that the API accepts: the configured names and those of this machine.

use std::fs;

use api::{HostName, Hosts};
use resolv_conf::Config as Resolver;

use crate::config::Config;

/// Collects the names from the configuration and from local files. It makes no DNS queries, so that a node can start
/// without a network.
pub(super) fn hosts(config: &Config) -> Hosts {
    let read = |path| fs::read(path).unwrap_or_default();
    let host = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let own = machine_names(&host, &read("/etc/hosts"), &read("/etc/resolv.conf"));
    let addresses = config.peers.addresses.iter().chain(&config.listen.advertise);
    let configured = addresses.filter_map(|address| Some(address.rsplit_once(':')?.0.to_owned()));
    let known = configured.chain([config.node.name.clone()]).chain(own);
    let known = known.filter_map(|name| name.parse::<HostName>().ok());
    let mut hosts = Hosts::new(known.chain(config.listen.hosts.iter().cloned()));
    if config.listen.http.ip().is_unspecified() {
        let url = format!("{}://{}", config.listen.scheme(), config.listen.http);
        hosts.wildcard_url = Some(url.into());
    }
    hosts.set_external_url(config.shared.settings.alerts.explicit_external_url.as_ref());
    hosts
}

/// Returns the names of this machine: its host name, its aliases in `/etc/hosts`, and its name in mDNS and in each
/// search domain of `/etc/resolv.conf`.
fn machine_names(host: &str, hosts: &[u8], resolv_conf: &[u8]) -> Vec<String> {
    let short = host.split('.').next().unwrap_or_default();
    if short.is_empty() {
        return Vec::new();
    }
    let (resolver, _) = Resolver::parse_with_errors(resolv_conf);
    let searched = resolver.get_last_search_or_domain().map(|domain| domain.trim_matches('.'));
    let domains = searched.filter(|domain| !domain.is_empty()).chain(["local"]);
    let mut names: Vec<String> = domains.map(|domain| format!("{short}.{domain}")).collect();
    for line in String::from_utf8_lossy(hosts).lines() {
        let line = line.split('#').next().unwrap_or_default();
        let called: Vec<&str> = line.split_whitespace().skip(1).collect();
        let is_own =
            |name: &&str| name.eq_ignore_ascii_case(host) || name.eq_ignore_ascii_case(short);
        if called.iter().any(is_own) {
            names.extend(called.into_iter().map(str::to_owned));
        }
    }
    names.push(host.to_owned());
    names
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_host_name_is_found_in_any_setup() {
        let hosts = b"127.0.0.1 localhost\n127.0.1.1\tn1.office.example N1 # n1.old.example n1\n\
                      10.0.0.2 n2.office.example n2\n";
        assert_eq!(machine_names("n1", hosts, b""), ["n1.local", "n1.office.example", "N1", "n1"]);
        assert_eq!(machine_names("n1.dc.example", b"", b""), ["n1.local", "n1.dc.example"]);
        let searched =
            machine_names("n1", b"", b"nameserver 10.0.0.1\nsearch a.example. b.example\n");
        assert_eq!(searched, ["n1.a.example", "n1.b.example", "n1.local", "n1"]);
        assert_eq!(machine_names("n1", b"", b"search .\n"), ["n1.local", "n1"]);
        assert_eq!(machine_names("", b"10.0.0.2 n2.office.example", b""), [""; 0]);
    }
}
