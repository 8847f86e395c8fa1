//! Prometheus metrics of publishing.

use std::time::Duration;

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, histogram::Histogram},
    registry::Registry,
};

/// From 0.1 ms, for a fast local disk, to 30 s, the receipt timeout.
const BUCKETS: [f64; 14] =
    [0.0001, 0.0003, 0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0];

/// From 1 ms, the clock's resolution, to an hour without a broker.
const LAG_BUCKETS: [f64; 14] =
    [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0, 30.0, 300.0, 3_600.0];

#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct SinkLabel {
    sink: String,
}

/// Shared by all publishers of a node; clones share the same metrics.
#[derive(Debug, Clone)]
pub struct PublishMetrics {
    duration: Histogram,
    lag: Family<SinkLabel, Histogram, fn() -> Histogram>,
    published: Family<SinkLabel, Counter>,
    lost: Family<SinkLabel, Counter>,
}

impl Default for PublishMetrics {
    fn default() -> Self {
        let duration = Histogram::new(BUCKETS);
        let lag = Family::new_with_constructor((|| Histogram::new(LAG_BUCKETS)) as fn() -> _);
        Self { duration, lag, published: Family::default(), lost: Family::default() }
    }
}

impl PublishMetrics {
    /// Registers the metrics under their full names; the registry must have no prefix.
    pub fn register(&self, registry: &mut Registry) {
        registry.register(
            "bellwether_publish_duration_seconds",
            "Time from sending a batch of events to a sink until all of it was durable",
            self.duration.clone(),
        );
        registry.register(
            "bellwether_publish_lag_seconds",
            "Time from the creation of the oldest event in a batch until the sink acknowledged it",
            self.lag.clone(),
        );
        registry.register(
            "bellwether_outbox_published",
            "Events acknowledged by a sink",
            self.published.clone(),
        );
        registry.register(
            "bellwether_outbox_lost",
            "Events deleted by retention before a sink received them",
            self.lost.clone(),
        );
    }

    /// Creates the counters of a sink at 0, so that `increase()` sees their first event.
    pub(crate) fn initialize(&self, sink: &str) {
        self.published.get_or_create(&label(sink)).inc_by(0);
        self.lost(sink, 0);
    }

    pub(super) fn published(&self, sink: &str, events: u64, took: Duration) {
        self.duration.observe(took.as_secs_f64());
        self.published.get_or_create(&label(sink)).inc_by(events);
    }

    pub(super) fn lag(&self, sink: &str, lag: Duration) {
        self.lag.get_or_create(&label(sink)).observe(lag.as_secs_f64());
    }

    pub(super) fn lost(&self, sink: &str, events: u64) {
        self.lost.get_or_create(&label(sink)).inc_by(events);
    }
}

fn label(sink: &str) -> SinkLabel {
    SinkLabel { sink: sink.to_owned() }
}
