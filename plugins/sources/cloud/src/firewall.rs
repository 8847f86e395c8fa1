//! Decides which sensitive TCP ports a firewall opens to the internet. Each provider converts its ingress rules to
//! [`Rule`]s.
//!
//! Invariant: a rule that cannot be evaluated is an error, never a closed port.

use std::{net::IpAddr, ops::RangeInclusive};

pub use ipnet::{IpNet, Ipv4Net, Ipv4Subnets};

use crate::{CallError, ErrorClass};

/// The default ports of SSH, Telnet, SMB, Docker (2), RDP, VNC, WinRM (2) and the kubelet.
pub(crate) const ADMIN_PORTS: [u16; 10] = [22, 23, 445, 2375, 2376, 3389, 5900, 5985, 5986, 10250];
/// The default ports of SQL Server, Oracle, etcd, MySQL, PostgreSQL, CouchDB, Redis, Cassandra, Elasticsearch,
/// Memcached and MongoDB.
const DATABASE_PORTS: [u16; 11] =
    [1433, 1521, 2379, 3306, 5432, 5984, 6379, 9042, 9200, 11211, 27017];
/// The range of a rule that names no ports.
pub const ALL_PORTS: RangeInclusive<u16> = 0..=u16::MAX;

/// An IP version.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Family {
    /// IPv4.
    #[default]
    V4,
    /// IPv6.
    V6,
}

/// A network interface or database endpoint that may be reachable from the internet.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Interface {
    /// The provider's id of the object through which its firewalls are found.
    pub handle: String,
    /// The region of that object, if the provider needs it.
    pub region: String,
    /// The version of its public address.
    pub family: Family,
    /// The names by which rules select it: security groups, network tags or service accounts.
    pub groups: Vec<String>,
    /// The addresses by which rules select it.
    pub addresses: Vec<IpAddr>,
    /// The only port of a managed database.
    pub port: Option<u16>,
}

/// The effect of a rule that matches.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// The connection is accepted.
    Allow,
    /// The connection is dropped.
    Deny,
    /// The next policy decides.
    Next,
    /// The effect depends on something that is not read.
    Unknown,
}

/// An ingress rule that applies to an interface.
#[derive(Debug, Clone)]
pub struct Rule {
    /// The name for evidence, such as `security group sg-1`.
    pub name: String,
    /// The effect.
    pub action: Action,
    /// The source ranges.
    pub sources: Vec<IpNet>,
    /// The TCP ports.
    pub ports: Vec<RangeInclusive<u16>>,
}

/// A sensitive port that is open to the internet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OpenPort {
    /// The port.
    pub port: u16,
    /// The range that may connect.
    pub source: IpNet,
    /// See [`Rule::name`].
    pub rule: String,
}

/// The open ports of an interface, or the reason that they are unknown.
pub type Exposure = Result<Vec<OpenPort>, CallError>;

impl Rule {
    /// Creates a rule that allows all ports.
    #[must_use]
    pub fn allow(name: String, sources: Vec<IpNet>) -> Self {
        Self { name, action: Action::Allow, sources, ports: vec![ALL_PORTS] }
    }

    fn matches(&self, source: &IpNet, port: u16) -> bool {
        self.ports.iter().any(|range| range.contains(&port))
            && IpNet::aggregate(&self.sources).iter().any(|range| range.contains(source))
    }
}

impl Interface {
    /// Evaluates policies in order. The first matching rule of a policy applies, and the default is to deny.
    ///
    /// # Errors
    ///
    /// A sensitive port depends on a rule with [`Action::Unknown`].
    pub fn open_ports(&self, policies: &[Vec<Rule>]) -> Exposure {
        let allowing = policies.iter().flatten();
        let allowing =
            allowing.filter(|rule| matches!(rule.action, Action::Allow | Action::Unknown));
        let sources: Vec<IpNet> = allowing
            .flat_map(|rule| IpNet::aggregate(&rule.sources))
            .filter(|range| is_internet(range, self.family))
            .collect();
        let ports = match self.port {
            Some(port) => vec![port],
            None => [&ADMIN_PORTS[..], &DATABASE_PORTS[..]].concat(),
        };
        let mut open = Vec::new();
        for port in ports {
            for &source in &sources {
                let deciding = policies
                    .iter()
                    .filter_map(|rules| rules.iter().find(|rule| rule.matches(&source, port)))
                    .find(|rule| rule.action != Action::Next);
                let Some(rule) = deciding.filter(|rule| rule.action != Action::Deny) else {
                    continue;
                };
                if rule.action == Action::Unknown {
                    let text = format!("cannot tell whether {} applies to port {port}", rule.name);
                    return Err(CallError::new(ErrorClass::Permanent, text));
                }
                open.push(OpenPort { port, source, rule: rule.name.clone() });
                break;
            }
        }
        Ok(open)
    }

