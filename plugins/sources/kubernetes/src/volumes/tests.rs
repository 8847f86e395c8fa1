//! Tests of volume usage, including unreachable and untrusted kubelets.

use std::{
    fs,
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::SeqCst},
    },
};

use kit::source::{DiscoveredResource, ResourceLookup, Source};
use model::{Outcome, observation::Fault};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::*;
use crate::{
    access::Access,
    source::Cluster,
    testing::{
        limits,
        server::{MockCluster, MockResponse},
        tls::tls_server,
    },
    times::hours,
};

/// The summary of a node with one pod, which has a file system PVC, a block PVC and a token volume.
fn summary() -> Value {
    let volume = |name: &str, claim: Value, [used, available, capacity]: [u64; 3]| {
        json!({"time": "2026-12-22T11:59:30Z", "name": name, "pvcRef": claim, "usedBytes": used,
            "availableBytes": available, "capacityBytes": capacity, "inodes": 655_360, "inodesFree": 655_300,
            "inodesUsed": 60})
    };
    let claim = |name: &str| json!({"name": name, "namespace": "web"});
    let cpu = json!({"time": "2026-12-22T11:59:40Z", "usageNanoCores": 1_200_000, "usageCoreNanoSeconds": 9_000_000});
    json!({
        "node": {"nodeName": "n1", "startTime": "2026-12-01T08:00:00Z", "cpu": cpu,
            "fs": {"availableBytes": 25, "capacityBytes": 100}, "network": {"rxBytes": 7, "txBytes": 9}},
        "pods": [{
            "podRef": {"name": "db-0", "namespace": "web", "uid": "5f0e"},
            "startTime": "2026-12-22T08:00:00Z",
            "containers": [{"name": "main", "startTime": "2026-12-22T08:00:05Z", "cpu": cpu}],
            "volume": [
                volume("data", claim("data"), [9_100_000_000, 900_000_000, 10_000_000_000]),
                volume("raw", claim("raw"), [0, 0, 10_000_000_000]),
                volume("kube-api-access-mzh62", Value::Null, [12_288, 52_416_512, 52_428_800]),
            ],
        }],
    })
}

/// Responses of an API server with that node and its objects, which permits only the given node subresource.
fn respond(path: &str, kubelet: SocketAddr, permitted: &str) -> MockResponse {
    let metadata = |name: &str| json!({"name": name, "namespace": "web", "resourceVersion": "2"});
    let items = match path.split('?').next().unwrap_or_default() {
        _ if path.contains("watch=true") => return MockResponse::Watch(Vec::new()),
        review if review.starts_with("/apis/authorization.k8s.io/") => {
            let allowed = review.contains(&format!("\"subresource\":\"{permitted}\""));
            return MockResponse::json(&json!({"status": {"allowed": allowed}}));
        }
        "/api/v1/nodes/n1/proxy/stats/summary" => return MockResponse::json(&summary()),
        "/api/v1/nodes" => {
            let addresses = json!([{"type": "InternalIP", "address": kubelet.ip()}]);
            let daemons = json!({"kubeletEndpoint": {"Port": kubelet.port()}});
            let status = json!({"addresses": addresses, "daemonEndpoints": daemons});
            let mut without_mounts =
                json!({"metadata": {"name": "n2", "resourceVersion": "2"}, "status": status});
            without_mounts["status"]["conditions"] = json!([{"type": "Ready", "status": "True"}]);
            json!([{"metadata": {"name": "n1", "resourceVersion": "2"}, "status": status}, without_mounts])
        }
        "/api/v1/persistentvolumeclaims" => {
            json!([{"metadata": metadata("data")}, {"metadata": metadata("raw")}])
        }
        "/api/v1/pods" => {
            let volumes = ["data", "raw"]
                .map(|name| json!({"name": name, "persistentVolumeClaim": {"claimName": name}}));
            let spec = json!({"nodeName": "n1", "volumes": volumes});
            json!([{"metadata": metadata("db-0"), "spec": spec, "status": {"phase": "Running"}}])
        }
        _ => json!([]),
    };
    MockResponse::json(&json!({"metadata": {"resourceVersion": "5"}, "items": items}))
}

