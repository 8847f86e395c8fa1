//! Scraping of pods based on their annotations, or as resources.

use std::{fs, time::Duration};

use anyhow::Result;
use axum::{Router, routing::get};
use bellwether_tests::{
    Config, Node, eventually,
    history::Api,
    kubernetes::{
        User,
        objects::{namespace, pod},
    },
};
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::plane;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_only_annotated_pods_are_scraped_at_their_annotated_port_and_path()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let port = listener.local_addr()?.port().to_string();
    tokio::spawn(async {
        axum::serve(listener, Router::new().route("/own", get(async || "orders 5\n"))).await
    });
    plane.api().apply(&namespace("shop")).await?;
    for (name, scrape) in [("cart", "true"), ("quiet", "false")] {
        // No kubelet manages this node, so the status is not overwritten.
        let mut object = pod("shop", name, "nowhere");
        object["metadata"]["labels"] = json!({"app.kubernetes.io/name": "web", "own": name});
        object["metadata"]["annotations"] = json!({"prometheus.io/scrape": scrape, "prometheus.io/port": port, "prometheus.io/path": "/own"});
        plane.api().apply(&object).await?;
        let running = json!({"status": {"phase": "Running", "podIP": "127.0.0.1"}});
        plane.api().patch(&format!("/api/v1/namespaces/shop/pods/{name}/status"), &running).await?;
    }
    let ((token, certificate), directory) = (plane.credentials(), tempfile::tempdir()?);
    let ca_file = directory.path().join("ca.pem");
    fs::write(&ca_file, certificate)?;
    let cluster = json!({"role": "pod", "annotated": true, "api_server": format!("https://{}", plane.address()),
        "bearer_token_file": token, "tls_config": {"ca_file": ca_file}});
    let job = json!({"job_name": "pods", "scrape_interval": "1s", "kubernetes_sd_configs": [cluster],
        "relabel_configs": [{"action": "labelmap", "regex": "__meta_kubernetes_pod_label_(.+)"}]});
    let selecting = json!({"job_name": "selected", "scrape_interval": "1s", "metrics_path": "/own",
        "resource_sd_configs": [{"selector": "own=cart", "port": port.parse::<u16>()?}]});
    let source = json!({"name": "prod", "kubeconfig_file": plane.kubeconfig(User::Admin, None)?});
    let history = json!({"scrape_configs": [job, selecting]});
    let sections = format!(
        "history: {history}\nsources: [{{ kubernetes: {source} }}]\ntargets: {{ allow: [127.0.0.1] }}"
    );
    let node = Node::start(&Config::new().extra(&sections)).await?;
    let api = Api::at(&node.address());
    let scraped =
        || api.value("orders{namespace='shop', pod='cart', app_kubernetes_io_name='web'}");
    assert_eq!(eventually("the pod is scraped", Duration::from_secs(60), scraped).await?, 5.0);
    let selected = || api.value("orders{job='selected', resource_id=~'pod:.*cart'}");
    eventually("its resource is scraped", Duration::from_secs(60), selected).await?;
    assert!(!api.get("targets", &[]).await?.success()?.text.contains("quiet"));
    Ok(())
}
