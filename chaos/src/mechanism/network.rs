//! An isolated network: a bridge with the harness on it, and one namespace per node. nftables rules in the namespaces
//! cut the links between nodes, or to single ports of the harness. The harness always reaches the nodes' APIs.
//!
//! Invariant: names and addresses are unique to this process and network, and everything is removed on drop.

mod firewall;

use std::{
    net::{IpAddr, Ipv4Addr},
    process::{self, Command},
    sync::atomic::{AtomicU32, Ordering},
};

use anyhow::{Context, Result, ensure};
use harness::Launcher;
use serde_json::Value;

use super::{Mechanism, run_tool, unavailable_reason};

pub(crate) use firewall::Rule;

/// Network namespaces with nftables rules.
pub const NETWORK: Mechanism = Mechanism { name: "network namespaces", probe };
/// Network namespaces with bandwidth limits.
pub(crate) const BANDWIDTH_LIMIT: Mechanism =
    Mechanism { name: "bandwidth limits", probe: probe_bandwidth_limit };

static NEXT: AtomicU32 = AtomicU32::new(0);
/// Number of candidate subnets to try.
const SUBNETS: u32 = 64;
/// Burst size and queue length of a throttled link, in bytes.
const BURST: u32 = 16 << 10;
const QUEUE: u32 = 64 << 10;

/// The incoming packets that a rule drops.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Dropped {
    /// Everything.
    All,
    /// This percentage of packets, at random.
    Percent(u32),
}

/// The bridge and the nodes' namespaces.
#[derive(Debug)]
pub struct Network {
    /// Prefix of the names of all its devices and namespaces.
    name: String,
    /// The first three octets of its addresses.
    subnet: [u8; 3],
    nodes: usize,
    /// Cleanup commands, run in reverse order.
    undo: Vec<String>,
}

impl Network {
    /// Creates a network for `nodes` nodes.
    ///
    /// # Errors
    ///
    /// Fails if this process is not permitted to.
    pub fn new(nodes: usize) -> Result<Self> {
        let number = NEXT.fetch_add(1, Ordering::SeqCst);
        let name = format!("bw{}-{number}", process::id());
        let mut network = Self { subnet: free_subnet(number)?, name, nodes, undo: Vec::new() };
        let bridge = network.bridge();
        ip(&format!("link add {bridge} type bridge"))?;
        network.undo.push(format!("link del {bridge}"));
        ip(&format!("addr add {}/24 dev {bridge}", network.host()))?;
        ip(&format!("link set {bridge} up"))?;
        (0..nodes).try_for_each(|n| network.connect(n))?;
        Ok(network)
    }

    /// Returns the address of the harness and its targets.
    #[must_use]
    pub fn host(&self) -> IpAddr {
        self.address(1)
    }

    /// Returns the address of a node.
    #[must_use]
    pub fn node_address(&self, n: usize) -> IpAddr {
        self.address(u8::try_from(10 + n).unwrap_or(u8::MAX))
    }

    /// Makes the launcher start node `n` in its namespace.
    pub fn confine(&self, n: usize, launcher: &mut Launcher) {
        launcher.wrap(["nsenter".to_owned(), self.nsenter_flag(n), "--".to_owned()]);
    }

    /// Adds a rule that drops packets arriving at node `n` from node `from`.
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects the rule.
    pub fn drop_at(&self, n: usize, from: usize, what: Dropped) -> Result<()> {
        let chance = match what {
            Dropped::All => String::new(),
            Dropped::Percent(percent) => format!("numgen random mod 100 < {percent} "),
        };
        self.nft(
            n,
            &format!("add rule inet cut input ip saddr {} {chance}drop", self.node_address(from)),
        )
    }

    /// Drops packets arriving at node `n` from a port of the harness. Packets to that port still arrive.
    ///
    /// # Errors
    ///
    /// As [`Network::drop_at`].
    pub fn drop_from_port(&self, n: usize, port: u16) -> Result<()> {
        let host = self.host();
        self.nft(n, &format!("add rule inet cut input ip saddr {host} tcp sport {port} drop"))
    }

