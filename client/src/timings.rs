//! Durations of the phases of a probe.

use std::time::Duration;

use model::{Metrics, kind::Metric};

/// The `duration_ms` metric.
pub const DURATION: Metric = Metric::new("duration_ms", "ms", "Duration of the whole check.");
/// The `resolve_ms` metric.
pub const RESOLVE: Metric = Metric::new("resolve_ms", "ms", "Name resolution.")
    .needing("a host name instead of an address");
/// The `connect_ms` metric.
pub const CONNECT: Metric = Metric::new(
    "connect_ms",
    "ms",
    "The TCP handshake with the address that accepted the connection.",
);
/// The `tls_ms` metric.
pub const TLS: Metric = Metric::new("tls_ms", "ms", "The TLS handshake.").needing("TLS");
/// The `first_byte_ms` metric.
pub const FIRST_BYTE: Metric =
    Metric::new("first_byte_ms", "ms", "Time to the first byte of the response.");
/// The `certificate_expiry_days` metric.
pub const CERTIFICATE: Metric = Metric::new(
    "certificate_expiry_days",
    "days",
    "Time until the first certificate of the chain expires.",
)
.needing("TLS");

/// The durations of the phases that were reached. The others are absent, never 0.
#[derive(Debug, Clone, Copy, Default)]
pub struct Timings {
    /// Name resolution; absent for an address.
    pub resolve: Option<Duration>,
    /// The TCP handshake with the address that accepted the connection.
    pub connect: Option<Duration>,
    /// The TLS handshake.
    pub tls: Option<Duration>,
    /// From the request to the first byte of the response.
    pub first_byte: Option<Duration>,
}

impl Timings {
    /// Adds the durations to the metrics, in milliseconds.
    pub fn record(&self, metrics: &mut Metrics) {
        for (name, time) in [
            ("resolve_ms", self.resolve),
            ("connect_ms", self.connect),
            ("tls_ms", self.tls),
            ("first_byte_ms", self.first_byte),
        ] {
            if let Some(time) = time {
                put(metrics, name, millis(time));
            }
        }
    }
}

/// Adds one measured value.
pub fn put(metrics: &mut Metrics, name: &str, value: f64) {
    metrics.set(name, value);
}

/// Converts to milliseconds, rounded to the microsecond.
pub fn millis(time: Duration) -> f64 {
    (time.as_secs_f64() * 1e6).round() / 1e3
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn phases_that_were_not_reached_are_absent() {
        let mut metrics = Metrics::default();
        Timings { connect: Some(Duration::from_micros(1_500)), ..Timings::default() }
            .record(&mut metrics);
        assert_eq!(metrics.iter().collect::<Vec<_>>(), [("connect_ms", 1.5)]);
    }
}
