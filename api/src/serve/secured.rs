//! TLS termination. Each handshake uses the current certificate, so renewing it closes no connections.

use std::{io, sync::Arc, time::Duration};

use rustls::ServerConfig;
use tokio::{io::AsyncWriteExt, net::TcpStream, time::timeout};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// Returns the current TLS server configuration.
pub type Certificates = Arc<dyn Fn() -> Arc<ServerConfig> + Send + Sync>;

/// First byte of a TLS handshake (RFC 8446, section 5.1).
const HANDSHAKE: u8 = 22;
/// Response body for a client that uses `http://`.
const PLAIN: &str = r#"{"type":"urn:bellwether:problem:invalid-request","title":"invalid request","status":400,"detail":"this port speaks TLS; use https://"}"#;

/// Performs the TLS handshake. A plain-text client gets an HTTP error.
pub(super) async fn secured(
    mut stream: TcpStream,
    certificates: &Certificates,
    patience: Duration,
) -> io::Result<TlsStream<TcpStream>> {
    let shaken = async {
        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first[0] != HANDSHAKE {
            let head = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/problem+json";
            let answer = format!("{head}\r\nContent-Length: {}\r\n\r\n{PLAIN}", PLAIN.len());
            stream.write_all(answer.as_bytes()).await?;
            return Err(io::Error::other("the client does not speak TLS"));
        }
        TlsAcceptor::from(certificates()).accept(stream).await
    };
    timeout(patience, shaken).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}