    /// Evaluates policies in which some sources have unknown addresses, such as a country. `policies` builds them with
    /// the given ranges in place of those sources, except in rules that deny.
    ///
    /// # Errors
    ///
    /// As for [`Self::open_ports`], or a sensitive port is open only to such a source.
    pub fn open_ports_with_unknown_sources(
        &self,
        policies: impl Fn(&[IpNet]) -> Result<Vec<Vec<Rule>>, CallError>,
    ) -> Exposure {
        let certain = self.open_ports(&policies(&[])?)?;
        let possible = self.open_ports(&policies(&everyone())?)?;
        let is_certain = |one: &OpenPort| certain.iter().any(|other| other.port == one.port);
        if let Some(OpenPort { port, rule, .. }) = possible.iter().find(|one| !is_certain(one)) {
            let text = format!(
                "cannot tell who reaches port {port} through {rule}, because the addresses of a source are unknown"
            );
            return Err(CallError::new(ErrorClass::Permanent, text));
        }
        Ok(certain)
    }
}

/// Returns true for a unicast range that is larger than IANA's allocations: a /8 of IPv4, or a /12 of IPv6.
fn is_internet(range: &IpNet, family: Family) -> bool {
    match (range, family) {
        // Multicast and reserved addresses start at 224.0.0.0.
        (IpNet::V4(range), Family::V4) => {
            range.prefix_len() < 8 && range.network().octets()[0] < 224
        }
        // Global unicast addresses end before 4000::.
        (IpNet::V6(range), Family::V6) => {
            range.prefix_len() < 12 && range.network().segments()[0] < 0x4000
        }
        _ => false,
    }
}

/// Returns `0.0.0.0/0` and `::/0`.
#[must_use]
pub fn everyone() -> Vec<IpNet> {
    vec![IpNet::V4(Ipv4Net::default()), IpNet::V6(ipnet::Ipv6Net::default())]
}

/// Converts a CIDR range or a single address.
///
/// # Errors
///
/// It is neither.
pub fn address_range(text: &str) -> Result<IpNet, CallError> {
    text.parse::<IpNet>()
        .or_else(|_| text.parse::<IpAddr>().map(IpNet::from))
        .map_err(|_| CallError::invalid_response(format!("{text:?} is not an address range")))
}

/// Converts `22`, `20-30` or `*`.
///
/// # Errors
///
/// It has another form.
pub fn port_range(text: &str) -> Result<RangeInclusive<u16>, CallError> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    match (first.trim().parse(), last.trim().parse()) {
        (Ok(first), Ok(last)) => Ok(first..=last),
        _ if text == "*" => Ok(ALL_PORTS),
        _ => Err(CallError::invalid_response(format!("{text:?} is not a port range"))),
    }
}

#[cfg(test)]
mod tests {
    use super::{
        Action::{Allow, Deny, Next, Unknown},
        *,
    };

    fn rule(action: Action, sources: &str, ports: &str) -> Rule {
        let sources = sources.split(' ').map(|range| address_range(range).unwrap()).collect();
        Rule { name: "r".to_owned(), action, sources, ports: vec![port_range(ports).unwrap()] }
    }

    fn open(family: Family, policies: &[Vec<Rule>]) -> Option<Vec<u16>> {
        let open = Interface { family, ..Interface::default() }.open_ports(policies).ok()?;
        Some(open.iter().map(|open| open.port).collect())
    }

    #[test]
    fn only_wide_public_ranges_of_the_same_family_are_the_internet() {
        for (family, sources, is_open) in [
            (Family::V4, "0.0.0.0/0", true),
            (Family::V4, "128.0.0.0/1", true),
            (Family::V4, "10.0.0.0/8 104.16.0.0/13 0.0.0.0 224.0.0.0/4 ::/0", false),
            (Family::V6, "2000::/3", true),
            (Family::V6, "fc00::/7 0.0.0.0/0", false),
        ] {
            let ports = open(family, &[vec![rule(Allow, sources, "22")]]).unwrap();
            assert_eq!(ports == [22], is_open, "{sources}");
        }
    }

    #[test]
    fn the_first_rule_that_covers_the_range_decides() {
        let all = "0.0.0.0/0";
        for (first_policy, expected) in [
            (vec![], Some(vec![22, 23])),
            (vec![rule(Deny, all, "22")], Some(vec![23])),
            (vec![rule(Deny, "0.0.0.0/1", "*")], Some(vec![22, 23])),
            (vec![rule(Deny, "0.0.0.0/1 128.0.0.0/1", "*")], Some(vec![])),
            (vec![rule(Next, all, "22"), rule(Deny, all, "*")], Some(vec![22])),
            (vec![rule(Unknown, all, "443")], Some(vec![22, 23])),
            (vec![rule(Unknown, all, "5432")], None),
        ] {
            let policies = [first_policy, vec![rule(Allow, all, "20-443")]];
            assert_eq!(open(Family::V4, &policies), expected, "{policies:?}");
        }
    }
}
