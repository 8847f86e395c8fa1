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
    secured::{Caller, Secured},
    text::{REASON, tidy},
    tls::{Credentials, Reason, Refusal},
    wire::{KEEP_ALIVE, MOST_FRAME, OPENING, SILENCE, WINDOW, proto::peer_client::PeerClient},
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
pub(crate) struct Opened {
    pub(crate) client: PeerClient<Channel>,
    pub(crate) caller: Caller,
}

/// Connects to the node at an address, whatever its name.
pub(crate) async fn open(credentials: &Credentials, address: &str) -> Result<Opened, DialError> {
    let shown = Arc::new(Mutex::new(None));
    let (seen, config, to) = (Arc::clone(&shown), credentials.client(), address.to_owned());
    // Prevent the channel from reconnecting automatically, because the new certificate would not be checked against the
    // expected node.
    let connected = Arc::new(AtomicBool::new(false));
    let connector = tower::service_fn(move |_: Uri| {
        let (seen, config, to) = (Arc::clone(&seen), Arc::clone(&config), to.clone());
        let again = connected.swap(true, Ordering::SeqCst);
        async move {
            if again {
                return Err(io::ErrorKind::ConnectionReset.into());
            }
            let secured = connect(&to, TlsConnector::from(config)).await?;
            *seen.lock() = Some(secured.caller().clone());
            Ok::<_, io::Error>(TokioIo::new(secured))
        }
    });
    let endpoint = Endpoint::from_static("http://node")
        .connect_timeout(OPENING)
        .initial_stream_window_size(WINDOW)
        .initial_connection_window_size(2 * WINDOW)
        .http2_keep_alive_interval(KEEP_ALIVE)
        .keep_alive_timeout(SILENCE)
        .keep_alive_while_idle(true);
    let connecting = timeout(OPENING, endpoint.connect_with_connector(connector)).await;
    let channel = match connecting {
        Ok(connected) => connected.map_err(|error| failure(address, &error))?,
        Err(_) => {
            let detail = format!("no response within {OPENING:?}");
            return Err(DialError::Unreachable { address: address.to_owned(), detail });
        }
    };
    let client = PeerClient::new(channel)
        .max_decoding_message_size(MOST_FRAME)
        .max_encoding_message_size(MOST_FRAME);
    let caller = shown.lock().take().expect("a connected channel has completed its TLS handshake");
    Ok(Opened { client, caller })
}

/// Connects to each resolved address in turn. Each gets a share of the timeout, so that an unresponsive one does not
/// block the others.
async fn reach(address: &str) -> io::Result<TcpStream> {
    let all: Vec<SocketAddr> = lookup_host(address).await?.collect();
    let share = OPENING / u32::try_from(all.len()).unwrap_or(u32::MAX).max(1);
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

async fn connect(address: &str, connector: TlsConnector) -> io::Result<Secured> {
    let stream = reach(address).await?;
    stream.set_nodelay(true)?;
    let remote = stream.peer_addr()?;
    // Nodes are identified by the names in their certificates, not by address. No SNI is sent, and the name is checked
    // against the Hello.
    let name = ServerName::IpAddress(remote.ip().into());
    Ok(Secured::new(connector.connect(name, stream).await?.into(), remote))
}

/// Converts a transport error or a gRPC status. With TLS 1.3, a rejected client certificate only shows up at the first
/// read.
pub(crate) fn failure(address: &str, error: &(dyn Error + 'static)) -> DialError {
    let address = address.to_owned();
    let refusal = Refusal::of(error);
    if !matches!(refusal.reason, Reason::Other(_)) {
        return DialError::Certificate { address, detail: refusal.to_string() };
    }
    match error.downcast_ref::<tonic::Status>() {
        Some(status) if status.source().is_none() => {
            DialError::Refused { address, detail: tidy(status.message(), REASON) }
        }
        _ => DialError::Unreachable { address, detail: tidy(&deepest(error).to_string(), REASON) },
    }
}

fn deepest<'a>(mut error: &'a (dyn Error + 'static)) -> &'a (dyn Error + 'static) {
    while let Some(source) = error.source() {
        error = source;
    }
    error
}
