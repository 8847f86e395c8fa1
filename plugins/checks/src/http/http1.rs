//! Sends a request over HTTP/1.1 (RFC 9112).
//!
//! Responses are parsed here, because HTTP libraries reject deviations that curl and browsers accept. They are strict
//! to protect the next response on the connection, and a check never reuses a connection.

mod body;
mod head;

use std::io;

use client::{Phase, ProbeError, graceful_close::CloseOnDrop, tls::Peer};
use hyper::{Method, Request, body::Bytes};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

pub(super) use self::{body::BodyReader, head::MAX_HEAD};
use super::{
    response::{Body, HttpResponse},
    sniff::SniffingStream,
};

/// Most request heads are shorter, so that encoding them allocates only once.
const USUAL_REQUEST_HEAD: usize = 512;

type Reader = BufReader<SniffingStream<CloseOnDrop>>;

/// The reason that a response cannot be read.
enum ReadError {
    Io(io::Error),
    Malformed(&'static str),
    HeadTooLarge,
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

impl ReadError {
    fn closed() -> Self {
        Self::Io(io::ErrorKind::UnexpectedEof.into())
    }

    fn classify(self, phase: Phase, peer: &Peer) -> ProbeError {
        match self {
            Self::Io(error) => peer.classify_error(&error, phase),
            Self::Malformed(what) => ProbeError::failed(format!("malformed HTTP response: {what}")),
            Self::HeadTooLarge => ProbeError::failed(format!(
                "the response head exceeds {} KiB or {} headers",
                MAX_HEAD / 1024,
                head::MAX_HEADERS
            )),
        }
    }
}

/// Sends a request over a dedicated connection and reads the response head.
pub(super) async fn send(
    mut stream: SniffingStream<CloseOnDrop>,
    request: Request<Bytes>,
    peer: Peer,
) -> Result<HttpResponse, ProbeError> {
    // After a failed write, the read returns the server's early response or the cause, such as a TLS alert.
    if stream.write_all(&encode(&request)).await.is_ok() {
        stream.flush().await.ok();
    }
    let mut reader: Reader = BufReader::new(stream);
    let broken = |error: ReadError| error.classify(Phase::Waiting, &peer);
    let mut head = head::read(&mut reader).await.map_err(broken)?;
    let body = BodyReader::new(reader, request.method(), &mut head).map_err(broken)?;
    Ok(HttpResponse::new(head, Body::Http1(body), peer))
}

fn encode(request: &Request<Bytes>) -> Vec<u8> {
    let (method, body) = (request.method(), request.body());
    let mut bytes = Vec::with_capacity(USUAL_REQUEST_HEAD + body.len());
    // Writing to a vector cannot fail.
    let _ =
        io::Write::write_fmt(&mut bytes, format_args!("{method} {} HTTP/1.1\r\n", request.uri()));
    for (name, value) in request.headers() {
        for part in [name.as_str().as_bytes(), b": ", value.as_bytes(), b"\r\n"] {
            bytes.extend_from_slice(part);
        }
    }
    // Some servers respond with 411 to these methods unless even an empty body has a length.
    if !body.is_empty() || [Method::POST, Method::PUT, Method::PATCH].contains(method) {
        bytes.extend(format!("content-length: {}\r\n", body.len()).bytes());
    }
    bytes.extend_from_slice(b"\r\n");
    bytes.extend_from_slice(body);
    bytes
}

/// Reads up to and including the next line feed. Without one, the line reached `max` bytes or the connection ended.
async fn read_line(reader: &mut Reader, max: usize) -> io::Result<Vec<u8>> {
    let mut line = Vec::new();
    reader.take(max as u64).read_until(b'\n', &mut line).await?;
    Ok(line)
}
