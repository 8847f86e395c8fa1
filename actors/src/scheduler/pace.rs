//! Spreads out the slots that become due at once after a start or takeover.
//!
//! Invariant: however many resources a node takes over, it starts their first checks at no more than the rate given to
//! [`StartPacer::new`]. This protects both the node and shared targets: a target flooded by its monitor looks like one that
//! is down.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::admission::Admission;

/// Rate of initial checks, per second for each CPU. It uses only a fraction of what a CPU can do.
const CHECKS_PER_SECOND_PER_CPU: u32 = 1_500;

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

    /// Reserves the next start time; `None` if there is none within `max_wait` of `now`.
    pub(crate) fn reserve(&self, now: Instant, max_wait: Duration) -> Option<Instant> {
        let mut free = self.next_free.lock();
        let at = free.map_or(now, |free| free.max(now));
        if at > now + max_wait {
            return None;
        }
        *free = Some(at + self.gap);
        Some(at)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn first_checks_are_spread_within_the_rest_of_their_slot() {
        let (start_pacer, now) = (StartPacer::new(10), Instant::now());
        let starts: Vec<_> = (0..100).map_while(|_| start_pacer.reserve(now, SECOND)).collect();
        assert_eq!(starts.len(), 11, "one second's worth, including both ends");
        assert!(starts.windows(2).all(|pair| pair[1] - pair[0] == SECOND / 10));
        assert_eq!(start_pacer.reserve(now, 2 * SECOND), Some(now + SECOND + SECOND / 10));
    }

    #[tokio::test(start_paused = true)]
    async fn single_resource_does_not_wait() {
        let (start_pacer, now) = (StartPacer::new(1), Instant::now());
        assert_eq!(start_pacer.reserve(now, SECOND), Some(now));
        let later = now + 5 * SECOND;
        assert_eq!(
            start_pacer.reserve(later, SECOND),
            Some(later),
            "unused capacity does not accumulate"
        );
    }
}
