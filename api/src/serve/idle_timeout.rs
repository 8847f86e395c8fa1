//! Times out a connection whose client sends nothing after connecting, or stops reading.
//!
//! Request timeouts cannot cover these cases: in the first there is no request yet, and in the second the handler has
//! already finished.

use std::{
    io::{self, ErrorKind},
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    time::{Sleep, sleep},
};

/// Number of bytes needed to distinguish HTTP/1 from HTTP/2 (RFC 9113 section 3.4).
const PREFACE: usize = 24;

/// A stream with timeouts for the first bytes and for stalled writes.
pub(super) struct IdleTimeoutStream<S> {
    stream: S,
    timeout: Duration,
    /// Timer that runs until the client has sent the preface or received a response.
    opening: Option<Pin<Box<Sleep>>>,
    received: usize,
    /// Timer that runs while writes are blocked.
    stalled: Option<Pin<Box<Sleep>>>,
}

impl<S> IdleTimeoutStream<S> {
    pub(super) fn new(stream: S, time_limit: Duration) -> Self {
        let opening = Some(Box::pin(sleep(time_limit)));
        Self { stream, timeout: time_limit, opening, received: 0, stalled: None }
    }

    /// Passes a write's result through, or fails if writes have been blocked for too long.
    fn check_progress<T>(
        &mut self,
        context: &mut Context<'_>,
        outcome: Poll<io::Result<T>>,
    ) -> Poll<io::Result<T>> {
        if outcome.is_ready() {
            self.stalled = None;
            self.opening = None;
            return outcome;
        }
        let time_limit = self.timeout;
        let stalled = self.stalled.get_or_insert_with(|| Box::pin(sleep(time_limit)));
        match stalled.as_mut().poll(context) {
            Poll::Ready(()) => Poll::Ready(Err(ErrorKind::TimedOut.into())),
            Poll::Pending => Poll::Pending,
        }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for IdleTimeoutStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let outcome = Pin::new(&mut self.stream).poll_read(context, buffer);
        self.received += buffer.filled().len() - before;
        if self.received >= PREFACE {
            self.opening = None;
        }
        if outcome.is_pending()
            && let Some(opening) = &mut self.opening
            && opening.as_mut().poll(context).is_ready()
        {
            return Poll::Ready(Err(ErrorKind::TimedOut.into()));
        }
        outcome
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for IdleTimeoutStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.check_progress(context, outcome)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let outcome = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.check_progress(context, outcome)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use tokio::{
        io::{AsyncReadExt, AsyncWriteExt, duplex},
        time::Instant,
    };

    use super::*;

    const IDLE_TIMEOUT: Duration = Duration::from_secs(30);

    #[tokio::test(start_paused = true)]
    async fn silent_new_connection_times_out() {
        let (near, mut far) = duplex(64);
        let mut near = IdleTimeoutStream::new(near, IDLE_TIMEOUT);
        far.write_all(b"PRI").await.unwrap();
        let mut buffer = [0; 64];
        assert_eq!(near.read(&mut buffer).await.unwrap(), 3);
        let began = Instant::now();
        let error = near.read(&mut buffer).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::TimedOut);
        assert!(began.elapsed() <= IDLE_TIMEOUT + Duration::from_secs(1));
    }

    #[tokio::test(start_paused = true)]
    async fn connection_may_idle_after_its_first_request() {
        let (near, mut far) = duplex(64);
        let mut near = IdleTimeoutStream::new(near, IDLE_TIMEOUT);
        far.write_all(b"GET / HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
        let mut buffer = [0; 64];
        near.read_exact(&mut buffer[..27]).await.unwrap();
        let silent = tokio::time::timeout(IDLE_TIMEOUT * 10, near.read(&mut buffer)).await;
        assert!(silent.is_err(), "the connection stays open");
    }

    #[tokio::test(start_paused = true)]
    async fn client_that_stops_reading_times_out() {
        let (near, _far) = duplex(8);
        let mut near = IdleTimeoutStream::new(near, IDLE_TIMEOUT);
        near.write_all(&[0; 8]).await.unwrap();
        let error = near.write_all(&[0; 1]).await.unwrap_err();
        assert_eq!(error.kind(), ErrorKind::TimedOut);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_reader_is_served() {
        let (near, mut far) = duplex(1);
        let mut near = IdleTimeoutStream::new(near, IDLE_TIMEOUT);
        let reader = async {
            let mut buffer = [0; 1];
            for _ in 0..20 {
                sleep(IDLE_TIMEOUT / 2).await;
                far.read_exact(&mut buffer).await.unwrap();
            }
        };
        let (written, ()) = tokio::join!(near.write_all(&[0; 20]), reader);
        assert!(written.is_ok());
    }
}
