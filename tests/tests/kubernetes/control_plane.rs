//! Tests of the control plane harness: the behaviour that the product tests rely on.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    eventually,
    kubernetes::{
        Api, Part, User,
        objects::{condition, deployment, pod},
    },
};
use serde_json::json;

use crate::support::{WAIT_TIMEOUT, add_nodes, is, plane, until};

const NODE: &str = "/api/v1/nodes/n1";
const PODS: &str = "/api/v1/namespaces/default/pods";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_status_written_to_a_simulated_pod_persists() -> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    add_nodes(&plane, &["n1"]).await?;
    plane.api().apply(&pod("default", "web", "n1")).await?;
    let web = format!("{PODS}/web");
    until(&plane, &web, |pod| is(pod, "Ready", "True")).await?;
    let waiting = json!([{"name": "main", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]);
    let change = json!({"status": {"containerStatuses": waiting}});
    plane.api().patch(&format!("{web}/status"), &change).await?;
    plane.api().age(&web, "Ready", Duration::from_secs(3_600)).await?;
    ensure!(plane.kubectl(&["get", "pods"])?.contains("CrashLoopBackOff"));
    let since = condition(&plane.api().get(&web).await?, "Ready")["lastTransitionTime"].clone();
    let made = plane.api().get(NODE).await?["metadata"]["creationTimestamp"].clone();
    ensure!(since.as_str() < made.as_str(), "{since} is not before {made}");
    plane.api().delete(&web).await?;
    until(&plane, PODS, |pods| pods["items"] == json!([])).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_powered_off_node_stops_reporting_and_comes_back_with_its_pods()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    add_nodes(&plane, &["n1"]).await?;
    plane.api().apply(&deployment("default", "web", 3)).await?;
    let web = "/apis/apps/v1/namespaces/default/deployments/web";
    until(&plane, web, |web| web["status"]["availableReplicas"] == 3).await?;
    plane.kubectl(&["label", "node", "n1", "power=off", "--overwrite"])?;
    until(&plane, NODE, |node| is(node, "Ready", "Unknown")).await?;
    until(&plane, web, |web| web["status"]["unavailableReplicas"] == 3).await?;
    plane.kubectl(&["label", "node", "n1", "power=on", "--overwrite"])?;
    until(&plane, NODE, |node| is(node, "Ready", "True")).await?;
    until(&plane, web, |web| web["status"]["availableReplicas"] == 3).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_restarted_api_server_has_all_objects_but_no_compacted_revisions()
-> Result<()> {
    let Some(mut plane) = plane().await? else { return Ok(()) };
    let before = plane.api().get(PODS).await?;
    let before = before["metadata"]["resourceVersion"].as_str().context("no version")?.to_owned();
    add_nodes(&plane, &["n1"]).await?;
    plane.compact().await?;
    plane.kill(Part::Server)?;
    ensure!(plane.api().get(NODE).await.is_err(), "the killed API server still responds");
    plane.launch(Part::Server).await?;
    plane.api().get(NODE).await?;
    let watch = format!("{PODS}?watch=true&timeoutSeconds=1&resourceVersion={before}");
    let gone = plane.api().get(&watch).await;
    ensure!(format!("{gone:?}").contains("410"), "{gone:?}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_reader_has_exactly_the_permissions_of_its_role() -> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    let reader = plane.api_of(User::Reader)?;
    let rule = |what: &str| json!([{"apiGroups": [""], "resources": [what], "verbs": ["list"]}]);
    plane.allow(&rule("nodes")).await?;
    until_allowed(&reader, "/api/v1/nodes", true).await?;
    until_allowed(&reader, PODS, false).await?;
    plane.allow(&rule("pods")).await?;
    until_allowed(&reader, PODS, true).await?;
    until_allowed(&reader, "/api/v1/nodes", false).await
}

/// Polls, because RBAC changes take effect only once the API server's cache has them.
async fn until_allowed(reader: &Api, path: &str, allowed: bool) -> Result<()> {
    eventually(path, WAIT_TIMEOUT, async || {
        let response = reader.get(path).await;
        let forbidden =
            response.as_ref().err().is_some_and(|reason| reason.to_string().starts_with("403"));
        ensure!(forbidden != allowed && response.is_ok() == allowed, "{response:?}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}
