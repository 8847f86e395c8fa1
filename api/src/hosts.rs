//! The host names that the node accepts, as protection against DNS rebinding.
//!
//! An attacker can point their own domain at this machine. A browser then treats the node as the same origin as the
//! attacker's page, which can read and write the API; only the `Host` header reveals this. The node therefore accepts
//! only configured names and names that cannot be registered publicly. A TLS certificate would also bind the name, but
//! the API can be served in clear text.

use std::{str::FromStr, sync::Arc};

use parking_lot::RwLock;
use url::{Host, Url};

/// Domains that are not in the public DNS: they are local to a machine, a company or a Kubernetes cluster.
const PRIVATE_DOMAINS: [&str; 4] = ["localhost", "internal", "svc", "cluster.local"];
/// Maximum length of a name, including a leading `*.` and a trailing dot.
const MAX_NAME_BYTES: usize = 256;

/// The configured host names. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Hosts {
    names: Arc<[HostName]>,
    /// Shared by all clones, because a reload can change it.
    external: Arc<RwLock<Option<Arc<ExternalUrl>>>>,
    /// The API's URL if it listens on all addresses, so that the node cannot know which one a client reaches.
    pub wildcard_url: Option<Arc<str>>,
}

/// The parts of `alerts.external_url` that requests are compared with.
#[derive(Debug)]
pub(crate) struct ExternalUrl {
    host: Option<HostName>,
    /// The origin, as a browser sends it in `Origin`.
    pub(crate) origin: String,
    /// The path, without a trailing slash.
    pub(crate) prefix: String,
}

/// A host name, or `*.` and a domain to match all of its subdomains.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostName {
    name: String,
    is_wildcard: bool,
}

impl Hosts {
    /// Accepts `names` in addition to IP addresses and private names.
    #[must_use]
    pub fn new(names: impl IntoIterator<Item = HostName>) -> Self {
        Self { names: names.into_iter().collect(), ..Self::default() }
    }

    /// Also accepts the host, origin and path prefix of this URL, in place of those of the previous one.
    pub fn set_external_url(&self, url: Option<&Url>) {
        *self.external.write() = url.map(|url| {
            Arc::new(ExternalUrl {
                host: url.host_str().and_then(|host| host.parse().ok()),
                origin: url.origin().ascii_serialization(),
                prefix: url.path().trim_end_matches('/').to_owned(),
            })
        });
    }

    pub(crate) fn external(&self) -> Option<Arc<ExternalUrl>> {
        self.external.read().clone()
    }

    /// Checks if `host` (without a port) is accepted. Returns `None` if it is not a valid host.
    pub(crate) fn accepts(&self, host: &str) -> Option<bool> {
        // An IPv6 literal or an empty host cannot be used for rebinding.
        if host.is_empty() || host.starts_with('[') {
            return Some(true);
        }
        let Host::Domain(name) = Host::parse(host).ok()? else { return Some(true) };
        let name = without_root(&name);
        let is_private = || PRIVATE_DOMAINS.iter().any(|domain| is_subdomain(name, domain));
        let is_known = || {
            let external = self.external();
            let external = external.iter().flat_map(|external| &external.host);
            self.names.iter().chain(external).any(|known| known.covers(name))
        };
        Some(!name.contains('.') || is_private() || is_known())
    }
}

impl HostName {
    fn covers(&self, name: &str) -> bool {
        if self.is_wildcard { is_subdomain(name, &self.name) } else { name == self.name }
    }
}

impl FromStr for HostName {
    type Err = String;

    /// Parses a name, accepting any case, international characters and a trailing dot.
    fn from_str(text: &str) -> Result<Self, String> {
        let (is_wildcard, name) =
            text.strip_prefix("*.").map_or((false, text), |name| (true, name));
        let host =
            (text.len() <= MAX_NAME_BYTES && !name.contains('*')).then(|| Host::parse(name).ok());
        match host.flatten() {
            Some(Host::Domain(name)) => Ok(Self { name: without_root(&name).to_owned(), is_wildcard }),
            Some(address) if !is_wildcard => Ok(Self { name: address.to_string(), is_wildcard }),
            _ => {
                Err("expected a host name without a port, such as monitor.example.org, or *.example.org for all subdomains"
                    .to_owned())
            }
        }
    }
}

/// Strips the trailing dot of a fully qualified name.
fn without_root(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}

fn is_subdomain(name: &str, domain: &str) -> bool {
    name.strip_suffix(domain).is_some_and(|rest| rest.len() > 1 && rest.ends_with('.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hosts(names: &[&str]) -> Hosts {
        Hosts::new(names.iter().map(|name| name.parse().unwrap()))
    }

    #[test]
    fn addresses_and_private_names_are_accepted() {
        for host in [
            "127.0.0.1",
            "10.0.0.7",
            "[::1]",
            "[fe80::1%25eth0]",
            "localhost",
            "LOCALHOST.",
            "a.localhost",
            "n1",
            "my_app",
            "n1.internal",
            "bellwether.monitoring.svc",
            "bellwether-0.bellwether.monitoring.svc.cluster.local.",
            "",
        ] {
            assert_eq!(hosts(&[]).accepts(host), Some(true), "{host}");
        }
    }

    #[test]
    fn other_names_are_rejected() {
        for host in [
            "evil.example",
            "EVIL.example.",
            "localhost.evil.example",
            "127.0.0.1.evil.example",
            "internal.example",
            "notinternal.example",
            "cluster.local.example",
            "n1.local",
            "xn--mller-kva.example",
        ] {
            assert_eq!(hosts(&["monitor.example"]).accepts(host), Some(false), "{host}");
        }
        for host in ["a b", "me@evil.example", "evil.example/a", "1.2.3.4.5"] {
            assert_eq!(hosts(&[]).accepts(host), None, "{host}");
        }
    }

    #[test]
    fn configured_names_are_normalized() {
        let known = hosts(&["Monitor.Example.org.", "müller.example", "*.Bücher.example"]);
        for (host, is_taken) in [
            ("monitor.example.org", true),
            ("MONITOR.example.org.", true),
            ("a.monitor.example.org", false),
            ("xn--mller-kva.example", true),
            ("MÜLLER.example", true),
            ("a.b.xn--bcher-kva.example", true),
            ("bücher.example", false),
            ("ebücher.example", false),
        ] {
            assert_eq!(known.accepts(host), Some(is_taken), "{host}");
        }
        assert!("10.0.0.7".parse::<HostName>().is_ok());
        let long = format!("{}example", "a.".repeat(200));
        for bad in
            ["", "*", "*.", "*.*.a", "a.*.b", "a:80", "http://a.b", "a b", "*.10.0.0.7", &long]
        {
            assert!(bad.parse::<HostName>().unwrap_err().contains("*.example.org"), "{bad}");
        }
    }
}
