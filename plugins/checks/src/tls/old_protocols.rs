//! Finds out if a server accepts a protocol older than TLS 1.2, which rustls cannot negotiate.
//!
//! Invariant: only a ClientHello is sent. It offers TLS 1.1, to which a server responds with the highest version up to
//! that which it supports (RFC 4346, appendix E).

use std::io::ErrorKind::{ConnectionReset, UnexpectedEof};

use client::ProbeError;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};

const ALERT: u8 = 21;
const HANDSHAKE: u8 = 22;
const WARNING: u8 = 1;
const CLIENT_HELLO: u8 = 1;
const SERVER_HELLO: u8 = 2;
/// AES, Camellia, 3DES and RC4 with ECDHE, DHE and RSA, and the signal for secure renegotiation (IANA's registry).
const CIPHER_SUITES: [u16; 23] = [
    0xc00a, 0xc014, 0xc009, 0xc013, 0x39, 0x38, 0x33, 0x32, 0x35, 0x2f, 0x88, 0x45, 0x84, 0x41,
    0xc008, 0xc012, 0x16, 0x0a, 0xc007, 0xc011, 0x05, 0x04, 0xff,
];
/// The extensions that ECDHE needs: X25519 and the NIST curves, and uncompressed points (RFC 8422, section 5.1).
const CURVES: [u8; 20] = [0, 10, 0, 10, 0, 8, 0, 29, 0, 23, 0, 24, 0, 25, 0, 11, 0, 2, 1, 0];

/// Builds the record with the ClientHello (RFC 4346, section 7.4.1.2).
pub(super) fn client_hello(server_name: Option<&str>) -> Vec<u8> {
    let mut extensions = CURVES.to_vec();
    if let Some(name) = server_name {
        // RFC 6066, section 3.
        let names = framed(&[], &framed(&[0], name.as_bytes()));
        extensions.extend(framed(&[0, 0], &names));
    }
    let mut hello = vec![3, 2];
    hello.extend(rand::random::<[u8; 32]>());
    let no_session = [0];
    hello.extend(framed(&no_session, CIPHER_SUITES.map(u16::to_be_bytes).as_flattened()));
    let no_compression = [1, 0];
    hello.extend(framed(&no_compression, &extensions));
    framed(&[HANDSHAKE, 3, 1], &framed(&[CLIENT_HELLO, 0], &hello))
}

/// Returns `prefix`, the length of `content`, and `content`.
fn framed(prefix: &[u8], content: &[u8]) -> Vec<u8> {
    let length = u16::try_from(content.len()).expect("a DNS name has at most 253 bytes");
    [prefix, &length.to_be_bytes(), content].concat()
}

/// Returns the version that the server accepts, or `None` if it rejects the handshake.
pub(super) async fn offer(
    mut stream: impl AsyncRead + AsyncWrite + Unpin,
    hello: &[u8],
) -> Result<Option<&'static str>, ProbeError> {
    let failed = |error: std::io::Error| ProbeError::failed(error.to_string());
    stream.write_all(hello).await.map_err(failed)?;
    // The size of a record with an alert.
    let mut head = [0; 7];
    let mut read = stream.read_exact(&mut head).await;
    // A server may warn that it does not know the name, and continue.
    if matches!(head, [ALERT, .., WARNING, _]) {
        read = stream.read_exact(&mut head).await;
    }
    match (read, head) {
        // Windows closes the connection without an alert.
        (Err(error), _) if matches!(error.kind(), UnexpectedEof | ConnectionReset) => Ok(None),
        (Err(error), _) => Err(failed(error)),
        (_, [ALERT, 3, ..]) => Ok(None),
        (_, [HANDSHAKE, 3, .., SERVER_HELLO, _]) => {
            let mut rest = [0; 4];
            stream.read_exact(&mut rest).await.map_err(failed)?;
            let [.., minor_version] = rest;
            Ok(["SSL 3.0", "TLS 1.0", "TLS 1.1"].get(usize::from(minor_version)).copied())
        }
        _ => Err(ProbeError::failed("the response is not TLS")),
    }
}

/// Checks that any response ends the exchange without a panic.
pub fn fuzz(response: &[u8]) {
    let exchange = offer(tokio::io::join(response, Vec::<u8>::new()), &[]);
    assert!(futures_util::FutureExt::now_or_never(exchange).is_some());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_a_server_hello_with_an_old_version_counts_as_accepted() {
        let read =
            async |response: &[u8]| offer(tokio::io::join(response, Vec::<u8>::new()), &[]).await;
        let hello = [22, 3, 1, 0, 65, 2, 0, 0, 61, 3, 1];
        let unknown_name = [21, 3, 1, 0, 2, 1, 112];
        assert_eq!(read(&hello).await, Ok(Some("TLS 1.0")));
        assert_eq!(read(&[&unknown_name[..], &hello].concat()).await, Ok(Some("TLS 1.0")));
        assert_eq!(read(&[21, 3, 2, 0, 2, 2, 70]).await, Ok(None));
        assert_eq!(read(&[]).await, Ok(None));
        assert!(read(b"HTTP/1.1 400 Bad Request").await.is_err());
    }

    #[test]
    fn another_implementation_decodes_the_hello_and_rejects_only_its_age() {
        let mut acceptor = rustls::server::Acceptor::default();
        acceptor.read_tls(&mut &client_hello(Some("shop.example"))[..]).unwrap();
        assert!(matches!(acceptor.accept(), Err((rustls::Error::PeerIncompatible(_), _))));
    }
}
