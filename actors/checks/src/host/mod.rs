//! The host check: processors, memory, disks, network and load of the host that this node
//! runs on. A disk that has become read-only is a failure; thresholds decide about all else.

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
use kit::{CheckKind, Declared, Finding, Probe, Prober, Shared, conclude};
use model::{Metrics, Miss, Outcome};
use tokio::time::Instant;

use self::sampler::Sample;
use sampler::Sampler;

pub use self::{
    declared::HostCheck,
    volumes::{Volume, volumes},
};

/// The host that a node runs on.
pub const KIND: CheckKind = CheckKind::of::<Host>();

/// Makes host probes, which share the figures of one moment.
struct Host {
    node: String,
    sampler: Sampler,
}

impl Prober for Host {
    type Check = HostCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { node: shared.node.clone(), sampler: Sampler::default() }
    }

    fn probe(&self, check: HostCheck, _: Declared<'_>) -> Result<Arc<dyn Probe>, String> {
        Ok(Arc::new(HostProbe::new(self.sampler.clone(), &self.node, check)))
    }
}

/// A host check.
struct HostProbe {
    sampler: Sampler,
    elsewhere: Option<String>,
}

impl HostProbe {
    /// Prepares it for the node of this name.
    fn new(sampler: Sampler, node: &str, check: HostCheck) -> Self {
        let elsewhere = check.node.filter(|named| named != node);
        Self { sampler, elsewhere }
    }

    async fn examine(&self, budget: Budget) -> Result<Sample, ProbeError> {
        if let Some(node) = &self.elsewhere {
            let detail = format!("only the node {node} can examine its host");
            return Err(ProbeError::missed(Miss::NoProber, detail));
        }
        let late = || {
            let detail = "this host's figures did not come in time; a disk may hang";
            ProbeError::missed(Miss::Overload, detail)
        };
        budget.run(self.sampler.sample(), late).await
    }
}

impl Probe for HostProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, Finding> {
        Box::pin(async move {
            match self.examine(Budget::until(deadline)).await {
                Ok(sample) => conclude(judge(&sample), sample.metrics),
                Err(fault) => conclude(Err(fault), Metrics::default()),
            }
        })
    }
}

fn judge(sample: &Sample) -> Result<Outcome, ProbeError> {
    if sample.read_only.is_empty() {
        return Ok(Outcome::passed());
    }
    let mounts = sample.read_only.join(", ");
    Err(ProbeError::failed(format!(
        "read-only now: {mounts}; look for errors of the disk in the kernel's log (dmesg)"
    )))
}
