//! Routes cost queries. A source caches its billing data in memory, so each query goes to the leader of the source's
//! shard.

use std::time::Duration;

use futures_util::future::BoxFuture;
use model::{
    NodeId, ResourceId,
    cost::{CostQuery, CostReport},
};
use raft::{PeerCall, Shards, legacy_calls::COST};
use serde::{Deserialize, Serialize};
use tokio::{runtime::Handle, sync::Semaphore};

use crate::{
    Probing,
    running_probes::{RunningProbes, leader_of},
};

static CALL: PeerCall<Request, CostReport> = PeerCall::json(COST);
/// Shorter than the deadline of an API request.
const QUERY_TIMEOUT: Duration = Duration::from_secs(8);
/// Limits concurrent queries, because a large bill takes about a second of CPU time.
static QUERY_PERMITS: Semaphore = Semaphore::const_new(2);

#[derive(Serialize, Deserialize)]
struct Request {
    /// The first key, by which version 0.2.0 recognises the call.
    cost: (ResourceId, CostQuery),
}

impl Probing {
    /// Runs a cost query on the node that runs the source.
    pub fn cost(
        &self,
        id: ResourceId,
        query: CostQuery,
    ) -> BoxFuture<'static, Result<CostReport, String>> {
        let Self { running, shards, runtime, .. } = self.clone();
        Box::pin(async move {
            let leader = leader_of(&shards, &id)?;
            if leader == shards.node_id() {
                return query_local(&running, &shards, &runtime, &id, query).await;
            }
            query_peer(&shards, leader, id, query).await
        })
    }
}

async fn query_peer(
    shards: &Shards,
    node: NodeId,
    id: ResourceId,
    query: CostQuery,
) -> Result<CostReport, String> {
    let request = Request { cost: (id, query) };
    CALL.call(shards, node, &request, QUERY_TIMEOUT).await.map_err(|error| error.to_string())
}

/// Serves the cost queries of other nodes from now on.
pub(crate) fn register_call(running: &RunningProbes, shards: &Shards) {
    let state = (running.clone(), shards.clone());
    CALL.register(shards, state, |(running, shards), request, _| async move {
        let (id, query) = request.cost;
        query_local(&running, &shards, &Handle::current(), &id, query).await
    });
}

async fn query_local(
    running: &RunningProbes,
    shards: &Shards,
    runtime: &Handle,
    id: &ResourceId,
    cost_query: CostQuery,
) -> Result<CostReport, String> {
    if let Some(node) = running.moved_to(id) {
        return query_peer(shards, node, id.clone(), cost_query).await;
    }
    let source = running.local.get(id).and_then(|probe| probe.source());
    let source = source.ok_or("the source is not running; see `bellwether source list`")?;
    let permit = QUERY_PERMITS.acquire().await;
    let response = runtime.spawn_blocking(move || (source.cost(&cost_query), permit).0).await;
    response.map(Option::unwrap_or_default).map_err(|crash| crash.to_string())
}
