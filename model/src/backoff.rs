//! Exponential backoff between retries. The caller sleeps, and supplies the random number for jitter.

use std::time::Duration;

/// A delay that doubles with each consecutive failure, up to a maximum.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Backoff {
    initial: Duration,
    max: Duration,
    retries: u32,
}

impl Backoff {
    /// Starts at `initial` and never exceeds `max`.
    #[must_use]
    pub const fn new(initial: Duration, max: Duration) -> Self {
        Self { initial, max, retries: 0 }
    }

    /// The delay after so many earlier retries, for callers that count them on their own.
    #[must_use]
    pub fn delay(&self, retries: u32) -> Duration {
        self.initial.saturating_mul(2_u32.saturating_pow(retries)).min(self.max)
    }

    /// Counts a failure and returns the delay before the next attempt.
    pub fn next_delay(&mut self) -> Duration {
        let delay = self.delay(self.retries);
        self.retries = self.retries.saturating_add(1);
        delay
    }

    /// Between half and all of [`Self::next_delay`], as `random` goes from 0 to 1. Jitter keeps clients that failed
    /// together from retrying together.
    pub fn next_jittered(&mut self, random: f64) -> Duration {
        self.next_delay().mul_f64(0.5 + random.clamp(0.0, 1.0) / 2.0)
    }

    /// True once the next delay is the maximum.
    #[must_use]
    pub fn is_at_max(&self) -> bool {
        self.delay(self.retries) == self.max
    }

    /// Starts over after a success.
    pub fn reset(&mut self) {
        self.retries = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(1));

    #[test]
    fn delays_double_up_to_the_maximum_and_start_over_after_a_reset() {
        let mut backoff = BACKOFF;
        let steps = [(); 6].map(|()| (backoff.is_at_max(), backoff.next_delay().as_millis()));
        let expected =
            [(false, 100), (false, 200), (false, 400), (false, 800), (true, 1_000), (true, 1_000)];
        assert_eq!(steps, expected);
        backoff.reset();
        assert_eq!(backoff, BACKOFF);
    }

    #[test]
    fn the_maximum_holds_for_any_count_and_any_initial_delay() {
        let max = Duration::from_secs(1);
        assert_eq!(BACKOFF.delay(u32::MAX), max);
        assert_eq!(Backoff::new(Duration::MAX, max).delay(0), max);
        assert_eq!(Backoff::new(Duration::MAX, max).delay(40), max);
    }

    #[test]
    fn jitter_takes_off_at_most_half() {
        let mut backoff = BACKOFF;
        let delays = [0.0, 0.5, 1.0, 7.0].map(|random| backoff.next_jittered(random).as_millis());
        assert_eq!(delays, [50, 150, 400, 800]);
    }
}
