//! Routes cost queries. A source caches its billing data in memory, so each query goes to the leader of the source's
//! shard.

use std::{
    collections::HashMap,
    sync::{Arc, Weak},
    time::Duration,
};

use api::CostHook;
use kit::Probe;
use model::{
    ResourceId,
    cost::{CostQuery, CostReport},
};
use parking_lot::Mutex;
use raft::{Shards, legacy_calls::COST};
use serde_json::{Map, Value, json};
use tokio::{runtime::Handle, sync::Semaphore};

/// The only key of a request, by which version 0.2.0 recognises the call.
const KEY: &str = "cost";
/// Shorter than the deadline of an API request.
const QUERY_TIMEOUT: Duration = Duration::from_secs(8);
/// Limits concurrent queries, because a large bill takes about a second of CPU time.
static QUERY_PERMITS: Semaphore = Semaphore::const_new(2);

/// The probes of the sources that run on this node. Cloning is cheap.
#[derive(Clone, Default)]
pub(super) struct Sources(Arc<Mutex<HashMap<ResourceId, Weak<dyn Probe>>>>);

impl Sources {
    /// Registers a probe if it is a source. The entry lasts as long as its actor holds the probe.
    pub(super) fn track(&self, id: &ResourceId, probe: Arc<dyn Probe>) -> Arc<dyn Probe> {
        if probe.source().is_some() {
            let mut all = self.0.lock();
            all.retain(|_, probe| probe.strong_count() > 0);
            all.insert(id.clone(), Arc::downgrade(&probe));
        }
        probe
    }

    /// Returns the hook through which the API queries cost.
    pub(super) fn hook(&self, shards: &Shards) -> CostHook {
        // Use the node's runtime, because nothing may block on the API's runtime.
        let (sources, shards, runtime) = (self.clone(), shards.clone(), Handle::current());
        Arc::new(move |id, cost_query| {
            let (sources, shards, runtime) = (sources.clone(), shards.clone(), runtime.clone());
            Box::pin(async move {
                let shard = shards.shard_of(&id);
                let leader = shards
                    .status()
                    .into_iter()
                    .find(|status| status.shard == shard)
                    .and_then(|status| status.leader);
                match leader.ok_or("the source's shard has no leader")? {
                    node if node == shards.node_id() => {
                        sources.query_local(&runtime, &id, cost_query).await
                    }
                    node => {
                        let body = json!({KEY: (id, cost_query)}).to_string().into_bytes();
                        let response = shards
                            .call_node(node, COST, body, (QUERY_TIMEOUT, QUERY_TIMEOUT))
                            .await?;
                        serde_json::from_slice(&response).map_err(|error| error.to_string())
                    }
                }
            })
        })
    }

    /// Serves the cost queries of other nodes from now on.
    pub(super) fn register_calls(&self, shards: &Shards) {
        shards
            .register_call(COST, self.clone(), |sources, body, _| sources.handle_peer_query(body));
    }

    async fn handle_peer_query(self, body: Vec<u8>) -> Result<Vec<u8>, String> {
        let mut document: Map<String, Value> =
            serde_json::from_slice(&body).map_err(|error| error.to_string())?;
        let query = document.remove(KEY).unwrap_or_default();
        let (id, cost_query) = serde_json::from_value(query).map_err(|error| error.to_string())?;
        serde_json::to_vec(&self.query_local(&Handle::current(), &id, cost_query).await?)
            .map_err(|error| error.to_string())
    }

    async fn query_local(
        &self,
        runtime: &Handle,
        id: &ResourceId,
        cost_query: CostQuery,
    ) -> Result<CostReport, String> {
        let source = self.0.lock().get(id).and_then(Weak::upgrade).and_then(|probe| probe.source());
        let source = source.ok_or("the source is not running; see `bellwether sources`")?;
        let permit = QUERY_PERMITS.acquire().await;
        let response = runtime.spawn_blocking(move || (source.cost(&cost_query), permit).0).await;
        response.map(Option::unwrap_or_default).map_err(|crash| crash.to_string())
    }
}
