//! Configuration keys and metrics of `host` checks.

use model::{
    check::RunsOn,
    kind::{Absent, Check, Key, Metric, ValueType},
};
use serde::Deserialize;

use crate::machine::runs_on;

/// See [`Check::ABOUT`].
#[derive(Deserialize)]
pub struct HostCheck {
    pub(super) node: Option<String>,
    #[serde(default)]
    pub(super) ignore: Vec<String>,
}

const fn percent(name: &'static str, about: &'static str) -> Metric {
    Metric::new(name, "%", about)
}

impl Check for HostCheck {
    const NAME: &'static str = "host";
    const ABOUT: &'static str =
        "CPU, memory, disks, network and load of the host of a node or agent.";
    const EXAMPLE: &'static str = "\
resources:
  - type: HOST
    name: this-host
    check: { host: {} }
    thresholds:
      cpu_usage_percent: { warning: 85, for: 10m }
      disk_usage_percent: { warning: 85, critical: 95 }
      raid_arrays_degraded: { critical: 0 }
";
    const KEYS: &'static [Key] =
        &[Key::new("node", ValueType::Text(100), "The node whose host is monitored.")
            .or(Absent::ThisNode),
Key::new("ignore", ValueType::List(100, &ValueType::Text(300)), "Rules, mount points and devices whose faults are ignored. A final `*` matches any text.").or(Absent::Implied("[]"))];
    const HAS_DETAILS: bool = true;
    const METRICS: Option<&'static [Metric]> = Some(&[
        percent("cpu_usage_percent", "CPU time spent working."),
        percent("cpu_iowait_percent", "CPU time spent waiting for disk I/O."),
        percent("cpu_steal_percent", "CPU time taken by other virtual machines."),
        Metric::new("cpu_count", "", "Number of CPUs."),
        Metric::new("load1", "", "Load average over 1 minute."),
        Metric::new("load5", "", "Load average over 5 minutes."),
        Metric::new("load15", "", "Load average over 15 minutes."),
        percent(
            "memory_usage_percent",
            "Memory in use, without caches and the pool of huge pages.",
        ),
        Metric::new("memory_total_bytes", "bytes", "Total memory."),
        Metric::new("memory_used_bytes", "bytes", "Memory in use."),
        percent("swap_usage_percent", "Swap space in use."),
        percent(
            "pressure_cpu_some_percent",
            "Time in which some tasks waited for CPUs, over the last minute.",
        ),
        percent(
            "pressure_memory_some_percent",
            "Time in which some tasks waited for memory, over the last minute.",
        ),
        percent(
            "pressure_memory_full_percent",
            "Time in which all tasks waited for memory, over the last minute.",
        ),
        percent(
            "pressure_io_some_percent",
            "Time in which some tasks waited for disks, over the last minute.",
        ),
        percent(
            "pressure_io_full_percent",
            "Time in which all tasks waited for disks, over the last minute.",
        ),
        percent("disk_usage_percent", "Usage of the fullest disk, as `df` reports it."),
        percent(
            "disk_usage_percent:*",
            "Each disk: `disk_usage_percent:_var_lib` is `/var/lib`, `disk_usage_percent:_` is `/`.",
        ),
        percent("inodes_usage_percent", "Highest inode usage of any disk, as `df -i` reports it."),
        percent("inodes_usage_percent:*", "Inode usage of each disk."),
        Metric::new("disks_read_only", "", "Disks that have become read-only."),
        Metric::new("network_io_bytes_per_sec", "bytes/s", "Bytes received and sent."),
        Metric::new(
            "mounts_unresponsive",
            "",
            "File systems that do not report their usage in time.",
        ),
        Metric::new("disk_latency_ms", "ms", "Mean time per request of the slowest disk."),
        Metric::new(
            "disk_latency_ms:*",
            "ms",
            "Mean time per request of each disk, such as `disk_latency_ms:sda`.",
        ),
        Metric::new(
            "disk_io_bytes_per_sec",
            "bytes/s",
            "Bytes read from and written to all disks.",
        ),
        Metric::new("network_errors_per_sec", "", "Receive and transmit errors of all interfaces."),
        Metric::new("network_errors_per_sec:*", "", "Errors of each interface."),
        Metric::new("oom_kills", "", "Processes killed for lack of memory in the last hour."),
        Metric::new("systemd_units_failed", "", "Failed systemd units."),
        Metric::new(
            "raid_arrays_degraded",
            "",
            "Software RAID arrays that have stopped, or are missing a disk and not rebuilding.",
        ),
        Metric::new("raid_arrays_rebuilding", "", "Software RAID arrays that are rebuilding."),
        Metric::new("smart_disks_failed", "", "Disks that report a SMART failure."),
        Metric::new(
            "smart_disks_worn",
            "",
            "Disks with unreadable sectors or no rated endurance left.",
        ),
        Metric::new("temperature_celsius", "", "Temperature of the hottest sensor."),
        Metric::new("clock_offset_seconds", "s", "Distance of the clock from its NTP source."),
        Metric::new("clock_synchronized", "", "1 if the clock is synchronized, otherwise 0."),
        Metric::new("uptime_seconds", "s", "Time since the host booted."),
    ]);

    fn runs(&self) -> RunsOn {
        runs_on(self.node.as_deref())
    }

    fn is_repeatable(&self) -> bool {
        true
    }
}
