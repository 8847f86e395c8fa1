//! An HTTPS target with the chain of a typical public site: a certificate and its intermediate CA, both ECDSA P-256.

use std::{net::SocketAddr, sync::Arc};

use anyhow::Result;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;
use tokio::{
    io::{AsyncBufReadExt, AsyncWriteExt, BufReader},
    net::{TcpListener, TcpStream},
};
use tokio_rustls::{
    TlsAcceptor,
    rustls::{
        ServerConfig,
        crypto::{CryptoProvider, aws_lc_rs},
        pki_types::PrivateKeyDer,
    },
};
use tokio_util::task::AbortOnDropHandle;

const ROOT_FILE: &str = "root.pem";
const RESPONSE: &[u8] = b"HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-length: 2\r\n\r\nok";

/// A running server. Stops when dropped.
pub(super) struct HttpsTarget {
    address: SocketAddr,
    roots: TempDir,
    _server: AbortOnDropHandle<()>,
}

impl HttpsTarget {
    pub(super) async fn start() -> Result<Self> {
        let new_key = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256);
        let root = CertifiedIssuer::self_signed(authority("root"), new_key()?)?;
        let issuer = CertifiedIssuer::signed_by(authority("issuer"), new_key()?, &root)?;
        let key = new_key()?;
        let leaf = CertificateParams::new(["127.0.0.1".to_owned()])?.signed_by(&key, &issuer)?;
        let roots = tempfile::tempdir()?;
        std::fs::write(roots.path().join(ROOT_FILE), root.pem())?;

        // Go would otherwise negotiate a post-quantum key exchange, which costs it more.
        let kx_groups = vec![aws_lc_rs::kx_group::X25519];
        let provider = CryptoProvider { kx_groups, ..aws_lc_rs::default_provider() };
        let chain = vec![leaf.der().clone(), issuer.der().clone()];
        let mut config = ServerConfig::builder_with_provider(Arc::new(provider))
            .with_safe_default_protocol_versions()?
            .with_no_client_auth()
            .with_single_cert(chain, PrivateKeyDer::Pkcs8(key.serialize_der().into()))?;
        // Without tickets, neither side can resume a session and skip the certificate.
        config.send_tls13_tickets = 0;
        let acceptor = TlsAcceptor::from(Arc::new(config));

        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let address = listener.local_addr()?;
        let server = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                // An error fails the check, and with it the benchmark.
                tokio::spawn(respond(acceptor.clone(), stream));
            }
        });
        Ok(Self { address, roots, _server: AbortOnDropHandle::new(server) })
    }

    pub(super) fn url(&self, n: usize) -> String {
        format!("https://{}/t/{n}", self.address)
    }

    /// Returns the variable that adds the root to the system's CAs. The exporter would parse a `ca_file` for each probe.
    pub(super) fn trust(&self) -> (&'static str, String) {
        ("SSL_CERT_FILE", self.roots.path().join(ROOT_FILE).display().to_string())
    }
}

fn authority(name: &str) -> CertificateParams {
    let mut params = CertificateParams::default();
    params.distinguished_name.push(DnType::CommonName, name);
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params
}

async fn respond(acceptor: TlsAcceptor, stream: TcpStream) -> Result<()> {
    stream.set_nodelay(true)?;
    let mut stream = acceptor.accept(stream).await?;
    let mut head = BufReader::new(&mut stream).lines();
    while head.next_line().await?.is_some_and(|line| !line.is_empty()) {}
    stream.write_all(RESPONSE).await?;
    stream.shutdown().await?;
    tokio::io::copy(&mut stream, &mut tokio::io::sink()).await?;
    Ok(())
}
