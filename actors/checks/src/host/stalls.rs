//! CPU iowait and steal time (proc_stat(5)), and pressure stall information (the kernel's
//! Documentation/accounting/psi.rst).

use std::fs;

use client::timings::put;
use model::Metrics;

/// Pressure file, line and metric name. `full` is undefined for `cpu` at the host level.
const PRESSURES: [(&str, &str, &str); 5] = [
    ("cpu", "some", "pressure_cpu_some_percent"),
    ("memory", "some", "pressure_memory_some_percent"),
    ("memory", "full", "pressure_memory_full_percent"),
    ("io", "some", "pressure_io_some_percent"),
    ("io", "full", "pressure_io_full_percent"),
];

/// Cumulative CPU time since boot, in ticks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CpuTimes {
    all: u64,
    iowait: Option<u64>,
    /// Time taken by other virtual machines.
    steal: Option<u64>,
}

impl CpuTimes {
    /// Parses the first line of `/proc/stat`.
    pub(super) fn parse(stat: &str) -> Option<Self> {
        let counts = stat.lines().find_map(|line| line.strip_prefix("cpu "))?;
        let counts: Vec<u64> = counts.split_whitespace().map_while(|n| n.parse().ok()).collect();
        // Guest time, which follows these fields, is already included in the first two.
        let all = counts.iter().take(8).sum();
        let (iowait, steal) = (counts.get(4).copied(), counts.get(7).copied());
        Some(Self { all, iowait, steal })
    }

    /// Records the percentages for the interval since `before`.
    pub(super) fn record_since(&self, before: &Self, metrics: &mut Metrics) {
        let all = self.all.saturating_sub(before.all);
        for (name, now, then) in [
            ("cpu_iowait_percent", self.iowait, before.iowait),
            ("cpu_steal_percent", self.steal, before.steal),
        ] {
            if let (Some(now), Some(then), true) = (now, then, all > 0) {
                put(metrics, name, share(now.saturating_sub(then), all));
            }
        }
    }
}

#[expect(clippy::cast_precision_loss, reason = "ticks are far below 2^53")]
fn share(part: u64, whole: u64) -> f64 {
    (100.0 * part as f64 / whole as f64).min(100.0)
}

/// Records the percentage of the last minute in which some or all tasks were stalled. Absent if the kernel does not
/// track it.
pub(super) fn pressures(metrics: &mut Metrics) {
    for (resource, line, name) in PRESSURES {
        let text = fs::read_to_string(format!("/proc/pressure/{resource}")).ok();
        if let Some(share) = text.and_then(|text| pressure(&text, line)) {
            put(metrics, name, share);
        }
    }
}

fn pressure(text: &str, line: &str) -> Option<f64> {
    let values = text.lines().find_map(|found| found.strip_prefix(line))?;
    values.split_whitespace().find_map(|value| value.strip_prefix("avg60="))?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentages_cover_the_interval_between_samples() {
        let before = CpuTimes::parse("cpu  100 0 100 700 50 0 0 50 900 0\ncpu0 1 2 3\n").unwrap();
        let after = CpuTimes::parse("cpu  150 0 110 710 70 0 0 60 999 0\n").unwrap();
        let mut metrics = Metrics::default();
        after.record_since(&before, &mut metrics);
        let found: Vec<_> = metrics.iter().collect();
        assert_eq!(found, [("cpu_iowait_percent", 20.0), ("cpu_steal_percent", 10.0)]);
    }

    #[test]
    fn counters_missing_from_the_kernel_are_absent() {
        let old = CpuTimes::parse("cpu  100 0 100 700\n").unwrap();
        let mut metrics = Metrics::default();
        CpuTimes { all: old.all + 1, ..old }.record_since(&old, &mut metrics);
        assert_eq!(metrics, Metrics::default());
        assert_eq!(CpuTimes::parse("intr 1\n"), None);
    }

    #[test]
    fn pressure_is_the_one_minute_average() {
        let text = "some avg10=27.54 avg60=40.09 avg300=38.63 total=193768033\n\
                    full avg10=1.00 avg60=2.50 avg300=0.00 total=0\n";
        assert_eq!(pressure(text, "some"), Some(40.09));
        assert_eq!(pressure(text, "full"), Some(2.5));
        assert_eq!(pressure("some avg10=1.00\n", "some"), None);
        assert_eq!(pressure("", "some"), None);
    }
}
