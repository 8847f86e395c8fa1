//! The statistics of a container, for cgroup v1 and v2, and the metrics derived from two readings.

use std::collections::BTreeMap;

use model::{Metrics, WallTime};
use serde::Deserialize;

use crate::wire::{HostConfig, nullable, time};

/// The response of `/containers/ID/stats`. Times are in nanoseconds.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Stats {
    /// Absent if the container is not running.
    #[serde(deserialize_with = "time")]
    pub(crate) read: Option<WallTime>,
    pub(crate) cpu_stats: Cpu,
    pub(crate) memory_stats: Memory,
    blkio_stats: BlockIo,
    #[serde(deserialize_with = "nullable")]
    pids_stats: Pids,
    /// Counters such as `rx_bytes`, by interface.
    #[serde(deserialize_with = "nullable")]
    pub(crate) networks: BTreeMap<String, Interface>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Cpu {
    pub(crate) cpu_usage: CpuUsage,
    online_cpus: f64,
    pub(crate) throttling_data: Throttling,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct CpuUsage {
    pub(crate) total_usage: f64,
    pub(crate) usage_in_usermode: f64,
    pub(crate) usage_in_kernelmode: f64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Throttling {
    pub(crate) periods: f64,
    pub(crate) throttled_periods: f64,
    pub(crate) throttled_time: f64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Memory {
    /// Absent if the memory controller is disabled.
    pub(crate) usage: Option<f64>,
    /// The machine's memory, if the container has no limit.
    limit: Option<f64>,
    #[serde(deserialize_with = "nullable")]
    pub(crate) stats: MemoryDetails,
}

/// The aliases are the names in cgroup v2.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct MemoryDetails {
    total_inactive_file: Option<f64>,
    /// In v1, this does not include child cgroups.
    inactive_file: Option<f64>,
    #[serde(alias = "anon")]
    pub(crate) total_rss: Option<f64>,
    #[serde(alias = "file")]
    pub(crate) total_cache: Option<f64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Pids {
    /// The number of processes and threads.
    current: Option<f64>,
    limit: Option<f64>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct BlockIo {
    io_service_bytes_recursive: Option<Vec<BlockCounter>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct BlockCounter {
    op: String,
    value: f64,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct Interface {
    pub(crate) rx_bytes: f64,
    pub(crate) rx_packets: f64,
    pub(crate) rx_errors: f64,
    pub(crate) rx_dropped: f64,
    pub(crate) tx_bytes: f64,
    pub(crate) tx_packets: f64,
    pub(crate) tx_errors: f64,
    pub(crate) tx_dropped: f64,
}

impl Stats {
    /// Returns the CPU time. Starting a process takes some, so 0 means that it is not accounted.
    pub(crate) fn cpu_seconds(&self) -> Option<f64> {
        Some(self.cpu_stats.cpu_usage.total_usage / 1e9).filter(|seconds| *seconds > 0.0)
    }

    /// Returns the memory in use without the page cache that the kernel can reclaim, as `docker stats` does.
    pub(crate) fn working_set(&self) -> Option<f64> {
        Some((self.memory_stats.usage? - self.inactive_cache().unwrap_or(0.0)).max(0.0))
    }

    /// Returns the page cache that the kernel can reclaim. Podman does not report it.
    pub(crate) fn inactive_cache(&self) -> Option<f64> {
        let details = &self.memory_stats.stats;
        details.total_inactive_file.or(details.inactive_file)
    }

    /// Returns the bytes of `read` or `write` on all devices. The name is capitalized in cgroup v1.
    pub(crate) fn disk_bytes(&self, operation: &str) -> Option<f64> {
        let counters = self.blkio_stats.io_service_bytes_recursive.as_ref()?.iter();
        let matching = counters.filter(|counter| counter.op.eq_ignore_ascii_case(operation));
        Some(matching.fold(0.0, |sum, counter| sum + counter.value))
    }

    /// Sums a counter over all interfaces. A container in the host's network has none.
    fn network(&self, counter: fn(&Interface) -> f64) -> Option<f64> {
        self.networks.values().map(counter).reduce(|sum, value| sum + value)
    }
}

/// The last reading and its metrics.
#[derive(Debug)]
pub(crate) struct Usage {
    pub(crate) stats: Stats,
    pub(crate) metrics: Metrics,
}

impl Usage {
    /// Returns `None` for the empty reading of a container that has stopped.
    pub(crate) fn new(stats: Stats, previous: Option<&Self>, limits: &HostConfig) -> Option<Self> {
        let read = stats.read?;
        let increase = |counter: fn(&Stats) -> Option<f64>| {
            // A restart resets the counters.
            Some(counter(&stats)? - counter(&previous?.stats)?).filter(|increase| *increase >= 0.0)
        };
        let seconds = previous.and_then(|previous| previous.stats.read);
        let seconds = seconds.map(|before| read.since(before).as_duration().as_secs_f64());
        let rate = |counter| ratio(increase(counter), seconds);
        let cores = [limits.cpu_limit(), limits.cpuset_size(), Some(stats.cpu_stats.online_cpus)];
        let cores = cores.into_iter().flatten().filter(|cores| *cores > 0.0).reduce(f64::min);
        let busy = rate(Stats::cpu_seconds);
        let throttled = percent(
            increase(|stats| Some(stats.cpu_stats.throttling_data.throttled_periods)),
            increase(|stats| Some(stats.cpu_stats.throttling_data.periods)),
        );
        let traffic = rate(|stats| stats.network(|counters| counters.rx_bytes + counters.tx_bytes));
        let mut metrics = Metrics {
            cpu_usage_percent: percent(busy, cores),
            memory_usage_percent: percent(stats.working_set(), stats.memory_stats.limit),
            network_io_bytes_per_sec: traffic.map(f64::round),
            ..Metrics::default()
        };
        for (name, value) in [
            ("cpu_cores", cores),
            ("cpu_unlimited", limits.cpu_limit().is_none().then_some(1.0)),
            ("memory_unlimited", (limits.memory == 0.0).then_some(1.0)),
            ("cpu_throttled_percent", throttled),
            ("pids_usage_percent", percent(stats.pids_stats.current, stats.pids_stats.limit)),
            ("memory_used_bytes", stats.working_set()),
            ("memory_limit_bytes", stats.memory_stats.limit),
            ("network_rx_bytes", stats.network(|counters| counters.rx_bytes)),
            ("network_tx_bytes", stats.network(|counters| counters.tx_bytes)),
            ("network_rx_packets", stats.network(|counters| counters.rx_packets)),
            ("network_tx_packets", stats.network(|counters| counters.tx_packets)),
            ("disk_read_bytes", stats.disk_bytes("read")),
            ("disk_write_bytes", stats.disk_bytes("write")),
        ] {
            value.into_iter().for_each(|value| metrics.set(name, value));
        }
        Some(Self { stats, metrics })
    }
}

fn ratio(part: Option<f64>, whole: Option<f64>) -> Option<f64> {
    Some(part? / whole.filter(|whole| *whole > 0.0)?)
}

/// Rounds to one decimal, so that an idle container's metrics do not change.
fn percent(part: Option<f64>, whole: Option<f64>) -> Option<f64> {
    ratio(part, whole).map(|share| (share.min(1.0) * 1e3).round() / 10.0)
}
