//! The periods affected by faults.

use crate::{
    history::{History, Moment},
    invariants::{IN_FLIGHT_MS, STALE_LEADER_MS},
};

/// Maximum time in ms from a target's response until its result is committed, without faults. Reports are batched for
/// 20 ms; the rest is headroom for machines with few CPUs.
const COMMIT_DELAY_MS: u64 = 2_000;

/// Sorted, disjoint time ranges.
#[derive(Debug, Default)]
pub(super) struct Spans(Vec<(Moment, Moment)>);

impl Spans {
    /// Returns the periods in which a target's response may go unrecorded or be logged late: around process exits and
    /// leader changes, and while the harness was delayed.
    pub(super) fn of_faults(history: &History) -> Self {
        let about = |at: Moment, after: u64| (at.saturating_sub(COMMIT_DELAY_MS), at + after);
        let ends = history.exit_times().map(|at| about(at, IN_FLIGHT_MS));
        let leader_changes = history.turns.iter().map(|at| about(*at, STALE_LEADER_MS));
        let lags = history.lags.iter().map(|lag| (lag.from, lag.until + IN_FLIGHT_MS));
        Self::of(ends.chain(leader_changes).chain(lags).collect())
    }

    fn of(mut all: Vec<(Moment, Moment)>) -> Self {
        all.sort_unstable();
        let mut spans: Vec<(Moment, Moment)> = Vec::new();
        for (from, until) in all {
            match spans.last_mut().filter(|last| from <= last.1) {
                Some(last) => last.1 = last.1.max(until),
                None => spans.push((from, until)),
            }
        }
        Self(spans)
    }

    /// Returns true if a time is in one of the ranges.
    pub(super) fn contain(&self, at: Moment) -> bool {
        let begun = self.0.partition_point(|(from, _)| *from <= at);
        begun.checked_sub(1).is_some_and(|last| at <= self.0[last].1)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::history::{Lag, ProcessExit};

    #[test]
    fn overlapping_ranges_are_merged() {
        let (node, how) = ("n1".to_owned(), "killed".to_owned());
        let history = History {
            ends: vec![ProcessExit { node, at: 4_000, expected: true, how }],
            turns: vec![5_000, 20_000],
            lags: vec![Lag { from: 30_000, until: 30_200 }],
            ..History::default()
        };
        let spans = Spans::of_faults(&history);
        assert_eq!(spans.0, [(2_000, 7_000), (18_000, 22_000), (30_000, 30_700)]);
        for (at, within) in [(1_999, false), (2_000, true), (7_000, true), (7_001, false)] {
            assert_eq!(spans.contain(at), within, "{at}");
        }
        assert!(spans.contain(30_700) && !spans.contain(40_000) && !Spans::default().contain(0));
    }
}
