//! Metrics of the peer transport. Their names are defined only here.

use prometheus_client::{
    encoding::EncodeLabelSet,
    metrics::{counter::Counter, family::Family, gauge::Gauge},
    registry::Registry,
};

/// All rejection reasons, from TLS and from the Hello. Each has a series from startup, so that `increase()` counts its
/// first event.
const REASONS: [&str; 14] = [
    "no_certificate",
    "foreign_authority",
    "expired",
    "not_yet_valid",
    "wrong_usage",
    "not_tls",
    "other",
    "foreign_cluster",
    "version",
    "wrong_name",
    "own_id",
    "wrong_node",
    "not_admitted",
    "garbage",
];

/// The reason a connection was rejected.
#[derive(Debug, Clone, PartialEq, Eq, Hash, EncodeLabelSet)]
struct Reason {
    reason: &'static str,
}

/// The transport's metrics, shared by all connections of a node.
#[derive(Debug, Clone, Default)]
pub struct PeerMetrics {
    rejected: Family<Reason, Counter>,
    pub(crate) calls: Counter,
    pub(crate) relayed_calls: Counter,
    pub(crate) frames: Counter,
    pub(crate) bytes: Counter,
    pub(crate) responses_dropped: Counter,
    pub(crate) links: Gauge,
}

impl PeerMetrics {
    /// Registers the metrics.
    pub fn register(&self, registry: &mut Registry) {
        for reason in REASONS {
            self.rejected.get_or_create(&Reason { reason }).inc_by(0);
        }
        let registry = registry.sub_registry_with_prefix("peer");
        let help = "Rejected peer connections, by reason";
        registry.register("connections_refused", help, self.rejected.clone());
        registry.register("calls", "Calls to other nodes", self.calls.clone());
        let help = "Calls sent through another node because the direct link is broken";
        registry.register("relayed_calls", help, self.relayed_calls.clone());
        registry.register("frames", "Frames sent to other nodes", self.frames.clone());
        registry.register(
            "sent_bytes",
            "Bytes of calls and responses sent to other nodes",
            self.bytes.clone(),
        );
        let help = "Responses dropped because the send queue to the peer was full";
        registry.register("answers_dropped", help, self.responses_dropped.clone());
        registry.register("links", "Number of connected peers", self.links.clone());
    }

    pub(crate) fn rejected(&self, reason: &'static str) {
        debug_assert!(REASONS.contains(&reason), "add {reason} to REASONS");
        self.rejected.get_or_create(&Reason { reason }).inc();
    }

    #[cfg(test)]
    pub(crate) fn rejections(&self, reason: &'static str) -> u64 {
        self.rejected.get_or_create(&Reason { reason }).get()
    }
}
