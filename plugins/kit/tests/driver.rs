//! A kind of check built from the public API of `kit` and `client` alone, as a database driver is.

use std::{path::Path, sync::Arc, time::Duration};

use bellwether_kit::{
    CheckContext, CheckKind, Probe, ProbeResult, Prober, Probes, Shared, conclude, host_names, keys,
};
use client::{
    AddressPolicy, Budget, Client, Phase, ProbeError,
    dial::Endpoint,
    dns::Resolver,
    secrets::{Secret, SecretRef, SecretValue},
    timings::{self, Timings},
    tls::{Identity, Trust},
};
use futures_util::future::BoxFuture;
use model::{
    CheckSpec, Metrics, Miss, Outcome, ResourceId, ResourceSpec, ResourceType,
    check::RunsOn,
    kind::{Check, Key, KeyProblems, Metric},
    spec::Origin,
};
use rustls::{ServerConfig, crypto::aws_lc_rs, pki_types::PrivatePkcs8KeyDer};
use serde::Deserialize;
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpListener,
    time::Instant,
};
use tokio_rustls::TlsAcceptor;

#[derive(Deserialize)]
struct LoginCheck {
    address: String,
    ca_file: Option<String>,
}

impl Check for LoginCheck {
    const NAME: &'static str = "login";
    const ABOUT: &'static str = "Sends the secret `db` over TLS.";
    // Not `keys::CA_FILE`: a check that names a file is rejected over the API before the policy applies.
    const KEYS: &'static [Key] = &[
        keys::ADDRESS,
        Key::new("ca_file", model::kind::ValueType::Text(4_096), "CA certificates."),
    ];
    const METRICS: Option<&'static [Metric]> = Some(&[timings::CONNECT, timings::TLS]);

    fn warnings(&self, found: &mut KeyProblems) {
        host_names::address(&self.address, found);
    }
}

struct Login(Arc<Shared>);

impl Prober for Login {
    type Check = LoginCheck;

    fn new(shared: Arc<Shared>) -> Self {
        Self(shared)
    }

    fn probe(
        &self,
        check: LoginCheck,
        check_context: CheckContext<'_>,
    ) -> Result<Arc<dyn Probe>, String> {
        let client = Arc::clone(&self.0.client);
        let endpoint = Endpoint::parse(&check.address).ok_or("expected host:port")?;
        let identity = Identity::new(&endpoint.host.to_string())?;
        let trust = client.tls.trust(true, check.ca_file.as_deref());
        Ok(Arc::new(LoginProbe { client, origin: check_context.origin, endpoint, identity, trust }))
    }
}

struct LoginProbe {
    client: Arc<Client>,
    origin: Origin,
    endpoint: Endpoint,
    identity: Identity,
    trust: Trust,
}

impl LoginProbe {
    async fn log_in(&self, budget: Budget, timings: &mut Timings) -> Result<Outcome, ProbeError> {
        let Self { client, origin, endpoint, identity, trust } = self;
        let secret = SecretRef::Named("db".to_owned());
        let password =
            client.secrets.read(&secret, *origin, &endpoint.destinations(), budget).await?;
        let credentials = client.tls.credentials(trust, None, budget).await?;
        let connection = client.dialer(*origin).dial(endpoint, budget, timings).await?;
        let (mut stream, peer) =
            client.tls.connect(connection, (identity, &credentials), budget, timings).await?;
        let exchange = async {
            let broken = |error| peer.classify_error(&error, Phase::Waiting);
            stream.write_all(&[&password[..], b";"].concat()).await.map_err(broken)?;
            stream.read_u8().await.map_err(broken)
        };
        match budget.run(exchange, || ProbeError::timed_out(Phase::Waiting, peer.address())).await?
        {
            1 => Ok(Outcome::passed()),
            _ => Err(ProbeError::failed("wrong password")),
        }
    }
}

