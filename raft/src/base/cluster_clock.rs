//! The wall clock by which a node works. A node whose clock is off uses the median of all nodes' clocks, because a
//! maintenance window, a silence or a sample must mean the same time on each of them.
//!
//! Invariant: peers' clocks are extrapolated with the monotonic clock, so a jump of this node's is corrected at once.

use std::sync::Arc;

use model::WallTime;
use parking_lot::RwLock;

use super::clock::Clock;

/// Less skew than this only delays a rule or a window by as much.
pub const MAX_SKEW_MS: u64 = 2_000;

pub(crate) struct ClusterClock {
    pub(crate) local: Arc<dyn Clock>,
    /// Each peer's wall clock minus this node's monotonic clock, in milliseconds and in ascending order.
    offsets: RwLock<Vec<i64>>,
}

impl ClusterClock {
    pub(crate) fn new(local: Arc<dyn Clock>) -> Self {
        Self { local, offsets: RwLock::default() }
    }

    pub(crate) fn set_peers(&self, mut offsets: Vec<i64>) {
        offsets.sort_unstable();
        *self.offsets.write() = offsets;
    }

    /// In a tie either side may be wrong, so both have a skew.
    pub(crate) fn skew(&self) -> Option<i64> {
        let own = self.local.wall().0;
        let skews = self.medians(own).map(|median| own.saturating_sub(median));
        skews.into_iter().find(|skew| skew.unsigned_abs() > MAX_SKEW_MS)
    }

    /// Returns the two in the middle of all clocks, which are the same if their number is odd. Every check result reads
    /// the clock, so this does not allocate.
    fn medians(&self, own: i64) -> [i64; 2] {
        let offsets = self.offsets.read();
        if offsets.is_empty() {
            return [own, own];
        }
        let monotonic = self.local.boot_millis().cast_signed();
        let peer = |index: usize| offsets.get(index).map(|offset| offset.saturating_add(monotonic));
        // The clock with a rank among all is this node's, limited by the peers on both sides of that rank.
        [offsets.len() / 2, offsets.len().div_ceil(2)].map(|rank| {
            let below = rank.checked_sub(1).and_then(peer);
            own.clamp(below.unwrap_or(i64::MIN), peer(rank).unwrap_or(i64::MAX))
        })
    }
}

impl Clock for ClusterClock {
    /// Returns this node's time, unless a majority contradicts it.
    fn wall(&self) -> WallTime {
        let own = self.local.wall();
        let [lower, upper] = self.medians(own.0);
        let median = own.0.clamp(lower, upper);
        if median.abs_diff(own.0) > MAX_SKEW_MS { WallTime(median).min(WallTime::MAX) } else { own }
    }

    fn boot(&self) -> u64 {
        self.local.boot()
    }

    fn boot_millis(&self) -> u64 {
        self.local.boot_millis()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const UPTIME_MS: u64 = 50_000;

    struct Stopped(i64);

    impl Clock for Stopped {
        fn wall(&self) -> WallTime {
            WallTime(self.0)
        }

        fn boot(&self) -> u64 {
            1
        }

        fn boot_millis(&self) -> u64 {
            UPTIME_MS
        }
    }

    fn time_and_skew(own: i64, peers: &[i64]) -> (i64, Option<i64>) {
        let clock = ClusterClock::new(Arc::new(Stopped(own)));
        clock.set_peers(peers.iter().map(|wall| wall - UPTIME_MS.cast_signed()).collect());
        (clock.wall().0, clock.skew())
    }

    #[test]
    fn only_the_clock_that_a_majority_contradicts_is_corrected_and_reported() {
        assert_eq!(time_and_skew(9_000, &[0, 10]), (10, Some(8_990)));
        assert_eq!(time_and_skew(-9_000, &[0, 10]), (0, Some(-9_000)));
        assert_eq!(time_and_skew(0, &[10, 9_000]), (0, None));
        assert_eq!(time_and_skew(0, &[10, 20, 9_000]), (0, None));
        assert_eq!(time_and_skew(2_000, &[0, 0]), (2_000, None));
        assert_eq!(time_and_skew(9_000, &[]), (9_000, None));
    }

    #[test]
    fn a_tie_is_reported_by_both_sides_and_corrected_by_neither() {
        assert_eq!(time_and_skew(0, &[9_000]), (0, Some(-9_000)));
        assert_eq!(time_and_skew(9_000, &[0]), (9_000, Some(9_000)));
    }
}
