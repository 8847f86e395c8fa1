//! Checks that name a node, such as `host`: the shard's leader delegates them to that node.
//!
//! Invariant: a node runs only checks of its own machine for a peer, so that a compromised node cannot run anything
//! else there.

use std::{sync::Arc, time::Duration};

use futures_util::future::{BoxFuture, FutureExt};
use kit::{Probe, ProbeResult, Probes};
use model::{
    CheckSpec, Miss, NodeId, ResourceId, ResourceSpec, ResourceType, check::RunsOn,
    details::Details, outcome::sanitize, spec::Origin,
};
use raft::{PeerCall, Shards, legacy_calls::HOST_CHECK};
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{cache::ProbeCache, details::DetailsCall};

/// The kinds that only read the state of their machine. The node's own file decides which logs those are.
const PINNED_KINDS: [&str; 5] = ["host", "systemd", "process", "ports", "log"];
/// The key of a request, beside the check, that has the resource's id and interval. Version 0.2.0 neither sends nor
/// reads it.
const RESOURCE: &str = "resource";
/// Likewise, the key with the resource's thresholds, whose subjects a `host` check names.
const THRESHOLDS: &str = "thresholds";
/// Likewise, the keys with the labels and `failures`, which decide what a `log` check may read and how long it reports it.
const LABELS: &str = "labels";
const FAILURES: &str = "failures";
static CHECK: PeerCall<Value, ProbeResult> = PeerCall::json(HOST_CHECK);
/// The call that returns the details of a pinned check.
static PINNED_DETAILS: DetailsCall = PeerCall::json("host-check-details");
const DETAILS_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs the checks of this node's machine for other nodes from now on.
pub(crate) fn register_calls(shards: &Shards, probes: &Arc<Probes>, local_node: &str) {
    let cache = ProbeCache::start();
    let state = (Arc::clone(probes), Arc::clone(&cache), local_node.to_owned());
    CHECK.register(shards, state, |(probes, cache, name), request, deadline| async move {
        let spec = decode_spec(&name, &request)?;
        let probe = cache.get_or_build(&spec, Instant::now(), || probes.build(&spec, Origin::Api));
        Ok(probe.run(deadline).await)
    });
    PINNED_DETAILS.register(shards, cache, |cache, id, _| async move {
        Ok(cache.get(&id).and_then(|probe| probe.details()))
    });
}

pub(crate) fn encode_spec(spec: &ResourceSpec) -> Value {
    let mut document = spec.check.to_json();
    document[RESOURCE] = json!((&spec.id, spec.interval));
    document[THRESHOLDS] = json!(spec.policy.thresholds);
    document[LABELS] = json!(spec.labels);
    document[FAILURES] = json!(spec.policy.failures);
    document
}

pub(crate) fn decode_spec(local_node: &str, document: &Value) -> Result<ResourceSpec, String> {
    let is_local = |check: &Value| check["node"] == local_node && check["host"].is_null();
    let found = PINNED_KINDS.into_iter().find(|kind| is_local(&document[kind]));
    let kind = found.ok_or("this node only runs checks of its own host for other nodes")?;
    let id = ResourceId::from_natural(local_node);
    let mut spec = ResourceSpec::fed(id, ResourceType::Host, local_node, "");
    if let Ok(resource) = Deserialize::deserialize(&document[RESOURCE]) {
        (spec.id, spec.interval) = resource;
    }
    spec.policy.thresholds = Deserialize::deserialize(&document[THRESHOLDS]).unwrap_or_default();
    spec.labels = Deserialize::deserialize(&document[LABELS]).unwrap_or_default();
    if let Ok(failures) = Deserialize::deserialize(&document[FAILURES]) {
        spec.policy.failures = failures;
    }
    spec.check = CheckSpec::new(kind, &document[kind], RunsOn::On(local_node.to_owned()));
    Ok(spec)
}

/// A probe that delegates a check to the node that it names.
pub(crate) struct PinnedProbe {
    shards: Shards,
    node: String,
    spec: ResourceSpec,
}

impl PinnedProbe {
    pub(crate) fn new(shards: &Shards, node: &str, spec: &ResourceSpec) -> Self {
        Self { shards: shards.clone(), node: node.to_owned(), spec: spec.clone() }
    }

    /// Fetches the details from the node that runs the check.
    pub(crate) async fn query_details(
        &self,
        id: &ResourceId,
    ) -> Result<Option<Arc<Details>>, String> {
        let call = PINNED_DETAILS.call(&self.shards, self.node_id()?, id, DETAILS_TIMEOUT);
        call.await.map_err(|error| error.to_string())
    }

    fn node_id(&self) -> Result<NodeId, &'static str> {
        self.shards.node_named(&self.node).ok_or("the cluster has no such node")
    }

    async fn call(&self, within: Duration) -> Result<ProbeResult, String> {
        let node = self.node_id()?;
        // A tenth of the time is left for the response to arrive.
        let transit = within / 10;
        let call = CHECK.call_with_transit(
            &self.shards,
            node,
            &encode_spec(&self.spec),
            within - transit,
            transit,
        );
        call.await.map_err(|error| error.to_string())
    }
}

impl Probe for PinnedProbe {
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
    use model::Millis;

    use super::*;

    #[test]
    fn other_nodes_can_only_request_a_check_of_this_host() {
        for kind in PINNED_KINDS {
            let mut spec = decode_spec("n1", &json!({kind: {"node": "n1"}})).unwrap();
            assert_eq!((spec.check.kind(), spec.check.node()), (kind, Some("n1")));
            (spec.id, spec.interval) = (ResourceId::from_natural("host:a"), Millis(7_000));
            spec.labels = [("team", "shop".into())].into_iter().collect();
            spec.policy.failures = 5;
            let limit = json!({"critical": 9, "direction": "above", "hysteresis": 1, "for": "5m"});
            spec.policy
                .thresholds
                .insert("load1".to_owned(), Deserialize::deserialize(limit).unwrap());
            assert_eq!(decode_spec("n1", &encode_spec(&spec)), Ok(spec));
        }
        for other in [
            json!({"host": {"node": "n2"}}),
            json!({"exec": {"command": "rm", "node": "n1"}}),
            json!({"ports": {"host": "192.0.2.9", "node": "n1"}}),
            json!({"host": {}}),
            json!(null),
        ] {
            assert!(decode_spec("n1", &other).is_err(), "{other}");
        }
    }
}
