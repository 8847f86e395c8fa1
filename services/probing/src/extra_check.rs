//! Checks a resource once outside its schedule, because the pager needs to know if it is the cause of an outage.
//!
//! Invariant: an extra check has a probe of its own and reports to no shard. A request names only the resource, so a
//! node runs nothing for a peer that it would not also run on a schedule.

use std::{sync::Arc, time::Duration};

use actors::Pool;
use futures_util::FutureExt;
use kit::{ProbeResult, Probes};
use model::{NodeId, Resource, ResourceId, ResourceSpec};
use pager::RunExtraCheck;
use raft::PeerCall;
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use tracing::debug;

use crate::{Probing, peers::TRANSIT_ALLOWANCE, running_probes::leader_of};

static EXTRA_CHECK: PeerCall<Request, ProbeResult> = PeerCall::json("extra-check");
/// As many as the pager requests at once.
const MAX_CONCURRENT_CHECKS: usize = 64;
const QUEUE_TIMEOUT: Duration = Duration::from_millis(500);
/// The default timeout of a check. With longer ones, targets that hang would hold up the checks of other parents.
const MAX_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Serialize, Deserialize)]
struct Request {
    id: ResourceId,
}

struct Runner {
    probing: Probing,
    probes: Probes,
    pool: Pool,
}

impl Probing {
    /// Returns the function that runs extra checks, and serves those of other nodes from now on. `probes` must have no
    /// stores.
    pub fn extra_check_runner(&self, probes: Probes) -> RunExtraCheck {
        let pool = Pool::new(MAX_CONCURRENT_CHECKS, self.shards.stalls());
        let runner = Arc::new(Runner { probing: self.clone(), probes, pool });
        EXTRA_CHECK.register(&self.shards, Arc::clone(&runner), |runner, request, _| async move {
            runner.serve(&request.id).await
        });
        let runtime = self.runtime.clone();
        Box::new(move |row: Arc<Resource>| {
            let runner = Arc::clone(&runner);
            let task = runtime.spawn(async move {
                runner.run(&row).await.inspect_err(|reason| {
                    debug!(resource = %row.id(), %reason, "the resource gets no extra check");
                })
            });
            async move {
                let result = task.await.ok()?.ok()?;
                result.measured().map(|(outcome, metrics)| (outcome.clone(), metrics.clone()))
            }
            .boxed()
        })
    }
}

impl Runner {
    async fn run(&self, row: &Resource) -> Result<ProbeResult, String> {
        let Probing { shards, hub, .. } = &self.probing;
        self.require_repeatable(row)?;
        let timeout = timeout_of(&row.spec);
        if let Some(result) = hub.extra_check(&row.spec, timeout).await {
            return result;
        }
        let node = self.node_for(&row.spec)?;
        if node == shards.node_id() {
            return Ok(self.run_here(row).await);
        }
        let request = Request { id: row.id().clone() };
        let call =
            EXTRA_CHECK.call_with_transit(shards, node, &request, timeout, TRANSIT_ALLOWANCE);
        call.await.map_err(|error| error.to_string())
    }

    async fn serve(&self, id: &ResourceId) -> Result<ProbeResult, String> {
        let shards = &self.probing.shards;
        let row = shards.local_resource(id).ok_or("the resource does not exist")?;
        self.require_repeatable(&row)?;
        if row.spec.probe_agent.is_some() || self.node_for(&row.spec)? != shards.node_id() {
            return Err("this node does not run that check".to_owned());
        }
        Ok(self.run_here(&row).await)
    }

    fn require_repeatable(&self, row: &Resource) -> Result<(), &'static str> {
        if row.state.health.maintenance().is_some() {
            return Err("it is paused or in maintenance");
        }
        let is_repeatable = self.probing.own.kinds.is_repeatable(&row.spec.check);
        is_repeatable.then_some(()).ok_or("its check may have side effects")
    }

    /// Returns a node that sees the target as its scheduled checks do.
    fn node_for(&self, spec: &ResourceSpec) -> Result<NodeId, String> {
        let shards = &self.probing.shards;
        if let Some(name) = spec.check.node() {
            return shards.node_named(name).ok_or_else(|| format!("there is no node {name}"));
        }
        // A node that cannot commit runs the checks itself.
        let leader =
            if shards.has_local_copy() { shards.node_id() } else { leader_of(shards, &spec.id)? };
        let Some(region) = &spec.probe_region else { return Ok(leader) };
        let nodes = shards.region(region)?;
        let node = nodes.iter().find(|node| **node == leader).or(nodes.first());
        node.copied().ok_or_else(|| format!("region {region} has no node"))
    }

    async fn run_here(&self, row: &Resource) -> ProbeResult {
        let spec = self.probing.shards.unsealed_if_possible(&row.spec_for_check());
        let probe = self.probes.build(&spec, row.identity.owner.origin());
        self.pool.run(probe, timeout_of(&row.spec), Instant::now() + QUEUE_TIMEOUT).await
    }
}

fn timeout_of(spec: &ResourceSpec) -> Duration {
    spec.timeout.as_duration().min(MAX_TIMEOUT)
}
