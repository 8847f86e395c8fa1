//! Closes connections gracefully. A server that is still sending when a connection is closed gets a reset, and many
//! servers would log an error for it on every check.
//!
//! Invariant: no probe result waits for this.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};

use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt, ReadBuf},
    runtime::Handle,
    sync::Semaphore,
    time::timeout,
};

/// Limits the connections that are closing concurrently. Any further one is closed immediately.
static CLOSING: Semaphore = Semaphore::const_new(128);
/// Time for the server to close its side. Some servers do a reverse lookup of the client before their greeting.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum bytes to drain from the server.
const MAX_DRAINED_BYTES: u64 = 4 << 20;

/// A connection, with or without TLS.
pub trait Stream: AsyncRead + AsyncWrite + Send + Unpin + 'static {}
impl<S: AsyncRead + AsyncWrite + Send + Unpin + 'static> Stream for S {}

/// Closes a connection in the background.
pub fn close(mut stream: impl Stream) {
    in_background(async move {
        shut_down(&mut stream).await;
    });
}

/// Runs the last steps of a connection in the background, with a timeout.
pub fn in_background(closing: impl Future<Output = ()> + Send + 'static) {
    let (Ok(permit), Ok(runtime)) = (CLOSING.try_acquire(), Handle::try_current()) else { return };
    runtime.spawn(async move {
        timeout(CLOSE_TIMEOUT, closing).await.ok();
        drop(permit);
    });
}

/// Shuts down the write side and drains the connection until the server closes it. Returns the number of drained bytes.
pub async fn shut_down(stream: &mut impl Stream) -> u64 {
    stream.shutdown().await.ok();
    let mut rest = stream.take(MAX_DRAINED_BYTES);
    tokio::io::copy(&mut rest, &mut tokio::io::sink()).await.ok();
    MAX_DRAINED_BYTES - rest.limit()
}

/// A connection that is closed gracefully when it is dropped, including on errors and timeouts.
pub struct CloseOnDrop {
    stream: Option<Box<dyn Stream>>,
    is_drained: bool,
}

impl CloseOnDrop {
    /// Wraps a connection.
    pub fn new(stream: impl Stream) -> Self {
        Self { stream: Some(Box::new(stream)), is_drained: false }
    }

    /// Records that the server has nothing more to send. Closing the socket then causes no reset, and needs no task.
    pub fn mark_drained(&mut self) {
        self.is_drained = true;
    }

    fn stream(&mut self) -> Pin<&mut Box<dyn Stream>> {
        Pin::new(self.stream.as_mut().expect("only `drop` takes the stream"))
    }
}

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        if let Some(stream) = self.stream.take().filter(|_| !self.is_drained) {
            close(stream);
        }
    }
}

impl AsyncRead for CloseOnDrop {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream().poll_read(context, buffer)
    }
}

impl AsyncWrite for CloseOnDrop {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.stream().poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream().poll_shutdown(context)
    }
}