    /// Cuts the links between node `n` and `others` in both directions.
    ///
    /// # Errors
    ///
    /// As [`Network::drop_at`].
    pub fn partition(&self, n: usize, others: &[usize]) -> Result<()> {
        others.iter().try_for_each(|other| {
            self.drop_at(n, *other, Dropped::All)?;
            self.drop_at(*other, n, Dropped::All)
        })
    }

    /// Removes all drop rules.
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects the change.
    pub fn heal(&self) -> Result<()> {
        (0..self.nodes).try_for_each(|n| self.set_rules(n, &[]))
    }

    /// Returns the number of packets that a node's rules have dropped.
    ///
    /// # Errors
    ///
    /// Fails if the counter cannot be read.
    pub fn dropped(&self, n: usize) -> Result<u64> {
        let netns_flag = self.nsenter_flag(n);
        let mut list = Command::new("nsenter");
        list.args([netns_flag.as_str(), "--", "nft", "list", "counter", "inet", "cut", "dropped"]);
        let output = list.output().context("cannot run nsenter")?;
        let text = String::from_utf8_lossy(&output.stdout).into_owned();
        let mut words = text.split_whitespace().skip_while(|word| *word != "packets");
        let count = words.nth(1).and_then(|count| count.parse().ok());
        count.with_context(|| format!("no count of dropped packets: {text}"))
    }

    fn connect(&mut self, n: usize) -> Result<()> {
        let (namespace, bridge) = (self.namespace(n), self.bridge());
        let (outside, inside) = (format!("{}v{n}", self.name), self.inside(n));
        ip(&format!("netns add {namespace}"))?;
        // Deleting the namespace also deletes its veth pair.
        self.undo.push(format!("netns del {namespace}"));
        ip(&format!("link add {outside} type veth peer name {inside} netns {namespace}"))?;
        ip(&format!("link set {outside} master {bridge} up"))?;
        ip(&format!("-n {namespace} addr add {}/24 dev {inside}", self.node_address(n)))?;
        ip(&format!("-n {namespace} link set {inside} up"))?;
        ip(&format!("-n {namespace} link set lo up"))?;
        self.nft(n, "add table inet cut")?;
        self.nft(n, "add counter inet cut dropped")?;
        self.nft(n, "add chain inet cut output { type filter hook output priority 0 ; }")?;
        self.nft(n, "add chain inet cut input { type filter hook input priority 0 ; }")
    }

    fn nft(&self, n: usize, command: &str) -> Result<()> {
        let netns_flag = self.nsenter_flag(n);
        let command = command
            .strip_suffix("drop")
            .map_or_else(|| command.to_owned(), |rule| format!("{rule}counter name dropped drop"));
        run_tool("nsenter", &[netns_flag.as_str(), "--", "nft", &command])
    }

    /// Returns the prefix of its device and namespace names.
    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// Returns the address reserved for a router.
    pub(super) fn router(&self) -> IpAddr {
        self.address(2)
    }

    /// All ordered pairs of nodes.
    pub(crate) fn pairs(&self) -> impl Iterator<Item = (usize, usize)> + use<> {
        let nodes = self.nodes;
        (0..nodes).flat_map(move |a| (0..nodes).filter(move |b| *b != a).map(move |b| (a, b)))
    }

    /// Limits the bandwidth from each other node to node `to`, in kbit/s.
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects the change.
    pub fn throttle(&self, to: usize, kbit: u32) -> Result<()> {
        for from in (0..self.nodes).filter(|from| *from != to) {
            let link = format!("dev {}", self.inside(from));
            self.tc(from, &format!("qdisc add {link} root handle 1: htb default 10"))?;
            for class in ["1:10", "1:20"] {
                let class = format!("class add {link} parent 1: classid {class}");
                self.tc(from, &format!("{class} htb rate 10gbit quantum 60000"))?;
            }
            let bucket = format!("tbf rate {kbit}kbit burst {BURST} limit {QUEUE}");
            self.tc(from, &format!("qdisc add {link} parent 1:20 handle 20: {bucket}"))?;
            let to = self.node_address(to);
            self.nft(
                from,
                &format!("add rule inet cut output ip daddr {to} meta priority set 1:20"),
            )?;
        }
        Ok(())
    }

