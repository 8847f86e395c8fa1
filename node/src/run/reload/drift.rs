//! Detects configuration drift: sections that must be the same on all nodes, but differ.
//!
//! Invariant: a node that does not respond, or whose version does not know a section, never counts as different.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::ConfigDrift;
use futures_util::future::join_all;
use model::{NodeId, agent::AGENT_RULES};
use parking_lot::Mutex;
use prometheus_client::metrics::gauge::Gauge;
use raft::{NodeStanding, Shards};
use tokio::time::sleep;
use tokio_util::task::AbortOnDropHandle;
use tracing::{info, warn};

use crate::config::Digests;

const CALL: &str = "config-digests";
const INTERVAL: Duration = Duration::from_secs(5);
const TIMEOUT: Duration = Duration::from_secs(3);

/// Compares this node's configuration with those of the others, until it is dropped.
pub(super) struct DriftDetector {
    state: Arc<State>,
    _task: AbortOnDropHandle<()>,
}

struct State {
    own: Mutex<Digests>,
    drift: Mutex<ConfigDrift>,
    gauge: Gauge,
}

impl DriftDetector {
    pub(super) fn start(shards: &Shards, own: Digests, gauge: Gauge) -> Self {
        let state = Arc::new(State { own: Mutex::new(own), drift: Mutex::default(), gauge });
        shards.register_call(CALL, Arc::clone(&state), |state, _, _| async move {
            serde_json::to_vec(&*state.own.lock()).map_err(|error| error.to_string())
        });
        let shards = shards.clone();
        let poll = move |state: Arc<State>| state.poll(shards.clone());
        let task = tokio::spawn(tasks::supervised("node-config-drift", Arc::clone(&state), poll));
        Self { state, _task: AbortOnDropHandle::new(task) }
    }

    pub(super) fn reloaded(&self, own: Digests) {
        *self.state.own.lock() = own;
    }

    /// Returns the result of the last comparison.
    pub(super) fn drift(&self) -> ConfigDrift {
        self.state.drift.lock().clone()
    }
}

impl State {
    async fn poll(self: Arc<Self>, shards: Shards) {
        loop {
            let mut nodes = shards.nodes();
            nodes.retain(|(_, node)| node.standing != NodeStanding::Removed);
            let requests: Vec<_> = nodes.iter().map(|(id, _)| self.fetch(&shards, *id)).collect();
            let digests = join_all(requests).await;
            let nodes = nodes.into_iter().map(|(_, node)| node.facts.name).zip(digests).collect();
            self.publish(compare(&nodes));
            sleep(INTERVAL).await;
        }
    }

    async fn fetch(&self, shards: &Shards, node: NodeId) -> Option<Digests> {
        if node == shards.node_id() {
            return Some(self.own.lock().clone());
        }
        // Nodes of 0.2.0 cannot decode the call.
        if shards.rules_version() < AGENT_RULES {
            return None;
        }
        let response = shards.call_node(node, CALL, Vec::new(), (TIMEOUT, TIMEOUT)).await;
        serde_json::from_slice(&response.ok()?).ok()
    }

    fn publish(&self, drift: ConfigDrift) {
        let lines = drift.lines();
        self.gauge.set(i64::try_from(lines.len()).unwrap_or(i64::MAX));
        let previous = std::mem::replace(&mut *self.drift.lock(), drift).lines();
        for line in lines.iter().filter(|line| !previous.contains(line)) {
            warn!("configuration drift: {line}; give the nodes the same settings");
        }
        if lines.is_empty() && !previous.is_empty() {
            info!("the configurations of all reachable nodes agree again");
        }
    }
}

fn compare(nodes: &BTreeMap<String, Option<Digests>>) -> ConfigDrift {
    let mut sections = BTreeMap::<_, BTreeMap<_, Vec<&str>>>::new();
    for (name, digests) in nodes {
        for (section, digest) in digests.iter().flatten() {
            sections.entry(section).or_default().entry(digest).or_default().push(name);
        }
    }
    let different = sections.iter().filter(|(_, groups)| groups.len() > 1);
    let differences = different.map(|(section, groups)| {
        let mut groups: Vec<_> =
            groups.values().map(|names| format!("[{}]", names.join(", "))).collect();
        groups.sort();
        ((*section).clone(), format!("differs between {}", groups.join(" and ")))
    });
    let skipped = nodes.iter().filter(|(_, digests)| digests.is_none());
    ConfigDrift {
        sections: if nodes.len() > 1 { sections.len() } else { 0 },
        differences: differences.collect(),
        skipped_nodes: skipped.map(|(name, _)| name.clone()).collect(),
    }
}
