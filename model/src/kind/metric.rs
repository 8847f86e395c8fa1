//! Descriptions of the metrics of checks.

/// One metric, or a family of metrics whose name ends in `:*`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Metric {
    /// Its name.
    pub name: &'static str,
    /// Its unit, such as `ms`, `%` or `bytes`; empty for a plain number.
    pub unit: &'static str,
    /// Its description.
    pub about: &'static str,
    /// The setting without which a check does not measure it, for the report on a threshold that has no effect.
    pub needs: Option<&'static str>,
}

impl Metric {
    /// Creates a description.
    #[must_use]
    pub const fn new(name: &'static str, unit: &'static str, about: &'static str) -> Self {
        Self { name, unit, about, needs: None }
    }

    /// Marks a metric that only some checks of its kind have. `setting` completes "it needs".
    #[must_use]
    pub const fn needing(self, setting: &'static str) -> Self {
        Self { needs: Some(setting), ..self }
    }
}

/// Returns true if a threshold name, which may be a family, can match one of the metrics.
#[must_use]
pub fn can_match(metrics: &[Metric], limit: &str) -> bool {
    let meets = |known: &Metric| match (known.name.strip_suffix('*'), limit.strip_suffix('*')) {
        (None, None) => known.name == limit,
        (Some(family), None) => limit.starts_with(family),
        (None, Some(wanted)) => known.name.starts_with(wanted),
        (Some(family), Some(wanted)) => family.starts_with(wanted) || wanted.starts_with(family),
    };
    metrics.iter().any(meets)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn thresholds_match_metrics_and_families() {
        let metrics = ["load1", "disk_usage_percent:*", "disk_usage_percent", "swap_usage_percent"];
        let metrics = metrics.map(|name| Metric::new(name, "", ""));
        for known in
            ["load1", "disk_usage_percent:*", "disk_usage_percent:_var", "disk_usage_percent"]
        {
            assert!(can_match(&metrics, known), "{known}");
        }
        for unknown in ["load", "cpu", "disk_usage:_var", "swap:*"] {
            assert!(!can_match(&metrics, unknown), "{unknown}");
        }
    }
}
