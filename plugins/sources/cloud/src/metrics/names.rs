//! Names of the metrics that have the same meaning in all clouds.

use model::Metrics;

/// CPU usage in percent.
pub const CPU: &str = "cpu_usage_percent";
/// Highest hourly average of [`CPU`] in the last seven days.
pub const CPU_PEAK: &str = "cpu_peak_percent";
/// Memory usage in percent.
pub const MEMORY: &str = "memory_usage_percent";
/// Bytes received and sent per second.
pub const NETWORK: &str = "network_io_bytes_per_sec";
/// Bytes read and written per second.
pub const DISK_IO: &str = "disk_io_bytes_per_sec";
/// Storage usage of a database in percent.
pub const DISK: &str = "disk_usage_percent";
/// Open connections of a database.
pub const CONNECTIONS: &str = "connections";
/// Replication lag in seconds.
pub const LAG: &str = "replica_lag_seconds";
/// Packets that a NAT gateway drops per second.
pub const DROPS: &str = "dropped_packets_per_sec";
/// Connections per second for which a NAT gateway has no source port.
pub const PORT_ERRORS: &str = "port_allocation_errors_per_sec";

pub(crate) const ALL: [&str; 10] =
    [CPU, CPU_PEAK, MEMORY, NETWORK, DISK_IO, DISK, CONNECTIONS, LAG, DROPS, PORT_ERRORS];

pub(crate) fn set(metrics: &mut Metrics, name: &str, value: f64) {
    match name {
        CPU => metrics.cpu_usage_percent = Some(value),
        MEMORY => metrics.memory_usage_percent = Some(value),
        NETWORK => metrics.network_io_bytes_per_sec = Some(value),
        DISK => metrics.disk_usage_percent = Some(value),
        other => metrics.set(other, value),
    }
}