/// Watches that cluster with the given CA certificate.
async fn watch(
    kubelet: SocketAddr,
    authority: &str,
    permitted: &'static str,
) -> (MockCluster, TempDir) {
    let directory = tempfile::tempdir().expect("a temporary directory can be created");
    let [config, trusted] = ["config", "ca.pem"].map(|name| directory.path().join(name));
    fs::write(&trusted, authority).expect("the file can be written");
    let access = |url: String| {
        let file = json!({
            "clusters": [{"name": "c", "cluster": {"server": url, "certificate-authority": trusted}}],
            "users": [{"name": "u", "user": {"token": "t0k3n"}}],
            "contexts": [{"name": "prod", "context": {"cluster": "c", "user": "u"}}],
            "current-context": "prod",
        });
        fs::write(&config, file.to_string()).expect("the file can be written");
        Access::File { path: Some(config.clone()), context: None }
    };
    let mock_cluster = MockCluster::by(access, move |path| respond(path, kubelet, permitted)).await;
    (mock_cluster, directory)
}

fn claim(cluster: &Cluster, name: &str) -> Option<DiscoveredResource> {
    match cluster.lookup(&format!("pvc:prod:web:{name}").parse().unwrap()) {
        ResourceLookup::Present(found) => Some(*found),
        ResourceLookup::Checked(_) | ResourceLookup::Gone | ResourceLookup::Unknown => None,
    }
}

#[tokio::test]
async fn volume_usage_comes_from_the_kubelet() {
    let kubelet = tls_server("127.0.0.1", |path| match path {
        "/stats/summary" => MockResponse::json(&summary()),
        _ => MockResponse::error(404, "not found"),
    });
    let (address, authority, _tasks) = kubelet.await;
    let (mock_cluster, _files) = watch(address, &authority, "stats").await;
    mock_cluster.until("seen", |cluster| claim(cluster, "data").is_some()).await;
    let [data, raw] =
        ["data", "raw"].map(|name| claim(&mock_cluster.cluster, name).unwrap().sighting);
    assert_eq!(
        data.faults,
        [Fault::new("filling", "91 % full")
            .with_code("full")
            .measuring(91.0, Some(85.0))
            .warning(hours(1))]
    );
    let metrics: Vec<_> = data.metrics.iter().collect();
    let (used, total) = (("disk_used_bytes", 9.1e9), ("disk_total_bytes", 1e10));
    assert_eq!(metrics, [("disk_usage_percent", 91.0), total, used]);
    assert_eq!((raw.faults, raw.metrics), (vec![], Default::default()));
}

#[tokio::test]
async fn nodes_with_and_without_volumes_get_disk_and_network_usage() {
    let (address, authority, _tasks) =
        tls_server("127.0.0.1", |_| MockResponse::json(&summary())).await;
    let (mock_cluster, _files) = watch(address, &authority, "stats").await;
    for id in ["node:prod:n1", "node:prod:n2"] {
        let is_measured = |cluster: &Cluster| {
            let ResourceLookup::Present(found) = cluster.lookup(&id.parse().unwrap()) else {
                return false;
            };
            let metrics = found.sighting.metrics;
            (metrics.disk_usage_percent, metrics.network_io_bytes_per_sec)
                == (Some(75.0), Some(0.0))
        };
        mock_cluster.until(id, is_measured).await;
    }
}

#[tokio::test]
async fn kubelet_with_an_untrusted_certificate_gets_no_token() {
    let requests = Arc::new(AtomicUsize::new(0));
    let count = Arc::clone(&requests);
    let stranger = tls_server("127.0.0.1", move |_| {
        count.fetch_add(1, SeqCst);
        MockResponse::json(&summary())
    });
    let (address, _, _tasks) = stranger.await;
    let (_, authority, _others) = tls_server("127.0.0.1", |_| MockResponse::Hang).await;
    let (mock_cluster, _files) = watch(address, &authority, "stats").await;
    mock_cluster.until("seen", |cluster| claim(cluster, "data").is_some()).await;
    assert_eq!(claim(&mock_cluster.cluster, "data").unwrap().sighting.faults, []);
    let Outcome::Passed { message } = mock_cluster.outcome().await else {
        panic!("the source is healthy otherwise")
    };
    assert!(message.contains("is not signed by the cluster CA"), "{message}");
    assert_eq!(requests.load(SeqCst), 0);
}

#[tokio::test]
async fn kubelets_are_reached_through_the_api_server_if_proxy_is_permitted() {
    let (closed, authority, tasks) = tls_server("127.0.0.1", |_| MockResponse::Hang).await;
    drop(tasks);
    let (mock_cluster, _files) = watch(closed, &authority, "proxy").await;
    mock_cluster.until("seen", |cluster| claim(cluster, "data").is_some()).await;
    assert_eq!(claim(&mock_cluster.cluster, "data").unwrap().sighting.faults.len(), 1);
}