impl Probe for LoginProbe {
    fn run(&self, deadline: Instant) -> BoxFuture<'_, ProbeResult> {
        Box::pin(async move {
            let (mut timings, mut metrics) = (Timings::default(), Metrics::default());
            let result = self.log_in(Budget::until(deadline), &mut timings).await;
            timings.record(&mut metrics);
            conclude(result, metrics)
        })
    }
}

/// Starts a server on loopback with a certificate for `db.example`, and writes the client's files. Returns its port.
async fn server(directory: &Path) -> u16 {
    let issued = rcgen::generate_simple_self_signed(["db.example".to_owned()]).unwrap();
    std::fs::write(directory.join("ca.pem"), issued.cert.pem()).unwrap();
    std::fs::write(directory.join("password"), "s3cret\n").unwrap();
    let key = PrivatePkcs8KeyDer::from(issued.signing_key.serialize_der());
    let config = ServerConfig::builder_with_provider(Arc::new(aws_lc_rs::default_provider()))
        .with_safe_default_protocol_versions()
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(vec![issued.cert.der().clone()], key.into());
    let acceptor = TlsAcceptor::from(Arc::new(config.unwrap()));
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let port = listener.local_addr().unwrap().port();
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            let Ok(mut stream) = acceptor.accept(stream).await else { continue };
            let mut password = [0; 7];
            stream.read_exact(&mut password).await.ok();
            stream.write_u8(u8::from(&password == b"s3cret;")).await.ok();
            stream.shutdown().await.ok();
        }
    });
    port
}

/// Runs the check against `host` at a node with this `targets.allow`. The secret may not go to `other.example`.
async fn run(host: &str, origin: Origin, allow: &[&str]) -> ProbeResult {
    let directory = tempfile::tempdir().unwrap();
    let port = server(directory.path()).await;
    let origins = ["db", "alias"].map(|name| format!("{name}.example:{port}").parse().unwrap());
    let secret = Secret {
        value: SecretValue::File(directory.path().join("password")),
        origins: origins.to_vec(),
    };
    let policy = AddressPolicy::new(allow.iter().map(|net| net.parse().unwrap()).collect(), vec![]);
    let resolver = Resolver::fixed(&[], "127.0.0.1 db.example alias.example other.example", "");
    let secrets = [("db".to_owned(), secret)].into_iter().collect();
    let client = Client::new(resolver, Some(policy), secrets).unwrap();
    let probes = Probes::new(Shared::new(client), &[CheckKind::of::<Login>()]);

    let check =
        json!({"address": format!("{host}:{port}"), "ca_file": directory.path().join("ca.pem")});
    let mut spec =
        ResourceSpec::fed(ResourceId::from_natural("db"), ResourceType::Endpoint, "", "");
    spec.check = CheckSpec::new("login", &check, RunsOn::Anywhere);
    probes.build(&spec, origin).run(Instant::now() + Duration::from_secs(10)).await
}

#[tokio::test]
async fn the_address_policy_blocks_a_driver_declared_over_the_api_unless_allowed() {
    let blocked = run("db.example", Origin::Api, &[]).await;
    assert!(
        matches!(&blocked, ProbeResult::Missed { reason: Miss::Permission, detail } if detail.contains("a loopback address")),
        "{blocked:?}"
    );
    for (origin, allow) in [(Origin::Api, &["127.0.0.1/32"][..]), (Origin::Config, &[])] {
        let result = run("db.example", origin, allow).await;
        assert!(
            matches!(&result, ProbeResult::Concluded { outcome, .. } if outcome.is_passed()),
            "{result:?}"
        );
    }
}

#[tokio::test]
async fn a_driver_sends_its_secret_only_to_allowed_and_verified_servers() {
    let unlisted = run("other.example", Origin::Config, &[]).await;
    assert!(matches!(unlisted, ProbeResult::Missed { reason: Miss::Secret, .. }), "{unlisted:?}");
    let unverified = run("alias.example", Origin::Config, &[]).await;
    let ProbeResult::Concluded { outcome: Outcome::Failed { reason, .. }, .. } = unverified else {
        panic!("{unverified:?}");
    };
    assert_eq!(reason, "TLS: certificate is for db.example, not for alias.example");
}
