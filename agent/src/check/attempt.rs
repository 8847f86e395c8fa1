//! One run of a probe, within the agent's permissions and limits.
//!
//! Invariant: a panic, an overload or a stall of the agent is a missed check, never a failure of the target.

use std::{
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use futures_util::FutureExt;
use kit::{Idle, Probe, ProbeResult};
use model::{
    Millis, Miss, ResourceSpec,
    attempt::{Cause, Timing},
    outcome::sanitize,
    spec::Origin,
};
use tokio::time::{Instant, timeout, timeout_at};

use super::{Context, MAX_CONCURRENT_CHECKS};
use crate::{allow::Access, recorder::Delivery};

/// Probes enforce their own deadline. One that overruns it by this much is cancelled.
const DEADLINE_GRACE: Duration = Duration::from_secs(1);
const MAX_LIMIT: Duration = Duration::from_secs(86_400);
const PANICKED: &str = "the check crashed; see the agent's log";

/// A probe and all that its runs need.
pub(super) struct Attempt {
    pub(super) spec: Arc<ResourceSpec>,
    pub(super) probe: Arc<dyn Probe>,
    access: Access,
    context: Arc<Context>,
    /// True from a discounted failure for as long as the check keeps failing.
    was_discounted: AtomicBool,
}

impl Attempt {
    pub(super) fn new(context: &Arc<Context>, spec: Arc<ResourceSpec>) -> Self {
        // The allow list and the agent's client take the place of a node's restrictions on the API.
        let built = catch_unwind(AssertUnwindSafe(|| context.probes.build(&spec, Origin::Config)));
        let probe = built
            .unwrap_or_else(|_| Arc::new(Idle { reason: Miss::Crashed, detail: PANICKED.into() }));
        let access = context.allow.access(&spec.check);
        Self {
            access,
            spec,
            probe,
            context: context.clone(),
            was_discounted: AtomicBool::new(false),
        }
    }

    pub(super) async fn run(&self, limit: Duration, delivery: Delivery) -> ProbeResult {
        let result = self.measure(limit, delivery).await;
        self.context.diagnoses.observe(&self.spec, &result);
        result
    }

    /// Like [`Self::run`], but does not retain the diagnosis.
    pub(super) async fn measure(&self, limit: Duration, delivery: Delivery) -> ProbeResult {
        match self.probe_once(limit.min(MAX_LIMIT), delivery).await {
            Ok(ProbeResult::Missed { reason, detail }) | Err((reason, detail)) => {
                ProbeResult::Missed { reason, detail: sanitize(&about_agent(&detail)) }
            }
            Ok(result) => result,
        }
    }

    pub(super) fn record(&self, result: &ProbeResult, at: Instant, delivery: Delivery) {
        if let Some((outcome, metrics)) = result.measured() {
            let mut metrics = metrics.clone();
            metrics.clear_attempt(outcome);
            self.context.recorder.add(&self.spec.id, at, (outcome.clone(), metrics), delivery);
        }
    }

    async fn probe_once(
        &self,
        limit: Duration,
        delivery: Delivery,
    ) -> Result<ProbeResult, (Miss, String)> {
        let hung = |_| (Miss::Secret, "a path that the check names does not respond".to_owned());
        let verified = timeout(limit, self.access.verify()).await.map_err(hung)?;
        verified.map_err(|rejection| (Miss::Permission, rejection))?;
        let busy = |_| (Miss::Overload, format!("the agent runs {MAX_CONCURRENT_CHECKS} checks"));
        let _permit = timeout(limit, self.context.permits.acquire()).await.map_err(busy)?;
        let began = Instant::now();
        let deadline = began + limit;
        let stall_timer = self.context.stalls.start_timer();
        let run = async {
            match delivery {
                Delivery::Sent => self.probe.run(deadline).await,
                Delivery::Unsent => self.probe.run_unattended(deadline).await,
            }
        };
        let run = AssertUnwindSafe(run).catch_unwind();
        let overran = |_| (Miss::Crashed, "the probe did not finish by its deadline".to_owned());
        let result = timeout_at(deadline + DEADLINE_GRACE, run).await.map_err(overran)?;
        let result = result.map_err(|_| (Miss::Crashed, PANICKED.to_owned()))?;
        let has_failed = result.attempt().cause != Cause::Passed;
        // An agent that is always short of CPU would discount every timeout, and never detect a target that hangs. So
        // after the first, only a stall that delays the timeout itself counts.
        let is_repeat = has_failed && self.was_discounted.load(Relaxed);
        let stalled = if is_repeat { deadline.elapsed() } else { stall_timer.elapsed() };
        let timing = Timing {
            timeout: Millis::of(limit),
            extension: Millis(0),
            took: Millis::of(began.elapsed()),
            stalled: Millis::of(stalled),
        };
        let result = result.with_own_attempt().timed(timing);
        self.was_discounted.store(is_repeat || result.attempt().is_stalled(), Relaxed);
        Ok(result.discounted_for(&self.spec.policy))
    }
}

/// Probes are shared with nodes, but here their remedies apply to the agent's file, user and version.
pub(crate) fn about_agent(detail: &str) -> String {
    detail.replace("the node", "the agent").replace("this node", "this agent")
}
