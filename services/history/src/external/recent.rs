//! The requests that the store has accepted lately. VictoriaMetrics acknowledges samples before they are durable, so
//! they are sent again after a connection failure.
//!
//! Invariant: a request is repeated at most once, so an overloaded store gets at most twice the load.

use std::{collections::VecDeque, time::Duration};

use tokio::time::Instant;

/// Many times the 5 s of VictoriaMetrics' `-inmemoryDataFlushInterval`.
const MAX_AGE: Duration = Duration::from_secs(60);
/// About a million samples.
const MAX_BYTES: usize = 32 << 20;

pub(crate) struct RecentRequests {
    max_bytes: usize,
    bytes: usize,
    /// Each body with the time of its response, oldest first.
    bodies: VecDeque<(Instant, Vec<u8>)>,
    /// Number of bodies at the front that wait to be sent again. They do not expire.
    unconfirmed: usize,
}

impl RecentRequests {
    /// Uses at most as much of the history's memory as the head, which is now nearly empty.
    pub(super) fn new(memory: usize) -> Self {
        let max_bytes = MAX_BYTES.min(memory / 16);
        Self { max_bytes, bytes: 0, bodies: VecDeque::new(), unconfirmed: 0 }
    }

    pub(crate) fn push(&mut self, mut body: Vec<u8>) {
        body.shrink_to_fit();
        self.bytes += body.len();
        self.bodies.push_back((Instant::now(), body));
        while let Some((at, oldest)) = self.bodies.get(self.unconfirmed)
            && (self.bytes > self.max_bytes || at.elapsed() > MAX_AGE)
        {
            self.bytes -= oldest.len();
            self.bodies.remove(self.unconfirmed);
        }
    }

    /// Returns about `max_bytes` of the bodies that were accepted after `since`. They are spread evenly, and `round`
    /// shifts them, so that no scrape target is always left out.
    pub(super) fn sample(&self, since: Instant, max_bytes: usize, round: usize) -> Vec<Vec<u8>> {
        let new = || self.bodies.iter().filter(|(at, _)| *at > since).map(|(_, body)| body);
        let stride = new().map(Vec::len).sum::<usize>().div_ceil(max_bytes).max(1);
        new().skip(round % stride).step_by(stride).cloned().collect()
    }

    /// Records that the store may have crashed.
    pub(crate) fn mark_unconfirmed(&mut self) {
        self.unconfirmed = self.bodies.len();
    }

    pub(super) fn take_unconfirmed(&mut self) -> Vec<Vec<u8>> {
        let count = std::mem::take(&mut self.unconfirmed);
        let bodies: Vec<_> = self.bodies.drain(..count).map(|(_, body)| body).collect();
        self.bytes -= bodies.iter().map(Vec::len).sum::<usize>();
        bodies
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn the_minute_before_a_failure_is_repeated_once_however_long_the_outage_is() {
        let mut recent = RecentRequests::new(3 * 16);
        recent.push(vec![1]);
        advance(2 * MAX_AGE).await;
        recent.push(vec![2]);
        recent.mark_unconfirmed();
        advance(10 * MAX_AGE).await;
        (3..=6).for_each(|byte| recent.push(vec![byte]));
        assert_eq!(recent.take_unconfirmed(), [[2]]);
        recent.mark_unconfirmed();
        assert_eq!(recent.take_unconfirmed(), [[5], [6]]);
    }

    #[tokio::test(start_paused = true)]
    async fn a_sample_has_only_new_bodies_and_other_ones_in_the_next_round() {
        let mut recent = RecentRequests::new(1 << 20);
        recent.push(vec![1]);
        let since = Instant::now();
        advance(Duration::from_secs(1)).await;
        (2..=5).for_each(|byte| recent.push(vec![byte]));
        assert_eq!(recent.sample(since, 4, 0), [[2], [3], [4], [5]]);
        assert_eq!(recent.sample(since, 2, 0), [[2], [4]]);
        assert_eq!(recent.sample(since, 2, 1), [[3], [5]]);
    }
}
