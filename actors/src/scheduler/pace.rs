//! Spreads out the slots that become due at once after a start or takeover.
//!
//! Invariant: however many resources a node takes over, it starts their first checks at no more than the rate given to
//! [`Pace::new`]. This protects both the node and shared targets: a target flooded by its monitor looks like one that
//! is down.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::admission::Admission;

/// First checks per second and CPU; a fraction of a CPU's capacity.
const A_SECOND: u32 = 1_500;

/// Rate limiter for the first checks of all shards of a node. Clones share it.
#[derive(Debug, Clone)]
pub(crate) struct Pace {
    gap: Duration,
    free: Arc<Mutex<Option<Instant>>>,
    pub(super) admission: Admission,
}

impl Pace {
    /// Creates a limiter for this machine's number of CPUs.
    pub(crate) fn of_this_machine() -> Self {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        Self::new(A_SECOND.saturating_mul(u32::try_from(processors).unwrap_or(1)))
    }

    /// Creates a limiter for this many checks per second.
    fn new(a_second: u32) -> Self {
        Self {
            gap: Duration::from_secs(1) / a_second.max(1),
            free: Arc::default(),
            admission: Admission::default(),
        }
    }

    /// Reserves the next start time; `None` if there is none within `most` of `now`.
    pub(crate) fn place(&self, now: Instant, most: Duration) -> Option<Instant> {
        let mut free = self.free.lock();
        let at = free.map_or(now, |free| free.max(now));
        if at > now + most {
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
    async fn first_checks_are_spread_and_never_beyond_what_is_left_of_their_slot() {
        let (pace, now) = (Pace::new(10), Instant::now());
        let places: Vec<_> = (0..100).map_while(|_| pace.place(now, SECOND)).collect();
        assert_eq!(places.len(), 11, "one second's worth, including both ends");
        assert!(places.windows(2).all(|pair| pair[1] - pair[0] == SECOND / 10));
        assert_eq!(pace.place(now, 2 * SECOND), Some(now + SECOND + SECOND / 10));
    }

    #[tokio::test(start_paused = true)]
    async fn a_resource_that_comes_alone_does_not_wait() {
        let (pace, now) = (Pace::new(1), Instant::now());
        assert_eq!(pace.place(now, SECOND), Some(now));
        let later = now + 5 * SECOND;
        assert_eq!(pace.place(later, SECOND), Some(later), "unused capacity does not accumulate");
    }
}
