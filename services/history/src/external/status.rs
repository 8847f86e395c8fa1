//! The state of the external store as this node sees it, for the alert, users and metrics.

use std::{collections::BTreeMap, fmt, time::Duration};

use model::NodeId;
use prometheus_client::{
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};
use tokio::time::Instant;
use tracing::{info, warn};

use super::{Loss, watermark::Watermarks};
use crate::{History, Problem, Shared, Unavailable};

/// Bridges the default interval of rules, one minute.
const FAILURE_LIFETIME: Duration = Duration::from_secs(90);

/// The state of `history.external` on one node.
#[derive(Debug, Clone)]
pub struct ExternalStatus {
    /// The time since which new samples go to the store, in milliseconds since 1970.
    pub since: Option<i64>,
    /// The time up to which it was last confirmed to be complete.
    pub complete_until: Option<i64>,
    /// The size of this node's queue.
    pub queued_bytes: u64,
    /// Empty if the store works.
    pub problems: Vec<String>,
}

#[derive(Default)]
pub(super) struct Observed {
    pub(super) unreachable: Vec<NodeId>,
    /// The time at which this node began to query with the current settings, in milliseconds.
    pub(super) monitored_since: Option<i64>,
    /// Reported to users, but not a [`Problem`], which would page.
    other_cluster: Option<String>,
    complete_until: Option<i64>,
    watermark_failure: Option<String>,
    query_failure: Option<QueryFailure>,
}

struct QueryFailure {
    first: Instant,
    last: Instant,
    reason: String,
}

impl QueryFailure {
    /// A failure is reported for as long again as it has lasted, so that a brief one ends before it pages.
    fn is_current(&self) -> bool {
        self.last.elapsed() < FAILURE_LIFETIME.min((self.last - self.first).mul_f32(1.25))
    }
}

impl Observed {
    pub(super) fn record(&mut self, result: Result<i64, String>) -> Result<i64, Unavailable> {
        match (&result, &self.watermark_failure) {
            (Err(reason), None) => warn!(reason, "the external store is failing"),
            (Ok(_), Some(_)) => info!("the external store has recovered"),
            _ => {}
        }
        self.watermark_failure = result.clone().err();
        let time = result.map_err(|reason| Unavailable(format!("history.external: {reason}")))?;
        Ok(*self.complete_until.insert(time))
    }

    /// Records a cluster that is writing series which this one reads. A predecessor of this cluster stopped before
    /// this node started, so its watermarks do not count, even if the store returns them late.
    pub(super) fn record_other_clusters(&mut self, clusters: &BTreeMap<String, Watermarks>) {
        let Some(since) = self.monitored_since else { return };
        let writing = clusters.iter().find(|(_, senders)| senders.values().any(|at| *at > since));
        let problem = writing.map(|(id, _)| {
            format!(
                "queries and rules also read the series of another cluster (id {id}) that writes \
                 to this store; set distinct `history.external.labels` on every cluster"
            )
        });
        if let (Some(reason), None) = (&problem, &self.other_cluster) {
            warn!(reason, "the external store is shared without distinct labels");
        }
        self.other_cluster = problem;
    }
}

impl History {
    /// Raises the alert about the store, if queries keep failing through its fault.
    pub fn report_store_failure(&self, reason: &str) {
        self.0.report_store_failure(reason);
    }

    pub(super) fn own_store_problems(&self) -> Vec<String> {
        let failures = self.problems().into_iter().filter_map(Problem::into_store_failure);
        failures.chain(self.0.external.losses.lock().warning()).collect()
    }

