//! Decides when the lanes of a source write. A log entry and its fsync cost several times as much as the update in it,
//! so under sustained churn the lanes collect their updates, and write at the same instant to share one fsync.
//!
//! Invariant: an update waits at most one [`WINDOW`], and only if the previous window was busy.

use std::time::Duration;

use tokio::time::Instant;

/// A quarter of the second within which the `kubernetes` benchmark requires a change to be visible.
const WINDOW: Duration = Duration::from_millis(250);
/// A window with more writes is busy. At about 1 ms each, these take 4 % of a core.
const MAX_QUIET_WRITES: usize = 10;

/// Counts the writes that the lanes would make without it.
pub(super) struct Pacer {
    window_end: Instant,
    writes: usize,
    was_busy: bool,
}

impl Pacer {
    pub(super) fn new(now: Instant) -> Self {
        Self { window_end: now, writes: 0, was_busy: false }
    }

    /// Returns the time at which to write the updates that a lane has just found.
    pub(super) fn schedule(&mut self, now: Instant) -> Instant {
        if now >= self.window_end {
            self.was_busy = self.writes > MAX_QUIET_WRITES && now < self.window_end + WINDOW;
            self.window_end = if self.was_busy { self.window_end } else { now } + WINDOW;
            self.writes = 0;
        }
        self.writes += 1;
        if self.was_busy { self.window_end } else { now }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the times of the writes for updates at these times, in milliseconds.
    fn writes(updates: impl IntoIterator<Item = u64>) -> Vec<u128> {
        let start = Instant::now();
        let mut pacer = Pacer::new(start);
        let due = |at| (pacer.schedule(start + Duration::from_millis(at)) - start).as_millis();
        let mut writes: Vec<u128> = updates.into_iter().map(due).collect();
        writes.dedup();
        writes
    }

    #[test]
    fn a_burst_and_occasional_updates_are_written_at_once() {
        assert_eq!(writes(240..300), Vec::from_iter(240..300));
        assert_eq!(writes((0..2_000).step_by(50)), Vec::from_iter((0..2_000).step_by(50)));
    }

    #[test]
    fn sustained_churn_is_written_once_per_window_until_it_ends() {
        let writes = writes((0..1_000).step_by(5).chain([1_300]));
        assert_eq!(writes[49..], [245, 500, 750, 1_000, 1_300]);
    }
}
