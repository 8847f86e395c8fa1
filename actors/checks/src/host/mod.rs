//! The host check: CPU, memory, disks, network and load of the node's host. A disk that has become read-only is a
//! failure; everything else is left to thresholds.

mod declared;
mod disks;
mod mounts;
mod sampler;
mod stalls;
#[cfg(test)]
mod tests;
mod volumes;

use std::sync::Arc;

use client::{Budget, ProbeError};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Miss, Outcome};
use tokio::time::Instant;

use self::sampler::Sample;
use sampler::Sampler;

pub use self::{
    declared::HostCheck,
    volumes::{Volume, volumes},
};

/// The `host` check kind.
pub const KIND: CheckKind = CheckKind::of::<Host>();

/// Builds host probes, which share one sampler.
struct Host {
    node: String,
    sampler: Sampler,
}

impl Prober for Host {
    type Check = HostCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { node: shared.node.clone(), sampler: Sampler::default() }
    }

    fn probe(&self, check: HostCheck, _: CheckContext<'_>) -> Result<Arc<dyn Probe>, String> {
        Ok(Arc::new(HostProbe::new(self.sampler.clone(), &self.node, check)))
    }
}

/// The probe of one host check.
struct HostProbe {
    sampler: Sampler,
    other_node: Option<String>,
}

impl HostProbe {
    /// Builds the probe. `node` is the name of this node.
    fn new(sampler: Sampler, node: &str, check: HostCheck) -> Self {
        let other_node = check.node.filter(|named| named != node);
        Self { sampler, other_node }
    }

    async fn execute(&self, budget: Budget) -> Result<Sample, ProbeError> {
        if let Some(node) = &self.other_node {
            let detail = format!("this host check can only run on node {node}");
            return Err(ProbeError::missed(Miss::NoProber, detail));
        }
        let late = || {
            let detail = "reading this host's metrics timed out; a disk may be hanging";
            ProbeError::missed(Miss::Overload, detail)
        };
        budget.run(self.sampler.sample(), late).await
    }
}

impl Probe for HostProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            match self.execute(Budget::until(deadline)).await {
                Ok(sample) => conclude(evaluate(&sample), sample.metrics),
                Err(error) => conclude(Err(error), Metrics::default()),
            }
        })
    }
}

fn evaluate(sample: &Sample) -> Result<Outcome, ProbeError> {
    if sample.read_only.is_empty() {
        return Ok(Outcome::passed());
    }
    let mounts = sample.read_only.join(", ");
    Err(ProbeError::failed(format!(
        "file system became read-only: {mounts}; look for disk errors in the kernel log (dmesg)"
    )))
}
