//! The time budget of a probe.
//!
//! Invariant: a budget ends slightly before the probe's deadline, which leaves time to report the error.

use std::{future::Future, time::Duration};

use tokio::time::{Instant, timeout_at};

use crate::error::ProbeError;

/// Time reserved for reporting the result, or a tenth of the total if that is less.
const MARGIN: Duration = Duration::from_millis(20);

/// The time that is left for a probe, or for a part of it.
#[derive(Debug, Clone, Copy)]
pub struct Budget {
    started: Instant,
    until: Instant,
}

impl Budget {
    /// Creates a budget that ends a safety margin before `deadline`.
    pub fn until(deadline: Instant) -> Self {
        let started = Instant::now();
        let margin = (deadline.saturating_duration_since(started) / 10).min(MARGIN);
        Self { started, until: deadline.checked_sub(margin).unwrap_or(deadline) }
    }

    /// Returns the time at which the budget ends.
    pub fn end(self) -> Instant {
        self.until
    }

    /// Returns the remaining time.
    pub fn remaining(self) -> Duration {
        self.until.saturating_duration_since(Instant::now())
    }

    /// Returns the elapsed time.
    pub fn elapsed(self) -> Duration {
        self.started.elapsed()
    }

    /// Returns an even share of the remaining time, for one of `attempts`.
    pub fn share(self, attempts: usize) -> Self {
        let attempts = u32::try_from(attempts.max(1)).unwrap_or(u32::MAX);
        self.at_most(self.remaining() / attempts)
    }

    /// Returns a budget that ends no later than `limit` from now.
    pub fn at_most(self, limit: Duration) -> Self {
        let now = Instant::now();
        let until = now.checked_add(limit).map_or(self.until, |until| until.min(self.until));
        Self { started: now, until }
    }

    /// Awaits `work`, or returns the error from `late` if the budget ends first.
    pub async fn run<T>(
        self,
        work: impl Future<Output = Result<T, ProbeError>>,
        on_timeout: impl FnOnce() -> ProbeError,
    ) -> Result<T, ProbeError> {
        match timeout_at(self.until, work).await {
            Ok(done) => done,
            Err(_) => Err(on_timeout()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_budget_ends_before_the_deadline_and_is_shared_evenly() {
        let deadline = Instant::now() + Duration::from_secs(10);
        let budget = Budget::until(deadline);
        assert!(budget.end() < deadline);
        assert_eq!(budget.remaining(), Duration::from_millis(9_980));
        assert_eq!(budget.share(2).remaining(), Duration::from_millis(4_990));
    }

    #[tokio::test]
    async fn a_deadline_in_the_past_leaves_nothing() {
        let budget = Budget::until(Instant::now());
        assert_eq!(budget.remaining(), Duration::ZERO);
        let on_timeout = budget
            .run(std::future::pending::<Result<(), ProbeError>>(), || ProbeError::failed("late"))
            .await;
        assert_eq!(on_timeout, Err(ProbeError::failed("late")));
    }
}
