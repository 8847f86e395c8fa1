//! Polls for a condition with a timeout, instead of a fixed sleep.

use std::{
    fmt::Display,
    future::Future,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};

const POLL_INTERVAL: Duration = Duration::from_millis(20);
/// By default, the pause grows to this share of the time waited. Frequent polls would take the nodes' CPU time.
const BACKOFF_DIVISOR: u32 = 20;
/// Short enough to see a state that lasts for one check interval of a test.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(200);

/// How long and how often to poll.
#[derive(Debug, Clone, Copy)]
pub struct Wait {
    /// The time limit.
    pub limit: Duration,
    /// A fixed pause between two polls. A longer one disturbs a measurement less.
    pub interval: Option<Duration>,
}

impl Wait {
    /// Waits for up to `limit`, at the default interval.
    #[must_use]
    pub const fn up_to(limit: Duration) -> Self {
        Self { limit, interval: None }
    }

    /// Changes the pause between two polls.
    #[must_use]
    pub const fn every(self, interval: Duration) -> Self {
        Self { interval: Some(interval), ..self }
    }

    /// Polls `poll` until it returns `Ok`.
    ///
    /// # Errors
    ///
    /// Fails after the time limit, with `what` and the last error.
    pub async fn until<T, E, F, Fut>(self, what: &str, mut poll: F) -> Result<T>
    where
        E: Display,
        F: FnMut() -> Fut,
        Fut: Future<Output = Result<T, E>>,
    {
        let Self { limit, interval } = self;
        let started = Instant::now();
        loop {
            let reason = match poll().await {
                Ok(value) => return Ok(value),
                Err(reason) => reason,
            };
            if started.elapsed() >= limit {
                bail!("timed out after {limit:?} waiting until {what}; last error: {reason:#}");
            }
            let backoff =
                (started.elapsed() / BACKOFF_DIVISOR).clamp(POLL_INTERVAL, MAX_POLL_INTERVAL);
            tokio::time::sleep(interval.unwrap_or(backoff)).await;
        }
    }
}

/// Polls `poll` at the default interval until it returns `Ok`.
///
/// # Errors
///
/// Fails after `limit`, with `what` and the last error.
pub async fn eventually<T, E, F, Fut>(what: &str, limit: Duration, poll: F) -> Result<T>
where
    E: Display,
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, E>>,
{
    Wait::up_to(limit).until(what, poll).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_timeout_reports_the_last_error() {
        let never = || async { Err::<(), _>("still asleep") };
        let error = eventually("it wakes", Duration::from_millis(30), never).await.unwrap_err();
        let text = error.to_string();
        assert!(text.contains("it wakes") && text.contains("still asleep"), "{text}");
    }
}
