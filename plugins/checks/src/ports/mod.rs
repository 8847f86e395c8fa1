//! The ports check: finds the open ports of another host by a scan, or those of this machine in the kernel's tables.
//!
//! Invariant: a probe stores no baseline. It reports the open ports, and [`review`] decides which are unexpected.

mod declared;
mod findings;
pub(super) mod fuzzing;
mod listeners;
mod ranges;
mod review;
mod scan;
mod selection;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use client::{Budget, ProbeError, file_threads::CHECK_FILE_THREADS, timings::millis};
use futures_util::future::BoxFuture;
use kit::{CheckContext, CheckKind, Probe, ProbeResult, Prober, Shared, conclude};
use model::{Metrics, Miss, kind::Check, spec::Origin};
use parking_lot::Mutex;
use tokio::time::Instant;

pub use self::review::review;
use self::{declared::PortsCheck, findings::Findings, listeners::Listeners, scan::Scan};
use crate::machine::{Root, require_node};

/// The `ports` check kind.
pub const KIND: CheckKind = CheckKind::of::<Ports>();

/// Builds ports probes.
struct Ports {
    shared: Arc<Shared>,
    root: Arc<Root>,
}

impl Prober for Ports {
    type Check = PortsCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self { shared, root: Arc::new(Root::from_env()) }
    }

    fn probe(
        &self,
        check: PortsCheck,
        context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        require_node(PortsCheck::NAME, check.node.as_deref(), &self.shared.node)?;
        let target = match &check.host {
            Some(host) => {
                let scan = Scan::new(host, &check, context.spec.timeout.as_duration())?;
                Target::Host(scan, Arc::clone(&self.shared), context.origin)
            }
            None => Target::Machine(Arc::clone(&self.root), Arc::default()),
        };
        Ok(Arc::new(PortsProbe { check: Arc::new(check), target }))
    }
}

/// The probe of one ports check.
struct PortsProbe {
    check: Arc<PortsCheck>,
    target: Target,
}

enum Target {
    Host(Scan, Arc<Shared>, Origin),
    Machine(Arc<Root>, Arc<Mutex<Listeners>>),
}

impl PortsProbe {
    async fn find(&self, budget: Budget) -> Result<Findings, ProbeError> {
        let (root, listeners) = match &self.target {
            Target::Host(scan, shared, origin) => {
                return scan.run(shared.client.dialer(*origin), budget).await;
            }
            Target::Machine(root, listeners) => (Arc::clone(root), Arc::clone(listeners)),
        };
        let check = Arc::clone(&self.check);
        // Reading the name of a process that is stuck in the kernel can hang.
        let work = async {
            let read = move || listeners.lock().read(&root, &check);
            let done = CHECK_FILE_THREADS.run("/proc/net", read).await;
            done.unwrap_or_else(|panic| Err(ProbeError::missed(Miss::Crashed, panic.to_string())))
        };
        budget
            .run(work, || ProbeError::missed(Miss::Overload, "listing the sockets timed out"))
            .await
    }
}

impl Probe for PortsProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let budget = Budget::until(deadline);
            let found = self.find(budget).await;
            let metrics = Metrics::default().with("duration_ms", millis(budget.elapsed()));
            match found {
                Ok(findings) => findings.conclude(&self.check, metrics),
                Err(error) => conclude(Err(error), metrics),
            }
        })
    }
}
