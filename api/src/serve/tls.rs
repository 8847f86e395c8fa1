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
const PLAIN_TEXT_ERROR: &str = r#"{"type":"urn:bellwether:problem:invalid-request","title":"invalid request","status":400,"detail":"this port speaks TLS; use https://"}"#;

/// Performs the TLS handshake. A plain-text client gets an HTTP error.
pub(super) async fn accept_tls(
    mut stream: TcpStream,
    certificates: &Certificates,
    time_limit: Duration,
) -> io::Result<TlsStream<TcpStream>> {
    let handshake = async {
        let mut first = [0];
        if stream.peek(&mut first).await? == 1 && first[0] != HANDSHAKE {
            let head = "HTTP/1.1 400 Bad Request\r\nConnection: close\r\nContent-Type: application/problem+json";
            let response = format!(
                "{head}\r\nContent-Length: {}\r\n\r\n{PLAIN_TEXT_ERROR}",
                PLAIN_TEXT_ERROR.len()
            );
            stream.write_all(response.as_bytes()).await?;
            return Err(io::Error::other("the client does not speak TLS"));
        }
        TlsAcceptor::from(certificates()).accept(stream).await
    };
    timeout(time_limit, handshake).await.unwrap_or_else(|_| Err(io::ErrorKind::TimedOut.into()))
}
