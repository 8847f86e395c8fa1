//! Formats the metrics of a resource, with units and descriptions.

use api_types::resources::{details::DetailsView, policy::PolicyView};
use model::{Kinds, kind::Metric, threshold::Threshold};

use crate::{
    quantity::Unit,
    rows::Resource,
    text::{ellipsize, printable},
};

/// 100 %. A value such as 99.97 % must not be rounded up to it.
const FULL_PERCENT: f64 = 100.0;
/// The minimum width of a description on a narrow terminal.
const MIN_DESCRIPTION_WIDTH: usize = 10;

/// Reads the metrics of one resource.
pub(super) struct Reader<'a> {
    /// The measured values. Metrics without a value are omitted.
    measured: Vec<(&'a str, f64)>,
    /// The metrics that the kind of check declares; empty if they are only known at run time.
    declared: &'static [Metric],
    /// The thresholds by metric or family, and warnings about settings that have no effect.
    pub(super) policy: &'a PolicyView,
    /// The numeric settings of the check. Any of them may be a limit for a metric, such as `min_days`.
    in_check: Vec<f64>,
}

impl<'a> Reader<'a> {
    pub(super) fn of(resource: &'a Resource, policy: &'a PolicyView, kinds: Kinds) -> Self {
        let metrics = &resource.metrics;
        let standard = [
            ("cpu_usage_percent", metrics.cpu_usage_percent),
            ("disk_usage_percent", metrics.disk_usage_percent),
            ("memory_usage_percent", metrics.memory_usage_percent),
            ("network_io_bytes_per_sec", metrics.network_io_bytes_per_sec),
            ("pod_count", metrics.pod_count.map(|count| count as f64)),
            ("ready_replicas", metrics.ready_replicas.map(|count| count as f64)),
        ];
        let standard = standard.into_iter().filter_map(|(name, value)| Some((name, value?)));
        let measured = standard.chain(metrics.extra.iter().map(|(name, value)| (name, *value)));
        let check = resource.check.as_object().and_then(|check| check.iter().next());
        let kind = check.and_then(|(name, _)| kinds.iter().find(|kind| kind.name == name));
        let keys = check.and_then(|(_, check)| check.as_object()).into_iter().flatten();
        Self {
            measured: measured.collect(),
            declared: kind.and_then(|kind| kind.metrics).unwrap_or_default(),
            policy,
            in_check: keys.filter_map(|(_, value)| value.as_f64()).collect(),
        }
    }

    /// Formats one line per value. Descriptions are truncated to the terminal width.
    pub(super) fn page(&self, details: &DetailsView, width: Option<usize>) -> String {
        let rows: Vec<_> =
            self.measured.iter().map(|(name, value)| self.row(details, name, *value)).collect();
        if rows.is_empty() {
            return "  none measured yet\n".to_owned();
        }
        let names = rows.iter().map(|(name, ..)| name.chars().count()).max().unwrap_or(0);
        let values = rows.iter().map(|(_, value, _)| value.chars().count()).max().unwrap_or(0);
        let used = "  ".len() * 3 + names + values;
        let max_width =
            width.map_or(usize::MAX, |width| width.saturating_sub(used).max(MIN_DESCRIPTION_WIDTH));
        let line = |(name, value, about): (String, String, String)| {
            let line =
                format!("  {name:names$}  {value:values$}  {}", ellipsize(&about, max_width));
            line.trim_end().to_owned() + "\n"
        };
        rows.into_iter().map(line).collect()
    }

    /// Returns a metric's name, its value (precise enough to differ from its thresholds) and its description.
    fn row(&self, details: &DetailsView, name: &str, value: f64) -> (String, String, String) {
        let thresholds = self.thresholds().filter(|(limit, _)| matches_metric(limit, name));
        let limits = thresholds.flat_map(|(_, limit)| [limit.warning, limit.critical]).flatten();
        let numbers: Vec<f64> = std::iter::once(value).chain(limits).collect();
        let displayed = self.show(name, &numbers).swap_remove(0);
        let declared = self.declared.iter().find(|metric| metric.name == name);
        let about = declared.map(|metric| metric.about).unwrap_or_default();
        (printable(&readable_name(details, name)), displayed, printable(about))
    }

    /// Returns the thresholds that this version can decode.
    pub(super) fn thresholds(&self) -> impl Iterator<Item = (&'a str, Threshold)> {
        let all = self.policy.thresholds.as_object().into_iter().flatten();
        all.filter_map(|(name, limit)| {
            Some((name.as_str(), serde_json::from_value(limit.clone()).ok()?))
        })
    }

    /// The values of a metric, or of a family such as `disk_usage_percent:*`.
    pub(super) fn values(&self, limit: &str) -> impl Iterator<Item = f64> {
        self.measured
            .iter()
            .filter(move |(name, _)| matches_metric(limit, name))
            .map(|(_, value)| *value)
    }

