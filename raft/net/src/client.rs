//! Opens connections to other nodes.

use std::{
    error::Error,
    io,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use tokio::{
    net::{TcpStream, lookup_host},
    time::timeout,
};
use tokio_rustls::TlsConnector;
use tonic::transport::{Channel, Endpoint, Uri};

use crate::{
    text::{MAX_REASON_BYTES, sanitize},
    tls::{Credentials, HandshakeRejection, Reason},
    tls_connection::{Caller, TlsConnection},
    wire::{
        CONNECT_TIMEOUT, KEEP_ALIVE, KEEP_ALIVE_TIMEOUT, MAX_FRAME_BYTES, WINDOW,
        proto::peer_client::PeerClient,
    },
};

/// An error connecting to a node.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DialError {
    /// The connection could not be established.
    #[error("{address}: {detail}")]
    Unreachable {
        /// The address that was dialled.
        address: String,
        /// The underlying error.
        detail: String,
    },
    /// One side rejected the other's certificate.
    #[error("{address}: {detail}")]
    Certificate {
        /// The address that was dialled.
        address: String,
        /// Which side rejected it, and why.
        detail: String,
    },
    /// The connection was rejected after the TLS handshake.
    #[error("the connection to {address} was rejected: {detail}")]
    Refused {
        /// The address that was dialled.
        address: String,
        /// The reason.
        detail: String,
    },
}

/// A client of a node, and that node's certificate.
pub(crate) struct PeerConnection {
    pub(crate) client: PeerClient<Channel>,
    pub(crate) caller: Caller,
}

/// Connects to the node at an address, whatever its name.
pub(crate) async fn open(
    credentials: &Credentials,
    address: &str,
) -> Result<PeerConnection, DialError> {
    let identity = Arc::new(Mutex::new(None));
    let (seen, config, to) = (Arc::clone(&identity), credentials.client(), address.to_owned());
    // Prevent the channel from reconnecting automatically, because the new certificate would not be checked against the
    // expected node.
    let connected = Arc::new(AtomicBool::new(false));
    let connector = tower::service_fn(move |_: Uri| {
        let (seen, config, to) = (Arc::clone(&seen), Arc::clone(&config), to.clone());
        let is_reconnect = connected.swap(true, Ordering::SeqCst);
        async move {
            if is_reconnect {
                return Err(io::ErrorKind::ConnectionReset.into());
            }
            let connection = connect(&to, TlsConnector::from(config)).await?;
            *seen.lock() = Some(connection.caller().clone());
            Ok::<_, io::Error>(TokioIo::new(connection))
        }
    });
    let endpoint = Endpoint::from_static("http://node")
        .connect_timeout(CONNECT_TIMEOUT)
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(2 * WINDOW)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true);
    let connecting = timeout(CONNECT_TIMEOUT, endpoint.connect_with_connector(connector)).await;
    let channel = match connecting {
        Ok(connected) => connected.map_err(|error| failure(address, &error))?,
        Err(_) => {
            let detail = format!("no response within {CONNECT_TIMEOUT:?}");
            return Err(DialError::Unreachable { address: address.to_owned(), detail });
        }
    };
    let client = PeerClient::new(channel)
        .max_decoding_message_size(MAX_FRAME_BYTES)
        .max_encoding_message_size(MAX_FRAME_BYTES);
    let caller =
        identity.lock().take().expect("a connected channel has completed its TLS handshake");
    Ok(PeerConnection { client, caller })
}

/// Connects to each resolved address in turn. Each gets a share of the timeout, so that an unresponsive one does not
/// block the others.
async fn connect_tcp(address: &str) -> io::Result<TcpStream> {
    let all: Vec<SocketAddr> = lookup_host(address).await?.collect();
    let share = CONNECT_TIMEOUT / u32::try_from(all.len()).unwrap_or(u32::MAX).max(1);
    let mut last = io::Error::from(io::ErrorKind::NotFound);
    for to in all {
        match timeout(share, TcpStream::connect(to)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => last = error,
            Err(_) => last = io::ErrorKind::TimedOut.into(),
        }
    }
    Err(last)
}

async fn connect(address: &str, connector: TlsConnector) -> io::Result<TlsConnection> {
    let stream = connect_tcp(address).await?;
    stream.set_nodelay(true)?;
    let remote = stream.peer_addr()?;
    // Nodes are identified by the names in their certificates, not by address. No SNI is sent, and the name is checked
    // against the Hello.
    let name = ServerName::IpAddress(remote.ip().into());
    Ok(TlsConnection::new(connector.connect(name, stream).await?.into(), remote))
}

/// Converts a transport error or a gRPC status. With TLS 1.3, a rejected client certificate only shows up at the first
/// read.
pub(crate) fn failure(address: &str, error: &(dyn Error + 'static)) -> DialError {
    let address = address.to_owned();
    let rejection = HandshakeRejection::of(error);
    if !matches!(rejection.reason, Reason::Other(_)) {
        return DialError::Certificate { address, detail: rejection.to_string() };
    }
    match error.downcast_ref::<tonic::Status>() {
        Some(status) if status.source().is_none() => {
            DialError::Refused { address, detail: sanitize(status.message(), MAX_REASON_BYTES) }
        }
        _ => DialError::Unreachable {
            address,
            detail: sanitize(&root_cause(error).to_string(), MAX_REASON_BYTES),
        },
    }
}

fn root_cause<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    while let Some(source) = error.source() {
        error = source;
    }
    error
}
