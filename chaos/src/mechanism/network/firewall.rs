//! Blocks the traffic between a node and single peers or ports, in the ways in which real links fail.
//!
//! Invariant: a node's rules are replaced in one transaction, so a link that stays cut passes no packet meanwhile.

use std::net::IpAddr;

use anyhow::Result;
use harness::config::ListenAddresses;

use super::{Network, run_tool};
use crate::history::LinkFault;

/// A firewall rule of one node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Rule {
    /// The remote address.
    pub(crate) address: IpAddr,
    /// The remote TCP port; all ports if `None`.
    pub(crate) port: Option<u16>,
    pub(crate) fault: LinkFault,
}

impl Network {
    /// Replaces all rules of node `n`. Blocked packets count towards [`Network::dropped`].
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects a rule.
    pub(crate) fn set_rules(&self, n: usize, rules: &[Rule]) -> Result<()> {
        let mut commands =
            vec!["flush chain inet cut input".to_owned(), "flush chain inet cut output".to_owned()];
        commands.extend(rules.iter().flat_map(Rule::commands));
        run_tool("nsenter", &[&self.nsenter_flag(n), "--", "nft", &commands.join(" ; ")])
    }
}

impl Rule {
    fn commands(&self) -> Vec<String> {
        let address = self.address;
        let ports = self.port.map_or_else(|| "1-65535".to_owned(), |port| port.to_string());
        // The harness keeps its access to the API of a node that cannot connect to it.
        let api = ListenAddresses::default_ports(address).http.port();
        let inbound = format!("input ip saddr {address} tcp sport {ports} tcp dport != {api}");
        let outbound = format!("output ip daddr {address} tcp dport {ports} tcp sport != {api}");
        let add = |packets: &str, verdict: &str| {
            format!("add rule inet cut {packets} counter name dropped {verdict}")
        };
        match self.fault {
            LinkFault::DropBoth => vec![add(&inbound, "drop"), add(&outbound, "drop")],
            LinkFault::DropInbound => vec![add(&inbound, "drop")],
            LinkFault::DropOutbound => vec![add(&outbound, "drop")],
            LinkFault::Refuse => vec![add(&outbound, "reject with tcp reset")],
            LinkFault::NoRoute => vec![add(&outbound, "reject with icmp type host-unreachable")],
        }
    }
}
