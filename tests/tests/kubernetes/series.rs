//! `metrics: true` provides the `kube_*` series, and scrapes kubelets.

use anyhow::Result;
use bellwether_tests::{
    Config, Node, eventually,
    history::Api,
    kubernetes::{
        ControlPlane, Part, User,
        objects::{deployment, namespace, node, pod},
    },
};
use serde_json::json;
use tokio::{net::TcpListener, task::JoinSet};

use crate::support::{WAIT_TIMEOUT, plane};

const PODS: &str = "/api/v1/namespaces/shop/pods";
const UP: &str = "up{job='kube-state-metrics', cluster='test'}";

async fn start(plane: &ControlPlane) -> Result<Node> {
    plane.api().apply(&namespace("shop")).await?;
    let kubeconfig = plane.kubeconfig(User::Admin, None)?;
    let source = json!({"name": "test", "kubeconfig_file": kubeconfig, "metrics": true, "metrics_interval": "1s"});
    Node::start(&Config::new().extra(&format!("sources: {}", json!([{"kubernetes": source}]))))
        .await
}

/// Waits until each query returns exactly one series.
async fn until(node: &Node, queries: &[&str]) -> Result<()> {
    let api = Api::at(&node.address());
    for query in queries {
        eventually(query, WAIT_TIMEOUT, async || api.value(query).await).await?;
    }
    Ok(())
}

/// Adds the node `dead`, which sends no heartbeats and whose kubelet closes every connection.
async fn add_dead_node(plane: &ControlPlane) -> Result<JoinSet<()>> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let mut dead = node("dead");
    dead["metadata"]["labels"] = json!({});
    plane.api().apply(&dead).await?;
    let status = json!({"status": {
        "addresses": [{"type": "InternalIP", "address": address.ip()}],
        "daemonEndpoints": {"kubeletEndpoint": {"Port": address.port()}},
        "conditions": [{"type": "Ready", "status": "Unknown"}],
    }});
    plane.api().patch("/api/v1/nodes/dead/status", &status).await?;
    let mut kubelet = JoinSet::new();
    kubelet.spawn(async move { while listener.accept().await.is_ok() {} });
    Ok(kubelet)
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_crash_loop_a_stuck_rollout_and_a_dead_node_can_be_queried()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    let _kubelet = add_dead_node(&plane).await?;
    let node = start(&plane).await?;
    let mut web = deployment("shop", "web", 2);
    web["spec"]["progressDeadlineSeconds"] = 3.into();
    plane.api().apply(&web).await?;
    plane.api().apply(&pod("shop", "cart", "dead")).await?;
    let state = json!({"waiting": {"reason": "CrashLoopBackOff"}});
    let main = json!({"name": "main", "image": "", "imageID": "", "ready": false, "restartCount": 9, "state": state});
    let status = json!({"status": {"containerStatuses": [main]}});
    plane.api().patch(&format!("{PODS}/cart/status"), &status).await?;
    let queries = [
        "kube_pod_container_status_restarts_total{namespace='shop', pod='cart', container='main'} == 9
           and on (uid) kube_pod_container_status_waiting_reason{reason='CrashLoopBackOff'}",
        "kube_deployment_status_condition{deployment='web', reason='ProgressDeadlineExceeded'} == 1",
        "kube_replicaset_owner{job='kube-state-metrics', owner_kind='Deployment', owner_name='web'}",
        "sum(kube_pod_container_resource_requests{resource='cpu', pod=~'web-.*'}) == 2",
        "kube_node_status_condition{condition='Ready', status='unknown'} == 1
           and on (cluster, node) up{job='kubelet', metrics_path='/metrics/cadvisor'} == 0",
    ];
    until(&node, &queries).await?;
    plane.api().delete("/api/v1/nodes/dead").await?;
    until(&node, &["absent(kube_node_info)", "absent(up{job='kubelet'})"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_series_end_when_objects_vanish_during_a_restart_or_the_api_server_is_down()
-> Result<()> {
    let Some(mut plane) = plane().await? else { return Ok(()) };
    let mut node = start(&plane).await?;
    for name in ["kept", "lost"] {
        plane.api().apply(&deployment("shop", name, 0)).await?;
    }
    until(&node, &["count(kube_deployment_created) == 2"]).await?;
    node.kill()?;
    plane.api().delete("/apis/apps/v1/namespaces/shop/deployments/lost").await?;
    node.launch().await?;
    let remaining = [
        "kube_deployment_created{deployment='kept'} and on () count(kube_deployment_created) == 1",
    ];
    until(&node, &remaining).await?;
    plane.kill(Part::Server)?;
    let down = until(&node, &[&format!("{UP} == 0"), "absent(kube_deployment_created)"]).await;
    plane.launch(Part::Server).await?;
    down?;
    until(&node, &[&format!("{UP} == 1"), remaining[0]]).await
}
