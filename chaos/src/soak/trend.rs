//! Checks that a node's resource usage stays flat.
//!
//! At first, stores and caches are still filling, which takes up to half an hour. For a process that ran throughout,
//! the regression line over the second half gives the long-term trend. For a node that was restarted, the medians of
//! the second and the last quarter are compared, since both come from young processes.

use serde::Serialize;

use super::sample::{NodeUsage, Period};
use crate::invariants::CheckResult;

/// Minimum number of samples: three per quarter.
const MIN_SAMPLES: usize = 12;
const MIB: f64 = (1 << 20) as f64;
const HOUR: f64 = 3_600_000.0;

/// The growth that still counts as flat: a fraction of the earlier value plus a constant.
#[derive(Debug, Clone, Copy)]
struct Allowance {
    share: f64,
    more: f64,
}

impl Allowance {
    fn of(self, before: f64) -> f64 {
        before * self.share + self.more
    }
}

/// A resource usage metric of a node.
struct UsageMetric {
    name: &'static str,
    of: fn(&NodeUsage) -> f64,
    /// `None` if the metric is only reported.
    flat: Option<Allowance>,
    /// True if the metric resets when the process restarts.
    resets_on_restart: bool,
}

static METRICS: [UsageMetric; 7] = [
    // The number of rows and actors is constant. The allowance covers buffers that are full or empty, such as the
    // history's unflushed samples.
    UsageMetric {
        name: "allocated, MiB",
        of: |cost| cost.allocated as f64 / MIB,
        flat: Some(Allowance { share: 0.1, more: 16.0 }),
        resets_on_restart: true,
    },
    // Allocators retain freed pages and the binary is paged in gradually, so growth does not show a leak.
    UsageMetric {
        name: "resident, MiB",
        of: |cost| cost.resident as f64 / MIB,
        flat: None,
        resets_on_restart: true,
    },
    // Memtables and the block cache fill and empty within RocksDB's budget.
    UsageMetric {
        name: "RocksDB, MiB",
        of: |cost| cost.rocksdb as f64 / MIB,
        flat: None,
        resets_on_restart: true,
    },
    // At any sample, a few probes, client connections and compactions are in progress. Nothing else stays open.
    UsageMetric {
        name: "descriptors",
        of: |cost| cost.descriptors as f64,
        flat: Some(Allowance { share: 0.0, more: 16.0 }),
        resets_on_restart: true,
    },
    // A node has up to 64 threads for blocking work, which are created on demand and then retained
    // (`node/src/run/threads.rs`).
    UsageMetric {
        name: "threads",
        of: |cost| cost.threads as f64,
        flat: Some(Allowance { share: 0.0, more: 64.0 }),
        resets_on_restart: true,
    },
    // Tables are compacted when a column family has four at level 0, and a log remains until it is flushed to tables. A
    // restart leaves no permanent files behind.
    UsageMetric {
        name: "files",
        of: |cost| cost.files as f64,
        flat: Some(Allowance { share: 0.1, more: 16.0 }),
        resets_on_restart: false,
    },
    // Changes are retained for an hour, events for a week, and slot outcomes for a month
    // (decision "Retention of replicated state is fixed"). The allowance is 10 % and one memtable per quarter.
    UsageMetric {
        name: "data, MiB",
        of: |cost| cost.bytes as f64 / MIB,
        flat: Some(Allowance { share: 0.2, more: 64.0 }),
        resets_on_restart: false,
    },
];

/// The trend of a metric over a run.
#[derive(Debug, Clone, Copy, PartialEq, Serialize)]
pub(super) struct Trend {
    /// The median of the second quarter.
    pub(super) early: f64,
    /// The median of the last quarter.
    pub(super) late: f64,
    /// Slope per hour of the least-squares line over the second half.
    pub(super) per_hour: f64,
}

