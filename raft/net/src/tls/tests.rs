//! Successful and failing handshakes between nodes, over in-memory pipes.

mod loading;
pub(crate) mod pki;
mod rejected;

use std::{io, sync::Arc};

use rustls::{ClientConfig, ServerConfig, pki_types::ServerName};
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream, duplex};
use tokio_rustls::{TlsAcceptor, TlsConnector};

use super::*;
use pki::{Files, Pki};

/// Pipe capacity, enough for a complete handshake.
const PIPE: usize = 64 << 10;

/// One side's result: the peer's names and the negotiated protocol.
type HandshakeResult = io::Result<(Vec<String>, Option<Vec<u8>>)>;

/// Runs a handshake. The client then reads a byte, because only that confirms that the server accepted it.
async fn handshake(
    server: Arc<ServerConfig>,
    client: Arc<ClientConfig>,
) -> (HandshakeResult, HandshakeResult) {
    let (near, far) = duplex(PIPE);
    tokio::join!(accept(server, near), dial(client, far))
}

async fn accept(config: Arc<ServerConfig>, pipe: DuplexStream) -> HandshakeResult {
    let mut stream = TlsAcceptor::from(config).accept(pipe).await?;
    stream.write_u8(1).await?;
    stream.shutdown().await?;
    let (_, session) = stream.get_ref();
    Ok((names_of(session.peer_certificates().unwrap()), session.alpn_protocol().map(Vec::from)))
}

async fn dial(config: Arc<ClientConfig>, pipe: DuplexStream) -> HandshakeResult {
    let name = ServerName::try_from("any.name.will.do").unwrap();
    let mut stream = TlsConnector::from(config).connect(name, pipe).await?;
    stream.read_u8().await?;
    let (_, session) = stream.get_ref();
    Ok((names_of(session.peer_certificates().unwrap()), session.alpn_protocol().map(Vec::from)))
}

#[tokio::test]
async fn nodes_of_one_cluster_get_each_others_names() {
    let pki = Pki::new();
    let (n1, n2) = (pki.node("n1").credentials(), pki.node("n2").credentials());
    let (at_server, at_client) = handshake(n1.server(), n2.client()).await;
    let http2 = Some(b"h2".to_vec());
    assert_eq!(at_server.unwrap(), (vec!["n2".to_owned()], http2.clone()));
    assert_eq!(at_client.unwrap(), (vec!["n1".to_owned()], http2));
}

#[tokio::test]
async fn no_session_is_resumed() {
    let pki = Pki::new();
    let (n1, n2) = (pki.node("n1").credentials(), pki.node("n2").credentials());
    for _ in 0..3 {
        let (near, far) = duplex(PIPE);
        let name = ServerName::try_from("n1").unwrap();
        let connector = TlsConnector::from(n2.client());
        let (server, client) =
            tokio::join!(accept(n1.server(), near), connector.connect(name, far));
        server.unwrap();
        let kind = client.unwrap().get_ref().1.handshake_kind();
        assert_eq!(kind, Some(rustls::HandshakeKind::Full));
    }
}

#[tokio::test]
async fn both_cas_are_trusted_during_a_rotation() {
    let (old, new) = (Pki::new(), Pki::new());
    let before = old.node("n1");
    let after = new.node("n2");
    let both = [old.ca_pem(), new.ca_pem()].concat();
    before.write("ca.pem", &both);
    after.write("ca.pem", &both);
    let (at_server, at_client) =
        handshake(before.credentials().server(), after.credentials().client()).await;
    assert_eq!(
        (at_server.unwrap().0, at_client.unwrap().0),
        (vec!["n2".into()], vec!["n1".into()])
    );
}

#[test]
fn garbage_has_no_names_and_no_expiry() {
    let garbage = rustls::pki_types::CertificateDer::from(b"no certificate".to_vec());
    assert_eq!(expires(&garbage), None);
    assert!(names_of(&[garbage]).is_empty());
    assert!(names_of(&[]).is_empty());
}
