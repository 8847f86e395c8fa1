//! A TLS connection whose peer has presented its certificate.

use std::{
    io,
    net::SocketAddr,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::TlsStream;
use tonic::transport::server::Connected;

use crate::{
    connection_limit::{ConnectionLimiter, ConnectionPermit},
    tls::Certificate,
};

/// An authenticated connection.
pub(crate) struct TlsConnection {
    stream: TlsStream<TcpStream>,
    caller: Caller,
    /// The permit of an inbound connection.
    _permit: Option<ConnectionPermit>,
}

/// The peer's address and certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Caller {
    pub(crate) address: SocketAddr,
    pub(crate) certificate: Arc<Certificate>,
}

impl TlsConnection {
    pub(crate) fn new(stream: TlsStream<TcpStream>, address: SocketAddr) -> Self {
        let chain = stream.get_ref().1.peer_certificates();
        let certificate = Arc::new(chain.map(Certificate::of).unwrap_or_default());
        Self { stream, caller: Caller { address, certificate }, _permit: None }
    }

    /// Counts the connection against its certificate's limit. Returns `None` if the limit is reached.
    pub(crate) fn with_permit(self, limiter: &ConnectionLimiter) -> Option<Self> {
        let permit = limiter.try_acquire(self.caller.certificate.identity.key)?;
        Some(Self { _permit: Some(permit), ..self })
    }

    pub(crate) fn caller(&self) -> &Caller {
        &self.caller
    }
}

impl Connected for TlsConnection {
    type ConnectInfo = Caller;

    fn connect_info(&self) -> Caller {
        self.caller.clone()
    }
}

impl AsyncRead for TlsConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for TlsConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
