//! Converts probe results to reports and commits them.

mod collector;
mod commit;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
    },
    time::Duration,
};

use kit::ProbeResult;
use model::{
    Metrics as Measured, Miss, Outcome, ResourceId, ShardId, ShardTime, Term,
    diagnosis::DIAGNOSIS_RULES,
};
use raft::{Report, ReportBody, Role, Shards, bug};
use tokio::sync::oneshot;
use tracing::debug;

use crate::{
    declared::ScheduledResource,
    metrics::{CheckLabels, Metrics, ReasonLabel},
};
pub(crate) use collector::Collector;
use collector::PendingReport;
use commit::Committer;

/// A delay that batches the reports of a burst, and is too short to notice.
pub(crate) const BRIEF_DELAY: Duration = Duration::from_millis(20);

/// Proposes reports for one shard and one term.
#[derive(Clone)]
pub(crate) struct Reporter {
    pub(crate) shards: Shards,
    pub(crate) metrics: Metrics,
    shard: ShardId,
    term: Term,
    collector: Collector,
    is_stopping: Arc<AtomicBool>,
}

impl Reporter {
    /// Creates a reporter for one term of a shard.
    pub(crate) fn new(
        shards: Shards,
        metrics: Metrics,
        collector: Collector,
        (shard, term): (ShardId, Term),
    ) -> Self {
        Self { shards, metrics, shard, term, collector, is_stopping: Arc::default() }
    }

    /// Ends all delays, so that waiting reports do not hold up a leadership transfer.
    pub(crate) fn stop_batching(&self) {
        self.is_stopping.store(true, SeqCst);
        self.collector.flush();
    }

    /// Returns the shard's time, if this node leads it.
    pub(crate) fn shard_time(&self) -> Option<ShardTime> {
        let Role::Leader(leadership) = *self.shards.role(self.shard).borrow() else { return None };
        Some(leadership.shard_time(self.shards.clock().boot_millis()))
    }

    /// Commits the outcome of a slot, and returns once it is recorded or no longer can be. Idempotent: a slot accepts
    /// only one result. The report waits up to `delay` for others.
    pub(crate) async fn commit(
        &self,
        resource: &ScheduledResource,
        slot: u64,
        body: ReportBody,
        delay: Duration,
    ) {
        self.count(resource, &body);
        let report = Report {
            resource: resource.id().clone(),
            incarnation: resource.incarnation,
            generation: resource.generation.0,
            term: self.term.0,
            epoch: resource.epoch.number,
            slot,
            body,
        };
        let (committed, commit_done) = oneshot::channel();
        let pending_report = PendingReport { shard: self.shard, report, committed };
        if self.collector.submit(pending_report, delay).await {
            if self.is_stopping.load(SeqCst) {
                self.collector.flush();
            }
            // If the commit task panicked, that has already been logged.
            let _ = commit_done.await;
        }
    }

    /// Counts skipped slots. They need no report: the next one ends them as missed for `overload`.
    pub(crate) fn count_shed(&self, slots: u64) {
        if slots > 0 {
            let reason = ReasonLabel { reason: Miss::Overload.as_str() };
            self.metrics.missed.get_or_create(&reason).inc_by(slots);
        }
    }

    fn count(&self, resource: &ScheduledResource, body: &ReportBody) {
        let outcome = match body {
            ReportBody::Missed { reason: Miss::Paused } => return,
            ReportBody::Result { outcome, .. } | ReportBody::Diagnosed { outcome, .. } => {
                if outcome.is_passed() { "ok" } else { "failed" }
            }
            ReportBody::Missed { reason }
            | ReportBody::CaughtUp { reason }
            | ReportBody::Unchecked { reason, .. } => {
                self.metrics.missed.get_or_create(&ReasonLabel { reason: reason.as_str() }).inc();
                "missed"
            }
            ReportBody::Parked { .. } => "missed",
        };
        let check = resource.spec.check.kind().to_owned();
        self.metrics.checks.get_or_create(&CheckLabels { check, outcome }).inc();
    }
}

/// Starts the collector for the reports of all shards of a node. Requires a Tokio runtime.
pub(crate) fn collect(shards: Shards, metrics: Metrics) -> Collector {
    Collector::start(Committer { shards, metrics })
}

/// Converts a probe result to the report body for its slot.
#[must_use]
pub fn body_of(shards: &Shards, resource: &ResourceId, mut result: ProbeResult) -> ReportBody {
    if let ProbeResult::Concluded { outcome, metrics }
    | ProbeResult::Diagnosed { outcome, metrics, .. } = &mut result
    {
        metrics.clear_attempt(outcome);
    }
    match result {
        ProbeResult::Missed { detail, .. } if bug!("bug-fault-is-critical") => {
            let outcome = Outcome::critical(detail);
            ReportBody::Result { outcome, metrics: Measured::default(), observed_at: shards.now() }
        }
        ProbeResult::Diagnosed { outcome, metrics, diagnosis }
            if shards.rules_version() >= DIAGNOSIS_RULES =>
        {
            ReportBody::Diagnosed { outcome, metrics, observed_at: shards.now(), diagnosis }
        }
        ProbeResult::Concluded { outcome, metrics }
        | ProbeResult::Diagnosed { outcome, metrics, .. } => {
            ReportBody::Result { outcome, metrics, observed_at: shards.now() }
        }
        // An agent must not be able to hide its missed checks.
        ProbeResult::Missed { reason: Miss::Paused, .. } => {
            ReportBody::Missed { reason: Miss::NoProber }
        }
        ProbeResult::Missed { reason, detail } => {
            if reason != Miss::Overload {
                debug!(%resource, %reason, detail, "could not probe");
            }
            ReportBody::Missed { reason }
        }
    }
}
