//! Predicts the leader's requests for a check, and continues their rhythm when they stop.
//!
//! Invariant: the times of results are one interval apart and a grace period into their slots, so that neither a late
//! timer nor a small error of the clock leaves a slot without one.

use std::time::Duration;

use tokio::time::Instant;

/// A request is overdue after a quarter of the interval, or after this long.
const MAX_GRACE: Duration = Duration::from_secs(2);
/// A leader requests a new check within this time, however long its interval.
const FIRST_REQUEST: Duration = Duration::from_secs(10);
/// Guards against an assignment with an interval of zero.
const MIN_INTERVAL: Duration = Duration::from_millis(10);

/// The expected time of the next request.
#[derive(Clone)]
pub(super) struct Schedule {
    interval: Duration,
    grace: Duration,
    expected: Instant,
    /// True if the last request came when it was expected.
    is_in_phase: bool,
}

impl Schedule {
    pub(super) fn new(interval: Duration, now: Instant, is_connected: bool) -> Self {
        let interval = interval.max(MIN_INTERVAL);
        let expected = if is_connected { now + interval.min(FIRST_REQUEST) } else { now };
        Self { interval, grace: (interval / 4).min(MAX_GRACE), expected, is_in_phase: false }
    }

    pub(super) fn overdue_at(&self) -> Instant {
        self.expected + self.grace
    }

    /// Notes a request, and returns the time for its result.
    pub(super) fn requested(&mut self, at: Instant) -> Instant {
        let is_expected = at + self.grace >= self.expected;
        let was_in_phase = std::mem::replace(&mut self.is_in_phase, is_expected);
        // A new leader sends its first request anywhere in the slot, so one exception does not shift the phase.
        if was_in_phase && !is_expected {
            return at;
        }
        self.expected = at + self.interval;
        at + self.grace
    }

    /// Notes a run without a request, and returns the time for its result. Slots that have passed are skipped.
    pub(super) fn overdue(&mut self, now: Instant) -> Instant {
        let passed = (now - self.overdue_at()).as_millis() / self.interval.as_millis();
        self.expected += self.interval * u32::try_from(passed).unwrap_or(u32::MAX);
        let at = self.overdue_at();
        self.expected += self.interval;
        at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns a schedule of 30 s after requests at these seconds, and a function that converts seconds.
    fn after(requests: &[u64]) -> (Schedule, impl Fn(u64) -> Instant + use<>) {
        let start = Instant::now();
        let at = move |seconds| start + Duration::from_secs(seconds);
        let mut schedule = Schedule::new(Duration::from_secs(30), start, true);
        for &request in requests {
            while schedule.overdue_at() < at(request) {
                schedule.overdue(schedule.overdue_at());
            }
            schedule.requested(at(request));
        }
        (schedule, at)
    }

    #[test]
    fn late_timers_do_not_shift_the_results() {
        let (mut schedule, at) = after(&[5, 35]);
        assert_eq!(schedule.overdue_at(), at(67));
        let times = [68, 126, 127, 300].map(|now| schedule.overdue(at(now)));
        assert_eq!(times, [67, 97, 127, 277].map(at));
    }

    #[test]
    fn one_late_request_does_not_shift_the_phase_but_a_new_rhythm_does() {
        for (requests, overdue) in [(&[5, 35, 90][..], 97), (&[5, 35, 80, 110], 142)] {
            let (schedule, at) = after(requests);
            assert_eq!(schedule.overdue_at(), at(overdue), "{requests:?}");
        }
    }
}
