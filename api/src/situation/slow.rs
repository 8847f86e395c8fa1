//! What takes long to find out, or may not be found out at all: the situation does not wait for it.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// How long the one who has it asked anew waits for the answer.
const WAIT: Duration = Duration::from_millis(100);
/// How long asking may take.
const PATIENCE: Duration = Duration::from_secs(60);
/// Asking takes at most this part of the time.
const SHARE: u32 = 10;
/// An answer is forgotten so long after it was to be renewed.
const OVERDUE: Duration = Duration::from_secs(120);

/// The last answer to a question.
pub(super) struct Slow<T>(Arc<Mutex<Last<T>>>);

struct Last<T> {
    answer: Option<T>,
    due: Instant,
    is_asked: bool,
}

impl<T> Default for Slow<T> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Last { answer: None, due: Instant::now(), is_asked: false })))
    }
}

impl<T: Clone + Send + 'static> Slow<T> {
    /// The last answer. If that is older than `every`, `ask` is begun.
    pub(super) async fn get(
        &self,
        every: Duration,
        ask: impl Future<Output = Option<T>> + Send + 'static,
    ) -> Option<T> {
        if self.is_my_turn() {
            let last = Arc::clone(&self.0);
            let asking = tokio::spawn(async move {
                let began = Instant::now();
                // In a task of its own, so that a panic is no answer rather than the last.
                let answer = tokio::spawn(timeout(PATIENCE, ask)).await;
                let answer = answer.ok().and_then(Result::ok).flatten();
                let pause = every.max((began.elapsed() * SHARE).min(every * SHARE));
                *last.lock() = Last { answer, due: began + pause, is_asked: false };
            });
            let _ = timeout(WAIT, asking).await;
        }
        self.0.lock().answer.clone()
    }

    fn is_my_turn(&self) -> bool {
        let (mut last, now) = (self.0.lock(), Instant::now());
        if last.is_asked || now < last.due {
            return false;
        }
        last.is_asked = true;
        if now > last.due + OVERDUE {
            last.answer = None;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::sleep;

    use super::*;

    const EVERY: Duration = Duration::from_secs(5);

    async fn after(seconds: u64, answer: u8) -> Option<u8> {
        sleep(Duration::from_secs(seconds)).await;
        Some(answer)
    }

    #[tokio::test(start_paused = true)]
    async fn nobody_waits_for_a_slow_answer_or_gets_an_old_one() {
        let slow = Slow::default();
        assert_eq!(slow.get(EVERY, after(0, 1)).await, Some(1));
        assert_eq!(slow.get(EVERY, after(0, 2)).await, Some(1), "it is not asked again yet");
        sleep(EVERY).await;
        assert_eq!(slow.get(EVERY, after(3, 3)).await, Some(1));
        sleep(EVERY).await;
        assert_eq!(slow.get(EVERY, after(0, 4)).await, Some(3));
        sleep(2 * OVERDUE).await;
        assert_eq!(slow.get(EVERY, after(3, 5)).await, None);
    }
}
