//! Each failure in a cluster pages for exactly one root cause.
//!
//! Some problems only count after several minutes. The control plane produces them, and they are first pending. The
//! test then backdates their start time in the cluster's own conditions.

use std::time::Duration;

use anyhow::{Context, Result};
use bellwether_tests::kubernetes::objects::{FAILING, MISSING, deployment, job, stateful_set};

use crate::{
    fixture::KubernetesFixture,
    support::{is, until},
};

const WEB: &str = "/apis/apps/v1/namespaces/shop/deployments/web";
const WEB_ID: &str = "deployment:test:shop:web";
const PODS: &str = "/api/v1/namespaces/shop/pods";

const fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

/// Backdates the condition `name` by `duration` on all pods where it is false.
async fn age(fixture: &KubernetesFixture, name: &str, duration: Duration) -> Result<()> {
    let api = fixture.plane.api();
    let listed = api.get(PODS).await?;
    let pods = listed["items"].as_array().context("no list")?;
    for pod in pods.iter().filter(|pod| is(pod, name, "False")) {
        let pod = pod["metadata"]["name"].as_str().context("no name")?;
        api.age(&format!("{PODS}/{pod}"), name, duration).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_rollout_of_a_missing_image_pages_once() -> Result<()> {
    let Some(mut fixture) = KubernetesFixture::open(&["n1"]).await? else { return Ok(()) };
    fixture.run(&deployment("shop", "web", 3), WEB_ID).await?;
    fixture.start_recording().await?;
    let mut new = deployment("shop", "web", 3);
    new["spec"]["template"]["spec"]["containers"][0]["image"] = MISSING.into();
    new["spec"]["progressDeadlineSeconds"] = 3.into();
    fixture.plane.api().apply(&new).await?;
    fixture.until_reason(WEB_ID, "rollout stuck: ProgressDeadlineExceeded: cannot pull").await?;
    fixture.until_pending(WEB_ID, "WARNING", "cannot pull").await?;
    age(&fixture, "Ready", minutes(6)).await?;
    fixture.until_reason(WEB_ID, "pods: cannot pull").await?;
    fixture.expect_pages("a rollout of a missing image", &[WEB_ID]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_unschedulable_pods_page_once_for_their_deployment() -> Result<()> {
    let Some(mut fixture) = KubernetesFixture::open(&["n1"]).await? else { return Ok(()) };
    fixture.run(&deployment("shop", "web", 4), WEB_ID).await?;
    fixture.start_recording().await?;
    fixture.plane.api().apply(&deployment("shop", "web", 12)).await?;
    until(&fixture.plane, WEB, |web| web["status"]["unavailableReplicas"] == 4).await?;
    until(&fixture.plane, WEB, |web| is(web, "Available", "False")).await?;
    fixture.until_pending(WEB_ID, "WARNING", "Insufficient cpu").await?;
    age(&fixture, "PodScheduled", minutes(11)).await?;
    fixture.plane.api().age(WEB, "Available", minutes(11)).await?;
    fixture.until_reason(WEB_ID, "Insufficient cpu").await?;
    fixture.expect_pages("more pods than the nodes can run", &[WEB_ID]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_stateful_set_that_loses_a_node_pages_only_for_the_node()
-> Result<()> {
    let Some(mut fixture) = KubernetesFixture::open(&["n1", "n2", "n3"]).await? else {
        return Ok(());
    };
    let (id, pod) = ("statefulset:test:shop:db", "pod:test:shop:db-0");
    fixture.run(&stateful_set("shop", "db", 3), id).await?;
    fixture.until(pod, "HEALTHY").await?;
    let placed = fixture.plane.api().get(&format!("{PODS}/db-0")).await?;
    let node = placed["spec"]["nodeName"].as_str().context("the pod has no node")?;
    fixture.start_recording().await?;
    fixture.plane.kubectl(&["label", "node", node, "power=off", "--overwrite"])?;
    fixture.until(&format!("node:test:{node}"), "WARNING").await?;
    fixture.until(pod, "UNKNOWN").await?;
    fixture.plane.api().age(&format!("/api/v1/nodes/{node}"), "Ready", minutes(6)).await?;
    fixture.until(&format!("node:test:{node}"), "CRITICAL").await?;
    fixture
        .expect_pages("a StatefulSet that loses a node", &[&format!("node:test:{node}")])
        .await?;
    fixture.plane.kubectl(&["label", "node", node, "power=on", "--overwrite"])?;
    fixture.until(&format!("node:test:{node}"), "HEALTHY").await?;
    fixture.until(pod, "HEALTHY").await?;
    fixture.expect_pages("the node comes back", &[&format!("node:test:{node}")]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_failed_job_pages_once() -> Result<()> {
    let Some(mut fixture) = KubernetesFixture::open(&["n1"]).await? else { return Ok(()) };
    fixture.start_recording().await?;
    let report = job("shop", "report", FAILING);
    fixture.plane.api().apply(&report).await?;
    fixture.until("job:test:shop:report", "WARNING").await?;
    fixture.expect_pages("a Job that fails", &["job:test:shop:report"]).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_drain_does_not_page() -> Result<()> {
    let Some(mut fixture) = KubernetesFixture::open(&["n1", "n2"]).await? else { return Ok(()) };
    fixture.run(&deployment("shop", "web", 6), WEB_ID).await?;
    fixture.start_recording().await?;
    fixture.plane.kubectl(&["drain", "n1", "--timeout=60s"])?;
    fixture.until("node:test:n1", "MAINTENANCE").await?;
    until(&fixture.plane, WEB, |web| web["status"]["availableReplicas"] == 6).await?;
    fixture.plane.kubectl(&["uncordon", "n1"])?;
    fixture.until("node:test:n1", "HEALTHY").await?;
    fixture.expect_pages("a cordon and drain", &[]).await
}
