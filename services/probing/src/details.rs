//! Routes queries for the details of a check. The probe holds them in memory, so a query goes to the leader of the
//! resource's shard, and from there to the node that runs the check if it has a `probe_region`. Any node
//! can query an agent. The details of a discovered object are held by the probe of its source.

use std::{sync::Arc, time::Duration};

use futures_util::future::BoxFuture;
use kit::Probe;
use model::{NodeId, Owner, ResourceId, ResourceSpec, details::Details};
use raft::{PeerCall, Shards};

use crate::{
    Probing, has_details,
    running_probes::{RunningProbes, leader_of},
};

/// A call that returns the details of a resource.
pub(crate) type DetailsCall = PeerCall<ResourceId, Option<Arc<Details>>>;

/// The call to the shard's leader.
static DETAILS: DetailsCall = PeerCall::json("check-details");
/// Longer than the leader's own call to a region, and shorter than the deadline of an API request.
const QUERY_TIMEOUT: Duration = Duration::from_secs(5);

impl Probing {
    /// Fetches the details of a check's last run from the node or the agent that runs it.
    pub fn details(
        &self,
        spec: Arc<ResourceSpec>,
    ) -> BoxFuture<'static, Result<Option<Arc<Details>>, String>> {
        let Self { own, running, shards, hub, .. } = self.clone();
        Box::pin(async move {
            let id = spec.id.clone();
            let spec = source_of(&shards, &id).unwrap_or(spec);
            if !has_details(own.kinds, &spec.check) {
                return Ok(None);
            }
            if let Some(agent) = &spec.probe_agent {
                return hub.details(agent, &id).await;
            }
            let leader = leader_of(&shards, &spec.id)?;
            if leader == shards.node_id() {
                return query_as_leader(&running, &shards, &id).await;
            }
            query_peer(&shards, leader, &id).await
        })
    }
}

/// Returns the source that reports a resource's health, unless the resource has a check of its own.
pub(crate) fn source_of(shards: &Shards, id: &ResourceId) -> Option<Arc<ResourceSpec>> {
    let row = shards.local_resource(id).filter(|row| row.spec.check.feed().is_some())?;
    let Owner::Source(source) = &row.identity.owner else { return None };
    Some(Arc::clone(&shards.local_resource(&source.parse().ok()?)?.spec))
}

/// Returns the details of `id` from the probe of `holder`, which is that resource or its source.
pub(crate) fn read(
    probe: &dyn Probe,
    holder: &ResourceId,
    id: &ResourceId,
) -> Option<Arc<Details>> {
    if holder == id { probe.details() } else { probe.object_details(id).map(Arc::new) }
}

async fn query_peer(
    shards: &Shards,
    node: NodeId,
    id: &ResourceId,
) -> Result<Option<Arc<Details>>, String> {
    DETAILS.call(shards, node, id, QUERY_TIMEOUT).await.map_err(|error| error.to_string())
}

/// Serves the queries of other nodes from now on.
pub(crate) fn register_call(running: &RunningProbes, shards: &Shards) {
    let state = (running.clone(), shards.clone());
    DETAILS.register(shards, state, |(running, shards), id, _| async move {
        query_as_leader(&running, &shards, &id).await
    });
}

async fn query_as_leader(
    running: &RunningProbes,
    shards: &Shards,
    id: &ResourceId,
) -> Result<Option<Arc<Details>>, String> {
    let source = source_of(shards, id);
    let holder = source.as_ref().map_or(id, |source| &source.id);
    if let Some(node) = running.moved_to(holder) {
        return query_peer(shards, node, id).await;
    }
    if let Some(probe) = running.pinned.get(id) {
        return probe.query_details(id).await;
    }
    match running.delegated.get(holder) {
        Some(probe) => probe.query_details(id).await,
        None => Ok(running.local.get(holder).and_then(|probe| read(&*probe, holder, id))),
    }
}
