//! An HTTP response and the connection that carries its body.
//!
//! Invariant: the probe's future owns the connection; dropping the future closes it.

use std::{pin::Pin, time::Duration};

use client::{Budget, Phase, ProbeError, graceful_close::Stream, tls::Peer};
use futures_util::future::{Either, select};
use hyper::{HeaderMap, Response, body::Bytes, header::CONTENT_LENGTH};
use tokio::time::timeout_at;

use super::{http1::BodyReader, http2};

/// Timeout for ending an HTTP/2 connection once the outcome is known.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(10);

/// A response whose head has been read and whose body is still to be read.
pub(super) struct HttpResponse {
    head: Response<()>,
    body: Body,
    peer: Peer,
    /// Body bytes received so far.
    received: usize,
}

/// The unread body, by HTTP version.
pub(super) enum Body {
    Http1(BodyReader),
    Http2(h2::RecvStream, Driver),
}

/// An HTTP/2 connection that is polled only while the caller awaits something from it.
pub(super) struct Driver {
    connection: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl HttpResponse {
    pub(super) fn new(head: Response<()>, body: Body, peer: Peer) -> Self {
        Self { head, body, peer, received: 0 }
    }

    pub(super) fn status(&self) -> u16 {
        self.head.status().as_u16()
    }

    pub(super) fn headers(&self) -> &HeaderMap {
        self.head.headers()
    }

    pub(super) fn peer(&self) -> &Peer {
        &self.peer
    }

    /// Returns the `Content-Length`, if there is one.
    pub(super) fn content_length(&self) -> Option<u64> {
        self.headers().get(CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
    }

    /// Returns true if the body has explicit framing. Otherwise it ends when the connection closes.
    pub(super) fn is_framed(&self) -> bool {
        match &self.body {
            Body::Http1(body) => body.is_framed(),
            Body::Http2(..) => true,
        }
    }

    /// Describes how much of the body has arrived, for error messages.
    pub(super) fn progress(&self) -> String {
        let received = self.received;
        match self.content_length() {
            Some(length) => format!("after {received} of {length} bytes"),
            None => format!("after {received} bytes"),
        }
    }

    /// Returns the next chunk of the body, or `None` at its end.
    pub(super) async fn next_chunk(&mut self) -> Result<Option<Bytes>, ProbeError> {
        let chunk = match &mut self.body {
            Body::Http1(body) => body.next(&self.peer).await,
            Body::Http2(body, connection) => http2::next(connection, body, &self.peer).await,
        };
        match chunk {
            Ok(chunk) => {
                self.received += chunk.as_ref().map_or(0, Bytes::len);
                Ok(chunk)
            }
            Err(error) => Err(error.map_reason(|reason| format!("{reason} {}", self.progress()))),
        }
    }

    /// Returns the trailers of an HTTP/2 response whose body has been read.
    pub(super) async fn trailers(&mut self) -> Result<Option<HeaderMap>, ProbeError> {
        let Body::Http2(body, connection) = &mut self.body else { return Ok(None) };
        let trailers = connection.drive(body.trailers()).await;
        trailers.map_err(|error| http2::classify_error(&error, Phase::Body, &self.peer))
    }

    /// Returns the connection after status 101, which only HTTP/1.1 has.
    pub(super) fn into_upgraded(self) -> Option<Box<dyn Stream>> {
        match self.body {
            Body::Http1(body) => Some(body.into_stream()),
            Body::Http2(..) => None,
        }
    }

    /// Ends an HTTP/2 connection with GOAWAY. The socket of either version is closed gracefully when it is dropped.
    pub(super) async fn finish(self, budget: Budget) {
        if let Body::Http2(body, mut connection) = self.body {
            // The connection ends only when all its streams are dropped.
            drop(body);
            timeout_at(budget.at_most(CLOSE_TIMEOUT).end(), connection.end()).await.ok();
        }
    }
}

impl Driver {
    pub(super) fn new(connection: impl Future<Output = ()> + Send + 'static) -> Self {
        Self { connection: Some(Box::pin(connection)) }
    }

    /// Awaits `work` while polling the connection.
    pub(super) async fn drive<T>(&mut self, work: impl Future<Output = T>) -> T {
        let work = std::pin::pin!(work);
        let Some(connection) = &mut self.connection else {
            return work.await;
        };
        match select(work, connection.as_mut()).await {
            Either::Left((done, _)) => done,
            // A connection error reaches the caller through `work`.
            Either::Right((_, work)) => {
                self.connection = None;
                work.await
            }
        }
    }

    async fn end(&mut self) {
        if let Some(connection) = &mut self.connection {
            connection.as_mut().await;
        }
    }
}
