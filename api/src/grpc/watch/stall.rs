//! Yields a watch's messages on demand, and ends the watch if the client stops reading.
//!
//! A stream that is not polled cannot detect that itself, so a watchdog task does. A client with flow-control window
//! left is polled at least once per heartbeat; one that is not has stalled or disconnected. Its watch is then released,
//! and it gets an error if it reads again.

use std::{
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll, ready},
    time::Duration,
    vec,
};

use api_types::v1::WatchMessage;
use futures_util::{Stream, stream::BoxStream};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;
use tonic::Status;

use crate::{
    error::{ApiError, Kind},
    watch::TOO_SLOW,
};

type Chunk = Vec<Result<WatchMessage, Status>>;

/// A watch stream with a stall watchdog.
pub(in crate::grpc) struct StallGuardedStream {
    source: Arc<Mutex<Source>>,
    /// Remaining messages of the last chunk.
    rest: vec::IntoIter<Result<WatchMessage, Status>>,
    _watchdog: AbortOnDropHandle<()>,
}

struct Source {
    /// `None` once the watch has ended.
    chunks: Option<BoxStream<'static, Chunk>>,
    /// Time of the last poll.
    last_polled: Instant,
    stalled: bool,
}

impl StallGuardedStream {
    /// Wraps a watch. `chunks` must wake more often than the timeout, even when it has nothing to send.
    pub(in crate::grpc) fn new(
        chunks: impl Stream<Item = Chunk> + Send + 'static,
        time_limit: Duration,
    ) -> Self {
        let chunks: BoxStream<'static, Chunk> = Box::pin(chunks);
        let source = Source { chunks: Some(chunks), last_polled: Instant::now(), stalled: false };
        let source = Arc::new(Mutex::new(source));
        let watchdog = tokio::spawn(run_watchdog(Arc::downgrade(&source), time_limit));
        let _watchdog = AbortOnDropHandle::new(watchdog);
        Self { source, rest: Vec::new().into_iter(), _watchdog }
    }
}

impl Stream for StallGuardedStream {
    type Item = Result<WatchMessage, Status>;

    fn poll_next(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Self::Item>> {
        loop {
            if let Some(message) = self.rest.next() {
                return Poll::Ready(Some(message));
            }
            let chunk = ready!(self.source.lock().poll(context));
            let Some(chunk) = chunk else { return Poll::Ready(None) };
            self.rest = chunk.into_iter();
        }
    }
}

impl Source {
    fn poll(&mut self, context: &mut Context<'_>) -> Poll<Option<Chunk>> {
        self.last_polled = Instant::now();
        if let Some(chunks) = &mut self.chunks {
            let chunk = ready!(chunks.as_mut().poll_next(context));
            if chunk.is_some() {
                return Poll::Ready(chunk);
            }
            self.chunks = None;
        }
        let slow = || ApiError::new(Kind::TooManyRequests, TOO_SLOW);
        Poll::Ready(std::mem::take(&mut self.stalled).then(|| vec![Err(slow().into())]))
    }

    /// Returns the time until the watch counts as stalled. Ends it and returns `None` if that time has passed.
    fn time_left(&mut self, time_limit: Duration) -> Option<Duration> {
        self.chunks.as_ref()?;
        let left = time_limit.saturating_sub(self.last_polled.elapsed());
        if left.is_zero() {
            (self.chunks, self.stalled) = (None, true);
            return None;
        }
        Some(left)
    }
}

async fn run_watchdog(source: Weak<Mutex<Source>>, time_limit: Duration) {
    loop {
        let Some(held) = source.upgrade() else { return };
        // If the lock is held, the stream is being polled right now.
        let left = held.try_lock().map(|mut source| source.time_left(time_limit));
        drop(held);
        match left {
            Some(None) => return,
            Some(Some(left)) => sleep(left).await,
            None => sleep(time_limit).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use futures_util::{FutureExt, StreamExt, stream};
    use tokio::sync::mpsc;

    use super::*;
    use crate::{grpc::watch::message, watch::WatchKind};

    const STALL_TIMEOUT: Duration = Duration::from_secs(30);

    /// Returns an endless watch, and a reference that expires when the watch is released.
    fn endless() -> (StallGuardedStream, Weak<()>) {
        let held = Arc::new(());
        let gone = Arc::downgrade(&held);
        let chunks = stream::repeat_with(move || {
            let _ = &held;
            vec![Ok(message(WatchKind::Bookmark, None)), Ok(message(WatchKind::Synced, None))]
        });
        (StallGuardedStream::new(chunks, STALL_TIMEOUT), gone)
    }

    #[tokio::test(start_paused = true)]
    async fn stalled_client_loses_the_watch_and_gets_an_error() {
        let (mut messages, gone) = endless();
        assert!(messages.next().await.unwrap().is_ok());
        tokio::time::sleep(Duration::from_secs(100)).await;
        assert!(gone.upgrade().is_none(), "the watch was not released");
        assert!(
            messages.next().await.unwrap().is_ok(),
            "the rest of the current chunk is still delivered"
        );
        assert!(messages.next().await.unwrap().unwrap_err().message().contains("too slow"));
        assert!(messages.next().await.is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn client_that_polls_once_and_stops_reading_loses_the_watch() {
        let (sender, mut receiver) = mpsc::channel::<Chunk>(8);
        let chunks = stream::poll_fn(move |context| receiver.poll_recv(context));
        let mut messages = StallGuardedStream::new(chunks, STALL_TIMEOUT);
        sender.send(vec![Ok(message(WatchKind::Synced, None))]).await.unwrap();
        assert!(messages.next().await.unwrap().is_ok());
        // Poll once more, as the library does while it holds a frame that the client does not read.
        assert!(messages.next().now_or_never().is_none());
        sender.send(vec![Ok(message(WatchKind::Bookmark, None))]).await.unwrap();
        tokio::time::sleep(STALL_TIMEOUT * 2).await;
        assert!(sender.is_closed(), "the watch was not released");
    }

    #[tokio::test(start_paused = true)]
    async fn slow_or_idle_client_keeps_the_watch() {
        let (mut messages, _) = endless();
        for _ in 0..10 {
            assert!(messages.next().await.unwrap().is_ok());
            tokio::time::sleep(STALL_TIMEOUT / 3).await;
        }
        // A heartbeat wakes the stream without yielding a message.
        let mut beats = tokio::time::interval(STALL_TIMEOUT / 2);
        let silent = stream::poll_fn(move |context| {
            while beats.poll_tick(context).is_ready() {}
            Poll::Pending
        });
        let mut idle = StallGuardedStream::new(silent, STALL_TIMEOUT);
        assert!(tokio::time::timeout(STALL_TIMEOUT * 4, idle.next()).await.is_err());
        assert!(!idle.source.lock().stalled);
    }

    #[tokio::test(start_paused = true)]
    async fn dropping_the_stream_releases_the_watch() {
        let (messages, gone) = endless();
        drop(messages);
        assert!(gone.upgrade().is_none());
    }
}
