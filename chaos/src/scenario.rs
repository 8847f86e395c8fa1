//! A scenario: a fault, a workload, and the invariants that must hold.

use std::{net::IpAddr, path::Path, time::Duration};

use anyhow::Result;
use futures_util::future::BoxFuture;
use harness::{Config, Node, consumer::Consumer};

use crate::{
    history::Bounds,
    invariants,
    mechanism::{
        Mechanism, NETWORK,
        cgroup::{Controller, Group},
        fail_points,
    },
    testbed::Testbed,
    workload::Workload,
};

/// One scenario, declared in a file of its own under `scenarios/`.
#[derive(Clone, Copy)]
pub struct Scenario {
    /// The row of the fault matrix.
    pub row: u32,
    /// Short name, as used on the command line.
    pub name: &'static str,
    /// One-sentence description of the fault.
    pub fault: &'static str,
    /// The letters of the invariants that must hold.
    pub invariants: &'static str,
    /// Number of nodes.
    pub nodes: usize,
    /// The region of each node; empty if all share one.
    pub regions: &'static [&'static str],
    /// True if each node runs in its own network namespace, whose links can be cut.
    pub network: bool,
    /// The workload during the fault.
    pub workload: Workload,
    /// Maximum amount by which a gap between two checks may exceed the interval, in milliseconds. Used by invariant
    /// `G`.
    pub gap: u64,
    /// Maximum resident memory of each node, in MiB.
    pub memory: u64,
    /// True if the nodes' wall clocks are changed.
    pub clock_moves: bool,
    /// True if all leadership transfers are graceful, so that no slot may be missed.
    pub planned: bool,
    /// True if the broker rejects messages in mid-stream, which breaks their order.
    pub refusals: bool,
    /// True if the scenario needs the node build with fail points.
    pub fail_points: bool,
    /// Time limit for one round, including the final inspection.
    pub round_timeout: Duration,
    /// The mechanisms that the machine must support.
    pub needs: &'static [Mechanism],
    /// Sets up the fault before the nodes' first start.
    pub begin: fn(&mut Setup<'_>) -> Result<Box<dyn Fault>>,
}

/// The environment before the nodes start. A scenario may mount over a disk (`node.disk()`), wrap a launcher or extend
/// the configuration.
pub struct Setup<'a> {
    /// The nodes, not started yet.
    pub nodes: &'a mut [Node],
    /// The configuration shared by all nodes, written before the first start.
    pub config: Config,
    /// The harness's address, as reachable from the nodes.
    pub host: IpAddr,
    /// The seed of the run.
    pub seed: u64,
    /// Fail points that must stay armed in addition to the scenario's own.
    pub points: String,
    /// An external consumer of the events, if any.
    pub consumer: Option<Consumer>,
}

impl Setup<'_> {
    /// Returns the first node.
    pub fn node(&mut self) -> &mut Node {
        &mut self.nodes[0]
    }

    /// Configures each node to start in its own cgroup.
    pub(crate) fn confined(&mut self, controller: Controller) -> Result<Vec<Group>> {
        let mut groups = Vec::new();
        for node in self.nodes.iter_mut() {
            let group = Group::new(controller)?;
            group.confine(node.launcher());
            groups.push(group);
        }
        Ok(groups)
    }
}

/// A fault injector. Its resources (a mount, a cgroup) are released when it is dropped, after the nodes have exited.
pub trait Fault: Send {
    /// Runs one round: injects the fault, heals it, and leaves the nodes ready. The invariants are checked afterwards.
    fn round<'a>(&'a mut self, testbed: &'a mut Testbed) -> BoxFuture<'a, Result<()>>;
}

impl Scenario {
    /// Defaults. A scenario overrides the fields that differ.
    pub const DEFAULTS: Self = Self {
        row: 0,
        name: "",
        fault: "",
        invariants: "AEPLCMU",
        nodes: 1,
        regions: &[],
        network: false,
        workload: Workload::STANDARD,
        gap: 0,
        memory: 1_024,
        clock_moves: false,
        planned: false,
        refusals: false,
        fail_points: false,
        round_timeout: Duration::from_secs(150),
        needs: &[],
        begin: |_| anyhow::bail!("the scenario has no fault"),
    };

    pub(crate) fn bounds(&self) -> Bounds {
        Bounds {
            interval: self.workload.interval,
            gap: self.gap,
            memory: self.memory << 20,
            clock_moves: self.clock_moves,
            planned: self.planned,
            refusals: self.refusals,
            nodes: self.nodes,
        }
    }

    /// Returns the reason this machine cannot run the scenario, if any. `binary` is the requested node build.
    #[must_use]
    pub fn missing(&self, binary: Option<&Path>) -> Option<String> {
        let mut needs = self.needs.iter().chain(self.network.then_some(&NETWORK));
        let unsupported = needs.find_map(|mechanism| {
            (mechanism.probe)().err().map(|reason| format!("{}: {reason}", mechanism.name))
        });
        let fail_points = || self.fail_points.then(|| fail_points::binary(binary).err()).flatten();
        unsupported.or_else(|| fail_points().map(|reason| format!("fail points: {reason}")))
    }

    pub(crate) fn checks(&self) -> Vec<invariants::Invariant> {
        invariants::select(self.invariants)
    }
}
