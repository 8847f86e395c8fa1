//! Test helpers for probes: specs, result accessors and mock servers.

use std::{
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use client::{AddressPolicy, Client, dns::Resolver, secrets::Secrets};
use kit::{CheckKind, ProbeResult, Probes, Shared, descriptions};
use model::{
    Kinds, Miss, Outcome, ResourceSpec,
    decode::Problems,
    kind::Kind,
    spec::{Defaults, Origin, SpecDecoder},
};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncRead, AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    time::{Instant, sleep, sleep_until},
};

use crate::{dns, domain, host, http, icmp, ntp, path, ports, process, push, systemd, tcp, tls};

pub(crate) const KINDS: [CheckKind; 16] = [
    host::KIND,
    http::KIND,
    tcp::KIND,
    icmp::KIND,
    path::KIND,
    dns::KIND,
    tls::KIND,
    http::steps::KIND,
    http::grpc::KIND,
    http::websocket::KIND,
    ntp::KIND,
    domain::KIND,
    push::KIND,
    systemd::KIND,
    process::KIND,
    ports::KIND,
];
pub(crate) const DESCRIPTIONS: [Kind; KINDS.len()] = descriptions(&KINDS);

/// A timeout long enough for anything on loopback.
pub(crate) const TEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Timer ticks for which a probe may outlast its deadline. A count, because a stall of the machine uses up only one.
const GRACE_TICKS: u32 = 100;
const TICK: Duration = Duration::from_millis(10);
/// A short timeout, for tests that wait for it to expire.
pub(crate) const BRIEF: Duration = Duration::from_millis(300);

pub(crate) fn shared_with(
    resolver: Resolver,
    policy: Option<AddressPolicy>,
    secrets: Secrets,
) -> Shared {
    let client = Client::new(resolver, policy, secrets).expect("TLS can be set up");
    Shared { node: "n1".to_owned(), ..Shared::new(client) }
}

pub(crate) fn shared() -> Shared {
    shared_with(Resolver::system(), None, Secrets::default())
}

/// Builds probes that resolve names with these servers.
pub(crate) fn probes_with(servers: &[SocketAddr]) -> Probes {
    probes_by(Resolver::fixed(servers, "", "search ."))
}

pub(crate) fn probes_by(resolver: Resolver) -> Probes {
    Probes::new(shared_with(resolver, None, Secrets::default()), &KINDS)
}

/// Builds the shared state of a node whose address policy allows only `allow` among restricted addresses. It uses these
/// name servers, and its hosts file maps `shop` to three addresses that lead to loopback.
pub(crate) fn shared_with_policy(allow: &[&str], servers: &[SocketAddr]) -> Shared {
    let address = |text: &&str| text.parse::<IpAddr>().expect("an address").into();
    let policy = AddressPolicy::new(allow.iter().map(address).collect(), Vec::new());
    let resolver = Resolver::fixed(servers, "0.0.0.0 shop\n127.0.0.1 shop\n::1 shop\n", "search .");
    shared_with(resolver, Some(policy), Secrets::default())
}

pub(crate) fn probes() -> Probes {
    Probes::new(shared(), &KINDS)
}

/// Decodes a resource with this check, on a node that has the secret `shop` and three for certificates.
pub(crate) fn spec(check: &Value) -> ResourceSpec {
    decode(check).unwrap_or_else(|problems| panic!("{check}: {problems}"))
}

/// Like [`spec`], but returns the problems of an invalid check, one per line.
pub(crate) fn decode(check: &Value) -> Result<ResourceSpec, String> {
    let declaration = json!({"type": "ENDPOINT", "name": "target", "check": check});
    let decoder = SpecDecoder {
        kinds: Kinds::new(&DESCRIPTIONS),
        defaults: &Defaults::default(),
        origin: Origin::Config,
        node: "n1",
        region: None,
        secrets: &["shop", "site-ca", "client-cert", "client-key"].map(str::to_owned).into(),
    };
    let problems = Problems::default();
    let spec = decoder.decode(&declaration, "", None, &problems);
    let lines =
        problems.into_vec().into_iter().map(|one| format!("{}: {}", one.pointer, one.detail));
    spec.ok_or_else(|| lines.collect::<Vec<_>>().join("\n"))
}

