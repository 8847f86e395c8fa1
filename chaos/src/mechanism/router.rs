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

use super::{Mechanism, Network, lacking, network::ip, tool};

pub(crate) use forward::forward;

/// A router in user space.
pub(crate) const ROUTER: Mechanism = Mechanism { name: "router in user space", probe };

const DEVICE: &str = "late0";
/// Routing table for packets that come from nodes.
const TABLE: u32 = 100;

/// The impairments applied to packets between nodes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Weather {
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
pub(crate) struct Routed {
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
    orders: ChildStdin,
    answers: Lines<BufReader<ChildStdout>>,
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
        let space = format!("{}r", network.name());
        let mut undo = Vec::new();
        let begun = begin(network, &space, seed, &mut undo);
        let (child, orders, answers) = match begun {
            Ok(begun) => begun,
            Err(why) => {
                take_away(&undo);
                return Err(why);
            }
        };
        let mut router = Self { child, orders, answers, undo };
        // The child responds only after it has created its device.
        router.set(Weather::default())?;
        ip(&format!("-n {space} link set {DEVICE} up"))?;
        ip(&format!("-n {space} route add default dev {DEVICE} table {TABLE}"))?;
        ip(&format!("-n {space} rule add iif {} lookup {TABLE}", inside(network)))?;
        for (from, to) in network.pairs() {
            let route = format!("{}/32 via {}", network.of(to), network.router());
            let from = network.space(from);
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
    pub(crate) fn set(&mut self, weather: Weather) -> Result<Routed> {
        writeln!(self.orders, "{}", serde_json::to_string(&weather)?)
            .context("the router has exited")?;
        let answer = self.answers.next().context("the router has exited")??;
        serde_json::from_str(&answer).with_context(|| format!("invalid response from the router: {answer}"))
    }
}

impl Drop for Router {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
        take_away(&self.undo);
    }
}

type Begun = (Child, ChildStdin, Lines<BufReader<ChildStdout>>);

/// Creates the namespace and its link to the bridge, and starts the child in it.
fn begin(network: &Network, space: &str, seed: u64, undo: &mut Vec<String>) -> Result<Begun> {
    let (outside, inside) = (format!("{}vr", network.name()), inside(network));
    ip(&format!("netns add {space}"))?;
    undo.push(format!("netns del {space}"));
    ip(&format!("link add {outside} type veth peer name {inside} netns {space}"))?;
    ip(&format!("link set {outside} master {} up", network.bridge()))?;
    ip(&format!("-n {space} addr add {}/24 dev {inside}", network.router()))?;
    ip(&format!("-n {space} link set {inside} up"))?;
    let entrance = format!("--net=/run/netns/{space}");
    let switches = [
        "net.ipv4.ip_forward=1",
        // Packets from the TUN device have source addresses that belong to other interfaces.
        "net.ipv4.conf.all.rp_filter=0",
        "net.ipv4.conf.default.rp_filter=0",
        "net.ipv4.conf.all.send_redirects=0",
    ];
    tool("nsenter", &[&[&entrance, "--", "sysctl", "-q", "-w"][..], &switches].concat())?;
    tool("nsenter", &[&entrance, "--", "sysctl", "-q", "-w", &redirects(&inside)])?;
    let own = std::env::current_exe().context("cannot determine the path of this binary")?;
    let mut command = Command::new("nsenter");
    command.args([entrance.as_str(), "--"]).arg(own).args(["forward", DEVICE]);
    command.arg(seed.to_string()).stdin(Stdio::piped()).stdout(Stdio::piped());
    let mut child = command.spawn().context("cannot run nsenter")?;
    let orders = child.stdin.take().context("the router has no standard input")?;
    let answers = child.stdout.take().context("the router has no standard output")?;
    Ok((child, orders, BufReader::new(answers).lines()))
}

fn redirects(device: &str) -> String {
    format!("net.ipv4.conf.{device}.send_redirects=0")
}

fn inside(network: &Network) -> String {
    format!("{}ir", network.name())
}

fn take_away(undo: &[String]) {
    for command in undo.iter().rev() {
        if let Err(why) = ip(command) {
            crate::progress::say(&format!("cannot clean up the router: {why:#}"));
        }
    }
}

/// Sends a test packet through a router.
fn probe() -> Result<(), String> {
    let tried = || {
        let network = Network::new(2)?;
        let mut router = Router::between(&network, 0)?;
        let script = format!("echo one > /dev/udp/{}/9", network.of(1));
        let entrance = format!("--net=/run/netns/{}", network.space(0));
        tool("nsenter", &[&entrance, "--", "bash", "-c", &script])?;
        let routed = router.set(Weather::default())?;
        ensure!(routed.packets > 0, "no packet reached the router");
        Ok(())
    };
    tried().map_err(|why| lacking(&why, "/dev/net/tun, ip, sysctl, nsenter and bash"))
}
