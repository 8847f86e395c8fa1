//! Accepts connections until shutdown, then drains the open ones.

mod batched;
mod chunked;
mod connection;
mod idle_timeout;
pub(crate) mod local;
mod streams;
mod tls;

use std::{convert::Infallible, io, net::SocketAddr, sync::Arc, time::Duration};

use axum::Router;
use tokio::{
    net::{TcpListener, TcpStream, UnixListener},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    access::{Peer, QuotaPermit, RateLimits},
    limits::Limits,
    routes::router,
    state::ApiState,
};
use connection::Connection;
pub use tls::Certificates;

/// Delay after a failed accept, when the system is out of file descriptors or memory.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Serves the API on a listener until `shutdown` is cancelled.
///
/// On shutdown the node becomes unready and watches end with a bookmark. Open requests have [`crate::Limits::grace`] to
/// finish, after which their connections are closed.
///
/// # Errors
///
/// Fails if the listener breaks.
pub async fn serve(
    listener: TcpListener,
    state: ApiState,
    shutdown: CancellationToken,
) -> io::Result<()> {
    let connection_permits = Arc::clone(state.connections());
    let tls = state.hooks().tls.clone();
    let rate_limits = state.hooks().access.is_some().then(|| state.rate_limits());
    let listener_options = ListenerOptions {
        limits: state.limits(),
        connection_permits,
        rate_limits,
        http2_only: false,
        tls,
    };
    let stops = shutdown.clone();
    tokio::select! {
        outcome = serve_router(listener, router(state.clone()), listener_options, shutdown) => outcome,
        never = forward_shutdown(&state, stops) => match never {},
    }
}

/// Serves the API with admin rights on the node's Unix socket until `shutdown` is cancelled.
pub async fn serve_local(listener: UnixListener, state: ApiState, shutdown: CancellationToken) {
    let connection_permits = Arc::clone(state.connections());
    let listener_options = ListenerOptions {
        limits: state.limits(),
        connection_permits,
        rate_limits: None,
        http2_only: false,
        tls: None,
    };
    local::serve(listener, router(state.clone()), listener_options, shutdown).await;
}

/// Forwards the shutdown signal to the API state, which ends running streams. Never returns.
pub(crate) async fn forward_shutdown(state: &ApiState, stops: CancellationToken) -> Infallible {
    stops.cancelled().await;
    state.shutdown().cancel();
    std::future::pending().await
}

/// Settings of a listener.
pub(crate) struct ListenerOptions<'a> {
    pub(crate) limits: &'a Limits,
    /// Connection permits, shared by all listeners.
    pub(crate) connection_permits: Arc<Semaphore>,
    /// Per-address connection limits; set if authentication is enabled.
    pub(crate) rate_limits: Option<&'a RateLimits>,
    /// True if HTTP/1 is disabled.
    pub(crate) http2_only: bool,
    /// TLS certificates; `None` for plain text.
    pub(crate) tls: Option<Certificates>,
}

/// Serves any router, with the same shutdown behaviour as [`serve`].
pub(crate) async fn serve_router(
    listener: TcpListener,
    router: Router,
    listener_options: ListenerOptions<'_>,
    shutdown: CancellationToken,
) -> io::Result<()> {
    let (tasks, cut_off) = (TaskTracker::new(), CancellationToken::new());
    let connection = Connection::new(router, &listener_options, shutdown.clone(), cut_off.clone());
    let ListenerOptions { limits, connection_permits, rate_limits, tls, .. } = listener_options;
    let stall = limits.stall;
    loop {
        let accepted = tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            accepted = accept(&listener, &connection_permits) => accepted,
        };
        let (stream, address, permit) = accepted?;
        let quota_permit =
            match rate_limits.map(|rate_limits| rate_limits.acquire_connection(address.ip())) {
                None => QuotaPermit::UNCOUNTED,
                Some(Some(quota_permit)) => quota_permit,
                // Drop the connection: its network already has half of all connections.
                Some(None) => continue,
            };
        let (connection, tls) = (connection.clone(), tls.clone());
        tasks.spawn(async move {
            if let Err(error) = stream.set_nodelay(true) {
                tracing::debug!(%error, "cannot set TCP_NODELAY");
            }
            let from = Peer::Address(address.ip());
            match tls {
                None => connection.run(stream, from).await,
                Some(tls) => match tls::accept_tls(stream, &tls, stall).await {
                    Ok(stream) => connection.run(stream, from).await,
                    Err(error) => {
                        tracing::debug!(%error, %from, "TLS handshake with a client failed");
                    }
                },
            }
            drop((permit, quota_permit));
        });
    }
    drop(listener);
    tasks.close();
    if timeout(limits.grace, tasks.wait()).await.is_err() {
        tracing::warn!(open = tasks.len(), "closing connections that did not end in time");
        cut_off.cancel();
        tasks.wait().await;
    }
    Ok(())
}

async fn accept(
    listener: &TcpListener,
    connection_permits: &Arc<Semaphore>,
) -> io::Result<(TcpStream, SocketAddr, OwnedSemaphorePermit)> {
    let permit = Arc::clone(connection_permits)
        .acquire_owned()
        .await
        .expect("the semaphore is never closed");
    loop {
        match listener.accept().await {
            Ok((stream, address)) => return Ok((stream, address, permit)),
            Err(error) if is_connection_error(&error) => {}
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => return Err(error),
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

fn is_connection_error(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionRefused
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::Interrupted
    )
}
