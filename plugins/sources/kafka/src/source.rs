//! Implements [`Source`] for a topic, and the health check of the source itself.

use std::{collections::BTreeMap, time::Duration};

use futures_util::future::BoxFuture;
use kafka::Kafka;
use kit::{
    ProbeResult, conclude,
    source::{Feed, Listener, ResourceLookup, Source},
};
use model::{
    Backoff, Metrics, Millis, Miss, Outcome, ResourceId, attempt::Attempt, observation::Fault,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::{changes::Templates, checkpoint::Checkpoint, session};

const BACKOFF: Backoff = Backoff::new(Duration::from_millis(250), Duration::from_secs(5));
/// A round that takes longer makes the source WARNING.
const ROUND_TIMEOUT: Duration = Duration::from_secs(60);
const NO_TEMPLATE: &str = "no message can declare a resource; add a template that is named after a `type` of \
                           message and has a variable, such as `name: \"${metadata.cluster_name}\"`";

/// The consumer of a topic.
pub(crate) struct Consumer {
    pub(crate) id: ResourceId,
    pub(crate) kafka: Kafka,
    pub(crate) topic: String,
    pub(crate) templates: Templates,
    pub(crate) ignores_stalls: bool,
    /// The changes that the shards may not have yet.
    pub(crate) unwritten: Mutex<BTreeMap<ResourceId, ResourceLookup>>,
    /// The result of the last round; `None` before the first.
    pub(crate) status: Mutex<Option<Result<Progress, Failure>>>,
}

/// The state after a round.
pub(crate) struct Progress {
    pub(crate) checkpoint: Checkpoint,
    pub(crate) resources: usize,
    pub(crate) lag: u64,
    /// A partition that has unread messages, but returns none.
    pub(crate) stalled: Option<u32>,
    pub(crate) at: Instant,
}

/// The error that ended the latest session.
pub(crate) struct Failure {
    reason: String,
    attempt: Option<Attempt>,
}

impl Consumer {
    pub(crate) fn report(&self, status: Result<Progress, Failure>) {
        *self.status.lock() = Some(status);
    }

    pub(crate) fn check(&self) -> ProbeResult {
        match &*self.status.lock() {
            None => {
                let detail = "the topic has not been read yet".to_owned();
                ProbeResult::Missed { reason: Miss::Takeover, detail }
            }
            Some(Err(Failure { reason, attempt })) => {
                let reason = format!("cannot follow the topic {}: {reason}", self.topic);
                let mut metrics = Metrics::default();
                metrics.facts_mut().attempt = *attempt;
                conclude(Ok(Outcome::critical(reason)), metrics)
            }
            Some(Ok(progress)) => progress.conclude(),
        }
    }
}

impl Progress {
    fn conclude(&self) -> ProbeResult {
        let faults = self.faults();
        let outcome =
            faults.first().map_or_else(|| self.passed(), |first| Outcome::warning(&first.reason));
        let mut metrics = self.metrics();
        if !faults.is_empty() {
            metrics.facts_mut().faults = faults;
        }
        conclude(Ok(outcome), metrics)
    }

    fn faults(&self) -> Vec<Fault> {
        let mut faults = Vec::new();
        if self.at.elapsed() > ROUND_TIMEOUT {
            let reason = "no progress for a minute; check that every shard has a leader";
            faults.push(Fault::new("no_progress", reason));
        }
        if let Some(partition) = self.stalled {
            let reason = format!(
                "partition {partition} has unread messages, but has returned none for a minute; check the \
                 broker's tiered storage and quotas"
            );
            faults.push(Fault::new("stalled", reason).about(format!("partition {partition}")));
        }
        if let Some(problem) = self.checkpoint.recent_loss() {
            let advice = "send `created` or `deleted` again for what has changed meanwhile";
            faults.push(Fault::new("lost_messages", format!("{problem}; {advice}")));
        }
        faults.into_iter().map(|fault| fault.warning(Millis(0))).collect()
    }

    fn passed(&self) -> Outcome {
        let Checkpoint { invalid, last_invalid, .. } = &self.checkpoint;
        let skipped = format!("; invalid messages: {invalid}, the last at {last_invalid}");
        let skipped = if *invalid > 0 { skipped.as_str() } else { "" };
        Outcome::Passed { message: format!("declared resources: {}{skipped}", self.resources) }
    }

    fn metrics(&self) -> Metrics {
        Metrics::default()
            .with("resources", self.resources as f64)
            .with("lag_messages", self.lag as f64)
            .with("invalid_messages", self.checkpoint.invalid as f64)
            .with("lost_messages", self.checkpoint.lost as f64)
    }
}

impl Source for Consumer {
    fn watch<'a>(&'a self, listener: &'a dyn Listener) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            // Reading on would skip every message for good.
            if self.templates.by_type.is_empty() {
                self.report(Err(Failure { reason: NO_TEMPLATE.to_owned(), attempt: None }));
                return std::future::pending().await;
            }
            // An earlier run may have been stopped within a round.
            self.unwritten.lock().clear();
            let mut backoff = BACKOFF;
            loop {
                let began = Instant::now();
                if let Err(error) = Box::pin(session::run(self, listener)).await {
                    let attempt = error
                        .downcast_ref::<kafka::Error>()
                        .and_then(|e| e.attempt.as_deref().copied());
                    self.report(Err(Failure { reason: error.to_string(), attempt }));
                }
                if began.elapsed() > ROUND_TIMEOUT {
                    backoff.reset();
                }
                sleep(backoff.next_delay()).await;
            }
        })
    }

    /// Never reports a resource as gone because it is unknown: the topic may no longer have its messages.
    fn lookup(&self, id: &ResourceId) -> ResourceLookup {
        self.unwritten.lock().get(id).cloned().unwrap_or(ResourceLookup::Unknown)
    }

    /// Every resource has its own check, which continues while Kafka is unavailable.
    fn feeds(&self) -> Vec<Feed> {
        Vec::new()
    }
}
