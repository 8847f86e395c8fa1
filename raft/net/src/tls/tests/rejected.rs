//! Rejected handshakes, and the reason that each side reports.

use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rustls::{
    client::Resumption,
    crypto::aws_lc_rs,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
};

use super::{pki::CertificateSpec, *};

/// Returns a client configuration that presents these files without validating them, which a real node never does.
fn unvalidated_client(trusting: &Credentials, files: Option<&Files>) -> Arc<ClientConfig> {
    let mut config = (*trusting.client()).clone();
    config.resumption = Resumption::disabled();
    let Some(files) = files else {
        config.client_auth_cert_resolver = Arc::new(NoCertificateResolver);
        return Arc::new(config);
    };
    config.client_auth_cert_resolver = Arc::new(certificate_resolver(files));
    Arc::new(config)
}

fn certificate_resolver(files: &Files) -> rustls::sign::SingleCertAndKey {
    let paths = files.paths();
    let cert = CertificateDer::from_pem_file(paths.cert).unwrap();
    let key = PrivateKeyDer::from_pem_file(paths.key).unwrap();
    let provider = aws_lc_rs::default_provider();
    rustls::sign::CertifiedKey::from_der(vec![cert], key, &provider).unwrap().into()
}

/// A resolver that presents no certificate.
#[derive(Debug)]
struct NoCertificateResolver;

impl rustls::client::ResolvesClientCert for NoCertificateResolver {
    fn resolve(
        &self,
        _hints: &[&[u8]],
        _schemes: &[rustls::SignatureScheme],
    ) -> Option<Arc<rustls::sign::CertifiedKey>> {
        None
    }

    fn has_certs(&self) -> bool {
        false
    }
}

/// Returns the rejections that the server and the client report.
async fn rejections(
    pki: &Pki,
    client_files: Option<&Files>,
) -> (HandshakeRejection, HandshakeRejection) {
    let node = pki.node("n1").credentials();
    let (at_server, at_client) =
        handshake(node.server(), unvalidated_client(&node, client_files)).await;
    (
        HandshakeRejection::of(&at_server.unwrap_err()),
        HandshakeRejection::of(&at_client.unwrap_err()),
    )
}

/// Asserts the reason that each side reports, and which side rejected.
async fn assert_rejected(
    client_files: Option<&Files>,
    pki: &Pki,
    reason: Reason,
    client_reason: Reason,
) {
    let (here, there) = rejections(pki, client_files).await;
    assert_eq!(here, HandshakeRejection { by: Side::Local, reason });
    assert_eq!(there, HandshakeRejection { by: Side::Remote, reason: client_reason });
    assert!(here.to_string().contains("the peer"), "{here}");
    assert!(there.to_string().contains("this node"), "{there}");
}

#[tokio::test]
async fn client_without_a_certificate_is_rejected() {
    assert_rejected(None, &Pki::new(), Reason::NoCertificate, Reason::NoCertificate).await;
}

#[tokio::test]
async fn client_of_another_ca_is_rejected() {
    let pki = Pki::new();
    // A CA with a different name, and one with the same name, like another cluster's.
    for other in [Pki::named("somebody else's"), Pki::new()] {
        let files = other.node("n2");
        let reason = Reason::UntrustedCa;
        assert_rejected(Some(&files), &pki, reason.clone(), reason).await;
    }
}

#[tokio::test]
async fn client_with_an_expired_or_not_yet_valid_certificate_is_rejected() {
    let pki = Pki::new();
    let expired = pki.issue(&CertificateSpec { from: -2, until: -1, ..CertificateSpec::valid() });
    assert_rejected(Some(&expired), &pki, Reason::Expired, Reason::Expired).await;
    let early = pki.issue(&CertificateSpec { from: 1, until: 2, ..CertificateSpec::valid() });
    assert_rejected(Some(&early), &pki, Reason::NotYetValid, Reason::Expired).await;
}

#[tokio::test]
async fn client_with_a_server_only_certificate_is_rejected() {
    let pki = Pki::new();
    let files =
        pki.issue(&CertificateSpec { usages: vec![ServerAuth], ..CertificateSpec::valid() });
    assert_rejected(Some(&files), &pki, Reason::WrongUsage, Reason::WrongUsage).await;
}

#[tokio::test]
async fn client_rejects_servers_for_the_same_reasons() {
    let pki = Pki::new();
    let node = pki.node("n1").credentials();
    let usages = vec![ClientAuth];
    let cases = [
        (Pki::new().node("n2"), Reason::UntrustedCa),
        (
            pki.issue(&CertificateSpec { from: -2, until: -1, ..CertificateSpec::valid() }),
            Reason::Expired,
        ),
        (pki.issue(&CertificateSpec { usages, ..CertificateSpec::valid() }), Reason::WrongUsage),
    ];
    for (files, reason) in cases {
        let mut config = (*node.server()).clone();
        config.cert_resolver = Arc::new(certificate_resolver(&files));
        let (at_server, at_client) = handshake(Arc::new(config), node.client()).await;
        let rejection = HandshakeRejection::of(&at_client.unwrap_err());
        assert_eq!(rejection, HandshakeRejection { by: Side::Local, reason: reason.clone() });
        let rejection = HandshakeRejection::of(&at_server.unwrap_err());
        assert_eq!(rejection, HandshakeRejection { by: Side::Remote, reason });
    }
}

#[tokio::test]
async fn non_tls_traffic_has_its_own_reason() {
    let node = Pki::new().node("n1").credentials();
    let text = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
    let (near, mut far) = duplex(PIPE);
    far.write_all(text).await.unwrap();
    let rejection = HandshakeRejection::of(&accept(node.server(), near).await.unwrap_err());
    assert_eq!((rejection.label(), rejection.by), ("not_tls", Side::Local));

    let (near, mut far) = duplex(PIPE);
    far.write_all(b"HTTP/1.1 400 Bad Request\r\n\r\n").await.unwrap();
    let rejection = HandshakeRejection::of(&dial(node.client(), near).await.unwrap_err());
    assert_eq!((rejection.label(), rejection.by), ("not_tls", Side::Local));
}

#[tokio::test]
async fn other_errors_keep_their_message() {
    let node = Pki::new().node("n1").credentials();
    let mut config = (*node.client()).clone();
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    let (at_server, at_client) = handshake(node.server(), Arc::new(config)).await;
    for error in [at_server.unwrap_err(), at_client.unwrap_err()] {
        let rejection = HandshakeRejection::of(&error);
        assert_eq!(rejection.label(), "other");
        assert!(rejection.to_string().contains("HTTP/2"), "{rejection}");
    }
    let closed = io::Error::new(io::ErrorKind::UnexpectedEof, "tls handshake eof");
    assert_eq!(HandshakeRejection::of(&closed).to_string(), "tls handshake eof");
}

#[test]
fn rejection_is_found_inside_wrapped_errors() {
    let inner = io::Error::new(io::ErrorKind::InvalidData, rustls::Error::NoCertificatesPresented);
    let outer = io::Error::other(inner);
    assert_eq!(HandshakeRejection::of(&outer).label(), "no_certificate");
}
