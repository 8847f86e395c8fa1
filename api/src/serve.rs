//! Accepts connections until shutdown, then drains the open ones.

mod connection;
pub(crate) mod local;
mod patient;
mod portions;
mod secured;
mod streams;

use std::{convert::Infallible, io, net::SocketAddr, sync::Arc, time::Duration};

use axum::Router;
use tokio::{
    net::{TcpListener, TcpStream, UnixListener},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::{sleep, timeout},
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};

use crate::{
    access::{Pace, Peer, Share},
    limits::Limits,
    routes::router,
    state::ApiState,
};
use connection::Connection;
pub use secured::Certificates;

/// Delay after a failed accept, when the system is out of file descriptors or memory.
const EXHAUSTED: Duration = Duration::from_millis(100);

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
    let room = Arc::clone(state.connections());
    let tls = state.hooks().tls.clone();
    let pace = state.hooks().access.is_some().then(|| state.pace());
    let rules = Rules { limits: state.limits(), room, pace, http2_only: false, tls };
    let stops = shutdown.clone();
    tokio::select! {
        outcome = serve_router(listener, router(state.clone()), rules, shutdown) => outcome,
        never = turn_away(&state, stops) => match never {},
    }
}

/// Serves the API with admin rights on the node's Unix socket until `shutdown` is cancelled.
pub async fn serve_local(listener: UnixListener, state: ApiState, shutdown: CancellationToken) {
    let room = Arc::clone(state.connections());
    let rules = Rules { limits: state.limits(), room, pace: None, http2_only: false, tls: None };
    local::serve(listener, router(state.clone()), rules, shutdown).await;
}

/// Forwards the shutdown signal to the API state, which ends running streams. Never returns.
pub(crate) async fn turn_away(state: &ApiState, stops: CancellationToken) -> Infallible {
    stops.cancelled().await;
    state.shutdown().cancel();
    std::future::pending().await
}

/// Settings of a listener.
pub(crate) struct Rules<'a> {
    pub(crate) limits: &'a Limits,
    /// Connection permits, shared by all listeners.
    pub(crate) room: Arc<Semaphore>,
    /// Per-address connection limits; set if authentication is enabled.
    pub(crate) pace: Option<&'a Pace>,
    /// True if HTTP/1 is disabled.
    pub(crate) http2_only: bool,
    /// TLS certificates; `None` for plain text.
    pub(crate) tls: Option<Certificates>,
}

/// Serves any router, with the same shutdown behaviour as [`serve`].
pub(crate) async fn serve_router(
    listener: TcpListener,
    router: Router,
    rules: Rules<'_>,
    shutdown: CancellationToken,
) -> io::Result<()> {
    let (tasks, cut_off) = (TaskTracker::new(), CancellationToken::new());
    let connection = Connection::new(router, &rules, shutdown.clone(), cut_off.clone());
    let Rules { limits, room, pace, tls, .. } = rules;
    let stall = limits.stall;
    loop {
        let accepted = tokio::select! {
            biased;
            () = shutdown.cancelled() => break,
            accepted = accept(&listener, &room) => accepted,
        };
        let (stream, address, permit) = accepted?;
        let share = match pace.map(|pace| pace.connection(address.ip())) {
            None => Share::FREE,
            Some(Some(share)) => share,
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
                Some(tls) => match secured::secured(stream, &tls, stall).await {
                    Ok(stream) => connection.run(stream, from).await,
                    Err(error) => tracing::debug!(%error, %from, "TLS handshake with a client failed"),
                },
            }
            drop((permit, share));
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
    room: &Arc<Semaphore>,
) -> io::Result<(TcpStream, SocketAddr, OwnedSemaphorePermit)> {
    let permit = Arc::clone(room).acquire_owned().await.expect("the semaphore is never closed");
    loop {
        match listener.accept().await {
            Ok((stream, address)) => return Ok((stream, address, permit)),
            Err(error) if is_of_one_connection(&error) => {}
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => return Err(error),
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                sleep(EXHAUSTED).await;
            }
        }
    }
}

fn is_of_one_connection(error: &io::Error) -> bool {
    matches!(
        error.kind(),
        io::ErrorKind::ConnectionAborted
            | io::ErrorKind::ConnectionRefused
            | io::ErrorKind::ConnectionReset
            | io::ErrorKind::Interrupted
    )
}
