//! A counter over a sliding window of one minute.

use tokio::time::Instant;

/// Number of one-second buckets.
const SECONDS: usize = 60;

/// Counts events in the last minute. Buckets expire one second at a time.
#[derive(Debug)]
pub(super) struct LastMinute {
    began: Instant,
    counts: [u64; SECONDS],
    /// The current second, counted from `began`.
    newest: u64,
}

impl Default for LastMinute {
    fn default() -> Self {
        Self { began: Instant::now(), counts: [0; SECONDS], newest: 0 }
    }
}

impl LastMinute {
    pub(super) fn add(&mut self, count: u64) {
        *self.newest() += count;
    }

    pub(super) fn total(&mut self) -> u64 {
        self.newest();
        self.counts.iter().sum()
    }

    /// Clears the expired buckets and returns the current one.
    fn newest(&mut self) -> &mut u64 {
        let index = |second: u64| usize::try_from(second).unwrap_or(0) % SECONDS;
        let now = self.began.elapsed().as_secs();
        let passed = usize::try_from(now - self.newest).unwrap_or(SECONDS);
        for second in (self.newest + 1..=now).take(passed.min(SECONDS)) {
            self.counts[index(second)] = 0;
        }
        self.newest = now;
        &mut self.counts[index(now)]
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use tokio::time::advance;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn counts_older_than_a_minute_expire() {
        let mut minute = LastMinute::default();
        minute.add(3);
        advance(Duration::from_secs(40)).await;
        minute.add(4);
        assert_eq!(minute.total(), 7);
        advance(Duration::from_secs(20)).await;
        assert_eq!(minute.total(), 4);
        advance(Duration::from_secs(39)).await;
        assert_eq!(minute.total(), 4);
        advance(Duration::from_secs(1)).await;
        assert_eq!(minute.total(), 0);
        minute.add(1);
        advance(Duration::from_secs(100_000)).await;
        assert_eq!(minute.total(), 0);
    }
}
