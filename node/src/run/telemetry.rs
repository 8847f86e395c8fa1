//! The node's own metrics, in one registry.

use std::sync::Arc;

use actors::{metrics::Metrics, publisher::PublishMetrics};
use net::PeerMetrics;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeMetric},
    metrics::{MetricType, counter::ConstCounter, gauge::Gauge, info::Info},
    registry::{Registry, Unit},
};
use raft::Shards;

use super::{memory::Memory, span_export::SpanMetrics};
use crate::{ALLOCATOR, kinds::KINDS};

/// The node's metrics, except those of the API.
#[derive(Clone, Default)]
pub(super) struct NodeMetrics {
    pub(super) actors: Metrics,
    pub(super) publishing: PublishMetrics,
    pub(super) peers: PeerMetrics,
    pub(super) agents: hub::Metrics,
    pub(super) spans: SpanMetrics,
    pub(super) config_drift: Gauge,
    reload_succeeded: Gauge,
}

impl NodeMetrics {
    pub(super) fn new() -> Self {
        let metrics = Self::default();
        metrics.actors.initialize(KINDS.iter().map(|kind| kind.name));
        metrics
    }

    pub(super) fn reloaded(&self, succeeded: bool) {
        self.reload_succeeded.set(i64::from(succeeded));
    }

    /// Builds a registry with all of these metrics.
    pub(super) fn registry(
        &self,
        shards: &Shards,
        memory: &Memory,
        (history, pager, analyzer): (&history::History, &pager::Pager, &analyzer::Analyzer),
    ) -> Arc<Registry> {
        let mut registry = Registry::default();
        self.publishing.register(&mut registry);
        let own = registry.sub_registry_with_prefix("bellwether");
        self.actors.register(own);
        self.peers.register(own);
        self.agents.register(own);
        self.spans.register(own);
        let help = "1 if the last configuration reload succeeded";
        own.register("config_last_reload_successful", help, self.reload_succeeded.clone());
        let help = "Number of configuration sections that differ between nodes";
        own.register("config_drift_sections", help, self.config_drift.clone());
        let version = vec![("version", env!("CARGO_PKG_VERSION"))];
        own.register("build", "Version of the running binary", Info::new(version));
        registry.register_collector(Box::new(Syncs(shards.clone())));
        registry.register_collector(Box::new(Guards(shards.clone(), memory.clone())));
        registry.register_collector(Box::new(MemoryUsage(shards.clone())));
        registry.register_collector(Box::new(history.clone()));
        registry.register_collector(Box::new(pager.clone()));
        registry.register_collector(Box::new(analyzer.clone()));
        registry.register_collector(Box::new(TaskRestarts));
        registry.register_collector(Box::new(UndecodableRecords));
        registry.register_collector(Box::new(Process));
        Arc::new(registry)
    }
}

/// The count and total duration of fsyncs.
struct Syncs(Shards);

impl std::fmt::Debug for Syncs {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Syncs")
    }
}

impl Collector for Syncs {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let (count, took) = self.0.sync_stats();
        let syncs = ConstCounter::new(count);
        let help = "Number of syncs of the Raft log to disk";
        let metric =
            encoder.encode_descriptor("bellwether_raft_syncs", help, None, syncs.metric_type())?;
        syncs.encode(metric)?;
        let seconds = ConstCounter::new(took.as_secs_f64());
        let help = "Total time spent syncing the Raft log to disk";
        let unit = Some(&Unit::Seconds);
        let name = "bellwether_raft_sync_duration";
        seconds.encode(encoder.encode_descriptor(name, help, unit, seconds.metric_type())?)
    }
}

/// Disk space and memory limits, and the states that they trigger.
struct Guards(Shards, Memory);

impl std::fmt::Debug for Guards {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("Guards")
    }
}

impl Collector for Guards {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let number = |bytes: u64| i64::try_from(bytes).unwrap_or(i64::MAX);
        let mut show = |name, help, value| gauge(&mut encoder, name, help, value);
        let help = "1 if the disk is stalled and this node has given up leadership";
        show("bellwether_disk_hangs", help, i64::from(self.0.is_disk_stalled()))?;
        if let Some(space) = self.0.disk_usage() {
            let help = "Free bytes on the file system of the data directory";
            show("bellwether_disk_free_bytes", help, number(space.free))?;
            let help = "Bytes reserved on the data disk";
            show("bellwether_disk_reserve_bytes", help, number(space.reserve))?;
            let help = "1 if writes are rejected because the disk is full";
            show("bellwether_disk_full", help, i64::from(space.full))?;
        }
        if let Some((limit, shedding)) = self.1.limit() {
            let help = "Memory limit of this process in bytes";
            show("bellwether_memory_limit_bytes", help, number(limit))?;
            let help = "1 if list and watch requests are rejected because memory is low";
            show("bellwether_memory_shedding", help, i64::from(shedding))?;
        }
        Ok(())
    }
}

/// The memory in use. Unlike resident memory, it excludes freed pages that an allocator retains.
struct MemoryUsage(Shards);

impl std::fmt::Debug for MemoryUsage {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("MemoryUsage")
    }
}

