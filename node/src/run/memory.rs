//! Monitors the memory use of this process against its limit.
//!
//! Invariant: reads are shed before the OOM killer ends the process. Writes and reports are not shed, because their
//! queues bound their memory.

mod limit;

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    thread,
    time::Duration,
};

use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::{info, warn};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Shedding starts above this percentage of the limit, and stops below the next one.
const SHED_ABOVE: u64 = 85;
const RESUME_BELOW: u64 = 80;

/// A handle to the memory monitor. Its thread stops when the last clone is dropped.
#[derive(Debug, Clone)]
pub(super) struct Memory {
    state: Arc<MemoryState>,
    _thread: Arc<Option<DropGuard>>,
}

#[derive(Debug, Default)]
struct MemoryState {
    /// The limit in bytes. Zero means unknown, and disables shedding.
    limit: u64,
    resident: AtomicU64,
    shedding: AtomicBool,
}

/// Returns the configured memory limit, or else the cgroup's, in bytes.
pub(super) fn limit(configured: Option<u64>) -> Option<u64> {
    configured.or_else(limit::cgroup_limit)
}

impl Memory {
    /// Starts monitoring, if a limit is configured or set by the cgroup.
    pub(super) fn watch(configured: Option<u64>) -> Self {
        let Some(limit) = limit(configured) else {
            info!(
                "no memory limit is known; set node.memory_limit, so that reads are rejected before memory runs out"
            );
            return Self { state: Arc::default(), _thread: Arc::default() };
        };
        info!(limit, "lists and watches are rejected above 85 % of the memory limit");
        let (state, stop) =
            (Arc::new(MemoryState { limit, ..MemoryState::default() }), CancellationToken::new());
        let (watched, stopped) = (Arc::clone(&state), stop.clone());
        let spawned = thread::Builder::new().name("memory".to_owned()).spawn(move || {
            tasks::supervised_blocking("memory-monitor", || {
                while !stopped.is_cancelled() {
                    if let Some(resident) = resident() {
                        watched.update(resident);
                    }
                    thread::sleep(POLL_INTERVAL);
                }
            });
        });
        if let Err(error) = spawned {
            warn!(%error, "cannot start the memory monitor");
        }
        Self { state, _thread: Arc::new(Some(stop.drop_guard())) }
    }

    /// Returns the reason if reads must be shed. `expected` is the memory that reads in flight may still use. Measures
    /// again, because many reads can arrive between two polls.
    pub(super) fn shortage(&self, expected: u64) -> Option<String> {
        if self.state.limit == 0 {
            return None;
        }
        if let Some(resident) = resident() {
            self.state.update(resident);
        }
        self.state.shortage(expected)
    }

    /// Returns the limit in bytes, if known, and true if reads are being shed.
    pub(super) fn limit(&self) -> Option<(u64, bool)> {
        let MemoryState { limit, shedding, .. } = &*self.state;
        (*limit > 0).then(|| (*limit, shedding.load(Relaxed)))
    }
}

impl MemoryState {
    fn update(&self, resident: u64) {
        self.resident.store(resident, Relaxed);
        let now = is_short(resident, self.limit, self.shedding.load(Relaxed));
        // The swap ensures that only one of several concurrent callers logs the change.
        let was = self.shedding.swap(now, Relaxed);
        let limit = self.limit;
        if now && !was {
            warn!(resident, limit, "memory is low: lists and watches are rejected");
        } else if was && !now {
            info!(resident, limit, "memory has recovered: lists and watches are served again");
        }
    }

    fn shortage(&self, expected: u64) -> Option<String> {
        let resident = self.resident.load(Relaxed);
        let shedding = self.shedding.load(Relaxed);
        let full = self.limit > 0 && is_short(resident.saturating_add(expected), self.limit, false);
        (shedding || full).then(|| {
            let mib = |bytes: u64| bytes >> 20;
            let used = format!("{} MiB of its {} MiB memory limit", mib(resident), mib(self.limit));
            if shedding {
                format!("the node uses {used}")
            } else {
                format!("the node uses {used}, and reads in progress need {} MiB", mib(expected))
            }
        })
    }
}

fn is_short(resident: u64, limit: u64, shedding: bool) -> bool {
    let share = if shedding { RESUME_BELOW } else { SHED_ABOVE };
    u128::from(resident) * 100 > u128::from(limit) * u128::from(share)
}

/// Returns the resident set size in bytes, or `None` if `/proc` cannot be read.
fn resident() -> Option<u64> {
    let pages = std::fs::read_to_string("/proc/self/statm").ok()?;
    let pages: u64 = pages.split(' ').nth(1)?.parse().ok()?;
    Some(pages * rustix::param::page_size() as u64)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_are_shed_above_85_percent_and_resume_below_80() {
        assert!(!is_short(850, 1_000, false));
        assert!(is_short(851, 1_000, false));
        assert!(is_short(801, 1_000, true), "hysteresis prevents flapping");
        assert!(!is_short(800, 1_000, true));
        let state = MemoryState { limit: 1_000 << 20, ..MemoryState::default() };
        assert_eq!(state.shortage(0), None);
        state.update(900 << 20);
        let shortage = state.shortage(0).unwrap();
        assert_eq!(shortage, "the node uses 900 MiB of its 1000 MiB memory limit");
        state.update(700 << 20);
        assert_eq!(state.shortage(100 << 20), None);
        let shortage = state.shortage(200 << 20).unwrap();
        assert!(shortage.ends_with("and reads in progress need 200 MiB"), "{shortage}");
    }

    #[test]
    fn without_a_limit_nothing_is_shed_and_this_process_has_a_size() {
        let state = MemoryState::default();
        assert_eq!(state.shortage(1 << 60), None);
        assert!(resident().is_some_and(|bytes| bytes > 1 << 20));
    }
}