    /// Removes the bandwidth limit and returns the number of throttled packets.
    ///
    /// # Errors
    ///
    /// Fails if the kernel rejects the change.
    pub fn unthrottle(&self, to: usize) -> Result<u64> {
        let mut throttled = 0;
        for from in (0..self.nodes).filter(|from| *from != to) {
            throttled += self.throttled_packets(from)?;
            self.nft(from, "flush chain inet cut output")?;
            self.tc(from, &format!("qdisc del dev {} root", self.inside(from)))?;
        }
        Ok(throttled)
    }

    /// Returns how often a node's token bucket was empty or its queue was full.
    fn throttled_packets(&self, n: usize) -> Result<u64> {
        let (namespace, inside) = (self.namespace(n), self.inside(n));
        let mut show = Command::new("tc");
        show.args(["-n", &namespace, "-s", "-j", "qdisc", "show", "dev", &inside]);
        let output = show.output().context("cannot run tc")?;
        let qdiscs: Value =
            serde_json::from_slice(&output.stdout).context("cannot parse the output of tc")?;
        let bucket = qdiscs.as_array().into_iter().flatten().find(|qdisc| qdisc["kind"] == "tbf");
        let count = |name: &str| bucket.and_then(|bucket| bucket[name].as_u64());
        Ok(count("overlimits").context("there is no tbf qdisc")? + count("drops").unwrap_or(0))
    }

    fn tc(&self, n: usize, arguments: &str) -> Result<()> {
        let namespace = self.namespace(n);
        let words: Vec<&str> = ["-n", &namespace].into_iter().chain(arguments.split(' ')).collect();
        run_tool("tc", &words)
    }

    fn inside(&self, n: usize) -> String {
        format!("{}i{n}", self.name)
    }

    fn nsenter_flag(&self, n: usize) -> String {
        format!("--net=/run/netns/{}", self.namespace(n))
    }

    pub(super) fn namespace(&self, n: usize) -> String {
        format!("{}n{n}", self.name)
    }

    pub(super) fn bridge(&self) -> String {
        format!("{}br", self.name)
    }

    fn address(&self, last: u8) -> IpAddr {
        let [a, b, c] = self.subnet;
        Ipv4Addr::new(a, b, c, last).into()
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        for command in self.undo.iter().rev() {
            if let Err(reason) = ip(command) {
                crate::progress::log_line(&format!("cannot clean up the network: {reason:#}"));
            }
        }
    }
}

/// Finds a subnet that no interface of this machine uses.
fn free_subnet(number: u32) -> Result<[u8; 3]> {
    let output = Command::new("ip").args(["-4", "-o", "addr", "show"]).output();
    let taken = String::from_utf8_lossy(&output.context("cannot run ip")?.stdout).into_owned();
    let first = process::id().wrapping_add(number);
    let subnets = (0..SUBNETS).map(|more| {
        let [.., high, low] = first.wrapping_add(more).to_be_bytes();
        [10, 128 | high, low]
    });
    let mut free = subnets.filter(|[a, b, c]| !taken.contains(&format!(" {a}.{b}.{c}.")));
    free.next().context("all candidate subnets are in use")
}

pub(super) fn ip(arguments: &str) -> Result<()> {
    run_tool("ip", &arguments.split(' ').collect::<Vec<_>>())
}

/// Creates a small network, cuts a link and heals it.
fn probe() -> Result<(), String> {
    let tried = || {
        let network = Network::new(2)?;
        network.partition(0, &[1])?;
        network.drop_at(0, 1, Dropped::Percent(10))?;
        ensure!(network.dropped(0)? == 0, "packets were dropped although none were sent");
        network.heal()
    };
    tried().map_err(|reason| {
        unavailable_reason(&reason, "ip, nft and nsenter (iproute2, nftables, util-linux)")
    })
}

fn probe_bandwidth_limit() -> Result<(), String> {
    let tried = || {
        let network = Network::new(2)?;
        network.throttle(0, 1_000)?;
        ensure!(network.unthrottle(0)? == 0, "packets were throttled although none were sent");
        Ok(())
    };
    tried().map_err(|reason| {
        unavailable_reason(&reason, "tc with htb and tbf (iproute2), nft and nsenter")
    })
}
