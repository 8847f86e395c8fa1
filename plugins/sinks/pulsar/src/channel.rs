//! Opens the transport to a broker: TCP, optionally with TLS.

use std::{io, sync::Arc, time::Duration};

use client::{Phase, ProbeError, dns::system::lookup};
use rustls::{ClientConfig, pki_types::ServerName};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{TlsConnector, client::TlsStream};

use super::address::Address;

/// Timeouts for connecting to a host, and to one of its addresses when more remain, since an address may drop all
/// packets.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
const ADDRESS_TIMEOUT: Duration = Duration::from_secs(3);
/// Ends before [`CONNECT_TIMEOUT`], which would hide that the resolver is at fault.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(9);

/// The remedy if [`dial`] fails.
pub(super) const UNREACHABLE_REMEDY: &str =
    "check that the broker is running and reachable; retrying automatically";

/// The byte stream that carries frames.
pub(super) trait Channel: AsyncRead + AsyncWrite + Send + Unpin {
    /// Makes closing the stream discard unsent data.
    fn reset_on_close(&self) -> io::Result<()>;
}

impl Channel for TcpStream {
    fn reset_on_close(&self) -> io::Result<()> {
        self.set_zero_linger()
    }
}

impl Channel for TlsStream<TcpStream> {
    fn reset_on_close(&self) -> io::Result<()> {
        let (socket, _) = self.get_ref();
        socket.reset_on_close()
    }
}

/// Connects to a broker.
pub(super) async fn dial(
    address: &Address,
    tls: Option<&Arc<ClientConfig>>,
) -> Result<Box<dyn Channel>, ProbeError> {
    let open = async {
        let stream = connect(address).await?;
        stream.set_nodelay(true).map_err(|error| ProbeError::failed(error.to_string()))?;
        match tls {
            None => Ok(Box::new(stream) as Box<dyn Channel>),
            Some(config) => secure(address, stream, config).await.map_err(ProbeError::failed),
        }
    };
    let late = |_| Err(ProbeError::timed_out(Phase::Connecting, &address.host));
    timeout(CONNECT_TIMEOUT, open).await.unwrap_or_else(late)
}

/// Tries the host's addresses in order.
async fn connect(address: &Address) -> Result<TcpStream, ProbeError> {
    let mut failed = None;
    let all = lookup(address.bare_host(), address.port, RESOLVE_TIMEOUT).await?;
    let mut all = all.into_iter().peekable();
    while let Some(found) = all.next() {
        let limit = if all.peek().is_some() { ADDRESS_TIMEOUT } else { CONNECT_TIMEOUT };
        let error = match timeout(limit, TcpStream::connect(found)).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error)) => ProbeError::io(&error, Phase::Connecting, found),
            Err(_) => ProbeError::timed_out(Phase::Connecting, found),
        };
        failed = Some(ProbeError::last_of(failed, error));
    }
    Err(failed.unwrap_or_else(|| ProbeError::no_address("the host has no address")))
}

async fn secure(
    address: &Address,
    stream: TcpStream,
    config: &Arc<ClientConfig>,
) -> Result<Box<dyn Channel>, String> {
    let name = ServerName::try_from(address.bare_host().to_owned());
    let name = name.map_err(|_| format!("{} is not a valid TLS server name", address.host))?;
    let secured = TlsConnector::from(Arc::clone(config)).connect(name, stream).await;
    let secured = secured.map_err(|error| format!("TLS: {error}"))?;
    Ok(Box::new(secured))
}
