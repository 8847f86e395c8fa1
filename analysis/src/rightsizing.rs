//! Recommends a container's CPU and memory requests from its usage.
//!
//! Invariants: a request is never above its limit, and memory is never lowered after an OOM kill.

mod patch;
mod size;
#[cfg(test)]
mod tests;
mod usage;

pub use self::{
    patch::{Workload, quote},
    size::Size,
    usage::Usage,
};

/// Bytes per mebibyte.
pub const MIB: f64 = 1_048_576.0;
/// Factor between the measured usage and the request.
const HEADROOM: f64 = 1.15;
/// After an OOM kill, memory grows by this factor, and at least by [`MIN_OOM_STEP`].
const OOM_FACTOR: f64 = 1.25;
const MIN_OOM_STEP: f64 = 100.0 * MIB;
/// A smaller share of the current request is not worth a rollout.
const MIN_RELATIVE_CHANGE: f64 = 0.15;
/// Usage above this share of a limit is close to it.
const NEAR_LIMIT: f64 = 0.85;

const CPU: Scale = Scale { min: 0.01, step: 0.005, min_change: 0.025 };
const MEMORY: Scale = Scale { min: 32.0 * MIB, step: 8.0 * MIB, min_change: 32.0 * MIB };

/// A container of a workload, across all of its pods.
#[derive(Debug, Clone, Default)]
pub struct Container {
    /// The CPU settings, in cores.
    pub cpu: Allocation,
    /// The memory settings, in bytes.
    pub memory: Allocation,
    /// The measured usage.
    pub usage: Usage,
    /// True for an init container.
    pub is_init: bool,
    /// True if it was OOM-killed.
    pub was_oom_killed: bool,
    /// The highest memory limit at which it was OOM-killed.
    pub oom_limit: Option<f64>,
}

/// The current settings of CPU or memory.
#[derive(Debug, Clone, Copy, Default)]
pub struct Allocation {
    /// The request.
    pub request: Option<f64>,
    /// The limit.
    pub limit: Option<f64>,
    /// True if a HorizontalPodAutoscaler scales on it, so that another request would change the number of pods.
    pub is_autoscaled: bool,
}

/// A setting that a recommendation can change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Field {
    /// `requests.cpu`.
    CpuRequest,
    /// `requests.memory`.
    MemoryRequest,
    /// `limits.memory`.
    MemoryLimit,
    /// `limits.cpu`.
    CpuLimit,
    /// `size.cpu`, the CPUs of a host.
    HostCpu,
    /// `size.memory`, the memory of a host.
    HostMemory,
}

/// A recommended value, in cores or bytes.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Change {
    /// The setting.
    pub field: Field,
    /// The current value.
    pub current: Option<f64>,
    /// The new value.
    pub recommended: f64,
}

/// The smallest request, its resolution, and the smallest change.
struct Scale {
    min: f64,
    step: f64,
    min_change: f64,
}

impl Container {
    /// Returns the changes that are worth a rollout. Only an OOM kill leads to one without enough usage data.
    #[must_use]
    pub fn changes(&self) -> Vec<Change> {
        let cpu = self.usage.cpu().ok().map(|cores| CPU.round_up(cores * HEADROOM));
        let cpu = cpu.and_then(|cores| self.cpu.change(Field::CpuRequest, cores, &CPU));
        let memory = if self.was_oom_killed { self.after_oom_kill() } else { self.memory_change() };
        cpu.into_iter().chain(memory).collect()
    }

    /// Returns `CPU` and `memory`, if their usage is close to the limit. A limit hides how much more is needed.
    pub fn near_limits(&self) -> impl Iterator<Item = &'static str> {
        let all =
            [("CPU", self.cpu, self.usage.cpu()), ("memory", self.memory, self.usage.memory())];
        all.into_iter().filter_map(|(name, allocation, used)| {
            (used.ok()? > allocation.limit? * NEAR_LIMIT).then_some(name)
        })
    }

    fn memory_change(&self) -> Vec<Change> {
        let bytes = self.usage.memory().ok().map(|peak| MEMORY.round_up(peak * HEADROOM));
        Vec::from_iter(
            bytes.and_then(|bytes| self.memory.change(Field::MemoryRequest, bytes, &MEMORY)),
        )
    }

    /// Starts from the limit at the time of the kill, so that advice which was followed is not repeated.
    fn after_oom_kill(&self) -> Vec<Change> {
        let Some(short) = self.oom_limit.or(self.usage.peak_memory()) else { return Vec::new() };
        let needed = MEMORY.round_up((short * OOM_FACTOR).max(short + MIN_OOM_STEP));
        let is_short = self.memory.limit.is_some_and(|limit| limit < needed);
        let limit = is_short.then_some(Change {
            field: Field::MemoryLimit,
            current: self.memory.limit,
            recommended: needed,
        });
        let peak = self.usage.peak_memory().unwrap_or_default();
        let raised =
            Allocation { limit: self.memory.limit.map(|old| old.max(needed)), ..self.memory };
        let wanted = needed.max(MEMORY.round_up(peak * HEADROOM));
        let request = raised.change(Field::MemoryRequest, wanted, &MEMORY);
        request.filter(Change::is_increase).into_iter().chain(limit).collect()
    }
}

impl Allocation {
    fn change(&self, field: Field, wanted: f64, scale: &Scale) -> Option<Change> {
        let recommended = self.limit.map_or(wanted, |limit| wanted.min(limit));
        let is_large = |current: f64| {
            (recommended - current).abs() >= scale.min_change.max(current * MIN_RELATIVE_CHANGE)
        };
        let is_wanted = !self.is_autoscaled && self.request.is_none_or(is_large);
        is_wanted.then_some(Change { field, current: self.request, recommended })
    }
}

impl Change {
    /// True if the value grows, or is set for the first time.
    #[must_use]
    pub fn is_increase(&self) -> bool {
        self.current.is_none_or(|current| self.recommended > current)
    }
}

impl Scale {
    fn round_up(&self, value: f64) -> f64 {
        ((value / self.step).ceil() * self.step).max(self.min)
    }
}
