//! Accepts connections from other nodes.

use std::{io, net::SocketAddr, sync::Arc, time::Duration};

use tasks::spawn_supervised;
use tokio::{
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::JoinHandle,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tonic::transport::Server;

use crate::{
    connection_limit::ConnectionLimiter,
    links::Links,
    pending_handshakes::{HandshakeSlot, PendingHandshakes},
    serve::Service,
    tls::{Credentials, HandshakeRejection},
    tls_connection::TlsConnection,
    wire::{
        CONNECT_TIMEOUT, KEEP_ALIVE, KEEP_ALIVE_TIMEOUT, MAX_FRAME_BYTES, WINDOW,
        proto::peer_server::PeerServer,
    },
};

/// Capacity of the queue of connections that have finished their handshake and await the server.
const ACCEPT_QUEUE: usize = 64;
/// Time limit for the peer's first byte. The side that dials sends first.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(2);
/// Backoff after a failed accept, typically because file descriptors ran out.
const ACCEPT_BACKOFF: Duration = Duration::from_millis(100);

/// An error binding the peer address.
#[derive(Debug, thiserror::Error)]
#[error(
    "cannot listen for other nodes on {address}: {source}; stop the process that uses this address, or set \
     listen.peer"
)]
pub struct ListenError {
    address: SocketAddr,
    source: io::Error,
}

/// Listens for other nodes.
pub struct Listener {
    listener: TcpListener,
    address: SocketAddr,
}

impl Listener {
    /// Binds the address.
    ///
    /// # Errors
    ///
    /// Fails if the address cannot be bound.
    pub async fn bind(address: SocketAddr) -> Result<Self, ListenError> {
        let failed = |source| ListenError { address, source };
        let listener = TcpListener::bind(address).await.map_err(failed)?;
        let address = listener.local_addr().map_err(failed)?;
        Ok(Self { listener, address })
    }

    /// Returns the bound address.
    #[must_use]
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Serves until the links stop.
    pub fn serve(self, links: &Links, credentials: Credentials) -> JoinHandle<()> {
        let (accepted, connections) = mpsc::channel(ACCEPT_QUEUE);
        let state = (Arc::new(self.listener), links.clone(), credentials.clone());
        spawn_supervised(
            "peer-listener",
            links.stop(),
            state,
            move |(listener, links, credentials)| {
                accept(listener, links, credentials, accepted.clone())
            },
        );
        let incoming = futures_util::stream::unfold(connections, |mut connections| async move {
            let connection: TlsConnection = connections.recv().await?;
            Some((Ok::<_, io::Error>(connection), connections))
        });
        let service = PeerServer::new(Service::new(links.clone(), credentials))
            .max_decoding_message_size(MAX_FRAME_BYTES)
            .max_encoding_message_size(MAX_FRAME_BYTES);
        let stop = links.stop().clone().cancelled_owned();
        tokio::spawn(async move {
            let served = Server::builder()
                .initial_stream_window_size(WINDOW)
                .initial_connection_window_size(2 * WINDOW)
                .max_concurrent_streams(16)
                .http2_keepalive_interval(Some(KEEP_ALIVE))
                .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
                .add_service(service)
                .serve_with_incoming_shutdown(incoming, stop);
            if let Err(error) = served.await {
                tracing::error!(%error, "the peer server failed; other nodes can no longer connect");
            }
        })
    }
}

async fn accept(
    listener: Arc<TcpListener>,
    links: Links,
    credentials: Credentials,
    accepted: mpsc::Sender<TlsConnection>,
) {
    let (handshakes, limiter) = (PendingHandshakes::default(), ConnectionLimiter::default());
    loop {
        let (stream, address) = match listener.accept().await {
            Ok(connection) => connection,
            Err(error) => {
                tracing::debug!(%error, "cannot accept a peer connection");
                sleep(ACCEPT_BACKOFF).await;
                continue;
            }
        };
        let slot = handshakes.enter(address.ip(), links.has_host(address.ip()));
        let (links, credentials, accepted) = (links.clone(), credentials.clone(), accepted.clone());
        let limiter = limiter.clone();
        tokio::spawn(async move {
            let result = tokio::select! {
                result = handshake(stream, address, &credentials, &slot) => result,
                () = slot.evicted() => Err(HandshakeRejection::of(&io::Error::other("evicted because too many handshakes are pending"))),
            };
            let counted = result.and_then(|secured| {
                let limit_error =
                    io::Error::other("too many connections with the same certificate");
                secured.with_permit(&limiter).ok_or_else(|| HandshakeRejection::of(&limit_error))
            });
            match counted {
                // The receiver is dropped when the node shuts down.
                Ok(secured) => drop(accepted.send(secured).await),
                Err(rejection) => links.record_handshake_failure(&address.to_string(), &rejection),
            }
        });
    }
}

async fn handshake(
    stream: TcpStream,
    address: SocketAddr,
    credentials: &Credentials,
    slot: &HandshakeSlot,
) -> Result<TlsConnection, HandshakeRejection> {
    let first = timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut [0])).await;
    first
        .unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
        .map_err(|e| HandshakeRejection::of(&e))?;
    slot.mark_active();
    stream.set_nodelay(true).map_err(|error| HandshakeRejection::of(&error))?;
    let acceptor = TlsAcceptor::from(credentials.server());
    let result = timeout(CONNECT_TIMEOUT, acceptor.accept(stream)).await;
    let result = result.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    let stream = result.map_err(|error| HandshakeRejection::of(&error))?;
    Ok(TlsConnection::new(stream.into(), address))
}