#[tokio::test]
async fn missing_permission_is_reported() {
    let (closed, authority, tasks) = tls_server("127.0.0.1", |_| MockResponse::Hang).await;
    drop(tasks);
    let (mock_cluster, _files) = watch(closed, &authority, "log").await;
    mock_cluster.until("seen", |cluster| claim(cluster, "data").is_some()).await;
    let Outcome::Passed { message } = mock_cluster.outcome().await else {
        panic!("the source is healthy otherwise")
    };
    assert!(message.contains("resources [nodes/stats], verbs [get]"), "{message}");
}

#[test]
fn volume_threshold_can_be_overridden() {
    let claim = |app: &str| {
        let metadata = json!({"namespace": "web", "name": app, "labels": {"app": app}});
        json!({"metadata": metadata, "spec": {"accessModes": ["ReadWriteOnce"]}})
    };
    let (cache, shop) = (claim("cache"), claim("shop"));
    let mut cluster_state = ClusterState::new("prod").with::<Claim>(&cache).with::<Claim>(&shop);
    cluster_state.limits =
        limits(&json!([{"rule": "pvc.filling", "selector": "app=cache", "percent": 97}])).unwrap();
    let faults = |cluster_state: &ClusterState, name| {
        let faults =
            cluster_state.evaluated::<Claim>(&Name::new("pvc", Some("web"), name)).0.faults;
        faults.iter().map(|fault| &*fault.name).collect::<Vec<_>>().join(" ")
    };
    for (available, of_cache, of_shop) in
        [(20, "", ""), (4, "", "filling"), (2, "full filling", "full filling")]
    {
        let volume_usage = VolumeUsage::measured(100 - available, available, 100).unwrap();
        let found =
            ["cache", "shop"].map(|name| (Name::new("pvc", Some("web"), name), volume_usage));
        cluster_state.update_volume_usage(found.into(), None);
        assert_eq!(
            [faults(&cluster_state, "cache"), faults(&cluster_state, "shop")],
            [of_cache, of_shop]
        );
    }
}

#[test]
fn usage_is_retained_for_some_missed_rounds() {
    let (mut volume_usages, claim) =
        (VolumeUsages::default(), Name::new("pvc", Some("web"), "data"));
    let volume_usage = VolumeUsage::measured(91, 9, 100).expect("the volume has a file system");
    let measured = BTreeMap::from([(claim.clone(), volume_usage)]);
    let changes = [(); 2].map(|()| volume_usages.measure(&measured).len());
    assert_eq!(changes, [1, 0], "an unchanged value is not reported again");
    let none = BTreeMap::new();
    assert!((1..MAX_MISSED_ROUNDS).all(|_| volume_usages.measure(&none).is_empty()));
    assert_eq!((volume_usages.measure(&none), volume_usages.of(&claim)), (vec![claim], None));
}

#[test]
fn volume_that_cannot_take_a_file_is_reported() {
    let reason = |mode: &str, (free, inodes): (u64, u64), abnormal: bool| {
        let name = Name::new("pvc", Some("web"), "mail");
        let claim = json!({"metadata": {"namespace": "web", "name": "mail"}, "spec": {"accessModes": [mode]}});
        let mut cluster_state = ClusterState::new("prod").with::<Claim>(&claim);
        let volume = json!({"pvcRef": claim["metadata"], "usedBytes": 10, "availableBytes": 90, "capacityBytes": 100,
            "inodes": inodes, "inodesFree": free, "volumeHealthStats": {"abnormal": abnormal}});
        let response = json!({"pods": [{"volume": [volume]}]}).to_string();
        cluster_state.update_volume_usage(summary::read(response.as_bytes()).unwrap(), None);
        cluster_state
            .evaluated::<Claim>(&name)
            .0
            .faults
            .into_iter()
            .next()
            .map(|fault| fault.reason)
    };
    let once = |inodes| reason("ReadWriteOnce", inodes, false);
    assert_eq!(once((0, 65_536)).as_deref(), Some("100 % of inodes used"));
    assert_eq!(once((7_000, 65_536)).as_deref(), Some("90 % of inodes used"));
    for inodes in [(60_000, 65_536), (0, 0), (0, 3_317), (u64::MAX, 3_317)] {
        assert_eq!(once(inodes), None, "{inodes:?}");
    }
    assert_eq!(reason("ReadWriteMany", (0, 3_320), false), None);
    assert!(
        reason("ReadWriteOnce", (0, 0), true).is_some_and(|reason| reason.ends_with("abnormal"))
    );
}
