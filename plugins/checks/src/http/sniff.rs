//! Detects the HTTP version of a response from its first bytes, even if the rest cannot be parsed.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use parking_lot::Mutex;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// The HTTP version of a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Version {
    /// HTTP/1.1 and earlier.
    Http1,
    /// HTTP/2.
    Http2,
}

/// The length of a frame header (RFC 9113, section 4.1).
const FRAME_HEAD: usize = 9;
const SETTINGS: u8 = 4;
const GOAWAY: u8 = 7;
/// The default maximum size of a frame's payload.
const MAX_FRAME: usize = 16_384;

/// The first bytes of a response.
#[derive(Debug, Default)]
pub(super) struct ResponsePrefix(Mutex<Vec<u8>>);

impl ResponsePrefix {
    /// Returns the peer's HTTP version, if it is recognizable.
    pub(super) fn version(&self) -> Option<Version> {
        let bytes = self.0.lock();
        if bytes.starts_with(b"HTTP/") {
            return Some(Version::Http1);
        }
        let [a, b, c, kind, _, stream @ ..] = <[u8; FRAME_HEAD]>::try_from(&bytes[..]).ok()?;
        let length = usize::from(a) << 16 | usize::from(b) << 8 | usize::from(c);
        let opening = matches!(kind, SETTINGS | GOAWAY) && stream == [0; 4] && length <= MAX_FRAME;
        opening.then_some(Version::Http2)
    }
}

/// A stream that records its first bytes.
pub(super) struct SniffingStream<S> {
    inner: S,
    prefix: Arc<ResponsePrefix>,
    missing: usize,
}

impl<S> SniffingStream<S> {
    pub(super) fn new(inner: S) -> (Self, Arc<ResponsePrefix>) {
        let prefix = Arc::new(ResponsePrefix::default());
        (Self { inner, prefix: Arc::clone(&prefix), missing: FRAME_HEAD }, prefix)
    }

    pub(super) fn get_mut(&mut self) -> &mut S {
        &mut self.inner
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for SniffingStream<S> {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        let before = buffer.filled().len();
        let polled = Pin::new(&mut self.inner).poll_read(context, buffer);
        if self.missing > 0 {
            let new = &buffer.filled()[before..];
            let new = &new[..new.len().min(self.missing)];
            self.prefix.0.lock().extend_from_slice(new);
            self.missing -= new.len();
        }
        polled
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for SniffingStream<S> {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.inner).poll_shutdown(context)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        parts: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.inner).poll_write_vectored(context, parts)
    }

    fn is_write_vectored(&self) -> bool {
        self.inner.is_write_vectored()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_is_detected_from_the_first_bytes() {
        let version = |bytes: &[u8]| ResponsePrefix(Mutex::new(bytes.to_vec())).version();
        assert_eq!(version(b"HTTP/1.1 "), Some(Version::Http1));
        assert_eq!(version(b"\0\0\x12\x04\0\0\0\0\0"), Some(Version::Http2));
        assert_eq!(version(b"\0\0\x08\x07\0\0\0\0\0"), Some(Version::Http2));
        for other in [&b""[..], b"SSH-2.0-O", b"\0\0\x12\x04", b"\0\0\x12\x04\0\0\0\0\x01"] {
            assert_eq!(version(other), None, "{other:?}");
        }
    }
}