/// Runs a check and returns its result.
pub(crate) async fn run_check(check: Value) -> ProbeResult {
    run_check_within(&probes(), check, TEST_TIMEOUT).await
}

/// Runs a check with a timeout, and asserts that it is not exceeded.
pub(crate) async fn run_check_within(probes: &Probes, check: Value, time: Duration) -> ProbeResult {
    run_check_from(probes, Origin::Config, check, time).await
}

/// Like [`run_check_within`], for a check from `origin`.
pub(crate) async fn run_check_from(
    probes: &Probes,
    origin: Origin,
    check: Value,
    time: Duration,
) -> ProbeResult {
    let probe = probes.build(&spec(&check), origin);
    let deadline = Instant::now() + time;
    let overdue = async {
        sleep_until(deadline).await;
        for _ in 0..GRACE_TICKS {
            sleep(TICK).await;
        }
    };
    tokio::select! {
        biased;
        result = probe.run(deadline) => result,
        () = overdue => panic!("{check} took longer than {time:?}"),
    }
}

/// Returns the reason of a failed result.
pub(crate) fn reason(result: ProbeResult) -> String {
    match result {
        ProbeResult::Concluded { outcome: Outcome::Failed { reason, .. }, .. } => reason,
        other => panic!("the target did not fail: {other:?}"),
    }
}

/// Returns the cause and detail of a miss.
pub(crate) fn miss(result: ProbeResult) -> (Miss, String) {
    match result {
        ProbeResult::Missed { reason, detail } => (reason, detail),
        other => panic!("expected a miss: {other:?}"),
    }
}

/// Returns a metric of a probe result.
pub(crate) fn metric(result: &ProbeResult, name: &str) -> Option<f64> {
    match result {
        ProbeResult::Concluded { metrics, .. } | ProbeResult::Diagnosed { metrics, .. } => {
            metrics.get(name)
        }
        _ => None,
    }
}

pub(crate) fn assert_passed(result: &ProbeResult) {
    let passed = matches!(result, ProbeResult::Concluded { outcome, .. } | ProbeResult::Diagnosed { outcome, .. } if outcome.is_passed());
    assert!(passed, "{result:?}");
}

/// Starts a server that handles each connection with `handler`.
pub(crate) async fn serve<F>(handler: impl Fn(TcpStream) -> F + Send + 'static) -> SocketAddr
where
    F: Future<Output = ()> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("it is bound");
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            tokio::spawn(handler(stream));
        }
    });
    address
}

/// Starts a server that reads a request, sends these bytes and closes.
pub(crate) async fn serve_response(response: impl Into<Vec<u8>>) -> SocketAddr {
    let response: Arc<[u8]> = response.into().into();
    serve(move |mut stream| {
        let response = Arc::clone(&response);
        async move {
            read_head(&mut stream).await;
            stream.write_all(&response).await.ok();
            stream.shutdown().await.ok();
            // Wait for the client to close: a reset could overtake the response.
            tokio::io::copy(&mut stream, &mut tokio::io::sink()).await.ok();
        }
    })
    .await
}

/// Returns the address of a closed port.
pub(crate) async fn closed_port() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    listener.local_addr().expect("it is bound")
}

/// Reads up to the empty line that ends a request's head.
pub(crate) async fn read_head(stream: &mut (impl AsyncRead + Unpin)) -> String {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        match stream.read_u8().await {
            Ok(byte) => head.push(byte),
            Err(_) => break,
        }
    }
    String::from_utf8_lossy(&head).into_owned()
}

/// Builds a response with a body and its `Content-Length`.
pub(crate) fn with_body(status: &str, headers: &str, body: &str) -> String {
    format!("HTTP/1.1 {status}\r\n{headers}Content-Length: {}\r\n\r\n{body}", body.len())
}

pub(crate) mod certificates {
    //! Test certificates and TLS servers.

    use std::{
        io::Write,
        net::SocketAddr,
        sync::Arc,
        time::{Duration, SystemTime},
    };

