//! Checks that another node runs on behalf of a resource's leader: `host` checks of that node, and checks from its
//! region.

mod cache;
mod region;

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use actors::{BuildProbe, Pool};
use checks::host::HostCheck;
use futures_util::future::{BoxFuture, FutureExt};
use kit::{Probe, ProbeResult, Probes};
use model::{
    CheckSpec, Miss, ResourceId, ResourceSpec, ResourceType, check::RunsOn, kind::Check,
    outcome::sanitize, spec::Origin,
};
use raft::{
    Shards,
    legacy_calls::{HOST_CHECK, REGION_CHECK},
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use tokio::time::Instant;

use super::running_probes::RunningProbes;
use crate::{
    config::{Config, Node},
    kinds::has_details,
};
pub(super) use region::RegionProbe;
use region::{REGION_DETAILS, RegionCheckRunner};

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
    probes: Probes,
    local_node: LocalNode,
    max_concurrent: usize,
    (shards, running): (&Shards, &RunningProbes),
) -> BuildProbe {
    let probes = Arc::new(probes);
    let runner = Arc::new(RegionCheckRunner::new(
        Arc::clone(&probes),
        local_node.clone(),
        Pool::new(max_concurrent, shards.stalls()),
    ));
    shards.register_call(REGION_CHECK, Arc::clone(&runner), |runner, body, deadline| async move {
        encode(&runner.run_check(&decode(&body)?, deadline).await)
    });
    shards.register_call(REGION_DETAILS, Arc::clone(&runner), |runner, body, _| async move {
        encode(&runner.details(&decode(&body)?))
    });
    let host = (Arc::clone(&probes), local_node.name.clone());
    shards.register_call(HOST_CHECK, host, |(probes, name), body, deadline| async move {
        let probe = probes.build(&host_check_spec(&name, &decode(&body)?)?, Origin::Api);
        encode(&probe.run(deadline).await)
    });
    let (shards, running) = (shards.clone(), running.clone());
    Arc::new(move |spec, origin| {
        if let Some(node) = spec.check.node().filter(|node| **node != *local_node.name) {
            let payload = spec.check.to_json().to_string().into_bytes();
            return Arc::new(RemoteHostProbe {
                shards: shards.clone(),
                node: node.to_owned(),
                payload,
            });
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
                let probe = probes.build(spec, origin);
                if has_details(&spec.check) || probe.source().is_some() {
                    running.local.insert(&spec.id, &probe);
                }
                probe
            }
        }
    })
}

fn decode<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| error.to_string())
}

fn encode(response: &impl Serialize) -> Result<Vec<u8>, String> {
    serde_json::to_vec(response).map_err(|error| error.to_string())
}

/// Accepts only a check of this node's own host, so that a compromised node cannot run anything else here.
fn host_check_spec(local_node: &str, document: &Value) -> Result<ResourceSpec, String> {
    let check = document.get(HostCheck::NAME).filter(|check| check["node"] == local_node);
    let check = check.ok_or("this node only runs checks of its own host for other nodes")?;
    let id = ResourceId::from_natural(local_node);
    let mut spec = ResourceSpec::fed(id, ResourceType::Host, local_node, "");
    spec.check = CheckSpec::new(HostCheck::NAME, check, RunsOn::On(local_node.to_owned()));
    Ok(spec)
}

/// A probe that delegates a `host` check to the node that it names.
struct RemoteHostProbe {
    shards: Shards,
    node: String,
    payload: Vec<u8>,
}

impl RemoteHostProbe {
    async fn call(&self, within: Duration) -> Result<ProbeResult, String> {
        let node = self.shards.node_named(&self.node).ok_or("the cluster has no such node")?;
        // A tenth of the time is left for the response to arrive.
        let limits = (within * 9 / 10, within);
        let found = self.shards.call_node(node, HOST_CHECK, self.payload.clone(), limits).await?;
        serde_json::from_slice(&found).map_err(|error| error.to_string())
    }
}

impl Probe for RemoteHostProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        async move {
            let pending = self.call(deadline.saturating_duration_since(Instant::now()));
            pending.await.unwrap_or_else(|reason| {
                let reason =
                    format!("cannot request a host check from node {}: {reason}", self.node);
                ProbeResult::Missed { reason: Miss::NoProber, detail: sanitize(&reason) }
            })
        }
        .boxed()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn other_nodes_can_only_request_a_check_of_this_host() {
        let spec = host_check_spec("n1", &json!({"host": {"node": "n1"}})).unwrap();
        assert_eq!((spec.check.kind(), spec.check.node()), ("host", Some("n1")));
        for other in [
            json!({"host": {"node": "n2"}}),
            json!({"exec": {"command": "rm", "node": "n1"}}),
            json!({"host": {}}),
            json!(null),
        ] {
            assert!(host_check_spec("n1", &other).is_err(), "{other}");
        }
    }
}
