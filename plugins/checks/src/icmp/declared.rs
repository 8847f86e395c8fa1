//! Configuration keys and metrics of `icmp` checks.

use client::timings;
use kit::host_names;
use model::kind::{Absent, Check, Key, KeyProblems, Metric, ValueType};
use serde::Deserialize;

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct IcmpCheck {
    pub(super) host: String,
    pub(super) count: u16,
    pub(super) max_loss_percent: Option<f64>,
}

impl Check for IcmpCheck {
    const NAME: &'static str = "icmp";
    const ABOUT: &'static str = "Ping: ICMP echo requests.";
    const EXAMPLE: &'static str = "\
resources:
  - type: NETWORK_DEVICE
    name: router
    host: 192.0.2.1
    check:
      icmp: { count: 5, max_loss_percent: 40 }
";
    const KEYS: &'static [Key] = &[
        Key::new("host", ValueType::Text(255), "A name or an address.").required().target(),
        Key::new("count", ValueType::Integer(1, 20), "Requests per check.").or(Absent::Filled("3")),
        Key::new(
            "max_loss_percent",
            ValueType::Number(0.0, 100.0),
            "CRITICAL above this packet loss. By default, CRITICAL at 100, and WARNING above 50 unless \
             `loss_percent` has a threshold.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("loss_percent", "%", "Requests without a reply."),
        Metric::new("rtt_avg_ms", "ms", "Average round-trip time."),
        Metric::new("rtt_max_ms", "ms", "Maximum round-trip time."),
        Metric::new("jitter_ms", "ms", "Average difference between consecutive round-trip times.")
            .needing("a `count` of at least 2"),
        timings::RESOLVE,
    ]);

    fn warnings(&self, found: &mut KeyProblems) {
        host_names::host("host", &self.host, found);
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}
