//! What takes long to find out, or may not be found out at all: the situation does not wait long for it.

use std::{sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::time::{Instant, timeout};

/// How long the one who has it asked anew waits, if there is an answer already.
const WAIT: Duration = Duration::from_millis(100);
/// How long asking may take.
const PATIENCE: Duration = Duration::from_secs(60);
/// Asking takes at most this part of the time.
const SHARE: u32 = 10;
const RETRY: Duration = Duration::from_secs(1);

/// How a question is asked.
#[derive(Clone, Copy)]
pub(super) struct Rhythm {
    /// So often, unless it takes long.
    pub(super) every: Duration,
    /// An answer is forgotten so long after it was to be renewed.
    pub(super) grace: Duration,
    /// So long is waited for if there is no answer.
    pub(super) first: Duration,
}

/// The last answer to a question.
pub(super) struct Slow<T>(Arc<Mutex<Last<T>>>);

struct Last<T> {
    /// With when it is forgotten.
    answer: Option<(T, Instant)>,
    /// None while it is asked.
    due: Option<Instant>,
}

impl<T> Default for Slow<T> {
    fn default() -> Self {
        Self(Arc::new(Mutex::new(Last { answer: None, due: Some(Instant::now()) })))
    }
}

impl<T: Clone + Send + 'static> Slow<T> {
    /// The last answer. If another is due, `ask` is begun.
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
            // In a task of its own, so that it is asked again after a panic, too.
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
        assert_eq!(slow.get(RHYTHM, after(0, Some(2))).await, Some(1), "it is not asked again yet");
        sleep(2 * EVERY).await;
        assert_eq!(slow.get(RHYTHM, after(0, None)).await, Some(1), "one failure is bridged");
        sleep(RETRY).await;
        assert_eq!(slow.get(RHYTHM, after(3, Some(3))).await, Some(1));
        sleep(EVERY).await;
        assert_eq!(slow.get(RHYTHM, after(0, Some(4))).await, Some(3));
        sleep(2 * RHYTHM.grace).await;
        assert_eq!(slow.get(RHYTHM, after(3, Some(5))).await, None);
    }
}
