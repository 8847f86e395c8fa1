//! Spreads out the slots that become due at once after a start or takeover.
//!
//! Invariant: however many resources a node takes over, it starts their first checks at no more than the rate given to
//! [`StartPacer::new`], unless they would otherwise be missed. This protects both the node and shared targets: a target
//! flooded by its monitor looks like one that is down.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::admission::Admission;

/// Rate of initial checks, per second for each CPU. It uses only a fraction of what a CPU can do.
const CHECKS_PER_SECOND_PER_CPU: u32 = 1_500;
/// Checks that start on time use up the rate only this far ahead, so that a new resource on a busy node is still
/// checked without a noticeable delay.
const MAX_DEBT: Duration = Duration::from_millis(100);

/// Rate limiter for the first checks of all shards of a node. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct StartPacer {
    gap: Duration,
    next_free: Arc<Mutex<Option<Instant>>>,
    pub(super) admission: Admission,
}

impl StartPacer {
    /// Creates a limiter for this machine's number of CPUs.
    pub(crate) fn for_this_machine() -> Self {
        let cpus = std::thread::available_parallelism().map_or(1, usize::from);
        Self::new(CHECKS_PER_SECOND_PER_CPU.saturating_mul(u32::try_from(cpus).unwrap_or(1)))
    }

    /// Creates a limiter for this many checks per second.
    fn new(per_second: u32) -> Self {
        Self {
            gap: Duration::from_secs(1) / per_second.max(1),
            next_free: Arc::default(),
            admission: Admission::default(),
        }
    }

    /// Reserves the next start time for this many checks.
    pub(super) fn reserve(&self, now: Instant, checks: u32) -> Instant {
        let mut free = self.next_free.lock();
        let at = free.map_or(now, |free| free.max(now));
        *free = Some(at + self.gap * checks);
        at
    }

    /// Counts a check that starts without a reservation.
    pub(super) fn count_unreserved(&self, now: Instant) {
        let mut free = self.next_free.lock();
        let at = free.map_or(now, |free| free.max(now));
        if at < now + MAX_DEBT {
            *free = Some(at + self.gap);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn reservations_follow_the_rate_and_unused_capacity_does_not_accumulate() {
        let pacer = StartPacer::new(10);
        let now = Instant::now();
        assert_eq!(pacer.reserve(now, 5), now);
        assert_eq!(pacer.reserve(now, 1), now + SECOND / 2);
        let later = now + 5 * SECOND;
        assert_eq!(pacer.reserve(later, 1), later);
        assert_eq!(pacer.reserve(later, 1), later + SECOND / 10);
    }

    #[test]
    fn regular_checks_delay_first_checks_but_do_not_starve_them() {
        let pacer = StartPacer::new(1_000);
        let now = Instant::now();
        (0..10_000).for_each(|_| pacer.count_unreserved(now));
        assert_eq!(pacer.reserve(now, 1), now + MAX_DEBT);
    }
}
