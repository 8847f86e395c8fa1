//! Polls for a condition with a timeout, instead of a fixed sleep.

use std::{
    fmt::Display,
    future::Future,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};

const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Polls `poll` until it returns `Ok`.
///
/// # Errors
///
/// Fails after `limit`, with `what` and the last error.
pub async fn eventually<T, E, F, Fut>(what: &str, limit: Duration, mut poll: F) -> Result<T>
where
    E: Display,
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, E>>,
{
    let started = Instant::now();
    loop {
        let reason = match poll().await {
            Ok(value) => return Ok(value),
            Err(reason) => reason,
        };
        if started.elapsed() >= limit {
            bail!("timed out after {limit:?} waiting until {what}; last error: {reason:#}");
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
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