    use base64::{Engine, engine::general_purpose::STANDARD};
    use rcgen::{
        BasicConstraints, CertificateParams, CertifiedIssuer, DistinguishedName, DnType, IsCa,
        KeyPair, date_time_ymd,
    };
    use rustls::{
        RootCertStore, ServerConfig,
        crypto::aws_lc_rs,
        pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
        server::{ClientHello, ResolvesServerCert, WebPkiClientVerifier},
        sign::CertifiedKey,
    };
    use tempfile::NamedTempFile;
    use tokio::net::TcpStream;
    use tokio_rustls::{TlsAcceptor, server::TlsStream};

    use super::serve;

    /// A certificate authority for one test.
    pub(crate) struct TestCa(CertifiedIssuer<'static, KeyPair>);

    /// A certificate with its chain and private key.
    pub(crate) struct Issued {
        chain: Vec<CertificateDer<'static>>,
        key: KeyPair,
    }

    impl Issued {
        /// Loads certificate number `which` and the only key from a PEM file.
        pub(crate) fn of_file(pem: &str, which: usize) -> Self {
            let found: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem.as_bytes()).collect();
            let key = pem.find("-----BEGIN PRIVATE").expect("there is a key");
            let key = KeyPair::from_pem(&pem[key..]).expect("it is usable");
            Self { chain: vec![found.expect("they can be read").swap_remove(which)], key }
        }

        /// Appends a CA certificate to the chain.
        pub(crate) fn with(mut self, test_ca: &TestCa) -> Self {
            self.chain.push(test_ca.0.der().clone());
            self
        }

        /// Writes the certificate and key to one PEM file, for use as a client certificate.
        pub(crate) fn file(&self) -> NamedTempFile {
            let mut file = NamedTempFile::new().expect("a temporary file");
            let certificate = STANDARD.encode(&self.chain[0]);
            let pem = format!(
                "-----BEGIN CERTIFICATE-----\n{certificate}\n-----END CERTIFICATE-----\n{}",
                self.key.serialize_pem()
            );
            file.write_all(pem.as_bytes()).expect("it can be written");
            file
        }
    }

    impl TestCa {
        pub(crate) fn new() -> Self {
            Self::named("a test's authority")
        }

        pub(crate) fn named(name: &str) -> Self {
            let key = KeyPair::generate().expect("keys can be made");
            let issuer = CertifiedIssuer::self_signed(Self::params(name, 30_000), key);
            Self(issuer.expect("it can sign itself"))
        }

        /// Creates an intermediate CA that is valid for `days`.
        pub(crate) fn intermediate(&self, name: &str, days: u64) -> Self {
            let key = KeyPair::generate().expect("keys can be made");
            let issuer = CertifiedIssuer::signed_by(Self::params(name, days), key, &self.0);
            Self(issuer.expect("it can be signed"))
        }

        /// Cross-signs this CA, which is called `name`, with `other` for `days`.
        pub(crate) fn cross_signed_by(&self, name: &str, other: &Self, days: u64) -> Self {
            let key = KeyPair::try_from(self.0.key().serialize_der()).expect("a usable key");
            let issuer = CertifiedIssuer::signed_by(Self::params(name, days), key, &other.0);
            Self(issuer.expect("it can be signed"))
        }

        /// Creates a root CA that is valid for `days`.
        pub(crate) fn root_for_days(name: &str, days: u64) -> Self {
            let key = KeyPair::generate().expect("keys can be made");
            let issuer = CertifiedIssuer::self_signed(Self::params(name, days), key);
            Self(issuer.expect("it can sign itself"))
        }

        fn params(name: &str, days: u64) -> CertificateParams {
            let mut params = CertificateParams::default();
            params.distinguished_name = DistinguishedName::new();
            params.distinguished_name.push(DnType::CommonName, name);
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.not_after = in_days(days).into();
            params
        }

        /// Writes the CA certificate to a file, for use as `ca_file`.
        pub(crate) fn file(&self) -> NamedTempFile {
            let mut file = NamedTempFile::new().expect("a temporary file");
            file.write_all(self.0.pem().as_bytes()).expect("it can be written");
            file
        }

        /// Issues a certificate that is valid between two dates.
        pub(crate) fn issue(&self, name: &str, days: [(i32, u8, u8); 2]) -> Issued {
            let mut params = CertificateParams::new([name.to_owned()]).expect("a usable name");
            let [(y, m, d), (end_y, end_m, end_d)] = days;
            params.not_before = date_time_ymd(y, m, d);
            params.not_after = date_time_ymd(end_y, end_m, end_d);
            self.sign(&params)
        }