    /// Formats numbers in the unit of a metric or family, preserving their order.
    pub(super) fn show(&self, metric: &str, numbers: &[f64]) -> Vec<String> {
        let Some(unit) = self.unit(metric) else {
            return numbers.iter().map(f64::to_string).collect();
        };
        let all = [numbers, &self.in_check, &[FULL_PERCENT]].concat();
        let mut displayed = unit.show(&all);
        displayed.truncate(numbers.len());
        displayed
    }

    fn unit(&self, metric: &str) -> Option<&'static Unit> {
        let declared = self.declared.iter().find(|known| matches_metric(known.name, metric));
        match declared {
            Some(metric) => Unit::declared(metric.unit),
            None => Unit::of_name(metric),
        }
    }
}

/// Returns a metric's name with the real name of its item, such as `disk_usage_percent /var`, if the details have that.
pub(super) fn readable_name(details: &DetailsView, metric: &str) -> String {
    match metric.split_once(':').zip(item_name(details, metric)) {
        Some(((family, _), item)) => format!("{family} {item}"),
        None => metric.to_owned(),
    }
}

/// Returns the real name of a metric's item, such as `/var` for `disk_usage_percent:_var`. It is the first cell of the
/// row whose column `metric` has that item.
fn item_name<'a>(details: &'a DetailsView, metric: &str) -> Option<&'a str> {
    let (_, item) = metric.split_once(':')?;
    details.tables.iter().find_map(|table| {
        let column = table.columns.iter().position(|column| column.name == "metric")?;
        let mut rows = table.rows.iter().filter(|row| {
            row.get(column)
                .and_then(|cell| cell.as_str()?.split_once(':'))
                .is_some_and(|(_, found)| found == item)
        });
        // Several mount points can map to one item.
        rows.next().filter(|_| rows.next().is_none())?.first()?.as_str()
    })
}

/// Returns true if `metric` equals `pattern` or belongs to that family.
fn matches_metric(pattern: &str, metric: &str) -> bool {
    match pattern.strip_suffix('*') {
        Some(family) => metric.starts_with(family),
        None => metric == pattern,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{describe::fixture::KINDS, rows::fixture};

    fn page(check: &Value, metrics: &Value, width: Option<usize>) -> String {
        let policy = json!({"thresholds": {"cpu_usage_percent": {"warning": 85.0, "critical": 95.0,
            "direction": "above", "hysteresis": 5.0, "for": "30s"}}});
        let details = json!({"tables": [{"name": "file_systems", "title": "",
            "columns": [{"name": "mount_point", "unit": ""}, {"name": "metric", "unit": ""}],
            "rows": [["/", "disk_usage_percent:_"], ["/var", "disk_usage_percent:_var"]]}]});
        Reader::of(&fixture(&json!({"check": check, "metrics": metrics})), &fixture(&policy), KINDS)
            .page(&fixture(&details), width)
    }

    #[test]
    fn values_have_the_units_that_their_kind_declares() {
        let check = json!({"host": {"node": "n1"}});
        let metrics = json!({"cpu_usage_percent": 95.04, "pod_count": null, "extra": {"cpu_count": 2.0,
            "disk_usage_percent:_var": 99.97, "memory_total_bytes": 25_234_567_890.0_f64,
            "uptime_seconds": 1_074_000.0}});
        let displayed = page(&check, &metrics, None);
        let row = |name: &str| displayed.lines().find(|line| line.contains(name)).unwrap();
        assert!(
            row("cpu_usage").starts_with("  cpu_usage_percent        95.04 %   "),
            "{displayed}"
        );
        assert!(
            row("cpu_count").starts_with("  cpu_count                2         "),
            "{displayed}"
        );
        assert_eq!(row("disk"), "  disk_usage_percent /var  99.97 %");
        assert!(row("memory").contains("  23.5 GiB  "), "{displayed}");
        assert!(row("uptime").contains("  12 days   "), "{displayed}");
        let narrow = page(&check, &metrics, Some(50));
        assert!(narrow.lines().all(|line| line.chars().count() <= 50), "{narrow}");
        assert_eq!(page(&check, &json!({"extra": {}}), None), "  none measured yet\n");
    }

    #[test]
    fn numeric_check_setting_counts_as_a_limit() {
        let check = json!({"tls": {"address": "a:443", "min_days": 14}});
        let metrics = json!({"extra": {"certificate_expiry_days": 13.97}});
        assert!(page(&check, &metrics, None).contains("  13.97 days  "));
    }

    #[test]
    fn values_of_plugins_have_the_unit_that_their_name_ends_in() {
        let metrics = json!({"extra": {"_var_bytes": 5_368_709_120.0_f64, "load1": 0.53,
            "time_seconds": 0.012, "voltage_mV": 230_000.0}});
        assert_eq!(
            page(&json!({"exec": {"command": "disk"}}), &metrics, None),
            "  _var_bytes    5 GiB\n  load1         0.53\n  time_seconds  12 ms\n  voltage_mV    230000\n"
        );
    }
}
