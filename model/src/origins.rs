//! The allowed origins of a secret, and the destinations of a request.
//!
//! Invariant: a destination that no origin matches is denied. Hosts are compared in URL form: lower-case ASCII.

use std::{fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use url::Url;

/// An origin to which the configuration allows sending a secret: `https://api.example.org`,
/// `https://*.shop.example:8443`, or `db.example:5432` for any protocol, including TLS without verification.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AllowedOrigin {
    /// `None` allows any protocol.
    protocol: Option<Protocol>,
    host: String,
    /// True for a wildcard, which matches all subdomains but not the host itself.
    is_wildcard: bool,
    port: u16,
}

/// The protocol of a connection, which determines if the peer is authenticated.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
enum Protocol {
    Http,
    /// TLS with a verified certificate.
    Https,
    /// TLS without certificate verification.
    Unverified,
}

/// A server or proxy that can read a request.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct SecretDestination {
    protocol: Protocol,
    host: String,
    port: u16,
}

/// The settings besides the URL that determine the destinations of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RequestRouting {
    /// The names from the `Host` header and `server_name`. One address may serve many sites.
    names: Vec<String>,
    proxy: Option<Url>,
    verify: bool,
}

impl AllowedOrigin {
    /// Returns true if the origin matches the destination.
    #[must_use]
    pub fn allows(&self, destination: &SecretDestination) -> bool {
        let is_host = if self.is_wildcard {
            let rest = destination.host.strip_suffix(&self.host);
            rest.is_some_and(|rest| rest.len() > 1 && rest.ends_with('.'))
        } else {
            destination.host == self.host
        };
        is_host
            && destination.port == self.port
            && self.protocol.is_none_or(|own| own == destination.protocol)
    }
}

impl FromStr for AllowedOrigin {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected an origin such as https://api.example.org, \
            https://*.shop.example:8443 or proxy.example:3128";
        let has_scheme = text.contains("://");
        let whole = if has_scheme { text.to_owned() } else { format!("http://{text}") };
        let url = Url::parse(&whole).map_err(|_| EXPECTED)?;
        let protocol = match url.scheme() {
            _ if !has_scheme => None,
            "http" => Some(Protocol::Http),
            "https" => Some(Protocol::Https),
            _ => return Err(EXPECTED),
        };
        // Check the text, because `Url` drops a port that is the scheme's default.
        let has_port = text.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
        let more = url.path() != "/" || url.query().is_some() || url.fragment().is_some();
        let host = url.host_str().unwrap_or_default();
        let (is_wildcard, host) =
            host.strip_prefix("*.").map_or((false, host), |rest| (true, rest));
        if more || text.contains('@') || host.is_empty() || host.contains('*') {
            return Err(EXPECTED);
        }
        let port = url.port_or_known_default().filter(|_| has_scheme || has_port);
        Ok(Self { protocol, host: host.to_owned(), is_wildcard, port: port.ok_or(EXPECTED)? })
    }
}

impl fmt::Display for AllowedOrigin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, host, is_wildcard, port } = self;
        let host = if *is_wildcard { format!("*.{host}") } else { host.clone() };
        let protocol = protocol.unwrap_or(Protocol::Unverified);
        SecretDestination { protocol, host, port: *port }.fmt(f)
    }
}

impl fmt::Display for SecretDestination {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { protocol, host, port } = self;
        match (protocol, port) {
            (Protocol::Http, 80) => write!(f, "http://{host}"),
            (Protocol::Http, _) => write!(f, "http://{host}:{port}"),
            (Protocol::Https, 443) => write!(f, "https://{host}"),
            (Protocol::Https, _) => write!(f, "https://{host}:{port}"),
            (Protocol::Unverified, _) => write!(f, "{host}:{port}"),
        }
    }
}

impl RequestRouting {
    /// Creates the settings. `names` are the host names in `Host` headers and certificates.
    #[must_use]
    pub fn new(names: Vec<String>, proxy: Option<Url>, verify: bool) -> Self {
        Self { names, proxy, verify }
    }

    /// Returns every party that can read a request to this URL. A proxy is one of them unless the request uses verified
    /// TLS.
    #[must_use]
    pub fn destinations(&self, url: &Url) -> Vec<SecretDestination> {
        let protocol = match url.scheme() {
            "https" if self.verify => Protocol::Https,
            "https" => Protocol::Unverified,
            _ => Protocol::Http,
        };
        let port = url.port_or_known_default().unwrap_or_default();
        let destination = |host: &str| SecretDestination { protocol, host: host.to_owned(), port };
        let named = self.names.iter().map(|name| destination(&bare(name)));
        let own = url.host_str().map(destination);
        let proxy = self.proxy().filter(|_| protocol != Protocol::Https);
        own.into_iter().chain(named).chain(proxy).collect()
    }