        /// Issues a certificate that expires in `days`.
        pub(crate) fn issue_for_days(&self, name: &str, days: u64) -> Issued {
            let mut params = CertificateParams::new([name.to_owned()]).expect("a usable name");
            params.not_after = in_days(days).into();
            self.sign(&params)
        }

        pub(crate) fn sign(&self, params: &CertificateParams) -> Issued {
            let key = KeyPair::generate().expect("keys can be made");
            let certificate = params.signed_by(&key, &self.0).expect("it can be signed");
            Issued { chain: vec![certificate.der().clone()], key }
        }
    }

    fn in_days(days: u64) -> SystemTime {
        SystemTime::now() + Duration::from_secs(days * 86_400)
    }

    /// Presents any certificate, even one that rustls would reject for a server.
    #[derive(Debug)]
    struct FixedCertificate(Arc<CertifiedKey>);

    impl ResolvesServerCert for FixedCertificate {
        fn resolve(&self, _hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
            Some(Arc::clone(&self.0))
        }
    }

    /// Creates a self-signed certificate marked as a CA, and a `ca_file` that contains it.
    pub(crate) fn self_signed(name: &str) -> (Issued, NamedTempFile) {
        let mut params = CertificateParams::new([name.to_owned()]).expect("a usable name");
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().expect("keys can be made");
        let certificate = params.self_signed(&key).expect("it can sign itself");
        let mut file = NamedTempFile::new().expect("a temporary file");
        file.write_all(certificate.pem().as_bytes()).expect("it can be written");
        (Issued { chain: vec![certificate.der().clone()], key }, file)
    }

    /// Starts a TLS server that handles each session with `handler`.
    pub(crate) async fn serve_tls<F>(
        issued: Issued,
        handler: impl Fn(TlsStream<TcpStream>) -> F + Send + Sync + 'static,
    ) -> SocketAddr
    where
        F: Future<Output = ()> + Send + 'static,
    {
        serve_tls_as(acceptor(issued, None, &[]), handler).await
    }

    /// Like `serve_tls`, with a custom acceptor.
    pub(crate) async fn serve_tls_as<F>(
        acceptor: TlsAcceptor,
        handler: impl Fn(TlsStream<TcpStream>) -> F + Send + Sync + 'static,
    ) -> SocketAddr
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let handler = Arc::new(handler);
        serve(move |stream| {
            let (acceptor, handler) = (acceptor.clone(), Arc::clone(&handler));
            async move {
                if let Ok(session) = acceptor.accept(stream).await {
                    handler(session).await;
                }
            }
        })
        .await
    }

    /// Builds an acceptor from a certificate, an optional CA for required client certificates, and ALPN protocols.
    pub(crate) fn acceptor(
        issued: Issued,
        clients_of: Option<&TestCa>,
        protocols: &[&[u8]],
    ) -> TlsAcceptor {
        let provider = Arc::new(aws_lc_rs::default_provider());
        let key = PrivateKeyDer::try_from(issued.key.serialize_der()).expect("a usable key");
        let key = provider.key_provider.load_private_key(key).expect("a usable key");
        let fixed_certificate = FixedCertificate(Arc::new(CertifiedKey::new(issued.chain, key)));
        let config = ServerConfig::builder_with_provider(Arc::clone(&provider))
            .with_safe_default_protocol_versions()
            .expect("TLS can be set up");
        let config = match clients_of {
            None => config.with_no_client_auth(),
            Some(test_ca) => {
                let mut roots = RootCertStore::empty();
                roots.add(test_ca.0.der().clone()).expect("it is an authority");
                let judge = WebPkiClientVerifier::builder_with_provider(roots.into(), provider);
                config.with_client_cert_verifier(judge.build().expect("there is an authority"))
            }
        };
        let mut config = config.with_cert_resolver(Arc::new(fixed_certificate));
        config.alpn_protocols = protocols.iter().map(|protocol| protocol.to_vec()).collect();
        TlsAcceptor::from(Arc::new(config))
    }
}
