//! Each failure in a cluster pages for exactly one root cause.
//!
//! Some problems only count after several minutes. The control plane produces them, and they are first pending. The
//! test then backdates their start time in the cluster's own conditions.

use std::time::Duration;

use anyhow::{Context, Result};
use bellwether_tests::kubernetes::objects::{FAILING, MISSING, deployment, job, stateful_set};

use crate::{
    scene::Scene,
    support::{is, until},
};

const WEB: &str = "/apis/apps/v1/namespaces/shop/deployments/web";
const WEB_ID: &str = "deployment:test:shop:web";
const PODS: &str = "/api/v1/namespaces/shop/pods";

const fn minutes(count: u64) -> Duration {
    Duration::from_secs(60 * count)
}

/// Backdates the condition `name` by `lacked` on all pods where it is false.
async fn age(scene: &Scene, name: &str, lacked: Duration) -> Result<()> {
    let api = scene.plane.api();
    let listed = api.get(PODS).await?;
    let pods = listed["items"].as_array().context("no list")?;
    for pod in pods.iter().filter(|pod| is(pod, name, "False")) {
        let pod = pod["metadata"]["name"].as_str().context("no name")?;
        api.age(&format!("{PODS}/{pod}"), name, lacked).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollout_of_an_image_that_is_missing() -> Result<()> {
    let Some(mut scene) = Scene::open(&["n1"]).await? else { return Ok(()) };
    scene.run(&deployment("shop", "web", 3), WEB_ID).await?;
    scene.listen().await?;
    let mut new = deployment("shop", "web", 3);
    new["spec"]["template"]["spec"]["containers"][0]["image"] = MISSING.into();
    new["spec"]["progressDeadlineSeconds"] = 3.into();
    scene.plane.api().apply(&new).await?;
    scene.until_said(WEB_ID, "rollout stuck").await?;
    scene.until_pending(WEB_ID, "WARNING", "cannot pull").await?;
    age(&scene, "Ready", minutes(6)).await?;
    scene.until_said(WEB_ID, "cannot pull").await?;
    scene.told("a rollout of a missing image", &[WEB_ID]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn more_pods_than_the_nodes_can_have() -> Result<()> {
    let Some(mut scene) = Scene::open(&["n1"]).await? else { return Ok(()) };
    scene.run(&deployment("shop", "web", 4), WEB_ID).await?;
    scene.listen().await?;
    scene.plane.api().apply(&deployment("shop", "web", 12)).await?;
    until(&scene.plane, WEB, |web| web["status"]["unavailableReplicas"] == 4).await?;
    until(&scene.plane, WEB, |web| is(web, "Available", "False")).await?;
    scene.until_pending(WEB_ID, "WARNING", "Insufficient cpu").await?;
    age(&scene, "PodScheduled", minutes(11)).await?;
    scene.plane.api().age(WEB, "Available", minutes(11)).await?;
    scene.until_said(WEB_ID, "Insufficient cpu").await?;
    scene.told("more pods than the nodes can run", &[WEB_ID]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stateful_set_that_loses_a_node() -> Result<()> {
    let Some(mut scene) = Scene::open(&["n1", "n2", "n3"]).await? else { return Ok(()) };
    let (id, pod) = ("statefulset:test:shop:db", "pod:test:shop:db-0");
    scene.run(&stateful_set("shop", "db", 3), id).await?;
    scene.until(pod, "HEALTHY").await?;
    let placed = scene.plane.api().get(&format!("{PODS}/db-0")).await?;
    let node = placed["spec"]["nodeName"].as_str().context("the pod has no node")?;
    scene.listen().await?;
    scene.plane.kubectl(&["label", "node", node, "power=off", "--overwrite"])?;
    scene.until(&format!("node:test:{node}"), "WARNING").await?;
    scene.until(pod, "UNKNOWN").await?;
    scene.plane.api().age(&format!("/api/v1/nodes/{node}"), "Ready", minutes(6)).await?;
    scene.until(&format!("node:test:{node}"), "CRITICAL").await?;
    scene.told("a StatefulSet that loses a node", &[&format!("node:test:{node}")]).await?;
    scene.plane.kubectl(&["label", "node", node, "power=on", "--overwrite"])?;
    scene.until(&format!("node:test:{node}"), "HEALTHY").await?;
    scene.until(pod, "HEALTHY").await?;
    scene.told("the node comes back", &[&format!("node:test:{node}")]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_job_that_fails() -> Result<()> {
    let Some(mut scene) = Scene::open(&["n1"]).await? else { return Ok(()) };
    scene.listen().await?;
    let report = job("shop", "report", FAILING);
    scene.plane.api().apply(&report).await?;
    scene.until("job:test:shop:report", "WARNING").await?;
    scene.told("a Job that fails", &["job:test:shop:report"]).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drain_pages_nobody() -> Result<()> {
    let Some(mut scene) = Scene::open(&["n1", "n2"]).await? else { return Ok(()) };
    scene.run(&deployment("shop", "web", 6), WEB_ID).await?;
    scene.listen().await?;
    scene.plane.kubectl(&["drain", "n1", "--timeout=60s"])?;
    scene.until("node:test:n1", "MAINTENANCE").await?;
    until(&scene.plane, WEB, |web| web["status"]["availableReplicas"] == 6).await?;
    scene.plane.kubectl(&["uncordon", "n1"])?;
    scene.until("node:test:n1", "HEALTHY").await?;
    scene.told("a cordon and drain", &[]).await
}
