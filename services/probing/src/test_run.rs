//! Runs an unsaved check once, on this node or on the one that its declaration requires.
//!
//! Invariant: a test shares no probe, pool or store with scheduled checks, so it can neither delay them nor write
//! series. For a peer, a node tests only what it would also run on a schedule.

use std::{sync::Arc, time::Duration};

use actors::Pool;
use futures_util::future::BoxFuture;
use kit::{ProbeResult, Probes};
use model::{Metrics, Miss, NodeId, Outcome, ResourceSpec, spec::Origin};
use raft::{PeerCall, Shards};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::{
    LocalNode, Probing, pinned,
    region::{DECLARED, RegionCheckRunner},
};

/// The call that runs a test. Its request is that of a region check or of a pinned check.
static TEST_CHECK: PeerCall<Value, ProbeResult> = PeerCall::json("check-test");
const MAX_CONCURRENT_TESTS: usize = 8;
const QUEUE_TIMEOUT: Duration = Duration::from_millis(500);
const TRANSIT_ALLOWANCE: Duration = Duration::from_secs(1);

/// Runs unsaved checks for the API.
pub struct TestRunner {
    shards: Shards,
    probes: Arc<Probes>,
    pool: Pool,
    region: RegionCheckRunner,
    own: LocalNode,
}

impl Probing {
    /// Returns the runner of this node's tests, and serves those of other nodes from now on. `probes` must have no
    /// stores.
    pub fn test_runner(&self, probes: Probes) -> Arc<TestRunner> {
        let Self { own, shards, .. } = self;
        let probes = Arc::new(probes);
        let pool = Pool::new(MAX_CONCURRENT_TESTS, shards.stalls());
        let region = RegionCheckRunner::new(Arc::clone(&probes), own.clone(), pool.clone());
        let runner =
            Arc::new(TestRunner { shards: shards.clone(), probes, pool, region, own: own.clone() });
        TEST_CHECK.register(shards, Arc::clone(&runner), |runner, request, deadline| async move {
            let spec = match request.get(DECLARED) {
                Some(_) => runner.region.decode_spec(&request)?,
                None => pinned::decode_spec(&runner.own.name, &request)?,
            };
            Ok(runner.run_here(&spec, deadline.saturating_duration_since(Instant::now())).await)
        });
        runner
    }
}

impl TestRunner {
    /// Runs a check once. The error is the reason why the monitor could not run it.
    pub fn test(
        self: &Arc<Self>,
        spec: ResourceSpec,
    ) -> BoxFuture<'static, Result<(Outcome, Metrics), String>> {
        let runner = Arc::clone(self);
        Box::pin(async move {
            match runner.run(&spec).await? {
                ProbeResult::Concluded { outcome, metrics }
                | ProbeResult::Diagnosed { outcome, metrics, .. } => Ok((outcome, metrics)),
                ProbeResult::Missed { reason: Miss::Overload, .. } => {
                    Err("the node is too busy to run the test; retry in a few seconds".to_owned())
                }
                ProbeResult::Missed { detail, .. } => Err(detail),
            }
        })
    }

    async fn run(&self, spec: &ResourceSpec) -> Result<ProbeResult, String> {
        let timeout = spec.timeout.as_duration();
        let Some((node, request)) = self.delegate(spec)? else {
            return Ok(self.run_here(spec, timeout).await);
        };
        let call =
            TEST_CHECK.call_with_transit(&self.shards, node, &request, timeout, TRANSIT_ALLOWANCE);
        call.await.map_err(|reason| format!("the check's node cannot test it: {reason}"))
    }

    /// Returns the other node that has to run the check, with the request for it.
    fn delegate(&self, spec: &ResourceSpec) -> Result<Option<(NodeId, Value)>, String> {
        if let Some(name) = spec.check.node().filter(|name| *name != self.own.name) {
            let node =
                self.shards.node_named(name).ok_or_else(|| format!("there is no node {name}"))?;
            return Ok(Some((node, pinned::encode_spec(spec))));
        }
        let region = spec.probe_region.as_ref().filter(|_| spec.probe_region != self.own.region);
        let Some(region) = region else { return Ok(None) };
        let node = self.shards.region(region)?.first().copied();
        let node = node.ok_or_else(|| format!("region {region} has no node"))?;
        Ok(Some((node, json!({ DECLARED: spec.to_json() }))))
    }

    async fn run_here(&self, spec: &ResourceSpec, timeout: Duration) -> ProbeResult {
        let probe = self.probes.build(spec, Origin::Api);
        self.pool.run(probe, timeout, Instant::now() + QUEUE_TIMEOUT).await
    }
}