impl Trend {
    /// Computes the trend of time-ordered (hours, value) points. Returns `None` if there are too few.
    fn of(points: &[(f64, f64)]) -> Option<Self> {
        let quarter = points.len() / 4;
        let warm = points.get(2 * quarter..).filter(|_| points.len() >= MIN_SAMPLES)?;
        Some(Self {
            early: median(&points[quarter..2 * quarter]),
            late: median(&points[points.len() - quarter..]),
            per_hour: slope(warm),
        })
    }
}

/// Returns the slope of the least-squares line.
fn slope(points: &[(f64, f64)]) -> f64 {
    let mean =
        |of: fn(&(f64, f64)) -> f64| points.iter().map(of).sum::<f64>() / points.len() as f64;
    let (x, y) = (mean(|point| point.0), mean(|point| point.1));
    let over: f64 = points.iter().map(|point| (point.0 - x) * (point.1 - y)).sum();
    let under: f64 = points.iter().map(|point| (point.0 - x).powi(2)).sum();
    if under > 0.0 { over / under } else { 0.0 }
}

/// Returns the median; the upper one for an even count.
fn median(points: &[(f64, f64)]) -> f64 {
    let mut values: Vec<f64> = points.iter().map(|point| point.1).collect();
    values.sort_unstable_by(f64::total_cmp);
    values.get(values.len() / 2).copied().unwrap_or_default()
}

/// The growth of one metric of one node.
#[derive(Debug, Clone, Serialize)]
pub(super) struct Growth {
    pub(super) node: String,
    pub(super) figure: &'static str,
    pub(super) trend: Option<Trend>,
    /// Allowed increase over the early median; `None` if there are too few samples, or the metric is only reported.
    pub(super) allowed: Option<f64>,
    /// The violation, if the metric is not flat.
    pub(super) offence: Option<String>,
}

/// Returns the growth of all metrics of all nodes, and the result of checking that they are flat.
pub(super) fn check_growth(periods: &[Period]) -> (Vec<Growth>, CheckResult) {
    let nodes = periods.first().map_or(0, |period| period.nodes.len());
    let all = (0..nodes)
        .flat_map(|n| METRICS.iter().map(move |usage_metric| growth(periods, n, usage_metric)));
    let growth: Vec<Growth> = all.collect();
    let few = periods.len() < MIN_SAMPLES;
    let result = CheckResult {
        broken: growth.iter().filter_map(|growth| growth.offence.clone()).collect(),
        not_judged: few
            .then(|| format!("{} samples were taken, {MIN_SAMPLES} are needed", periods.len())),
    };
    (growth, result)
}

fn growth(periods: &[Period], n: usize, usage_metric: &UsageMetric) -> Growth {
    let costs = || periods.iter().filter_map(move |period| Some((period.at, period.nodes.get(n)?)));
    let points: Vec<(f64, f64)> =
        costs().map(|(at, node_usage)| (at as f64 / HOUR, (usage_metric.of)(node_usage))).collect();
    let mut pids: Vec<u32> = costs().map(|(_, node_usage)| node_usage.pid).collect();
    pids.dedup();
    let node = costs().next().map(|(_, node_usage)| node_usage.node.clone()).unwrap_or_default();
    let trend = Trend::of(&points);
    let allowed = trend.zip(usage_metric.flat).map(|(trend, flat)| flat.of(trend.early));
    let by_line = usage_metric.resets_on_restart && pids.len() == 1;
    let problems = trend.zip(allowed).and_then(|(trend, limit)| violation(&trend, limit, by_line));
    let offence = problems.map(|problems| format!("{node}: {}: {problems}", usage_metric.name));
    Growth { node, figure: usage_metric.name, trend, allowed, offence }
}

