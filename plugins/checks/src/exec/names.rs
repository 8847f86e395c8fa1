//! Maps performance data to metric names. Users set thresholds on these names.
//!
//! A name is the label, with `_` replacing every character other than ASCII letters, digits and `_.:-`, followed by the
//! base unit: `time=12ms` is `time_seconds` 0.012, `/var=5KiB` is `_var_bytes` 5120, `usage=7%` is `usage_percent`,
//! `requests=9c` is `requests_total`. If labels map to the same name, the later ones become `NAME:2`, `NAME:3`.

use model::{
    Metrics,
    metrics::{MAX_EXTRA, MAX_NAME},
};

use super::perfdata::{self, PerfValue};

/// Length reserved for the suffix that distinguishes colliding names.
const SUFFIX_LEN: usize = ":64".len();

/// Records the items in the plugin's order, up to the metric limit.
pub(super) fn record(lines: &[String], metrics: &mut Metrics) {
    let items = lines.iter().flat_map(|line| perfdata::parse(line));
    for PerfValue { label, value, unit, .. } in items {
        if metrics.extra.len() >= MAX_EXTRA {
            return;
        }
        let (value, unit) = in_base_units(value, &unit);
        let name = name(&label, unit);
        let numbered = (2..).map(|n| format!("{name}:{n}"));
        let free =
            std::iter::once(name.clone()).chain(numbered).find(|name| metrics.get(name).is_none());
        set(metrics, &free.unwrap_or(name), value);
    }
}

fn name(label: &str, unit: &str) -> String {
    let allowed = |c: char| c.is_ascii_alphanumeric() || "_.:-".contains(c);
    let mapped =
        |text: &str| text.chars().map(|c| if allowed(c) { c } else { '_' }).collect::<String>();
    let (mut name, mut end) = (mapped(label), mapped(&format!("_{unit}")));
    end.truncate(MAX_NAME / 2);
    if unit.is_empty() || name == end[1..] || name.ends_with(&end) {
        end.clear();
    }
    name.truncate(MAX_NAME - SUFFIX_LEN - end.len());
    name + &end
}

/// Converts a value to its base unit. Unknown units are kept, so that volts are never confused with millivolts.
fn in_base_units(value: f64, unit: &str) -> (f64, &str) {
    match unit {
        "%" => (value, "percent"),
        "c" => (value, "total"),
        "C" => (value, "celsius"),
        "ns" => (value / 1e9, "seconds"),
        "us" => (value / 1e6, "seconds"),
        "ms" => (value / 1e3, "seconds"),
        "s" => (value, "seconds"),
        "m" => (value * 60.0, "seconds"),
        "h" => (value * 3_600.0, "seconds"),
        "d" => (value * 86_400.0, "seconds"),
        _ => size(unit).map_or((value, unit), |(times, unit)| (value * times, unit)),
    }
}

/// Returns the number of bytes or bits in a unit such as `KB`, `MiB` or `Gb`. Plugins use 1024 bytes per `KB` and 1000
/// bits per `Kb`.
fn size(unit: &str) -> Option<(f64, &'static str)> {
    let bytes = unit.strip_suffix('B').map(|prefix| (prefix, 1_024.0, "bytes"));
    let (prefix, step, unit) = bytes.or_else(|| Some((unit.strip_suffix('b')?, 1e3, "bits")))?;
    let prefix = prefix.strip_suffix('i').unwrap_or(prefix);
    let mut powers = ["", "k", "m", "g", "t", "p", "e"].into_iter().zip(0..);
    let (_, power) = powers.find(|(known, _)| known.eq_ignore_ascii_case(prefix))?;
    Some((f64::powi(step, power), unit))
}

/// Sets a metric. Some names have a dedicated field.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "counts are non-negative integers"
)]
fn set(metrics: &mut Metrics, name: &str, value: f64) {
    match name {
        "pod_count" => metrics.pod_count = Some(value as u64),
        "ready_replicas" => metrics.ready_replicas = Some(value as u64),
        "network_io_bytes_per_sec" => metrics.network_io_bytes_per_sec = Some(value),
        "cpu_usage_percent" => metrics.cpu_usage_percent = Some(value),
        "memory_usage_percent" => metrics.memory_usage_percent = Some(value),
        "disk_usage_percent" => metrics.disk_usage_percent = Some(value),
        _ => metrics.set(name, value),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn recorded(data: &str) -> Vec<(String, f64)> {
        let mut metrics = Metrics::default();
        record(&[data.to_owned()], &mut metrics);
        metrics.iter().map(|(name, value)| (name.to_owned(), value)).collect()
    }

    #[test]
    fn names_end_in_base_units() {
        for (data, name, value) in [
            ("load1=0.5;1;2;0;", "load1", 0.5),
            ("time=12ms", "time_seconds", 0.012),
            ("uptime=2d", "uptime_seconds", 172_800.0),
            ("/=2KB;;;0;9", "__bytes", 2_048.0),
            ("/var/lib=1.5MiB", "_var_lib_bytes", 1_572_864.0),
            ("in=2Kb", "in_bits", 2_000.0),
            ("pl=0%;20;60;0", "pl_percent", 0.0),
            ("cpu_usage=7%", "cpu_usage_percent", 7.0),
            ("requests=9c", "requests_total", 9.0),
            ("used_bytes=5B", "used_bytes", 5.0),
            ("kilobytes=5KB", "kilobytes_bytes", 5_120.0),
            ("voltage=230000mV", "voltage_mV", 230_000.0),
            ("'Überlauf 1'=3", "_berlauf_1", 3.0),
            ("host::disk::/=3", "host::disk::_", 3.0),
        ] {
            assert_eq!(recorded(data), [(name.to_owned(), value)], "{data}");
        }
    }

    #[test]
    fn colliding_labels_get_a_numeric_suffix() {
        let names = |data: &str| recorded(data).into_iter().collect::<Vec<_>>();
        let expected = [("_a_b_bytes", 1.0), ("_a_b_bytes:2", 2.0), ("_a_b_bytes:3", 3.0)];
        assert_eq!(
            names("/a/b=1B '/a b'=2B /a_b=3B"),
            expected.map(|(name, value)| (name.to_owned(), value))
        );
        let long = "x".repeat(300);
        assert_eq!(recorded(&format!("{long}1=1s {long}2=2s")).len(), 2);
    }

    #[test]
    fn number_of_metrics_is_limited() {
        let many: String = (0..100).rev().map(|n| format!("m{n}={n} ")).collect();
        let retained = recorded(&many);
        assert_eq!(retained.len(), MAX_EXTRA);
        assert!(retained.iter().all(|(_, value)| *value >= 36.0), "the first ones are kept");
    }

    proptest! {
        #[test]
        fn any_label_yields_a_valid_metric_name(label in "[^=]{0,300}", unit in "[^=;0-9]{0,300}") {
            for (name, _) in recorded(&format!("'{label}'=1{unit} {label}=2{unit}")) {
                prop_assert!(name.len() <= MAX_NAME, "{name}");
                prop_assert!(name.chars().all(|c| c.is_ascii_alphanumeric() || "_.:-".contains(c)), "{name}");
            }
        }
    }
}
