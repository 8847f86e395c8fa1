//! `ServiceMonitor`, `PodMonitor` and `Probe`.

use std::{fs, net::SocketAddr};

use anyhow::Result;
use bellwether_tests::{
    Client, Config, Node,
    kubernetes::{
        ControlPlane, User,
        objects::{namespace, pod},
    },
};
use serde_json::{Value, json};

use super::{
    SOURCE, TOKEN, add_secret, apply, exporter, install_operator_kinds, until_ignored,
    until_response, until_text,
};
use crate::support::plane;

const TOKEN_FILE: &str = "/var/run/secrets/kubernetes.io/serviceaccount/token";
const NAME: &str = "app.kubernetes.io/name";
const TARGETS: &str = "/api/v1/targets";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_monitors_lead_to_samples_with_the_operators_labels_and_to_an_alert()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    let (address, token) = (exporter("127.0.0.1").await?, tempfile::NamedTempFile::new()?);
    fs::write(&token, TOKEN)?;
    let file = json!({"source": "test", "namespace": "monitoring", "path": TOKEN_FILE, "file": token.path()});
    let source = json!({"interval": "1s", "timeout": "1s", "kubernetes": {"name": "test", "prometheus_operator": true,
        "namespaces": ["monitoring", "guests"], "kubeconfig_file": plane.kubeconfig(User::Admin, None)?}});
    let sections = format!(
        "auth: {{}}\ntargets: {{allow: [127.0.0.1/32]}}\nalerts: {{evaluation_interval: 1s}}\n\
         history: {{monitor_files: [{file}]}}\nsources: [{source}]"
    );
    let node = Node::start(&Config::new().extra(&sections)).await?;
    let client = node.client().with_token(&node.token(&["--role", "admin", "root"])?)?;
    install_operator_kinds(&plane).await?;
    add_service(&plane, address.port()).await?;
    add_monitor_and_rule(&plane).await?;
    pods_and_probes_are_scraped(&plane, &client, address).await?;
    authors_are_restricted(&plane, &client).await?;
    monitors_without_targets_are_explained(&plane, &client).await?;

    let expected = json!({"job": "node-exporter", "namespace": "monitoring", "service": "exporters", "pod": "exporter-1",
        "container": "main", "endpoint": "https", "instance": "nowhere", "cluster": "test"});
    assert_eq!(labels(&client, "node_textfile_scrape_error{service='exporters'}").await?, expected);
    until_text(&client, "/api/v2/alerts", "NodeTextFileCollectorScrapeError").await?;
    plane
        .api()
        .delete(
            "/apis/monitoring.coreos.com/v1/namespaces/monitoring/servicemonitors/node-exporter",
        )
        .await?;
    let targets = until_response(&client, TARGETS, |all| {
        !all.to_string().contains("serviceMonitor/monitoring")
    })
    .await?;
    assert!(!targets.to_string().contains("unselected"), "{targets}");
    assert!(!format!("{targets}{}", node.log(10_000)).contains(TOKEN));
    plane.api().delete("/api/v1/namespaces/monitoring/services/exporters").await.map(drop)
}

/// Waits for exactly one series, and returns its labels without the name.
async fn labels(client: &Client, selector: &str) -> Result<Value> {
    let is_one = |body: &Value| body["data"]["result"].as_array().is_some_and(|all| all.len() == 1);
    let mut body =
        until_response(client, &format!("/api/v1/query?query=abs({selector})"), is_one).await?;
    Ok(body["data"]["result"][0]["metric"].take())
}

async fn add_service(plane: &ControlPlane, port: u16) -> Result<()> {
    let labels = json!({NAME: "node-exporter", "app.kubernetes.io/component": "exporter", "app.kubernetes.io/part-of": "kube-prometheus"});
    let mut pod = pod("monitoring", "exporter-1", "nowhere");
    pod["metadata"]["labels"] = labels.clone();
    pod["spec"]["containers"][0]["name"] = json!("main");
    pod["spec"]["containers"][0]["ports"] = json!([{"name": "web", "containerPort": port}]);
    let ports = json!([{"name": "https", "port": port}]);
    let metadata =
        |labels: Value| json!({"name": "exporters", "namespace": "monitoring", "labels": labels});
    let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata(labels), "spec": {"ports": ports}});
    // Slices of the type IPv4 cannot have a loopback address.
    let slice = json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "FQDN", "ports": ports,
        "metadata": metadata(json!({"kubernetes.io/service-name": "exporters"})),
        "endpoints": [{"addresses": ["127.0.0.1"], "targetRef": {"kind": "Pod", "name": "exporter-1"}}]});
    for object in [namespace("monitoring"), namespace("guests"), pod, service, slice] {
        plane.api().apply(&object).await?;
    }
    let running = json!({"status": {"phase": "Running", "podIP": "127.0.0.1"}});
    plane
        .api()
        .patch("/api/v1/namespaces/monitoring/pods/exporter-1/status", &running)
        .await
        .map(drop)
}