    /// Returns the state of `history.external`, if that is set, or of a `read_url` that fails.
    #[must_use]
    pub fn external_status(&self) -> Option<ExternalStatus> {
        let shared = &self.0;
        let is_configured = shared.current_settings().external.is_some();
        let mut problems = self.own_store_problems();
        // In an outage, the other nodes would only repeat this node's reason.
        if problems.is_empty() && shared.external_since().is_some() {
            let reports = shared.external.peer_reports.lock();
            problems.extend(reports.iter().flat_map(|report| report.problems.clone()));
        }
        if shared.external_since().is_some() {
            problems.extend(shared.external.observed.lock().other_cluster.clone());
        }
        problems.sort();
        problems.dedup();
        if !is_configured && problems.is_empty() {
            return None;
        }
        if is_configured && !shared.supports_external() {
            problems.push("samples are stored locally until all nodes are upgraded".to_owned());
        }
        let since = shared.external_since();
        let complete_until = since.and(shared.external.observed.lock().complete_until);
        let queued_bytes = shared.external.queue.bytes();
        Some(ExternalStatus { since, complete_until, queued_bytes, problems })
    }
}

impl Shared {
    pub(crate) fn report_store_failure(&self, reason: &str) {
        let last = Instant::now();
        let failure = &mut self.external.observed.lock().query_failure;
        let ongoing = failure.take().filter(|earlier| earlier.last.elapsed() < FAILURE_LIFETIME);
        let first = ongoing.map_or(last, |earlier| earlier.first);
        *failure = Some(QueryFailure { first, last, reason: reason.to_owned() });
    }

    /// Returns the problems of the store, except those that its writers report.
    pub(crate) fn store_problems(&self) -> impl Iterator<Item = Problem> {
        let is_in_use = self.external_since().is_some();
        let loss = self.external.losses.lock().problem();
        let observed = self.external.observed.lock();
        let query = observed.query_failure.as_ref().filter(|failure| failure.is_current());
        let watermark = observed.watermark_failure.clone().filter(|_| is_in_use);
        let read = watermark.or_else(|| query.map(|failure| failure.reason.clone()));
        read.into_iter().chain(loss).map(|reason| Problem::ExternalStore { reason })
    }

    pub(crate) fn encode_external(&self, encoder: &mut DescriptorEncoder<'_>) -> fmt::Result {
        let confirmed = self.external.observed.lock().complete_until.unwrap_or(0);
        let delay_ms = self.external_since().map_or(0, |since| self.now() - since.max(confirmed));
        for (name, help, value) in [
            (
                "bellwether_history_external_queue_bytes",
                "Size of this node's queue for the external store",
                self.external.queue.bytes() as f64,
            ),
            (
                "bellwether_history_external_delay_seconds",
                "Age of the time up to which the external store is confirmed to be complete",
                delay_ms as f64 / 1_000.0,
            ),
        ] {
            let metric = encoder.encode_descriptor(name, help, None, MetricType::Gauge)?;
            ConstGauge::new(value).encode(metric)?;
        }
        let losses = self.external.losses.lock();
        ConstCounter::new(losses.sent).encode(encoder.encode_descriptor(
            "bellwether_history_external_sent_samples",
            "Queued and forwarded samples accepted by the external store",
            None,
            MetricType::Counter,
        )?)?;
        let mut family = encoder.encode_descriptor(
            "bellwether_history_external_dropped_samples",
            "Queued and forwarded samples that did not reach the external store",
            None,
            MetricType::Counter,
        )?;
        for (loss, count) in Loss::ALL.into_iter().zip(losses.dropped) {
            ConstCounter::new(count).encode(family.encode_family(&[("reason", loss.as_str())])?)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn other_cluster(watermark: i64) -> BTreeMap<String, Watermarks> {
        let senders = Watermarks::from([("1".to_owned(), watermark), ("2".to_owned(), 7)]);
        BTreeMap::from([("b".to_owned(), senders)])
    }

    #[test]
    fn another_cluster_is_reported_only_while_it_writes() {
        let mut observed = Observed { monitored_since: Some(100), ..Observed::default() };

        // The store is slow to return the last watermarks of a predecessor.
        for stale in [90, 99] {
            observed.record_other_clusters(&other_cluster(stale));
            assert_eq!(observed.other_cluster, None);
        }

        observed.record_other_clusters(&other_cluster(101));
        let problem = observed.other_cluster.clone().unwrap();
        assert!(problem.contains("(id b)"), "{problem}");
        assert!(problem.contains("distinct `history.external.labels`"), "{problem}");

        observed.record_other_clusters(&BTreeMap::new());
        assert_eq!(observed.other_cluster, None);
    }
}
