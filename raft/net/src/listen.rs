//! Accepts connections from other nodes.

use std::{io, net::SocketAddr, time::Duration};

use tokio::{
    net::{TcpListener, TcpStream},
    sync::mpsc,
    task::JoinHandle,
    time::{sleep, timeout},
};
use tokio_rustls::TlsAcceptor;
use tonic::transport::Server;

use crate::{
    callers::Callers,
    doorway::{Admission, Doorway},
    links::Links,
    secured::Secured,
    serve::Service,
    tls::{Credentials, Refusal},
    wire::{KEEP_ALIVE, MOST_FRAME, OPENING, SILENCE, WINDOW, proto::peer_server::PeerServer},
};

/// Capacity of the queue of connections that have finished their handshake and await the server.
const SECURED: usize = 64;
/// Time limit for the peer's first byte. The side that dials sends first.
const SILENT: Duration = Duration::from_secs(2);
/// Backoff after a failed accept, typically because file descriptors ran out.
const EXHAUSTED: Duration = Duration::from_millis(100);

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
        let (accepted, connections) = mpsc::channel(SECURED);
        let accepting = accept(self.listener, links.clone(), credentials.clone(), accepted);
        tokio::spawn(links.stop().clone().run_until_cancelled_owned(accepting));
        let incoming = futures_util::stream::unfold(connections, |mut connections| async move {
            let secured: Secured = connections.recv().await?;
            Some((Ok::<_, io::Error>(secured), connections))
        });
        let service = PeerServer::new(Service::new(links.clone(), credentials))
            .max_decoding_message_size(MOST_FRAME)
            .max_encoding_message_size(MOST_FRAME);
        let stop = links.stop().clone().cancelled_owned();
        tokio::spawn(async move {
            let served = Server::builder()
                .initial_stream_window_size(WINDOW)
                .initial_connection_window_size(2 * WINDOW)
                .max_concurrent_streams(16)
                .http2_keepalive_interval(Some(KEEP_ALIVE))
                .http2_keepalive_timeout(Some(SILENCE))
                .add_service(service)
                .serve_with_incoming_shutdown(incoming, stop);
            if let Err(error) = served.await {
                tracing::error!(%error, "the peer server failed; other nodes can no longer connect");
            }
        })
    }
}

async fn accept(
    listener: TcpListener,
    links: Links,
    credentials: Credentials,
    accepted: mpsc::Sender<Secured>,
) {
    let (doorway, callers) = (Doorway::default(), Callers::default());
    loop {
        let (stream, address) = match listener.accept().await {
            Ok(connection) => connection,
            Err(error) => {
                tracing::debug!(%error, "cannot accept a peer connection");
                sleep(EXHAUSTED).await;
                continue;
            }
        };
        let place = doorway.enter(address.ip(), links.has_host(address.ip()));
        let (links, credentials, accepted) = (links.clone(), credentials.clone(), accepted.clone());
        let callers = callers.clone();
        tokio::spawn(async move {
            let shaken = tokio::select! {
                shaken = shake_hands(stream, address, &credentials, &place) => shaken,
                () = place.lost() => Err(Refusal::of(&io::Error::other("evicted because too many handshakes are pending"))),
            };
            let counted = shaken.and_then(|secured| {
                let enough = io::Error::other("too many connections with the same certificate");
                secured.counted_by(&callers).ok_or_else(|| Refusal::of(&enough))
            });
            match counted {
                // The receiver is dropped when the node shuts down.
                Ok(secured) => drop(accepted.send(secured).await),
                Err(refusal) => links.note_stranger(&address.to_string(), &refusal),
            }
        });
    }
}

async fn shake_hands(
    stream: TcpStream,
    address: SocketAddr,
    credentials: &Credentials,
    place: &Admission,
) -> Result<Secured, Refusal> {
    let first = timeout(SILENT, stream.peek(&mut [0])).await;
    first.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into())).map_err(|e| Refusal::of(&e))?;
    place.spoke();
    stream.set_nodelay(true).map_err(|error| Refusal::of(&error))?;
    let acceptor = TlsAcceptor::from(credentials.server());
    let shaken = timeout(OPENING, acceptor.accept(stream)).await;
    let shaken = shaken.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()));
    let stream = shaken.map_err(|error| Refusal::of(&error))?;
    Ok(Secured::new(stream.into(), address))
}
