//! Resets HTTP/2 streams whose client stops reading the response.
//!
//! The connection-level timeout cannot detect this, because the client still reads other streams. The HTTP library
//! sends each response in its own task, which waits for flow-control window. If it waits too long, the task is dropped,
//! which resets the stream and frees its memory. [`super::chunked`] reports when a chunk is waiting.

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
pub(super) struct StreamExecutor {
    /// Maximum time for which a client may leave a chunk unread.
    pub(super) timeout: Duration,
}

impl<F> Executor<F> for StreamExecutor
where
    F: Future<Output = ()> + Send + 'static,
{
    fn execute(&self, stream: F) {
        let (tracker, timeout, mut timer) = (StallTracker::default(), self.timeout, None);
        let mut stream = Box::pin(tracker.clone().scoped(stream));
        tokio::spawn(poll_fn(move |context| match stream.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(()),
            Poll::Pending => tracker.poll_stalled(timeout, &mut timer, context),
        }));
    }
}

tokio::task_local! {
    static STALL_TRACKER: StallTracker;
}

/// The time since which a chunk has been waiting for the client, if any.
#[derive(Debug, Clone, Default)]
pub(super) struct StallTracker(Arc<Mutex<Option<Instant>>>);

impl StallTracker {
    /// Returns the tracker of the current stream task; `None` with HTTP/1.
    pub(super) fn current() -> Option<Self> {
        STALL_TRACKER.try_get().ok()
    }

    /// Runs `stream` with this tracker as its task-local value.
    pub(super) fn scoped<F: Future>(self, stream: F) -> TaskLocalFuture<Self, F> {
        STALL_TRACKER.scope(self, stream)
    }

    /// Records that the client has read the previous chunk, and whether another is now waiting.
    pub(super) fn set_waiting(&self, waits: bool) {
        *self.0.lock() = waits.then(Instant::now);
    }

    /// Becomes ready once a chunk has waited too long. The timer is created lazily, because most responses are read
    /// immediately.
    fn poll_stalled(
        &self,
        time_limit: Duration,
        timer: &mut Option<Pin<Box<Sleep>>>,
        context: &mut Context<'_>,
    ) -> Poll<()> {
        loop {
            let Some(since) = *self.0.lock() else { return Poll::Pending };
            let due = since + time_limit;
            let timer = timer.get_or_insert_with(|| Box::pin(sleep_until(due)));
            ready!(timer.as_mut().poll(context));
            if due <= Instant::now() {
                return Poll::Ready(());
            }
            // The timer was set for an earlier chunk.
            timer.as_mut().reset(due);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{future::pending, sync::Weak};

    use tokio::time::sleep;

    use super::*;

    const STALL_TIMEOUT: Duration = Duration::from_secs(30);

    /// Simulates a stream whose client reads a number of chunks, one per `pause`, and which then goes idle. The
    /// returned reference expires when the stream is dropped.
    fn run(chunks: u32, pause: Duration) -> Weak<()> {
        let held = Arc::new(());
        let alive = Arc::downgrade(&held);
        StreamExecutor { timeout: STALL_TIMEOUT }.execute(async move {
            let _held = held;
            let tracker = StallTracker::current().expect("this is the task of a stream");
            for _ in 0..chunks {
                tracker.set_waiting(true);
                sleep(pause).await;
            }
            tracker.set_waiting(false);
            pending::<()>().await;
        });
        alive
    }

    #[tokio::test(start_paused = true)]
    async fn stream_ends_if_the_client_stops_reading() {
        let alive = run(1, STALL_TIMEOUT * 10);
        sleep(STALL_TIMEOUT / 2).await;
        assert!(alive.upgrade().is_some());
        sleep(STALL_TIMEOUT).await;
        assert!(alive.upgrade().is_none(), "the stream's memory is freed");
    }

    #[tokio::test(start_paused = true)]
    async fn stream_survives_a_slow_reader_and_idle_periods() {
        let alive = run(10, STALL_TIMEOUT / 2);
        sleep(STALL_TIMEOUT * 20).await;
        assert!(alive.upgrade().is_some());
    }
}
