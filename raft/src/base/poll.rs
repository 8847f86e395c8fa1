//! A common schedule for pollers. On an idle node, waking a thread costs more than what a poller does.

use std::{
    sync::LazyLock,
    time::{Duration, UNIX_EPOCH},
};

use tokio::time::{Instant, Sleep, sleep_until};

/// Sleeps for at most `interval`, until the next multiple of it, so that the pollers of a runtime wake up together.
pub fn next_poll(interval: Duration) -> Sleep {
    static ORIGIN: LazyLock<Instant> = LazyLock::new(|| {
        // A whole second of the wall clock, which is also the phase of the heartbeats.
        let past = UNIX_EPOCH.elapsed().unwrap_or_default().subsec_nanos();
        let now = Instant::now();
        now.checked_sub(Duration::from_nanos(past.into())).unwrap_or(now)
    });
    let (origin, now) = (*ORIGIN, Instant::now());
    let past = (now - origin).as_nanos() % interval.as_nanos().max(1);
    sleep_until(now + interval - Duration::from_nanos(u64::try_from(past).unwrap_or(0)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn pollers_that_start_apart_wake_up_together() {
        let interval = Duration::from_secs(1);
        next_poll(interval).await;
        let first = next_poll(interval).deadline();
        tokio::time::advance(interval / 3).await;
        assert_eq!(next_poll(interval).deadline(), first);
        assert!(first - Instant::now() < interval);
    }
}
