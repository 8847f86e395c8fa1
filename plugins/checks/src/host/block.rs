//! Latency and throughput of block devices, from `/proc/diskstats` (the kernel's
//! Documentation/admin-guide/iostats.rst).

use std::collections::BTreeMap;

use model::details::Table;
use serde_json::json;

use super::sample::{Sample, increases};
use crate::machine::{Root, numbers};

const MAX_DISKS: usize = 128;
/// Name prefixes of devices that are backed by memory or files, or hold removable media.
const IGNORED: [&str; 5] = ["loop", "ram", "zram", "fd", "sr"];
/// Name prefixes of devices that pass their requests on to other devices.
const STACKED: [&str; 5] = ["dm-", "md", "bcache", "drbd", "zd"];
/// The unit of the sector counts, regardless of the device.
const SECTOR_BYTES: f64 = 512.0;
/// Series name, column, multiplier and divisor.
const SERIES: [(&str, usize, f64, f64); 9] = [
    ("node_disk_reads_completed_total", 0, 1.0, 1.0),
    ("node_disk_read_bytes_total", 2, SECTOR_BYTES, 1.0),
    ("node_disk_read_time_seconds_total", 3, 1.0, 1e3),
    ("node_disk_writes_completed_total", 4, 1.0, 1.0),
    ("node_disk_written_bytes_total", 6, SECTOR_BYTES, 1.0),
    ("node_disk_write_time_seconds_total", 7, 1.0, 1e3),
    ("node_disk_io_now", IN_FLIGHT, 1.0, 1.0),
    ("node_disk_io_time_seconds_total", 9, 1.0, 1e3),
    ("node_disk_io_time_weighted_seconds_total", 10, 1.0, 1e3),
];
const IN_FLIGHT: usize = 8;

type Columns = [f64; 11];

/// Holds the counters of the previous sample.
#[derive(Default)]
pub(super) struct BlockDevices(BTreeMap<String, Columns>);

/// The activity of a disk between two samples.
struct Activity {
    latency_ms: f64,
    requests_per_sec: f64,
    read_per_sec: f64,
    written_per_sec: f64,
    busy_percent: f64,
}

impl BlockDevices {
    /// `disks` are the entries of `/sys/block`, which has no partitions. `seconds` is the time since the last call.
    pub(super) fn read(
        &mut self,
        root: &Root,
        disks: &[String],
        seconds: f64,
        sample: &mut Sample,
    ) {
        let text = root.text("/proc/diskstats");
        let current = text.lines().filter_map(|line| parse(line, disks)).take(MAX_DISKS);
        let before = std::mem::replace(&mut self.0, current.collect());
        let mut active = Vec::new();
        for (name, now) in &self.0 {
            for (series, column, multiplier, divisor) in SERIES {
                sample.series.push(series, &[("device", name)], now[column] * multiplier / divisor);
            }
            let activity = before.get(name).and_then(|before| Activity::of(now, before, seconds));
            active.extend(activity.map(|activity| (name.as_str(), activity)));
        }
        report(root, &active, sample);
    }
}

fn parse(line: &str, disks: &[String]) -> Option<(String, Columns)> {
    let name = line.split_ascii_whitespace().nth(2)?;
    // sysfs writes `cciss/c0d0` as `cciss!c0d0`.
    let is_disk = || disks.binary_search(&name.replace('/', "!")).is_ok();
    if IGNORED.iter().any(|prefix| name.starts_with(prefix)) || !is_disk() {
        return None;
    }
    let columns: Columns = *numbers(line.split_once(name)?.1).first_chunk()?;
    columns.iter().any(|count| *count > 0.0).then(|| (name.to_owned(), columns))
}

impl Activity {
    fn of(now: &Columns, before: &Columns, seconds: f64) -> Option<Self> {
        let counters = |c: &Columns| [c[0] + c[4], c[3] + c[7], c[2], c[6], c[9]];
        let [requests, wait_ms, read, written, busy_ms] =
            increases(counters(now), counters(before))?;
        // The kernel counts a request's time when it completes, so a disk that hangs would look idle.
        let is_stuck = now[IN_FLIGHT] > 0.0 && before[IN_FLIGHT] > 0.0;
        let without_requests = if is_stuck { 1e3 * seconds } else { 0.0 };
        Some(Self {
            latency_ms: if requests > 0.0 { wait_ms / requests } else { without_requests },
            requests_per_sec: requests / seconds,
            read_per_sec: read * SECTOR_BYTES / seconds,
            written_per_sec: written * SECTOR_BYTES / seconds,
            busy_percent: (busy_ms / 10.0 / seconds).min(100.0),
        })
    }
}

fn report(root: &Root, disks: &[(&str, Activity)], sample: &mut Sample) {
    let slowest = disks.iter().max_by(|a, b| a.1.latency_ms.total_cmp(&b.1.latency_ms));
    let Some((_, slowest)) = slowest else { return };
    sample.metrics.set("disk_latency_ms", slowest.latency_ms);
    // Among equally slow devices, the reason names the last.
    for (name, disk) in disks.iter().rev() {
        sample.add_measured("disk_latency_ms", &display_name(root, name), disk.latency_ms);
    }
    let own = disks.iter().filter(|(name, _)| !STACKED.iter().any(|kind| name.starts_with(kind)));
    let moved = own.fold(0.0, |sum, (_, disk)| sum + disk.read_per_sec + disk.written_per_sec);
    sample.metrics.set("disk_io_bytes_per_sec", moved);
    let columns = [
        ("device", ""),
        ("latency", "ms"),
        ("requests_per_second", ""),
        ("read_per_second", "bytes"),
        ("written_per_second", "bytes"),
        ("busy", "%"),
    ];
    let mut table = Table::new("disks", "Disks", &columns);
    for (name, disk) in disks {
        sample.offer(&format!("disk_latency_ms:{name}"), disk.latency_ms);
        let values = [
            disk.latency_ms,
            disk.requests_per_sec,
            disk.read_per_sec,
            disk.written_per_sec,
            disk.busy_percent,
        ];
        table.push([json!(display_name(root, name))].into_iter().chain(values.map(Into::into)));
    }
    sample.add_table(table);
}

/// Adds the name of an LVM volume or encrypted device.
fn display_name(root: &Root, name: &str) -> String {
    let mapped = name.starts_with("dm-").then(|| root.value(&format!("/sys/block/{name}/dm/name")));
    let mapped = mapped.filter(|mapped| !mapped.is_empty());
    mapped.map_or_else(|| name.to_owned(), |mapped| format!("{name} ({mapped})"))
}