fn violation(trend: &Trend, limit: f64, by_line: bool) -> Option<String> {
    let Trend { early, late, per_hour } = trend;
    if by_line {
        return (*per_hour > limit).then(|| {
            format!("grows by {per_hour:.0} per hour in the second half, up to {late:.0}")
        });
    }
    (late - early > limit)
        .then(|| format!("{early:.0} in the second quarter, {late:.0} in the last"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns an hour of samples, one per minute.
    fn hour(of: impl Fn(u32) -> f64) -> Vec<(f64, f64)> {
        (0..60).map(|minute| (f64::from(minute) / 60.0, of(minute))).collect()
    }

    #[test]
    fn slope_and_medians_match_the_samples() {
        let steady = Trend::of(&hour(|minute| f64::from(minute) * 2.0 + 5.0)).unwrap();
        assert!((steady.per_hour - 120.0).abs() < 1e-6, "{steady:?}");
        assert_eq!((steady.early, steady.late), (49.0, 109.0));
        let warming = Trend::of(&hour(|minute| if minute < 30 { 0.0 } else { 9.0 })).unwrap();
        assert_eq!(warming, Trend { early: 0.0, late: 9.0, per_hour: 0.0 });
        assert_eq!(Trend::of(&hour(f64::from)[..MIN_SAMPLES - 1]), None);
    }

    fn cost(pid: u32, allocated: u64, files: u64) -> NodeUsage {
        let node = "n1".to_owned();
        NodeUsage {
            node,
            pid,
            resident: 0,
            allocated,
            rocksdb: 0,
            descriptors: 90,
            threads: 40,
            files,
            bytes: 0,
            leads: 5,
        }
    }

    fn periods(of: impl Fn(u32) -> NodeUsage) -> Vec<Period> {
        let period = |number: u32| Period {
            number,
            fault: "ring",
            what: String::new(),
            whole_after: 0,
            at: u64::from(number) * 60_000,
            nodes: vec![of(number)],
        };
        (0..60).map(period).collect()
    }

    #[test]
    fn leak_is_detected_but_a_restart_sawtooth_is_not() {
        let mib = |count: u32| u64::from(count) << 20;
        let offences = |of: &dyn Fn(u32) -> NodeUsage| check_growth(&periods(of)).1.broken.len();
        assert_eq!(offences(&|_| cost(1, mib(200), 30)), 0);
        // 90 MiB per hour: the medians are 45 MiB apart, and 39 MiB are allowed.
        assert_eq!(offences(&|n| cost(n / 6, mib(200) + mib(n) * 3 / 2, 30)), 1);
        // 60 MiB per hour: the medians are only 30 MiB apart, but the slope of a single process reveals the leak.
        assert_eq!(offences(&|n| cost(1, mib(200) + mib(n), 30)), 1);
        assert_eq!(offences(&|n| cost(n / 6, mib(200) + mib(n), 30)), 0);
        // A cache that is full after half an hour.
        assert_eq!(offences(&|n| cost(1, mib(170) + mib(n.min(30)) * 4, 30)), 0);
        assert_eq!(offences(&|n| cost(n / 6, mib(150) + mib(n % 6) * 20, 30)), 0);
        assert_eq!(offences(&|n| cost(n / 6, mib(200), 30 + u64::from(n))), 1);
    }

    #[test]
    fn resident_and_rocksdb_memory_are_reported_but_not_checked() {
        let warming = |n: u32| {
            let bytes = u64::from(n) << 24;
            NodeUsage { resident: bytes, rocksdb: bytes, ..cost(1, 1, 1) }
        };
        let (all, result) = check_growth(&periods(warming));
        assert!(result.held());
        let rising = all.iter().filter(|one| one.trend.is_some_and(|trend| trend.per_hour > 1.0));
        let figures: Vec<&str> = rising.map(|one| one.figure).collect();
        assert_eq!(figures, ["resident, MiB", "RocksDB, MiB"]);
    }

    #[test]
    fn too_few_samples_are_not_checked() {
        let (_, result) = check_growth(&periods(|_| cost(1, 1, 1))[..5]);
        assert!(result.broken.is_empty() && !result.held());
        assert!(check_growth(&periods(|_| cost(1, 1, 1))).1.held());
    }
}
