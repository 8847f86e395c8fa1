//! Prometheus metrics of the actors. Their names are part of the public contract.

use model::Miss;
use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{
        counter::Counter,
        family::Family,
        histogram::{Histogram, exponential_buckets},
    },
    registry::Registry,
};

/// Labels for check kind and outcome.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct CheckLabels {
    /// `http`, `tcp` and so on.
    pub check: String,
    /// `ok`, `failed` or `missed`.
    pub outcome: &'static str,
}

/// Label for the check kind.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct CheckLabel {
    /// `http`, `tcp` and so on.
    pub check: String,
}

/// Label for the reason of a missed check.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
pub struct ReasonLabel {
    /// The reason why a slot was missed.
    pub reason: &'static str,
}

/// The counters and histograms of all shards of this node.
#[derive(Clone)]
pub struct Metrics {
    /// Completed checks.
    pub checks: Family<CheckLabels, Counter>,
    /// Check duration in seconds.
    pub duration: Family<CheckLabel, Histogram, fn() -> Histogram>,
    /// Delay between a slot's due time and the start of its check, in seconds.
    pub lateness: Histogram,
    /// Slots that this node's probes missed.
    pub missed: Family<ReasonLabel, Counter>,
    /// Reports that were rejected because their slot, spec generation or term had ended.
    pub stale: Counter,
    /// Health transitions decided by this node.
    pub transitions: Counter,
    /// Actor restarts after a crash.
    pub restarts: Counter,
}

impl Default for Metrics {
    fn default() -> Self {
        Self {
            checks: Family::default(),
            duration: Family::new_with_constructor(seconds),
            lateness: seconds(),
            missed: Family::default(),
            stale: Counter::default(),
            transitions: Counter::default(),
            restarts: Counter::default(),
        }
    }
}

/// Histogram with buckets from 0.5 ms to about 30 s.
fn seconds() -> Histogram {
    Histogram::new(exponential_buckets(0.000_5, 2.0, 17))
}

impl Metrics {
    /// Creates the series of every reason and of these kinds of check at 0: `increase()` misses the first event of a
    /// counter that appears at 1.
    pub fn initialize<'a>(&self, kinds: impl Iterator<Item = &'a str>) {
        for reason in Miss::ALL.map(Miss::as_str) {
            self.missed.get_or_create(&ReasonLabel { reason }).inc_by(0);
        }
        for kind in kinds {
            for outcome in ["ok", "failed", "missed"] {
                self.checks
                    .get_or_create(&CheckLabels { check: kind.to_owned(), outcome })
                    .inc_by(0);
            }
        }
    }

    /// Registers all metrics with a registry whose prefix is `bellwether`.
    pub fn register(&self, registry: &mut Registry) {
        registry.register("checks", "Completed checks", self.checks.clone());
        let help = "Duration of checks";
        registry.register("check_duration_seconds", help, self.duration.clone());
        let help = "Delay between the scheduled and the actual start of a check";
        registry.register("check_lateness_seconds", help, self.lateness.clone());
        let help = "Scheduled checks that this node reported as missed";
        registry.register("slots_missed", help, self.missed.clone());
        registry.register(
            "reports_stale",
            "Check results that were rejected as stale",
            self.stale.clone(),
        );
        registry.register("transitions", "Health transitions", self.transitions.clone());
        registry.register("actor_restarts", "Actor restarts after a crash", self.restarts.clone());
    }
}
