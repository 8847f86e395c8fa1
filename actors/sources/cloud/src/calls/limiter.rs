//! Adaptive rate limiter for one API: halves the rate when throttled, then recovers gradually.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::{Instant, sleep_until};

/// Lowest rate, as a fraction of the full rate.
const SLOWEST: f64 = 1.0 / 32.0;
/// Fraction of the full rate that each successful call restores.
const RECOVERY: f64 = 1.0 / 20.0;
/// How often a waiting call checks if the rate has changed.
const LOOK: Duration = Duration::from_secs(1);
/// Upper bound on a pause requested by the provider (`Retry-After`).
const LONGEST_PAUSE: Duration = Duration::from_secs(15 * 60);

/// Admits calls in FIFO order.
#[derive(Debug)]
pub(super) struct Limiter {
    full: f64,
    pace: Mutex<Pace>,
    /// Time of the last call. Callers queue on this lock.
    last: tokio::sync::Mutex<Option<Instant>>,
}

#[derive(Debug, Clone, Copy)]
struct Pace {
    share: f64,
    not_before: Instant,
}

impl Limiter {
    /// Creates a limiter for `per_second` calls per second.
    pub(super) fn new(per_second: f64) -> Self {
        let pace = Mutex::new(Pace { share: 1.0, not_before: Instant::now() });
        Self { full: per_second, pace, last: None.into() }
    }

    /// Waits until a call may be made. Only the head of the queue sleeps, so the calls behind it benefit when the rate
    /// recovers.
    pub(super) async fn turn(&self) {
        let mut last = self.last.lock().await;
        loop {
            let (now, Pace { share, not_before }) = (Instant::now(), *self.pace.lock());
            let gap = Duration::from_secs_f64(1.0 / (self.full * share));
            let at = last.map_or(now, |last| last + gap).max(not_before);
            if at <= now {
                *last = Some(now);
                return;
            }
            sleep_until(at.min(now + LOOK)).await;
        }
    }

    pub(super) fn passed(&self) {
        let mut pace = self.pace.lock();
        pace.share = (pace.share + RECOVERY).min(1.0);
    }

    pub(super) fn throttled(&self, pause: Option<Duration>) {
        let mut pace = self.pace.lock();
        pace.share = (pace.share / 2.0).max(SLOWEST);
        if let Some(pause) = pause {
            pace.not_before = pace.not_before.max(Instant::now() + pause.min(LONGEST_PAUSE));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn millis_for(limiter: &Limiter, calls: usize) -> u128 {
        limiter.turn().await;
        let began = Instant::now();
        for _ in 0..calls {
            limiter.turn().await;
        }
        began.elapsed().as_millis()
    }

    #[tokio::test(start_paused = true)]
    async fn throttling_halves_the_rate_and_calls_that_pass_bring_it_back() {
        let limiter = Limiter::new(10.0);
        assert_eq!(millis_for(&limiter, 10).await, 1_000);
        limiter.throttled(None);
        assert_eq!(millis_for(&limiter, 10).await, 2_000);
        (0..10).for_each(|_| limiter.passed());
        assert_eq!(millis_for(&limiter, 10).await, 1_000);
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_have_queued_while_it_was_slow_gain_by_its_recovery() {
        let (limiter, began) = (Limiter::new(2.5), Instant::now());
        (0..9).for_each(|_| limiter.throttled(None));
        let calls = (0..72).map(async |_| {
            limiter.turn().await;
            limiter.passed();
        });
        futures_util::future::join_all(calls).await;
        assert!(began.elapsed() < Duration::from_secs(60), "{:?}", began.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn a_pause_holds_for_a_call_that_waits_already_and_has_a_bound() {
        let (limiter, began) = (Limiter::new(1.0), Instant::now());
        limiter.turn().await;
        tokio::join!(limiter.turn(), async { limiter.throttled(Some(Duration::MAX)) });
        assert_eq!(began.elapsed(), LONGEST_PAUSE);
    }
}
