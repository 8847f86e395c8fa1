//! Routes cost queries. A source caches its billing data in memory, so each query goes to the leader of the source's
//! shard.

use std::time::Duration;

use futures_util::future::BoxFuture;
use model::{
    ResourceId,
    cost::{CostQuery, CostReport},
};
use raft::{Shards, legacy_calls::COST};
use serde_json::{Map, Value, json};
use tokio::{runtime::Handle, sync::Semaphore};

use crate::{
    Probing, decode, encode,
    running_probes::{PeerQuery, RunningProbes},
};

/// The only key of a request, by which version 0.2.0 recognises the call.
const KEY: &str = "cost";
/// Shorter than the deadline of an API request.
const QUERY_TIMEOUT: Duration = Duration::from_secs(8);
/// Limits concurrent queries, because a large bill takes about a second of CPU time.
static QUERY_PERMITS: Semaphore = Semaphore::const_new(2);

impl Probing {
    /// Runs a cost query on the node that runs the source.
    pub fn cost(
        &self,
        id: ResourceId,
        query: CostQuery,
    ) -> BoxFuture<'static, Result<CostReport, String>> {
        let Self { running, shards, runtime, .. } = self.clone();
        Box::pin(async move {
            let request = peer_query(&id, &query);
            let local = query_local(&running, &shards, &runtime, &id, query);
            request.send_to_leader(&shards, &id, local).await
        })
    }
}

fn peer_query(id: &ResourceId, query: &CostQuery) -> PeerQuery {
    PeerQuery { call: COST, body: json!({KEY: (id, query)}), timeout: QUERY_TIMEOUT }
}

/// Serves the cost queries of other nodes from now on.
pub(crate) fn register_call(running: &RunningProbes, shards: &Shards) {
    let state = (running.clone(), shards.clone());
    shards.register_call(COST, state, |(running, shards), body, _| {
        handle_peer_query(running, shards, body)
    });
}

async fn handle_peer_query(
    running: RunningProbes,
    shards: Shards,
    body: Vec<u8>,
) -> Result<Vec<u8>, String> {
    let mut document: Map<String, Value> = decode(&body)?;
    let query = document.remove(KEY).unwrap_or_default();
    let (id, cost_query) = serde_json::from_value(query).map_err(|error| error.to_string())?;
    encode(&query_local(&running, &shards, &Handle::current(), &id, cost_query).await?)
}

async fn query_local(
    running: &RunningProbes,
    shards: &Shards,
    runtime: &Handle,
    id: &ResourceId,
    cost_query: CostQuery,
) -> Result<CostReport, String> {
    if let Some(node) = running.moved_to(id) {
        return peer_query(id, &cost_query).send(shards, node).await;
    }
    let source = running.local.get(id).and_then(|probe| probe.source());
    let source = source.ok_or("the source is not running; see `bellwether source list`")?;
    let permit = QUERY_PERMITS.acquire().await;
    let response = runtime.spawn_blocking(move || (source.cost(&cost_query), permit).0).await;
    response.map(Option::unwrap_or_default).map_err(|crash| crash.to_string())
}
