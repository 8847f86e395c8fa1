//! The records of the `kafka` and `kubernetes` sources and of the external store, and mocks that let a node use them
//! but not create them again.

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
};

use anyhow::{Context, Result, ensure};
use base64::{Engine, engine::general_purpose::STANDARD};
use bellwether_tests::{
    eventually,
    receiver::{Receiver, Reply},
};
use serde_json::json;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::{TcpListener, TcpStream},
    task::JoinSet,
};
use tokio_util::task::AbortOnDropHandle;

use super::{
    Fixture,
    stored::{TIMEOUT, find, same},
};

/// The host that the recorded Kafka metadata announces. Its port follows as four bytes.
const BROKER_HOST: &[u8] = b"127.0.0.1";

/// The bodies of a real broker's last responses to 0.3.0, in base64, by API key.
type Recording = BTreeMap<i16, String>;

/// The mocks stop on drop.
pub(super) struct Mocks {
    _kafka: AbortOnDropHandle<()>,
    _kubernetes: Receiver,
    _pod: Receiver,
    store: Receiver,
}

impl Mocks {
    /// Starts the mocks, and writes their addresses into the fixture's configuration.
    pub(super) async fn start(fixture: &Fixture) -> Result<Self> {
        let loopback = Ipv4Addr::LOCALHOST.into();
        let pod = Receiver::listen(loopback, |_| Reply::of(200, ""))?;
        let pod_address = pod.url.trim_start_matches("http://").parse()?;
        let kubernetes = Receiver::listen(loopback, move |call| list(&call.path, pod_address))?;
        let broker = TcpListener::bind((loopback, 0)).await?;
        fixture.fill_in("{KAFKA}", &broker.local_addr()?.to_string())?;
        fixture.fill_in("{KUBERNETES}", &kubernetes.url)?;
        let store = fixture.start_store()?;

        let recording: Recording = serde_json::from_value(fixture.expected["kafka"].clone())?;
        let kafka = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = broker.accept().await {
                connections.spawn(replay(stream, recording.clone()));
            }
        });
        Ok(Self {
            _kafka: AbortOnDropHandle::new(kafka),
            _kubernetes: kubernetes,
            _pod: pod,
            store,
        })
    }
}

impl Fixture {
    /// Starts an external store that accepts every write and has no series.
    pub(super) fn start_store(&self) -> Result<Receiver> {
        let empty = json!({"status": "success", "data": {"resultType": "matrix", "result": []}});
        let respond = move |_: &_| Reply::of(200, &empty.to_string());
        let store = Receiver::listen(Ipv4Addr::LOCALHOST.into(), respond)?;
        self.fill_in("{STORE}", &store.url)?;
        Ok(store)
    }

    /// Only the record says that the samples of this time are in the store.
    pub(super) async fn check_external_period(&self, mocks: &Mocks) -> Result<()> {
        let time = &self.expected["external_at"];
        self.get(&format!("/api/v1/query?query=fixture_external[1m]&time={time}")).await?;
        let calls = mocks.store.calls("/api/v1/query");
        let mut bodies = calls.iter().map(|call| String::from_utf8_lossy(&call.bytes));
        ensure!(bodies.any(|body| body.contains("fixture_external")), "the store got {calls:?}");
        Ok(())
    }

    /// The source was CRITICAL when the release stopped. The mock has no messages and does not list offsets, so only the
    /// checkpoint can provide the offset and the count.
    pub(super) async fn check_checkpoint(&self) -> Result<()> {
        let resumed =
            json!({"health_status": "HEALTHY", "metrics": {"extra": {"invalid_messages": 1.0}}});
        eventually("the source resumes", TIMEOUT, || async {
            same(&resumed, &self.client.resource("source:provisioning").await?, &[])
        })
        .await
    }

    pub(super) async fn check_monitors(&self) -> Result<()> {
        for pool in [
            "prod/serviceMonitor/shop/cart/0",
            "prod/podMonitor/shop/cart/0",
            "prod/probe/shop/cart",
        ] {
            let wanted = json!({"scrapePool": pool});
            eventually(&format!("{pool} has a target"), TIMEOUT, || async {
                let targets = self.get("/api/v1/targets").await?;
                find(&targets["data"]["activeTargets"], &wanted, &["scrapePool"]).map(drop)
            })
            .await?;
        }
        Ok(())
    }

    /// Each pass of the source removes the checks and windows for which it finds no record.
    pub(super) async fn check_derived_objects(&self) -> Result<()> {
        let resources = "/api/v1/infrastructure/resources";
        eventually("the source has completed a pass", TIMEOUT, || async {
            let details = self.get(&format!("{resources}/source:prod/details")).await?;
            ensure!(details.to_string().contains("cannot list checks"), "{details}");
            Ok(())
        })
        .await?;
        self.check_route("/api/v1/infrastructure/maintenance", &[]).await?;
        self.check_route(&format!("{resources}/check:prod:shop:cart/declaration"), &[]).await
    }
}

/// Responds as an API server that lists one pod and its service, but no custom resources.
fn list(path: &str, pod: SocketAddr) -> Reply {
    let mut object = match path.split('?').next() {
        Some("/api/v1/namespaces/shop/pods") => json!({
            "spec": {"containers": [{"name": "cart", "ports": [{"name": "web", "containerPort": pod.port()}]}]},
            "status": {"podIP": pod.ip()},
        }),
        Some("/api/v1/namespaces/shop/services") => json!({}),
        Some("/apis/discovery.k8s.io/v1/namespaces/shop/endpointslices") => json!({
            "ports": [{"name": "web", "port": pod.port()}],
            "endpoints": [{"addresses": [pod.ip()]}],
        }),
        _ => return Reply::of(403, ""),
    };
    let labels = json!({"app": "cart", "kubernetes.io/service-name": "cart"});
    object["metadata"] = json!({"name": "cart", "namespace": "shop", "labels": labels});
    Reply::of(200, &json!({"kind": "List", "items": [object]}).to_string())
}

/// Responds to Kafka requests (<https://kafka.apache.org/protocol>) until one is not in the recording.
async fn replay(mut stream: TcpStream, recording: Recording) -> Result<()> {
    let port = u32::from(stream.local_addr()?.port()).to_be_bytes();
    loop {
        let mut frame = vec![0; stream.read_u32().await?.try_into()?];
        stream.read_exact(&mut frame).await?;
        let mut request = frame.as_slice();
        let key = request.read_i16().await?;
        let _version = request.read_i16().await?;
        let correlation_id = request.read_i32().await?;

        let mut response = correlation_id.to_be_bytes().to_vec();
        STANDARD.decode_vec(recording.get(&key).context("not recorded")?, &mut response)?;
        let host = response.windows(BROKER_HOST.len()).position(|bytes| bytes == BROKER_HOST);
        if let Some(host) = host {
            response[host + BROKER_HOST.len()..][..port.len()].copy_from_slice(&port);
        }
        stream.write_u32(response.len().try_into()?).await?;
        stream.write_all(&response).await?;
    }
}
