//! Reads a response body according to its framing (RFC 9112, section 6.3).
//!
//! Invariant: a body that ends before its length or its last chunk is an error.

use std::io;

use client::{Phase, ProbeError, graceful_close::Stream, tls::Peer};
use hyper::{
    HeaderMap, Method, Response,
    body::Bytes,
    header::{CONTENT_LENGTH, HeaderName, TRANSFER_ENCODING},
};
use tokio::io::AsyncBufReadExt;

use super::{ReadError, Reader, read_line};

/// Maximum length of the line that starts a chunk, including its extensions.
const MAX_CHUNK_LINE: usize = 16 * 1024;

/// The unread rest of a body.
pub(in crate::http) struct BodyReader {
    reader: Reader,
    framing: Framing,
}

#[derive(Clone, Copy)]
enum Framing {
    /// This many bytes remain.
    Length(u64),
    /// The size of a chunk is next.
    ChunkStart,
    /// This many bytes of a chunk remain, followed by a line break.
    Chunk(u64),
    UntilClose,
}

impl BodyReader {
    /// Determines the framing, and leaves `Content-Length` in the head only if it applies.
    pub(super) fn new(
        reader: Reader,
        method: &Method,
        head: &mut Response<()>,
    ) -> Result<Self, ReadError> {
        let is_empty = method == Method::HEAD || matches!(head.status().as_u16(), 101 | 204 | 304);
        let headers = head.headers_mut();
        let is_chunked =
            items(headers, &TRANSFER_ENCODING).any(|name| name.eq_ignore_ascii_case(b"chunked"));
        let framing = match (is_empty, is_chunked) {
            (true, _) => Framing::Length(0),
            (false, true) => Framing::ChunkStart,
            (false, false) => content_length(headers)?.map_or(Framing::UntilClose, Framing::Length),
        };
        // In a response to HEAD, it is the size of the body that GET would return.
        if method != Method::HEAD {
            headers.remove(CONTENT_LENGTH);
            if let Framing::Length(length) = framing {
                headers.insert(CONTENT_LENGTH, length.into());
            }
        }
        Ok(Self { reader, framing })
    }

    /// Returns the connection, including the bytes that are already buffered.
    pub(in crate::http) fn into_stream(self) -> Box<dyn Stream> {
        Box::new(self.reader)
    }

    /// Returns false if the body ends when the connection closes.
    pub(in crate::http) fn is_framed(&self) -> bool {
        !matches!(self.framing, Framing::UntilClose)
    }

    /// Returns the next part of the body, or `None` at its end. Must not be called again after it was cancelled.
    pub(in crate::http) async fn next(&mut self, peer: &Peer) -> Result<Option<Bytes>, ProbeError> {
        let part = self.read().await.map_err(|error| error.classify(Phase::Body, peer))?;
        let has_reached_length = part.is_some() && matches!(self.framing, Framing::Length(0));
        // A TLS server still sends `close_notify`.
        if has_reached_length && self.reader.buffer().is_empty() && !peer.is_secured() {
            self.reader.get_mut().get_mut().mark_drained();
        }
        Ok(part)
    }

    async fn read(&mut self) -> Result<Option<Bytes>, ReadError> {
        loop {
            match self.framing {
                Framing::Length(0) => return Ok(None),
                Framing::Length(remaining) => {
                    let bytes = self.data(remaining).await?;
                    self.framing = Framing::Length(remaining - bytes.len() as u64);
                    return Ok(Some(bytes));
                }
                // Trailers are not needed.
                Framing::ChunkStart => match self.chunk_size().await? {
                    0 => self.framing = Framing::Length(0),
                    size => self.framing = Framing::Chunk(size),
                },
                Framing::Chunk(0) => {
                    if !self.chunk_line().await?.trim_ascii().is_empty() {
                        return Err(ReadError::Malformed("a chunk is longer than its size"));
                    }
                    self.framing = Framing::ChunkStart;
                }
                Framing::Chunk(remaining) => {
                    let bytes = self.data(remaining).await?;
                    self.framing = Framing::Chunk(remaining - bytes.len() as u64);
                    return Ok(Some(bytes));
                }
                // This includes a TLS session that ends without `close_notify`, as in curl and browsers.
                Framing::UntilClose => {
                    return match self.data(u64::MAX).await {
                        Err(error) if error.kind() == io::ErrorKind::UnexpectedEof => Ok(None),
                        bytes => Ok(Some(bytes?)),
                    };
                }
            }
        }
    }

    /// Reads between one and `max` bytes.
    async fn data(&mut self, max: u64) -> io::Result<Bytes> {
        let available = self.reader.fill_buf().await?;
        if available.is_empty() {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        let length = available.len().min(usize::try_from(max).unwrap_or(usize::MAX));
        let bytes = Bytes::copy_from_slice(&available[..length]);
        self.reader.consume(length);
        Ok(bytes)
    }

    async fn chunk_size(&mut self) -> Result<u64, ReadError> {
        let line = self.chunk_line().await?;
        let size = line.split(|byte| *byte == b';').next().unwrap_or_default();
        number(size.trim_ascii(), 16).ok_or(ReadError::Malformed("invalid chunk size"))
    }

    async fn chunk_line(&mut self) -> Result<Vec<u8>, ReadError> {
        match read_line(&mut self.reader, MAX_CHUNK_LINE).await? {
            line if line.ends_with(b"\n") => Ok(line),
            line if line.len() < MAX_CHUNK_LINE => Err(ReadError::closed()),
            _ => Err(ReadError::Malformed("invalid chunk size")),
        }
    }
}

/// Returns the length. Proxies sometimes repeat it, which is valid if all values agree.
fn content_length(headers: &HeaderMap) -> Result<Option<u64>, ReadError> {
    let name = CONTENT_LENGTH;
    let mut lengths = items(headers, &name).map(|length| number(length, 10));
    match lengths.next() {
        None => Ok(None),
        Some(Some(first)) if lengths.all(|other| other == Some(first)) => Ok(Some(first)),
        Some(_) => Err(ReadError::Malformed("invalid Content-Length")),
    }
}

/// Returns the comma-separated items of all headers with this name.
fn items<'a>(
    headers: &'a HeaderMap,
    name: &HeaderName,
) -> impl Iterator<Item = &'a [u8]> + use<'a> {
    let values = headers.get_all(name).into_iter();
    let items = values.flat_map(|value| value.as_bytes().split(|byte| *byte == b','));
    items.map(<[u8]>::trim_ascii).filter(|item| !item.is_empty())
}

fn number(digits: &[u8], radix: u32) -> Option<u64> {
    u64::from_str_radix(std::str::from_utf8(digits).ok()?, radix).ok()
}
