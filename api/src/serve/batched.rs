//! Lets the streams of a gRPC connection share writes.
//!
//! The runtime runs a connection as soon as one of its streams has a message, so a change would cost one system call
//! per watch. Before a small write, the connection therefore lets the other ready tasks run once, as grpc-go does.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Writes of at least this many bytes are not postponed.
const MIN_BATCH_BYTES: usize = 1_000;

/// A stream that yields before small writes. It offers no vectored writes, because with those the HTTP/2 library writes
/// each frame of more than 256 bytes separately.
pub(super) struct BatchedStream<S> {
    stream: S,
    has_yielded: bool,
}

impl<S> BatchedStream<S> {
    pub(super) fn new(stream: S) -> Self {
        Self { stream, has_yielded: false }
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for BatchedStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for BatchedStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        if !std::mem::replace(&mut self.has_yielded, true) && bytes.len() < MIN_BATCH_BYTES {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.has_yielded = false;
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;
    use tokio::io::AsyncWriteExt;

    use super::*;

    #[tokio::test]
    async fn only_a_small_first_write_after_a_flush_is_postponed() {
        let mut batched = BatchedStream::new(Vec::new());
        assert!(batched.write(b"a").now_or_never().is_none());
        assert!(batched.write(b"ab").now_or_never().is_some());
        batched.flush().await.unwrap();
        batched.write_all(b"c").await.unwrap();
        assert_eq!(batched.stream, b"abc");
        batched.flush().await.unwrap();
        assert!(batched.write(&[0; MIN_BATCH_BYTES]).now_or_never().is_some());
    }
}
