//! Recommends the size of a host, or the limits of a container outside Kubernetes.
//!
//! Invariant: with the same usage, a size that follows the advice gets no further advice.

use super::{Change, Field, MIB, NEAR_LIMIT, Scale, Usage};

/// Unlike a request, a size cannot be exceeded. This puts the usage at two thirds, well below [`NEAR_LIMIT`].
const HEADROOM: f64 = 1.5;
/// Machine types come in steps of two, and the kernel reports a little less memory than the type has.
const MAX_REDUCED_SHARE: f64 = 0.55;
const GIB: f64 = 1_024.0 * MIB;

const HOST_CPU: Scale = Scale { min: 1.0, step: 1.0, min_change: 1.0 };
const HOST_MEMORY: Scale = Scale { min: GIB, step: GIB, min_change: GIB / 2.0 };
// The minimums leave an idle container enough to start.
const CPU_LIMIT: Scale = Scale { min: 0.25, step: 0.25, min_change: 0.025 };
const MEMORY_LIMIT: Scale = Scale { min: 64.0 * MIB, step: 32.0 * MIB, min_change: 16.0 * MIB };

/// The size and usage of a host or a container.
#[derive(Debug, Clone, Default)]
pub struct Size {
    /// False for a container.
    pub is_host: bool,
    /// The cores; `None` without a limit. None is then recommended, because it would only slow the container down.
    pub cpu: Option<f64>,
    /// The memory in bytes; `None` without a limit.
    pub memory: Option<f64>,
    /// The measured usage.
    pub usage: Usage,
    /// True after an OOM kill or a crash, whose peak the samples may have missed. Memory is then not lowered.
    pub has_crashed: bool,
    /// The highest memory limit at which a process of the container was OOM-killed.
    pub oom_limit: Option<f64>,
}

impl Size {
    /// Returns the changes for a usage that is close to the size, or needs only about half of it.
    #[must_use]
    pub fn changes(&self) -> Vec<Change> {
        self.cpu_change().into_iter().chain(self.memory_change()).collect()
    }

    fn cpu_change(&self) -> Option<Change> {
        let field = if self.is_host { Field::HostCpu } else { Field::CpuLimit };
        let scale = if self.is_host { HOST_CPU } else { CPU_LIMIT };
        change(field, Some(self.cpu?), self.usage.cpu().ok()?, &scale)
    }

    fn memory_change(&self) -> Option<Change> {
        let field = if self.is_host { Field::HostMemory } else { Field::MemoryLimit };
        let scale = if self.is_host { HOST_MEMORY } else { MEMORY_LIMIT };
        let peak = self.usage.memory().into_iter().chain(self.oom_limit).reduce(f64::max)?;
        let found = change(field, self.memory, peak, &scale)?;
        let is_raised = self.memory.is_some() && found.is_increase();
        (is_raised || !self.has_crashed).then_some(found)
    }
}

fn change(field: Field, current: Option<f64>, used: f64, scale: &Scale) -> Option<Change> {
    let recommended = scale.round_up(used * HEADROOM);
    let is_wanted = current.is_none_or(|size| {
        let is_misfit = used > size * NEAR_LIMIT || recommended <= size * MAX_REDUCED_SHARE;
        is_misfit && (recommended - size).abs() >= scale.min_change
    });
    is_wanted.then_some(Change { field, current, recommended })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::MINUTE;

    /// A container that has used 0.3 cores and 200 MiB for two days.
    fn container(cpu: Option<f64>, mebibytes: Option<f64>) -> Size {
        let mut usage = Usage::default();
        for time in (0..2_880).map(|minute| minute * MINUTE) {
            usage.add_cores(time, MINUTE, 0.3);
            usage.add_memory([(time, 200.0 * MIB)]);
        }
        Size { cpu, memory: mebibytes.map(|limit| limit * MIB), usage, ..Size::default() }
    }

    fn advice(size: &Size) -> Vec<String> {
        size.changes().iter().map(|one| one.field.quantity(one.recommended)).collect()
    }

    #[test]
    fn a_size_that_is_too_large_or_too_small_gets_advice_once() {
        assert_eq!(advice(&container(Some(4.0), Some(2_048.0))), ["500m", "320Mi"]);
        assert_eq!(advice(&container(Some(0.3), Some(210.0))), ["500m", "320Mi"]);
        assert!(advice(&container(Some(0.5), Some(320.0))).is_empty());
        assert_eq!(advice(&container(None, None)), ["320Mi"]);
    }

    #[test]
    fn memory_only_grows_after_a_crash() {
        for limit in [None, Some(2_048.0)] {
            assert!(advice(&Size { has_crashed: true, ..container(None, limit) }).is_empty());
        }
        let killed = Size {
            has_crashed: true,
            oom_limit: Some(2.0 * GIB),
            ..container(None, Some(2_048.0))
        };
        assert_eq!(advice(&killed), ["3Gi"]);
        assert!(advice(&Size { memory: Some(3.0 * GIB), ..killed }).is_empty());
    }
}
