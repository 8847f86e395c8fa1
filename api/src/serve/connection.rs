//! Serves one HTTP/1.1 or HTTP/2 connection, with timeouts.

use std::{
    pin::{Pin, pin},
    time::Duration,
};

use axum::{
    Router,
    http::{Request, StatusCode, header::CONNECTION},
    response::IntoResponse,
};
use futures_util::{
    TryFutureExt,
    future::{Either, ok},
};
use hyper::{
    body::Incoming,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio_util::sync::CancellationToken;

use super::{
    ListenerOptions, batched::BatchedStream, chunked::ChunkedBody, idle_timeout::IdleTimeoutStream,
    streams::StreamExecutor,
};
use crate::access::{Peer, Throttle};

const MAX_STREAMS: u32 = 256;
/// Maximum unsent response data per connection, or per stream in HTTP/2. In HTTP/1 it also limits the request head.
const MAX_BUFFERED: usize = 64 * 1024;

/// Receive window of a stream: an eighth of the connection's 1 MiB, so that a stream of observations that waits for a
/// shard does not block other calls.
const STREAM_WINDOW_BYTES: u32 = 128 * 1024;

/// Connection settings, cloned for each connection.
#[derive(Clone)]
pub(super) struct Connection {
    builder: Builder<StreamExecutor>,
    router: Router,
    stall: Duration,
    shutdown: CancellationToken,
    cut_off: CancellationToken,
}

impl Connection {
    pub(super) fn new(
        router: Router,
        listener_options: &ListenerOptions<'_>,
        shutdown: CancellationToken,
        cut_off: CancellationToken,
    ) -> Self {
        let limits = listener_options.limits;
        let mut builder = Builder::new(StreamExecutor { timeout: limits.stream_stall_timeout() });
        if listener_options.http2_only {
            builder = builder.http2_only();
        }
        builder
            .http1()
            .timer(TokioTimer::new())
            .header_read_timeout(limits.stall)
            .max_buf_size(MAX_BUFFERED);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(limits.stall)
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .max_send_buf_size(MAX_BUFFERED)
            .max_concurrent_streams(MAX_STREAMS);
        Self { builder, router, stall: limits.stall, shutdown, cut_off }
    }

    /// Serves until the client disconnects, or until open requests have finished after shutdown.
    pub(super) async fn run<S>(self, stream: S, from: Peer)
    where
        S: AsyncRead + AsyncWrite + Unpin + Send + 'static,
    {
        let stream = IdleTimeoutStream::new(stream, self.stall);
        let router = TowerToHyperService::new(self.router);
        let service = service_fn(move |mut request: Request<Incoming>| {
            let throttle = Throttle::default();
            request.extensions_mut().insert(from);
            request.extensions_mut().insert(throttle.clone());
            // hyper applies its limit only to an incomplete head, and may read past it.
            let response = if head_bytes(&request) > MAX_BUFFERED {
                let status = StatusCode::REQUEST_HEADER_FIELDS_TOO_LARGE;
                Either::Left(ok((status, [(CONNECTION, "close")]).into_response()))
            } else {
                Either::Right(router.call(request))
            };
            let response = response.map_ok(|response| response.map(ChunkedBody::of));
            async move {
                let response = response.await;
                throttle.delay().await;
                response
            }
        });
        // Use a child token to avoid contention: every poll of the connection locks it.
        let (shutdown, cut_off) = (&self.shutdown.child_token(), &self.cut_off);
        // The variant that supports upgrades to WebSocket ignores `http2_only`.
        let ended = if self.builder.is_http1_available() {
            let connection =
                self.builder.serve_connection_with_upgrades(TokioIo::new(stream), service);
            drive(connection, |open| open.graceful_shutdown(), shutdown, cut_off).await
        } else {
            let io = TokioIo::new(BatchedStream::new(stream));
            let connection = self.builder.serve_connection(io, service);
            drive(connection, |open| open.graceful_shutdown(), shutdown, cut_off).await
        };
        if let Some(Err(error)) = ended {
            tracing::debug!(%error, "a connection failed");
        }
    }
}

/// Returns the size of a request's target and headers, without separators.
fn head_bytes<B>(request: &Request<B>) -> usize {
    let target = request.uri().path_and_query().map_or(0, |target| target.as_str().len());
    let headers = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len());
    target + headers.sum::<usize>()
}

/// Drives a connection to completion. Returns `None` if it is closed forcibly.
async fn drive<C: Future>(
    connection: C,
    wind_down: impl FnOnce(Pin<&mut C>),
    shutdown: &CancellationToken,
    cut_off: &CancellationToken,
) -> Option<C::Output> {
    let mut connection = pin!(connection);
    if let Some(ended) = shutdown.run_until_cancelled(connection.as_mut()).await {
        return Some(ended);
    }
    wind_down(connection.as_mut());
    cut_off.run_until_cancelled(connection).await
}
