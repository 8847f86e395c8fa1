//! Runs each check on the right node, on behalf of its resource's leader: on the leader itself, on the node that a
//! `host` check names, in a region, on an agent, or on a peer that reaches a target which the leader does not.
//!
//! A probe holds its details and cost data in memory, so this crate also routes the queries for them.

mod accepted_ports;
mod cache;
mod confirm;
mod cost;
mod details;
mod extra_check;
mod factory;
mod feeding;
mod full_source;
mod missing_metrics;
mod moving_source;
mod peers;
mod pinned;
pub mod profile_source;
mod reachability;
mod region;
mod running_probes;
mod source_targets;
mod test_run;
#[cfg(test)]
mod tests;
mod without_quorum;

use client::secrets::Secrets;
use hub::Hub;
use model::{CheckSpec, Kinds};
use pager::{NodeProblem, Pager};
use raft::Shards;
use tokio::runtime::Handle;

pub use factory::ExtendProbe;
use running_probes::RunningProbes;
pub use test_run::TestRunner;

/// The service on one node. Cloning is cheap.
#[derive(Clone)]
pub struct Probing {
    own: LocalNode,
    shards: Shards,
    hub: Hub,
    running: RunningProbes,
    /// The node's runtime, because nothing may block on the API's runtime.
    runtime: Handle,
}

impl Probing {
    /// Serves the queries of other nodes from now on, and warns about targets that only other nodes reach.
    pub fn start(own: LocalNode, shards: &Shards, hub: &Hub, pager: &Pager) -> Self {
        let running = RunningProbes::default();
        cost::register_call(&running, shards);
        details::register_call(&running, shards);
        let watched = running.clone();
        pager.watch_problems(move || watched.unreachable_targets());
        Self { own, shards: shards.clone(), hub: hub.clone(), running, runtime: Handle::current() }
    }
}

/// The identity of this node, for deciding which checks it can run.
#[derive(Debug, Clone)]
pub struct LocalNode {
    /// The node's name.
    pub name: String,
    /// Its region, if it has one.
    pub region: Option<String>,
    /// Its secrets, which change while it runs.
    pub secrets: Secrets,
    /// True if no other node can join it.
    pub is_standalone: bool,
    /// The kinds of check in its build.
    pub kinds: Kinds,
}

/// Returns the warning about a target that only other nodes reach. `region` is empty if the node has none.
#[must_use]
pub fn unreachable_target(node: &str, region: &str, target: String) -> NodeProblem {
    let (kind, name) = if region.is_empty() { ("node", node) } else { ("region", region) };
    let summary = format!("the {kind} {name} cannot reach targets that other nodes reach");
    NodeProblem::new(alerts::OwnProblem::TargetsUnreachable, summary)
        .with_label("region", name)
        .with_subjects([target])
}

/// Returns true if a check's probe holds details between runs.
fn has_details(kinds: Kinds, check: &CheckSpec) -> bool {
    kinds.of(check).is_some_and(|kind| kind.has_details)
}

fn is_source(kinds: Kinds, check: &CheckSpec) -> bool {
    kinds.of(check).is_some_and(|kind| kind.is_source)
}