/// Applies the files of kube-prometheus unchanged if they are available, and otherwise objects with the same features.
async fn add_monitor_and_rule(plane: &ControlPlane) -> Result<()> {
    if let Ok(directory) = std::env::var("BELLWETHER_KUBE_PROMETHEUS") {
        let [monitor, rule] = ["serviceMonitor", "prometheusRule"]
            .map(|kind| format!("{directory}/nodeExporter-{kind}.yaml"));
        return plane.kubectl(&["apply", "-f", &monitor, "-f", &rule]).map(drop);
    }
    let endpoint = json!({"port": "https", "scheme": "https", "interval": "1s", "bearerTokenFile": TOKEN_FILE,
        "tlsConfig": {"insecureSkipVerify": true}, "relabelings": [
            {"sourceLabels": ["__meta_kubernetes_pod_node_name"], "targetLabel": "instance"},
            {"sourceLabels": ["__meta_kubernetes_endpoint_port_name"], "regex": "https", "action": "Keep"}]});
    let monitor = json!({"jobLabel": NAME, "selector": {"matchLabels": {NAME: "node-exporter"}}, "endpoints": [endpoint]});
    apply(plane, "ServiceMonitor", ("monitoring", "node-exporter"), monitor).await?;
    let rule = json!({"alert": "NodeTextFileCollectorScrapeError", "expr": "node_textfile_scrape_error{job='node-exporter'}"});
    let rules = json!({"groups": [{"name": "node", "rules": [rule]}]});
    apply(plane, "PrometheusRule", ("monitoring", "node"), rules).await.map(drop)
}

async fn pods_and_probes_are_scraped(
    plane: &ControlPlane,
    client: &Client,
    address: SocketAddr,
) -> Result<()> {
    add_secret(plane, "monitoring").await?;
    let secret = json!({"name": "login", "key": "token"});
    for (name, operator) in [("unselected", "NotIn"), ("pods", "In")] {
        let selector = json!({"matchExpressions": [{"key": NAME, "operator": operator, "values": ["a", "node-exporter"]}]});
        let endpoint =
            json!({"port": "web", "interval": "1s", "authorization": {"credentials": secret}});
        let spec = json!({"selector": selector, "podTargetLabels": [NAME], "podMetricsEndpoints": [endpoint]});
        apply(plane, "PodMonitor", ("monitoring", name), spec).await?;
    }
    let probe = json!({"prober": {"url": format!("localhost:{}", address.port())}, "module": "up", "interval": "1s",
        "bearerTokenSecret": secret, "targets": {"staticConfig": {"static": ["shop.example"]}}});
    apply(plane, "Probe", ("monitoring", "shop"), probe).await?;
    let expected = json!({"job": "monitoring/pods", "namespace": "monitoring", "pod": "exporter-1", "container": "main",
        "endpoint": "web", "instance": address, "app_kubernetes_io_name": "node-exporter", "cluster": "test"});
    assert_eq!(labels(client, "node_textfile_scrape_error{endpoint='web'}").await?, expected);
    let expected = json!({"job": "probe/monitoring/shop", "namespace": "monitoring", "instance": "shop.example",
        "path": "/probe?module=up&target=shop.example", "cluster": "own"});
    assert_eq!(labels(client, "requested{instance='shop.example'}").await?, expected);
    Ok(())
}

async fn monitors_without_targets_are_explained(
    plane: &ControlPlane,
    client: &Client,
) -> Result<()> {
    let details = format!("{SOURCE}/details");
    let spec = |port: &str| json!({"podMetricsEndpoints": [{"port": port}]});
    for namespace in ["monitoring", "guests"] {
        apply(plane, "PodMonitor", (namespace, "typo"), spec("wbe")).await?;
    }
    for reason in [
        "no port name matches; the selected objects have [web]",
        "found no pod",
        "on the label `app_kubernetes_io_name`",
    ] {
        until_text(client, &details, reason).await?;
    }
    apply(plane, "PodMonitor", ("monitoring", "typo"), spec("web")).await?;
    until_text(client, TARGETS, "monitoring/typo").await?;
    until_response(client, &details, |all| !all.to_string().contains("monitoring/typo"))
        .await
        .map(drop)
}

async fn authors_are_restricted(plane: &ControlPlane, client: &Client) -> Result<()> {
    let blocked = exporter("127.0.0.2").await?;
    let probe = json!({"prober": {"url": blocked}, "interval": "1s", "targets": {"staticConfig": {"static": ["a"]}}});
    apply(plane, "Probe", ("guests", "blocked"), probe).await?;
    let secret = |name: &str| json!({"bearerTokenSecret": {"name": name, "key": "token"}});
    let cases = [
        ("file", json!({"bearerTokenFile": TOKEN_FILE}), "history.monitor_files"),
        ("secret", secret("login"), "secrets/login in guests"),
        ("path", secret("../../monitoring/secrets/login"), "not a valid name"),
        ("proxy", json!({"proxyUrl": format!("http://{blocked}")}), "address policy"),
        ("pattern", json!({"relabelings": [{"action": "keep", "regex": "("}]}), "regex"),
    ];
    for (name, endpoint, _) in &cases {
        apply(plane, "ServiceMonitor", ("guests", name), json!({"endpoints": [endpoint]})).await?;
    }
    for (name, _, reason) in cases {
        until_ignored(client, &format!("guests/{name}"), reason).await?;
    }
    until_text(client, TARGETS, &format!("may not reach {blocked}")).await.map(drop)
}
