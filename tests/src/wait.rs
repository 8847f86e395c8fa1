//! Polls for a condition with a timeout, instead of a fixed sleep.

use std::{
    fmt::Display,
    future::Future,
    time::{Duration, Instant},
};

use anyhow::{Result, bail};

const PAUSE: Duration = Duration::from_millis(20);

/// Polls `ask` until it returns `Ok`.
///
/// # Errors
///
/// Fails after `limit`, with `what` and the last error.
pub async fn eventually<T, E, F, Fut>(what: &str, limit: Duration, mut ask: F) -> Result<T>
where
    E: Display,
    F: FnMut() -> Fut,
    Fut: Future<Output = Result<T, E>>,
{
    let started = Instant::now();
    loop {
        let why = match ask().await {
            Ok(value) => return Ok(value),
            Err(why) => why,
        };
        if started.elapsed() >= limit {
            bail!("timed out after {limit:?} waiting until {what}; last error: {why:#}");
        }
        tokio::time::sleep(PAUSE).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn the_last_reason_is_named_when_time_is_up() {
        let never = || async { Err::<(), _>("still asleep") };
        let error = eventually("it wakes", Duration::from_millis(30), never).await.unwrap_err();
        let text = error.to_string();
        assert!(text.contains("it wakes") && text.contains("still asleep"), "{text}");
    }
}
