//! What `icmp` checks declare.

use client::timings;
use kit::host_names;
use model::kind::{Absent, Check, Findings, Key, Metric, Takes};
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
    const KEYS: &'static [Key] = &[
        Key::new("host", Takes::Text(255), "A name or an address.").required().target(),
        Key::new("count", Takes::Whole(1, 20), "Requests per check.").or(Absent::Filled("3")),
        Key::new(
            "max_loss_percent",
            Takes::Number(0.0, 100.0),
            "CRITICAL above this loss. If absent, CRITICAL if nothing is answered, and WARNING above 50 unless \
             `loss_percent` has a threshold.",
        ),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[
        Metric::new("loss_percent", "%", "Requests without an answer."),
        Metric::new("rtt_avg_ms", "ms", "The average round trip."),
        Metric::new("rtt_max_ms", "ms", "The longest round trip."),
        Metric::new("jitter_ms", "ms", "The average difference between a round trip and the next."),
        timings::RESOLVE,
    ]);

    fn concerns(&self, found: &mut Findings) {
        host_names::host("host", &self.host, found);
    }
}
