//! A cached value that is refreshed in the background, for inputs that are slow or may be unavailable.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// Time to wait for a refresh if a cached value exists.
const WAIT: Duration = Duration::from_millis(100);
/// Timeout of a refresh.
const PATIENCE: Duration = Duration::from_secs(60);
/// A slow refresh is spaced out so that it takes at most a tenth of the time.
const SHARE: u32 = 10;
const RETRY: Duration = Duration::from_secs(1);

/// Refresh policy of a cached value.
#[derive(Clone, Copy)]
pub(super) struct Rhythm {
    /// Refresh interval, unless the refresh is slow.
    pub(super) every: Duration,
    /// Time for which a value stays usable after its refresh was due.
    pub(super) grace: Duration,
    /// Time to wait for a refresh if there is no cached value.
    pub(super) first: Duration,
}

/// A cached value with background refresh.
pub(super) struct Slow<T>(Arc<Mutex<Last<T>>>);

struct Last<T> {
    /// The value and its expiry time.
    answer: Option<(T, Instant)>,
    /// Time of the next refresh; `None` while one is running.
    due: Option<Instant>,
}

impl<T> Default for Slow<T> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Last { answer: None, due: Some(Instant::now()) })))
    }
}

impl<T: Clone + Send + 'static> Slow<T> {
    /// Returns the cached value, starting a refresh if one is due.
    pub(super) async fn get(
        &self,
        Rhythm { every, grace, first }: Rhythm,
        ask: impl Future<Output = Option<T>> + Send + 'static,
    ) -> Option<T> {
        let began = Instant::now();
        if self.0.lock().due.take_if(|due| *due <= began).is_none() {
            return self.answer();
        }
        let (last, wait) = (Arc::clone(&self.0), self.answer().map_or(first, |_| WAIT));
        let asking = tokio::spawn(async move {
            // Use a separate task, so that the next refresh is scheduled even after a panic.
            let answer = tokio::spawn(timeout(PATIENCE, ask)).await;
            let (mut last, mut due) = (last.lock(), Instant::now() + RETRY);
            if let Ok(Ok(Some(answer))) = answer {
                due = began + (began.elapsed() * SHARE).clamp(every, every * SHARE);
                last.answer = Some((answer, due.max(Instant::now()) + grace));
            }
            last.due = Some(due);
        });
        let _ = timeout(wait, asking).await;
        self.answer()
    }

    fn answer(&self) -> Option<T> {
        let last = self.0.lock();
        let fresh = last.answer.as_ref().filter(|(_, until)| Instant::now() < *until);
        fresh.map(|(answer, _)| answer.clone())
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const EVERY: Duration = Duration::from_secs(5);
    const RHYTHM: Rhythm =
        Rhythm { every: EVERY, grace: Duration::from_secs(60), first: Duration::from_secs(2) };

    async fn after(seconds: u64, answer: Option<u8>) -> Option<u8> {
        sleep(Duration::from_secs(seconds)).await;
        answer
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_waits_long_for_an_answer_or_gets_an_old_one() {
        let slow = Slow::default();
        assert_eq!(slow.get(RHYTHM, after(1, Some(1))).await, Some(1));
        assert_eq!(slow.get(RHYTHM, after(0, Some(2))).await, Some(1), "no refresh is due yet");
        sleep(2 * EVERY).await;
        assert_eq!(slow.get(RHYTHM, after(0, None)).await, Some(1), "the cached value survives one failure");
        sleep(RETRY).await;
        assert_eq!(slow.get(RHYTHM, after(3, Some(3))).await, Some(1));
        sleep(EVERY).await;
        assert_eq!(slow.get(RHYTHM, after(0, Some(4))).await, Some(3));
        sleep(2 * RHYTHM.grace).await;
        assert_eq!(slow.get(RHYTHM, after(3, Some(5))).await, None);
    }
}
