//! A cached value that is refreshed in the background, for inputs that are slow or may be unavailable.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// Time to wait for a refresh if a cached value exists.
const REFRESH_WAIT: Duration = Duration::from_millis(100);
/// Timeout of a refresh.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(60);
/// A slow refresh is spaced out so that it takes at most a tenth of the time.
const DUTY_CYCLE_DIVISOR: u32 = 10;
const RETRY: Duration = Duration::from_secs(1);

/// Refresh policy of a cached value.
#[derive(Clone, Copy)]
pub(super) struct RefreshPolicy {
    /// Refresh interval, unless the refresh is slow.
    pub(super) every: Duration,
    /// Time for which a value stays usable after its refresh was due.
    pub(super) grace: Duration,
    /// Time to wait for a refresh if there is no cached value.
    pub(super) first: Duration,
}

/// A cached value with background refresh.
pub(super) struct RefreshedValue<T>(Arc<Mutex<Last<T>>>);

struct Last<T> {
    /// The value and its expiry time.
    value: Option<(T, Instant)>,
    /// Time of the next refresh; `None` while one is running.
    due: Option<Instant>,
}

impl<T> Default for RefreshedValue<T> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Last { value: None, due: Some(Instant::now()) })))
    }
}

impl<T: Clone + Send + 'static> RefreshedValue<T> {
    /// Returns the cached value, starting a refresh if one is due.
    pub(super) async fn get(
        &self,
        RefreshPolicy { every, grace, first }: RefreshPolicy,
        refresh: impl Future<Output = Option<T>> + Send + 'static,
    ) -> Option<T> {
        let began = Instant::now();
        if self.0.lock().due.take_if(|due| *due <= began).is_none() {
            return self.cached();
        }
        let (last, wait) = (Arc::clone(&self.0), self.cached().map_or(first, |_| REFRESH_WAIT));
        let task = tokio::spawn(async move {
            // Use a separate task, so that the next refresh is scheduled even after a panic.
            let value = tokio::spawn(timeout(REFRESH_TIMEOUT, refresh)).await;
            let (mut last, mut due) = (last.lock(), Instant::now() + RETRY);
            if let Ok(Ok(Some(value))) = value {
                due = began
                    + (began.elapsed() * DUTY_CYCLE_DIVISOR)
                        .clamp(every, every * DUTY_CYCLE_DIVISOR);
                last.value = Some((value, due.max(Instant::now()) + grace));
            }
            last.due = Some(due);
        });
        let _ = timeout(wait, task).await;
        self.cached()
    }

    fn cached(&self) -> Option<T> {
        let last = self.0.lock();
        let fresh = last.value.as_ref().filter(|(_, until)| Instant::now() < *until);
        fresh.map(|(value, _)| value.clone())
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const EVERY: Duration = Duration::from_secs(5);
    const POLICY: RefreshPolicy = RefreshPolicy {
        every: EVERY,
        grace: Duration::from_secs(60),
        first: Duration::from_secs(2),
    };

    async fn after(seconds: u64, value: Option<u8>) -> Option<u8> {
        sleep(Duration::from_secs(seconds)).await;
        value
    }

    #[tokio::test(start_paused = true)]
    async fn callers_neither_wait_long_nor_get_expired_values() {
        let refreshed_value = RefreshedValue::default();
        assert_eq!(refreshed_value.get(POLICY, after(1, Some(1))).await, Some(1));
        assert_eq!(
            refreshed_value.get(POLICY, after(0, Some(2))).await,
            Some(1),
            "no refresh is due yet"
        );
        sleep(2 * EVERY).await;
        assert_eq!(
            refreshed_value.get(POLICY, after(0, None)).await,
            Some(1),
            "the cached value survives one failure"
        );
        sleep(RETRY).await;
        assert_eq!(refreshed_value.get(POLICY, after(3, Some(3))).await, Some(1));
        sleep(EVERY).await;
        assert_eq!(refreshed_value.get(POLICY, after(0, Some(4))).await, Some(3));
        sleep(2 * POLICY.grace).await;
        assert_eq!(refreshed_value.get(POLICY, after(3, Some(5))).await, None);
    }
}
