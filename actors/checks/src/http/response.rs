//! An HTTP response and the connection that carries its body.
//!
//! Invariant: the probe's future owns the connection; dropping the future closes it.

use std::{pin::Pin, time::Duration};

use client::{Budget, Phase, ProbeError, tls::Peer};
use futures_util::future::{Either, select};
use http_body_util::BodyExt;
use hyper::{
    HeaderMap, Response,
    body::{Bytes, Incoming},
    header::{CONTENT_LENGTH, TRANSFER_ENCODING},
};
use tokio::time::timeout_at;

use super::{http1, http2};

/// Timeout for closing a connection gracefully once the outcome is known.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(10);
/// Maximum bytes of an unneeded body that are drained for a graceful close.
const MAX_DRAINED_BYTES: usize = 64 * 1024;

/// Hint for a body without framing over TLS. Without TLS, the end of the connection completes such a body.
const UNFRAMED_HINT: &str =
    "; the body may be complete, but the server sent no length and closed without close_notify";

/// A response whose head has been read and whose body is still to be read.
pub(super) struct HttpResponse {
    head: Response<()>,
    body: Body,
    connection: Driver,
    peer: Peer,
    /// Body bytes received so far.
    received: usize,
}

/// The unread body, by HTTP version.
pub(super) enum Body {
    Http1(Incoming),
    Http2(h2::RecvStream),
}

/// A connection that is polled only while the caller awaits something from it.
pub(super) struct Driver {
    connection: Option<Pin<Box<dyn Future<Output = ()> + Send>>>,
}

impl HttpResponse {
    pub(super) fn new(head: Response<()>, body: Body, connection: Driver, peer: Peer) -> Self {
        Self { head, body, connection, peer, received: 0 }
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
        let http2 = matches!(self.body, Body::Http2(_));
        http2 || self.content_length().is_some() || self.headers().contains_key(TRANSFER_ENCODING)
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
            Body::Http1(body) => next(&mut self.connection, body, &self.peer).await,
            Body::Http2(body) => http2::next(&mut self.connection, body, &self.peer).await,
        };
        match chunk {
            Ok(chunk) => {
                self.received += chunk.as_ref().map_or(0, Bytes::len);
                Ok(chunk)
            }
            Err(ProbeError::Failed { severity, reason }) => {
                let unclear = self.peer.is_secured() && !self.is_framed();
                let hint = if unclear { UNFRAMED_HINT } else { "" };
                let reason = format!("{reason} {}{hint}", self.progress());
                Err(ProbeError::Failed { severity, reason })
            }
            Err(missed) => Err(missed),
        }
    }

    /// Closes the connection, gracefully if that is quick: a server whose last bytes cause a reset would log an error.
    pub(super) async fn finish(mut self, budget: Budget) {
        let end = budget.at_most(CLOSE_TIMEOUT).end();
        let closing = async {
            let mut received = 0;
            while let Ok(Some(chunk)) = self.next_chunk().await {
                received += chunk.len();
                if received > MAX_DRAINED_BYTES {
                    return;
                }
            }
            // An HTTP/2 connection ends only when all its streams are dropped.
            drop(self.body);
            self.connection.end().await;
        };
        timeout_at(end, closing).await.ok();
    }
}

async fn next(
    connection: &mut Driver,
    body: &mut Incoming,
    peer: &Peer,
) -> Result<Option<Bytes>, ProbeError> {
    loop {
        let frame = match connection.drive(body.frame()).await {
            None => return Ok(None),
            Some(Ok(frame)) => frame,
            Some(Err(error)) => return Err(http1::classify_error(&error, Phase::Body, peer)),
        };
        if let Ok(data) = frame.into_data() {
            return Ok(Some(data));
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