impl Collector for MemoryUsage {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let help =
            "Bytes allocated on the heap and not yet freed, without RocksDB and other C libraries";
        gauge(&mut encoder, "bellwether_allocated_bytes", help, allocated_bytes())?;
        let help = "Memory used by RocksDB's memtables, block cache and table readers";
        let store = i64::try_from(self.0.store_memory_usage()).unwrap_or(i64::MAX);
        gauge(&mut encoder, "bellwether_rocksdb_memory_bytes", help, store)
    }
}

/// Returns the bytes that Rust code has allocated and not yet freed.
fn allocated_bytes() -> i64 {
    let totals = ALLOCATOR.count().all_time;
    // The threads' counters are read one after another, so a free can be seen without its allocation.
    let allocated = totals.alloc.saturating_sub(totals.dealloc);
    i64::try_from(allocated).unwrap_or(i64::MAX)
}

/// The restarts of each supervised task that has started.
#[derive(Debug)]
struct TaskRestarts;

impl Collector for TaskRestarts {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let help = "Restarts of a background task after a panic";
        let mut family = encoder.encode_descriptor(
            "bellwether_task_restarts",
            help,
            None,
            MetricType::Counter,
        )?;
        for (task, count) in tasks::restarts() {
            ConstCounter::new(count).encode(family.encode_family(&[("task", task)])?)?;
        }
        Ok(())
    }
}

/// Stored objects that this node cannot decode.
#[derive(Debug)]
struct UndecodableRecords;

impl Collector for UndecodableRecords {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let name = "bellwether_undecodable_records";
        let help = "Stored objects that this node could not decode; the log names their keys";
        let family = encoder.encode_descriptor(name, help, None, MetricType::Counter)?;
        ConstCounter::new(store::undecodable_count()).encode(family)
    }
}

/// The standard Prometheus process metrics.
#[derive(Debug)]
struct Process;

impl Collector for Process {
    fn encode(&self, mut encoder: DescriptorEncoder<'_>) -> Result<(), std::fmt::Error> {
        let Some(usage) = Usage::read() else { return Ok(()) };
        let cpu = ConstCounter::new(usage.cpu_seconds);
        let help = "Total user and system CPU time of this process";
        let metric = encoder.encode_descriptor(
            "process_cpu",
            help,
            Some(&Unit::Seconds),
            cpu.metric_type(),
        )?;
        cpu.encode(metric)?;
        gauge(
            &mut encoder,
            "process_resident_memory_bytes",
            "Resident memory size in bytes",
            usage.resident,
        )?;
        gauge(&mut encoder, "process_open_fds", "Open file descriptors", usage.open_files)
    }
}

fn gauge(
    encoder: &mut DescriptorEncoder<'_>,
    name: &str,
    help: &str,
    value: i64,
) -> Result<(), std::fmt::Error> {
    let gauge: prometheus_client::metrics::gauge::ConstGauge<i64> =
        prometheus_client::metrics::gauge::ConstGauge::new(value);
    gauge.encode(encoder.encode_descriptor(name, help, None, gauge.metric_type())?)
}

/// The resource usage of this process, from `/proc`.
struct Usage {
    cpu_seconds: f64,
    resident: i64,
    open_files: i64,
}

impl Usage {
    fn read() -> Option<Self> {
        let stat = std::fs::read_to_string("/proc/self/stat").ok()?;
        // The second field is the process name in parentheses, which may contain spaces.
        let fields: Vec<&str> = stat.rsplit_once(") ")?.1.split(' ').collect();
        let ticks = cpu_ticks(&fields)?;
        let pages: i64 = fields.get(21)?.parse().ok()?;
        let page = i64::try_from(rustix::param::page_size()).ok()?;
        let per_second = rustix::param::clock_ticks_per_second();
        let open = std::fs::read_dir("/proc/self/fd").ok()?.count();
        Some(Self {
            cpu_seconds: ticks as f64 / per_second as f64,
            resident: pages * page,
            open_files: i64::try_from(open).ok()?,
        })
    }
}

/// Returns user plus system CPU time in ticks, which can exceed 32 bits after a year on many cores. `fields` are those
/// of `/proc/self/stat` from the third on.
fn cpu_ticks(fields: &[&str]) -> Option<u64> {
    let field = |at: usize| fields.get(at)?.parse::<u64>().ok();
    Some(field(11)?.saturating_add(field(12)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn allocated_bytes_fall_when_another_thread_frees_them() {
        // Far more than concurrent tests allocate. The pages are never touched.
        let buffer = std::hint::black_box(Vec::<u8>::with_capacity(1 << 30));
        assert!(allocated_bytes() > 1 << 29);
        std::thread::spawn(move || drop(buffer)).join().unwrap();
        assert!(allocated_bytes() < 1 << 29);
    }

    #[test]
    fn cpu_ticks_do_not_overflow_32_bits() {
        let stat = "S 1 1 1 0 -1 4194560 0 0 0 0 4294967295 4294967295 0 0 20 0 1";
        let fields: Vec<&str> = stat.split(' ').collect();
        assert_eq!(cpu_ticks(&fields), Some(2 * 4_294_967_295));
        assert_eq!(cpu_ticks(&fields[..12]), None);
    }
}
