//! Checks that run elsewhere on behalf of a resource's leader: on the node that a `host` check names, in a region, or
//! on an agent.

mod cache;
mod feeding;
mod pinned;
mod region;
mod test_run;

use std::{collections::BTreeSet, sync::Arc};

use actors::{BuildProbe, Pool};
use hub::Hub;
use kit::Probes;
use raft::{Shards, legacy_calls::REGION_CHECK};
use serde::{Serialize, de::DeserializeOwned};

use super::{
    accepted_ports::reviewed, custom_resources::ExtendProbe, running_probes::RunningProbes,
};
use crate::{
    config::{Config, Node},
    kinds::has_details,
};
pub(super) use pinned::PinnedProbe;
pub(super) use region::RegionProbe;
use region::{REGION_DETAILS, RegionCheckRunner};
pub(super) use test_run::test_hook;

/// The identity of this node, for deciding which checks it can run.
#[derive(Debug, Clone)]
pub(super) struct LocalNode {
    /// The node's name.
    pub(super) name: String,
    /// Its region, if it has one.
    pub(super) region: Option<String>,
    /// The names in its `secrets:` map.
    pub(super) secrets: BTreeSet<String>,
}

impl LocalNode {
    pub(super) fn of(config: &Config) -> Self {
        let Node { name, region, .. } = config.node.clone();
        Self { name, region, secrets: config.secrets.keys().cloned().collect() }
    }
}

/// Returns the probe factory, which delegates checks that belong on other nodes. Also registers the handlers that run
/// checks for other nodes, with at most `max_concurrent` concurrent region checks.
pub(super) fn build_probe(
    (probes, extend): (Probes, ExtendProbe),
    local_node: LocalNode,
    max_concurrent: usize,
    (shards, running, hub): (&Shards, &RunningProbes, &Hub),
) -> BuildProbe {
    let probes = Arc::new(probes);
    let runner = RegionCheckRunner::new(
        Arc::clone(&probes),
        local_node.clone(),
        Pool::new(max_concurrent, shards.stalls()),
    );
    let runner = Arc::new(runner.with_sources(shards.clone()));
    shards.register_call(REGION_CHECK, Arc::clone(&runner), |runner, body, deadline| async move {
        encode(&runner.run_check(&decode(&body)?, deadline).await)
    });
    shards.register_call(REGION_DETAILS, Arc::clone(&runner), |runner, body, _| async move {
        encode(&runner.details(&decode(&body)?))
    });
    pinned::register_calls(shards, &probes, &local_node.name);
    let (replicas, shards, running, hub) =
        (shards.clone(), shards.clone(), running.clone(), hub.clone());
    let place: BuildProbe = Arc::new(move |spec, origin| {
        if let Some(probe) = hub.probe(spec) {
            return probe;
        }
        if let Some(node) = spec.check.node().filter(|node| **node != *local_node.name) {
            let probe = Arc::new(PinnedProbe::new(&shards, node, spec));
            running.pinned.insert(&spec.id, &probe);
            return probe;
        }
        let region = spec.probe_region.as_ref();
        match region.filter(|region| local_node.region.as_ref() != Some(*region)) {
            Some(region) => {
                let probe = Arc::new(RegionProbe::new(&shards, region, spec));
                if has_details(&spec.check) {
                    running.delegated.insert(&spec.id, &probe);
                }
                probe
            }
            None => {
                runner.release(&spec.id);
                let probe = extend(spec, probes.build(spec, origin));
                if has_details(&spec.check) || probe.source().is_some() {
                    running.local.insert(&spec.id, &probe);
                }
                probe
            }
        }
    });
    Arc::new(move |spec, origin| reviewed(&replicas, spec, place(spec, origin)))
}

fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| error.to_string())
}

fn encode(response: &impl Serialize) -> Result<Vec<u8>, String> {
    serde_json::to_vec(response).map_err(|error| error.to_string())
}
