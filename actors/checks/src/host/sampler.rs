//! Samples the host's metrics once for all concurrent checks.
//!
//! Invariant: rates cover the time since the previous sample, and at least [`MIN_WINDOW`]. A thread that hangs in the
//! kernel blocks only this sampler, and no second thread is started.

use std::{path::Path, sync::Arc, time::Duration};

use client::{Phase, ProbeError, timings::put};
use model::{Metrics, Miss};
use sysinfo::{Networks, System};
use tokio::{
    sync::{Mutex, OwnedMutexGuard},
    time::{Instant, sleep_until},
};

use super::{
    disks::Disks,
    stalls::{CpuTimes, pressures},
};

/// The window of the first sample, and the minimum window of later ones.
const MIN_WINDOW: Duration = Duration::from_millis(200);
const STAT: &str = "/proc/stat";

/// Samples the host.
#[derive(Clone, Default)]
pub(crate) struct Sampler {
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    collector: Option<Collector>,
    last: Option<(Instant, Sample)>,
}

/// The host's state at one point in time.
#[derive(Debug, Clone, Default)]
pub(super) struct Sample {
    pub(super) metrics: Metrics,
    /// Mount points of disks that have become read-only.
    pub(super) read_only: Vec<String>,
}

/// Holds the counters of the previous sample.
struct Collector {
    system: System,
    networks: Networks,
    disks: Disks,
    times: Option<CpuTimes>,
    collect: Instant,
}

impl Sampler {
    /// Returns the host's current metrics, or the cached sample if it is younger than [`MIN_WINDOW`].
    pub(super) async fn sample(&self) -> Result<Sample, ProbeError> {
        let mut state = Arc::clone(&self.state).lock_owned().await;
        if let Some((read, sample)) = &state.last
            && read.elapsed() < MIN_WINDOW
        {
            return Ok(sample.clone());
        }
        if state.collector.is_none() {
            state = blocking(state, State::prepare).await?;
        }
        if let Some(collector) = &state.collector {
            sleep_until(collector.collect + MIN_WINDOW).await;
        }
        state = blocking(state, State::read).await?;
        let last = state.last.as_ref().map(|(_, sample)| sample.clone());
        last.ok_or_else(|| ProbeError::missed(Miss::Crashed, "the host's metrics were not read"))
    }
}

impl State {
    fn prepare(&mut self) -> Result<(), ProbeError> {
        let unusable = |error: sysinfo::Error| {
            ProbeError::missed(Miss::Resources, format!("cannot sample this host: {error:?}"))
        };
        let mut system = System::new().map_err(unusable)?;
        system.refresh_cpu_usage();
        let networks = Networks::new_with_refreshed_list().map_err(unusable)?;
        let cpu_times = CpuTimes::parse(&read_proc_stat()?);
        let (disks, collect) = (Disks::default(), Instant::now());
        self.collector = Some(Collector { system, networks, disks, times: cpu_times, collect });
        Ok(())
    }

    fn read(&mut self) -> Result<(), ProbeError> {
        let Some(collector) = &mut self.collector else {
            return self.prepare();
        };
        let cpu_times = CpuTimes::parse(&read_proc_stat()?);
        let sample = collector.collect(cpu_times);
        self.last = Some((collector.collect, sample));
        Ok(())
    }
}

/// Reads `/proc/stat`. Running out of file descriptors is a miss, because the other metrics would be stale.
fn read_proc_stat() -> Result<String, ProbeError> {
    std::fs::read_to_string(STAT).or_else(|error| {
        match ProbeError::io(&error, Phase::Waiting, STAT) {
            missed @ ProbeError::Missed { .. } => Err(missed),
            ProbeError::Failed { .. } => Ok(String::new()),
        }
    })
}

impl Collector {
    fn collect(&mut self, cpu_times: Option<CpuTimes>) -> Sample {
        let mut metrics = Metrics::default();
        if let (Some(now), Some(before)) = (&cpu_times, &self.times) {
            now.record_since(before, &mut metrics);
        }
        self.times = cpu_times;
        pressures(&mut metrics);
        self.cpus(&mut metrics);
        self.memory(&mut metrics);
        self.network(&mut metrics);
        let read_only = self.disks.read(&mut metrics);
        if let Ok(seconds) = System::uptime() {
            put(&mut metrics, "uptime_seconds", number(seconds));
        }
        Sample { metrics, read_only }
    }

    fn cpus(&mut self, metrics: &mut Metrics) {
        self.system.refresh_cpu_usage();
        metrics.cpu_usage_percent =
            Some(f64::from(self.system.global_cpu_usage()).clamp(0.0, 100.0));
        put(metrics, "cpu_count", number(self.system.cpus().len() as u64));
        if let Ok(load) = System::load_average() {
            put(metrics, "load1", load.one);
            put(metrics, "load5", load.five);
            put(metrics, "load15", load.fifteen);
        }
    }

    fn memory(&mut self, metrics: &mut Metrics) {
        self.system.refresh_memory();
        let (total, available) = (self.system.total_memory(), self.system.available_memory());
        let used = total.saturating_sub(available);
        metrics.memory_usage_percent = percent(used, total);
        put(metrics, "memory_total_bytes", number(total));
        put(metrics, "memory_used_bytes", number(used));
        if let Some(swap) = percent(self.system.used_swap(), self.system.total_swap()) {
            put(metrics, "swap_usage_percent", swap);
        }
    }

    fn network(&mut self, metrics: &mut Metrics) {
        self.networks.refresh(true);
        let now = Instant::now();
        let seconds = now.duration_since(self.collect).as_secs_f64();
        let moved = (seconds > 0.0).then(|| number(network_bytes(&self.networks)) / seconds);
        metrics.network_io_bytes_per_sec = moved;
        self.collect = now;
    }
}

/// Runs a step on the blocking thread pool.
async fn blocking(
    mut state: OwnedMutexGuard<State>,
    step: impl FnOnce(&mut State) -> Result<(), ProbeError> + Send + 'static,
) -> Result<OwnedMutexGuard<State>, ProbeError> {
    let done = tokio::task::spawn_blocking(move || step(&mut state).map(|()| state)).await;
    done.unwrap_or_else(|error| Err(ProbeError::missed(Miss::Crashed, error.to_string())))
}

/// Returns bytes received and sent since the last sample. Only devices count, because traffic of containers, bridges
/// and bonds also passes a device. Without devices, as in a container, all interfaces but loopback count.
fn network_bytes(networks: &Networks) -> u64 {
    let moved = |device: bool| {
        let counted = networks.iter().filter_map(move |(name, data)| {
            let name = name.to_string_lossy();
            let counts = if device { is_device(&name) } else { !is_loopback(&name) };
            counts.then(|| data.received().saturating_add(data.transmitted()))
        });
        counted.reduce(u64::saturating_add)
    };
    moved(true).or_else(|| moved(false)).unwrap_or_default()
}

/// Returns true if the interface is backed by physical or virtual hardware. An interface that is a member of another
/// device is counted there.
fn is_device(interface: &str) -> bool {
    let path = Path::new("/sys/class/net").join(interface);
    path.join("device").exists() && !path.join("master/device").exists()
}

fn is_loopback(name: &str) -> bool {
    name.strip_prefix("lo").is_some_and(|rest| rest.bytes().all(|b| b.is_ascii_digit()))
}

fn percent(part: u64, whole: u64) -> Option<f64> {
    (whole > 0).then(|| 100.0 * number(part) / number(whole))
}

#[expect(clippy::cast_precision_loss, reason = "bytes and seconds are far below 2^53")]
fn number(count: u64) -> f64 {
    count as f64
}
