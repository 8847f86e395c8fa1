//! The metrics of a resource. A value that was not measured is absent, never 0.

use std::sync::{Arc, LazyLock};

use serde::{Deserialize, Serialize};

use crate::{Pairs, facts::Facts, schema_evolution};

/// Maximum number of extra metrics in one observation.
pub const MAX_EXTRA: usize = 64;
/// Maximum length of a metric name, in bytes.
pub const MAX_NAME: usize = 100;
/// The metrics that checks measure with this machine's clock while they wait for the target.
const RESPONSE_TIMES: [&str; 10] = [
    "duration_ms",
    "resolve_ms",
    "connect_ms",
    "tls_ms",
    "first_byte_ms",
    "step_duration_ms",
    "rtt_avg_ms",
    "rtt_max_ms",
    "jitter_ms",
    "delay_ms",
];

/// The metrics of one observation: the contract's six as fields, all others in `extra`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(remote = "Self")]
pub struct Metrics {
    /// CPU usage, 0 to 100.
    pub cpu_usage_percent: Option<f64>,
    /// Memory usage, 0 to 100.
    pub memory_usage_percent: Option<f64>,
    /// Usage of the fullest disk, 0 to 100.
    pub disk_usage_percent: Option<f64>,
    /// Bytes received and sent per second.
    pub network_io_bytes_per_sec: Option<f64>,
    /// Number of running pods.
    pub pod_count: Option<u64>,
    /// Number of ready replicas.
    pub ready_replicas: Option<u64>,
    /// All other metrics, by name. Rows, events and log entries share one allocation.
    pub extra: Arc<Pairs<f64>>,
    /// The facts that are not numbers. Nodes before [`crate::fault::FAULT_RULES`] send none, and cannot read them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub facts: Option<Arc<Facts>>,
}

schema_evolution::marked!(Metrics, "Metrics");

impl Metrics {
    /// Returns the facts, which are empty if there are none.
    #[must_use]
    pub fn facts(&self) -> &Facts {
        static NONE: LazyLock<Facts> = LazyLock::new(Facts::default);
        self.facts.as_deref().unwrap_or_else(|| &NONE)
    }

    /// Returns the facts, to add to them.
    pub fn facts_mut(&mut self) -> &mut Facts {
        Arc::make_mut(self.facts.get_or_insert_default())
    }

    /// Returns a metric by name, from the fields or from `extra`.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<f64> {
        #[expect(clippy::cast_precision_loss, reason = "counts of pods are far below 2^53")]
        let count = |n: Option<u64>| n.map(|n| n as f64);
        match name {
            "cpu_usage_percent" => self.cpu_usage_percent,
            "memory_usage_percent" => self.memory_usage_percent,
            "disk_usage_percent" => self.disk_usage_percent,
            "network_io_bytes_per_sec" => self.network_io_bytes_per_sec,
            "pod_count" => count(self.pod_count),
            "ready_replicas" => count(self.ready_replicas),
            other => self.extra.get(other).copied(),
        }
    }

    /// Returns the metrics with a value added to `extra`.
    #[must_use]
    pub fn with(mut self, name: &str, value: f64) -> Self {
        self.set(name, value);
        self
    }

    /// Sets a value in `extra`.
    pub fn set(&mut self, name: &str, value: f64) {
        Arc::make_mut(&mut self.extra).insert(name, value);
    }

    /// Replaces the value of a metric, unless it is one of the two counts.
    pub(crate) fn replace(&mut self, name: &str, value: f64) {
        match name {
            "cpu_usage_percent" => self.cpu_usage_percent = Some(value),
            "memory_usage_percent" => self.memory_usage_percent = Some(value),
            "disk_usage_percent" => self.disk_usage_percent = Some(value),
            "network_io_bytes_per_sec" => self.network_io_bytes_per_sec = Some(value),
            "pod_count" | "ready_replicas" => {}
            other => self.set(other, value),
        }
    }

    /// Drops values that are not finite, and extra metrics that exceed the limits.
    #[must_use]
    pub fn sanitized(mut self) -> Self {
        for value in [
            &mut self.cpu_usage_percent,
            &mut self.memory_usage_percent,
            &mut self.disk_usage_percent,
            &mut self.network_io_bytes_per_sec,
        ] {
            *value = value.filter(|v| v.is_finite());
        }
        let fits = |name: &str, value: f64| value.is_finite() && name.len() <= MAX_NAME;
        if self.extra.len() > MAX_EXTRA || !self.extra.iter().all(|(name, v)| fits(name, *v)) {
            let mut remaining = MAX_EXTRA;
            Arc::make_mut(&mut self.extra).retain(|name, value| {
                let keep = fits(name, *value) && remaining > 0;
                remaining -= usize::from(keep);
                keep
            });
        }
        if let Some(facts) = &mut self.facts {
            Arc::make_mut(facts).sanitize();
        }
        self
    }

    /// Iterates over all metrics with their names, in the order of the contract.
    pub fn iter(&self) -> impl Iterator<Item = (&str, f64)> {
        #[expect(clippy::cast_precision_loss, reason = "counts of pods are far below 2^53")]
        let count = |n: Option<u64>| n.map(|n| n as f64);
        let named = [
            ("cpu_usage_percent", self.cpu_usage_percent),
            ("memory_usage_percent", self.memory_usage_percent),
            ("disk_usage_percent", self.disk_usage_percent),
            ("network_io_bytes_per_sec", self.network_io_bytes_per_sec),
            ("pod_count", count(self.pod_count)),
            ("ready_replicas", count(self.ready_replicas)),
        ];
        let named = named.into_iter().filter_map(|(name, value)| Some((name, value?)));
        named.chain(self.extra.iter().map(|(name, value)| (name, *value)))
    }
}

/// Returns the name of the metric of one subject, such as `disk_usage_percent:_var` for `/var`. Characters other than
/// letters, digits and `_.:-` become `_`.
#[must_use]
pub fn item_name(family: &str, subject: &str) -> String {
    let allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | ':' | '-');
    let subject = subject.chars().map(|c| if allowed(c) { c } else { '_' });
    family.chars().chain([':']).chain(subject).take(MAX_NAME).collect()
}

/// Reverses [`item_name`] if `name` is that of this subject, for a text that shows the subject beside it.
#[must_use]
pub fn without_subject<'a>(name: &'a str, subject: Option<&str>) -> &'a str {
    match name.split_once(':').zip(subject) {
        Some(((family, _), subject)) if item_name(family, subject) == name => family,
        _ => name,
    }
}

/// Returns true for a time that a stall of the checking node would lengthen.
#[must_use]
pub fn is_response_time(metric: &str) -> bool {
    let family = metric.split_once(':').map_or(metric, |(family, _)| family);
    RESPONSE_TIMES.contains(&family)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_that_are_not_finite_never_pass() {
        let metrics = Metrics { cpu_usage_percent: Some(f64::NAN), ..Metrics::default() }
            .with("fine", 1.0)
            .with("broken", f64::INFINITY)
            .sanitized();
        assert_eq!(metrics.iter().collect::<Vec<_>>(), [("fine", 1.0)]);
    }

    #[test]
    fn extras_are_bounded() {
        let mut metrics = Metrics::default();
        for n in 0..1_000 {
            metrics = metrics.with(&format!("m{n:04}"), 1.0);
        }
        assert_eq!(metrics.sanitized().extra.len(), MAX_EXTRA);
    }
}
