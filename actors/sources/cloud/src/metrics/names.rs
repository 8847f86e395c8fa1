//! The metrics that mean the same in all clouds.

use model::Metrics;

/// Share of the processors' time in use.
pub const CPU: &str = "cpu_usage_percent";
/// The highest hourly mean of [`CPU`] in the last seven days.
pub const CPU_PEAK: &str = "cpu_peak_percent";
/// Share of the memory in use.
pub const MEMORY: &str = "memory_usage_percent";
/// Bytes received and sent a second.
pub const NETWORK: &str = "network_io_bytes_per_sec";
/// Bytes read and written a second.
pub const DISK_IO: &str = "disk_io_bytes_per_sec";
/// Share of a database's storage in use.
pub const DISK: &str = "disk_usage_percent";
/// Open connections of a database.
pub const CONNECTIONS: &str = "connections";
/// How far a replica is behind.
pub const LAG: &str = "replica_lag_seconds";

pub(crate) const ALL: [&str; 8] = [CPU, CPU_PEAK, MEMORY, NETWORK, DISK_IO, DISK, CONNECTIONS, LAG];

pub(crate) fn set(metrics: &mut Metrics, name: &str, value: f64) {
    match name {
        CPU => metrics.cpu_usage_percent = Some(value),
        MEMORY => metrics.memory_usage_percent = Some(value),
        NETWORK => metrics.network_io_bytes_per_sec = Some(value),
        DISK => metrics.disk_usage_percent = Some(value),
        other => metrics.set(other, value),
    }
}
