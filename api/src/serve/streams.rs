//! Resets HTTP/2 streams whose client stops reading the response.
//!
//! The connection-level timeout cannot detect this, because the client still reads other streams. The HTTP library
//! sends each response in its own task, which waits for flow-control window. If it waits too long, the task is dropped,
//! which resets the stream and frees its memory. [`super::portions`] reports when a chunk is waiting.

use std::{
    future::poll_fn,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use hyper::rt::Executor;
use parking_lot::Mutex;
use tokio::{
    task::futures::TaskLocalFuture,
    time::{Instant, Sleep, sleep_until},
};

/// Executor for the HTTP library's per-stream tasks.
#[derive(Debug, Clone)]
pub(super) struct Streams {
    /// Maximum time for which a client may leave a chunk unread.
    pub(super) patience: Duration,
}

impl<F> Executor<F> for Streams
where
    F: Future<Output = ()> + Send + 'static,
{
    fn execute(&self, stream: F) {
        let (untaken, patience, mut alarm) = (Untaken::default(), self.patience, None);
        let mut stream = Box::pin(untaken.clone().known_to(stream));
        tokio::spawn(poll_fn(move |context| match stream.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(()),
            Poll::Pending => untaken.poll_stalled(patience, &mut alarm, context),
        }));
    }
}

tokio::task_local! {
    static STALL_TRACKER: Untaken;
}

/// The time since which a chunk has been waiting for the client, if any.
#[derive(Debug, Clone, Default)]
pub(super) struct Untaken(Arc<Mutex<Option<Instant>>>);

impl Untaken {
    /// Returns the tracker of the current stream task; `None` with HTTP/1.
    pub(super) fn here() -> Option<Self> {
        STALL_TRACKER.try_get().ok()
    }

    /// Runs `stream` with this tracker as its task-local value.
    pub(super) fn known_to<F: Future>(self, stream: F) -> TaskLocalFuture<Self, F> {
        STALL_TRACKER.scope(self, stream)
    }

    /// Records that the client has read the previous chunk, and whether another is now waiting.
    pub(super) fn note(&self, waits: bool) {
        *self.0.lock() = waits.then(Instant::now);
    }

    /// Becomes ready once a chunk has waited too long. The timer is created lazily, because most responses are read
    /// immediately.
    fn poll_stalled(
        &self,
        patience: Duration,
        alarm: &mut Option<Pin<Box<Sleep>>>,
        context: &mut Context<'_>,
    ) -> Poll<()> {
        loop {
            let Some(since) = *self.0.lock() else { return Poll::Pending };
            let due = since + patience;
            let alarm = alarm.get_or_insert_with(|| Box::pin(sleep_until(due)));
            ready!(alarm.as_mut().poll(context));
            if due <= Instant::now() {
                return Poll::Ready(());
            }
            // The timer was set for an earlier chunk.
            alarm.as_mut().reset(due);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{future::pending, sync::Weak};

    use tokio::time::sleep;

    use super::*;

    const PATIENCE: Duration = Duration::from_secs(30);

    /// Simulates a stream whose client reads a number of chunks, one per `pause`, and which then goes idle. The
    /// returned reference expires when the stream is dropped.
    fn run(pieces: u32, pause: Duration) -> Weak<()> {
        let held = Arc::new(());
        let there = Arc::downgrade(&held);
        Streams { patience: PATIENCE }.execute(async move {
            let _held = held;
            let untaken = Untaken::here().expect("this is the task of a stream");
            for _ in 0..pieces {
                untaken.note(true);
                sleep(pause).await;
            }
            untaken.note(false);
            pending::<()>().await;
        });
        there
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_whose_client_takes_nothing_ends() {
        let there = run(1, PATIENCE * 10);
        sleep(PATIENCE / 2).await;
        assert!(there.upgrade().is_some());
        sleep(PATIENCE).await;
        assert!(there.upgrade().is_none(), "the stream's memory is freed");
    }

    #[tokio::test(start_paused = true)]
    async fn a_stream_goes_on_for_a_client_that_takes_its_time_and_for_one_that_has_everything() {
        let there = run(10, PATIENCE / 2);
        sleep(PATIENCE * 20).await;
        assert!(there.upgrade().is_some());
    }
}
