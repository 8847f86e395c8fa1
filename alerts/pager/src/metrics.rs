//! What alerting tells of itself at `/metrics`. Only the leader of `meta` has anything to count.

use std::{
    collections::BTreeMap,
    fmt,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

use alerts::{Desk, Outcome, Receipt};
use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::ConstGauge},
};

use crate::Pager;

#[derive(Default)]
pub(crate) struct Counts {
    pub(crate) evaluations: AtomicU64,
    pub(crate) failed_evaluations: AtomicU64,
    /// Alertmanagers and the heartbeat's receiver that cannot be reached, each with why.
    pub(crate) failing: Mutex<BTreeMap<String, String>>,
    /// Alerts that fire, and messages that are owed.
    gauges: [AtomicU64; 2],
    attempts: Mutex<BTreeMap<(String, &'static str), u64>>,
}

impl Counts {
    pub(crate) fn lead(&self, desk: &Desk) {
        self.gauges[0]
            .store(desk.alerts().filter(|(_, alert)| alert.is_firing()).count() as u64, Relaxed);
        self.gauges[1].store(desk.owed() as u64, Relaxed);
    }

    pub(crate) fn follow(&self) {
        self.gauges.iter().for_each(|gauge| gauge.store(0, Relaxed));
    }

    pub(crate) fn sent(&self, receipt: &Receipt) {
        let outcome = match receipt.outcome {
            Outcome::Sent => "sent",
            Outcome::NotSent(..) => "not_sent",
            Outcome::Refused(_) => "refused",
            Outcome::Unknown(_) => "unknown",
        };
        // The encoder escapes nothing.
        let channel = receipt.channel.replace(['"', '\\', '\n'], "_");
        *self.attempts.lock().entry((channel, outcome)).or_default() += 1;
    }
}

impl fmt::Debug for Pager {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Pager")
    }
}

impl Collector for Pager {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let counts = &self.0.counts;
        let gauges = [
            ("bellwether_alerts_firing", "Alerts that fire."),
            ("bellwether_notifications_owed", "Messages that have not arrived yet."),
        ];
        for ((name, help), gauge) in gauges.into_iter().zip(&counts.gauges) {
            ConstGauge::new(gauge.load(Relaxed)).encode(encoder.encode_descriptor(
                name,
                help,
                None,
                MetricType::Gauge,
            )?)?;
        }
        for (name, help, count) in [
            ("bellwether_rule_evaluations", "Evaluations of rules.", &counts.evaluations),
            (
                "bellwether_rule_evaluation_failures",
                "Evaluations of rules that have failed.",
                &counts.failed_evaluations,
            ),
        ] {
            ConstCounter::new(count.load(Relaxed)).encode(encoder.encode_descriptor(
                name,
                help,
                None,
                MetricType::Counter,
            )?)?;
        }
        let mut family = encoder.encode_descriptor(
            "bellwether_notifications",
            "Attempts to notify, by outcome.",
            None,
            MetricType::Counter,
        )?;
        for ((channel, outcome), count) in counts.attempts.lock().iter() {
            ConstCounter::new(*count)
                .encode(family.encode_family(&[("channel", &**channel), ("outcome", *outcome)])?)?;
        }
        Ok(())
    }
}