    /// Returns the proxy, which is the destination of its own password.
    #[must_use]
    pub fn proxy(&self) -> Option<SecretDestination> {
        let url = self.proxy.as_ref()?;
        let (host, port) = (url.host_str()?.to_owned(), url.port_or_known_default()?);
        Some(SecretDestination { protocol: Protocol::Http, host, port })
    }
}

/// Normalizes the host in a `Host` header or certificate name to URL form. Anything more than a host is ambiguous, so
/// it is quoted and then matches no origin.
fn bare(name: &str) -> String {
    let is_plain = !name.contains(['@', '/', '\\', '?', '#']);
    let url = Url::parse(&format!("https://{name}/")).ok().filter(|_| is_plain);
    url.and_then(|url| url.host_str().map(str::to_owned)).unwrap_or_else(|| format!("{name:?}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn routing_of(names: &[&str], proxy: Option<&str>, verify: bool) -> RequestRouting {
        let names = names.iter().map(|name| (*name).to_owned()).collect();
        RequestRouting { names, proxy: proxy.map(|url| url.parse().unwrap()), verify }
    }

    fn is_allowed(origin: &str, url: &str) -> bool {
        let origin: AllowedOrigin = origin.parse().unwrap_or_else(|e| panic!("{origin}: {e}"));
        let destinations = routing_of(&[], None, true).destinations(&url.parse().unwrap());
        destinations.iter().all(|destination| origin.allows(destination))
    }

    #[test]
    fn an_origin_is_scheme_host_and_port() {
        for (origin, url) in [
            ("https://api.example.org", "https://API.example.org:443/a?b"),
            ("https://api.example.org/", "https://api.example.org/"),
            ("https://*.shop.example:8443", "https://a.b.shop.example:8443/"),
            ("https://müller.example", "https://xn--mller-kva.example/"),
            ("[::1]:8080", "http://[::1]:8080/"),
            ("api.example.org:443", "https://api.example.org/"),
        ] {
            assert!(is_allowed(origin, url), "{origin} {url}");
        }
        for (origin, url) in [
            ("https://api.example.org", "http://api.example.org/"),
            ("https://api.example.org", "http://api.example.org:443/"),
            ("https://api.example.org", "https://api.example.org:8443/"),
            ("https://api.example.org", "https://api.example.org.evil.example/"),
            ("https://api.example.org", "https://api.example.org@evil.example/"),
            ("https://*.shop.example", "https://shop.example/"),
            ("https://*.shop.example", "https://evilshop.example/"),
            ("https://*.shop.example", "https://.shop.example/"),
            ("api.example.org:80", "https://api.example.org/"),
        ] {
            assert!(!is_allowed(origin, url), "{origin} {url}");
        }
    }

    #[test]
    fn invalid_origin_is_rejected() {
        for text in [
            "",
            "*",
            "https://*",
            "https://a.*.example",
            "api.example.org",
            "https://api.example.org/path",
            "https://me@api.example.org",
            "https://api.example.org?a",
            "ftp://api.example.org",
            "[::1]",
        ] {
            assert!(text.parse::<AllowedOrigin>().is_err(), "{text}");
        }
    }

    #[test]
    fn every_party_that_can_read_a_request_is_a_destination() {
        let displayed = |routing: RequestRouting, url: &str| -> Vec<String> {
            routing.destinations(&url.parse().unwrap()).iter().map(ToString::to_string).collect()
        };
        let proxy = Some("http://proxy.example:3128");
        let url = "https://10.0.0.1:8443/";
        let site = routing_of(&["shop.example:1", "other.example"], proxy, true);
        assert_eq!(
            displayed(site, url),
            ["https://10.0.0.1:8443", "https://shop.example:8443", "https://other.example:8443"]
        );
        let unverified = routing_of(&[], proxy, false);
        assert_eq!(displayed(unverified, url), ["10.0.0.1:8443", "http://proxy.example:3128"]);
        let odd = routing_of(&["evil.example:80@a.shop.example"], None, true);
        let odd = odd.destinations(&"https://a.shop.example/".parse().unwrap());
        let below: AllowedOrigin = "https://*.shop.example".parse().unwrap();
        assert!(below.allows(&odd[0]) && !below.allows(&odd[1]), "{odd:?}");
        let clear = displayed(routing_of(&[], proxy, true), "http://shop.example/");
        assert_eq!(clear, ["http://shop.example", "http://proxy.example:3128"]);
    }
}
