//! A router between the nodes that delays, duplicates and reorders packets. It is a namespace on the network's bridge,
//! with a TUN device from which a child process ([`forward`]) reads every packet and writes it back later. Traffic to
//! and from the harness bypasses it.
//!
//! Invariant: the child exits when its standard input closes, and so with the harness. Its namespace and routes are
//! removed on drop.

mod forward;

use std::{
    io::{BufRead, BufReader, Lines, Write},
    process::{Child, ChildStdin, ChildStdout, Command, Stdio},
};

use anyhow::{Context, Result, ensure};
use serde::{Deserialize, Serialize};

use super::{Mechanism, Network, network::ip, run_tool, unavailable_reason};

pub(crate) use forward::forward;

/// A router in user space.
pub(crate) const ROUTER: Mechanism = Mechanism { name: "router in user space", probe };

const DEVICE: &str = "late0";
/// Routing table for packets that come from nodes.
const TABLE: u32 = 100;

/// The impairments applied to packets between nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Impairments {
    /// Delay of each packet, in milliseconds.
    pub(crate) delay: u64,
    /// Maximum deviation from the delay, in milliseconds. Jitter does not reorder the packets between two nodes.
    pub(crate) jitter: u64,
    /// Percentage of packets that are duplicated.
    pub(crate) twice: u32,
    /// Percentage of packets that are delayed further, so that they are reordered.
    pub(crate) overtaken: u32,
}

/// The router's counters.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RouterStats {
    /// Packets received.
    pub(crate) packets: u64,
    /// Packets duplicated.
    pub(crate) twice: u64,
    /// Packets reordered.
    pub(crate) overtaken: u64,
    /// Packets dropped because the queue was full.
    pub(crate) lost: u64,
}

/// A running router.
#[derive(Debug)]
pub(crate) struct Router {
    child: Child,
    commands: ChildStdin,
    responses: Lines<BufReader<ChildStdout>>,
    /// Cleanup commands, run in reverse order.
    undo: Vec<String>,
}

impl Router {
    /// Starts a router and routes the traffic between the network's nodes through it.
    ///
    /// # Errors
    ///
    /// Fails if this process is not permitted to, or the child does not start.
    pub(crate) fn between(network: &Network, seed: u64) -> Result<Self> {
        let namespace = format!("{}r", network.name());
        let mut undo = Vec::new();
        let begun = begin(network, &namespace, seed, &mut undo);
        let (child, commands, responses) = match begun {
            Ok(begun) => begun,
            Err(reason) => {
                clean_up(&undo);
                return Err(reason);
            }
        };
        let mut router = Self { child, commands, responses, undo };
        // The child responds only after it has created its device.
        router.set(Impairments::default())?;
        ip(&format!("-n {namespace} link set {DEVICE} up"))?;
        ip(&format!("-n {namespace} route add default dev {DEVICE} table {TABLE}"))?;
        ip(&format!("-n {namespace} rule add iif {} lookup {TABLE}", inside(network)))?;
        for (from, to) in network.pairs() {
            let route = format!("{}/32 via {}", network.node_address(to), network.router());
            let from = network.namespace(from);
            ip(&format!("-n {from} route add {route}"))?;
            router.undo.push(format!("-n {from} route del {route}"));
        }
        Ok(router)
    }

    /// Sets the impairments and returns the counters so far.
    ///
    /// # Errors
    ///
    /// Fails if the child has exited.
    pub(crate) fn set(&mut self, impairments: Impairments) -> Result<RouterStats> {
        writeln!(self.commands, "{}", serde_json::to_string(&impairments)?)
            .context("the router has exited")?;
        let response = self.responses.next().context("the router has exited")??;
        serde_json::from_str(&response)
            .with_context(|| format!("invalid response from the router: {response}"))
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        clean_up(&self.undo);
    }
}

type RouterProcess = (Child, ChildStdin, Lines<BufReader<ChildStdout>>);

/// Creates the namespace and its link to the bridge, and starts the child in it.
fn begin(
    network: &Network,
    namespace: &str,
    seed: u64,
    undo: &mut Vec<String>,
) -> Result<RouterProcess> {
    let (outside, inside) = (format!("{}vr", network.name()), inside(network));
    ip(&format!("netns add {namespace}"))?;
    undo.push(format!("netns del {namespace}"));
    ip(&format!("link add {outside} type veth peer name {inside} netns {namespace}"))?;
    ip(&format!("link set {outside} master {} up", network.bridge()))?;
    ip(&format!("-n {namespace} addr add {}/24 dev {inside}", network.router()))?;
    ip(&format!("-n {namespace} link set {inside} up"))?;
    let netns_flag = format!("--net=/run/netns/{namespace}");
    let sysctls = [
        "net.ipv4.ip_forward=1",
        // Packets from the TUN device have source addresses that belong to other interfaces.
        "net.ipv4.conf.all.rp_filter=0",
        "net.ipv4.conf.default.rp_filter=0",
        "net.ipv4.conf.all.send_redirects=0",
    ];
    run_tool("nsenter", &[&[&netns_flag, "--", "sysctl", "-q", "-w"][..], &sysctls].concat())?;
    run_tool("nsenter", &[&netns_flag, "--", "sysctl", "-q", "-w", &redirects(&inside)])?;
    let own = std::env::current_exe().context("cannot determine the path of this binary")?;
    let mut command = Command::new("nsenter");
    command.args([netns_flag.as_str(), "--"]).arg(own).args(["forward", DEVICE]);
    command.arg(seed.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().context("cannot run nsenter")?;
    let commands = child.stdin.take().context("the router has no standard input")?;
    let responses = child.stdout.take().context("the router has no standard output")?;
    Ok((child, commands, BufReader::new(responses).lines()))
}

fn redirects(device: &str) -> String {
    format!("net.ipv4.conf.{device}.send_redirects=0")
}

fn inside(network: &Network) -> String {
    format!("{}ir", network.name())
}

fn clean_up(undo: &[String]) {
    for command in undo.iter().rev() {
        if let Err(reason) = ip(command) {
            crate::progress::log_line(&format!("cannot clean up the router: {reason:#}"));
        }
    }
}

/// Sends a test packet through a router.
fn probe() -> Result<(), String> {
    let tried = || {
        let network = Network::new(2)?;
        let mut router = Router::between(&network, 0)?;
        let script = format!("echo one > /dev/udp/{}/9", network.node_address(1));
        let netns_flag = format!("--net=/run/netns/{}", network.namespace(0));
        run_tool("nsenter", &[&netns_flag, "--", "bash", "-c", &script])?;
        let router_stats = router.set(Impairments::default())?;
        ensure!(router_stats.packets > 0, "no packet reached the router");
        Ok(())
    };
    tried()
        .map_err(|reason| unavailable_reason(&reason, "/dev/net/tun, ip, sysctl, nsenter and bash"))
}
