//! The `kubernetes` action against a real API server.

mod capacity;
mod fixture;

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{
    actions,
    kubernetes::objects::{deployment, node, stateful_set},
    operations::{expect, expect_failure_after_approval, word},
};
use serde_json::json;

use self::fixture::Fixture;
use crate::support::{is, until};

async fn restart_a_failed_deployment(fixture: &Fixture) -> Result<()> {
    let (api, (id, path)) = (fixture.plane.api(), fixture.deploy("web").await?);
    let conditions =
        ["Ready", "ContainersReady"].map(|name| json!({"type": name, "status": "False"}));
    let (_, pod) = fixture.pod("web").await?;
    api.patch(&format!("{pod}/status"), &json!({"status": {"conditions": conditions}})).await?;
    until(&fixture.plane, &path, |object| is(object, "Available", "False")).await?;
    api.age(&path, "Available", Duration::from_secs(3_600)).await?;
    let run = actions::wait_for(&fixture.client, "heal", "succeeded").await?;
    ensure!(run["trigger"] == "alert", "{run}");
    let row = fixture.client.resource(&id).await?;
    ensure!(row["health_status"] == "HEALTHY", "{row}");
    Ok(())
}

async fn perform_each_operation(fixture: &Fixture, prefix: &str, text: &str) -> Result<()> {
    let (plane, name) = (&fixture.plane, format!("{prefix}cart"));
    let run = async |operation: &str, id: &str| {
        expect(&fixture.client, &format!("{prefix}{operation}"), id, "succeeded", text).await
    };
    let job = word(&run("create", "").await?, "shop/task-").replace("shop/", "");
    let (id, path) = fixture.deploy(&name).await?;
    let (pod, _) = fixture.pod(&name).await?;
    run("evict", &pod).await?;
    ensure!(fixture.pod(&name).await?.0 != pod, "{pod} still exists");
    run("scale", &id).await?;
    run("restart", &id).await?;
    let object = plane.api().get(&path).await?;
    ensure!(object["spec"]["replicas"] == 2 && object["metadata"]["generation"] == 3, "{object}");

    let (mut machine, id) = (node(&name), format!("node:test:{name}"));
    machine["metadata"]["labels"]["team"] = json!("shop");
    plane.api().apply(&machine).await?;
    fixture.until(&id, "").await?;
    run("cordon", &id).await?;
    until(plane, &format!("/api/v1/nodes/{name}"), |node| node["spec"]["unschedulable"] == true)
        .await?;

    let id = format!("job:test:shop:{job}");
    fixture.until(&id, "actions.bellwether.dev/cluster").await?;
    run("delete", &id).await?;
    let found = plane.api().get(&format!("/apis/batch/v1/namespaces/shop/jobs/{job}")).await;
    ensure!(found.is_err(), "{found:?}");
    Ok(())
}

async fn reject_unsafe_changes(fixture: &Fixture) -> Result<()> {
    let (api, client, (id, path)) =
        (fixture.plane.api(), &fixture.client, fixture.deploy("search").await?);
    expect(client, "forbidden", &id, "failed", "resources [deployments], verbs [patch]").await?;
    expect(client, "delete", &id, "failed", "was not created by an action").await?;
    expect(client, "cordon", &id, "failed", "select one of: Node").await?;
    let run = expect(client, "resize", &id, "awaiting_approval", "from 1 to 3").await?;
    api.patch(&path, &json!({"spec": {"paused": true, "replicas": 2}})).await?;
    expect_failure_after_approval(client, &run, "has changed since the plan").await?;
    expect(client, "restart", &id, "failed", "is paused").await?;
    expect(client, "scale", &id, "failed", "already `max`").await?;
    api.patch(&path, &json!({"spec": {"replicas": 0}})).await?;
    expect(client, "scale", &id, "failed", "outside `min: 1`").await?;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "search"});
    api.apply(&json!({"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler",
        "metadata": {"namespace": "shop", "name": "search"}, "spec": {"maxReplicas": 3, "scaleTargetRef": target}}))
        .await?;
    expect(client, "wake", &id, "succeeded", "from 0 to 1").await?;
    expect(client, "scale", &id, "failed", "HorizontalPodAutoscaler").await?;
    expect(client, "sleep", &id, "succeeded", "from 1 to 0").await?;
    api.delete("/apis/autoscaling/v2/namespaces/shop/horizontalpodautoscalers/search")
        .await
        .map(drop)
}

async fn reject_restarts_that_replace_no_pod(fixture: &Fixture) -> Result<()> {
    for (name, key, value, state, text) in [
        (
            "canary",
            "updateStrategy",
            json!({"rollingUpdate": {"partition": 1}}),
            "failed",
            "`partition`",
        ),
        ("ordered", "podManagementPolicy", json!("OrderedReady"), "failed", "an unready pod"),
        ("parallel", "podManagementPolicy", json!("Parallel"), "succeeded", "accepted"),
    ] {
        let (mut set, id) =
            (stateful_set("shop", name, 1), format!("statefulset:test:shop:{name}"));
        set["metadata"]["labels"] = json!({"team": "shop"});
        set["spec"]["template"]["spec"]["nodeSelector"] = json!({"pool": "absent"});
        set["spec"][key] = value;
        fixture.plane.api().apply(&set).await?;
        fixture.until(&id, "").await?;
        expect(&fixture.client, "restart", &id, state, text).await?;
    }
    Ok(())
}

async fn limit_evictions(fixture: &Fixture) -> Result<()> {
    let (api, client) = (fixture.plane.api(), &fixture.client);
    fixture.deploy("queue").await?;
    api.apply(&json!({"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
        "metadata": {"namespace": "shop", "name": "queue"},
        "spec": {"minAvailable": 1, "selector": {"matchLabels": {"app": "queue"}}}}))
        .await?;
    let (pod, _) = fixture.pod("queue").await?;
    expect(client, "evict-once", &pod, "failed", "a PodDisruptionBudget forbids").await?;
    api.delete("/apis/policy/v1/namespaces/shop/poddisruptionbudgets/queue").await?;
    expect(client, "evict-once", &pod, "succeeded", "").await?;
    expect(client, "evict-once", &fixture.pod("queue").await?.0, "rejected", "cooldown")
        .await
        .map(drop)
}

async fn reject_a_replaced_target(fixture: &Fixture) -> Result<()> {
    let (api, client, (id, path)) =
        (fixture.plane.api(), &fixture.client, fixture.deploy("mail").await?);
    let run = expect(client, "resize", &id, "awaiting_approval", "").await?;
    fixture.source.stall();
    api.delete(&path).await?;
    expect(client, "restart", &id, "failed", "is gone").await?;
    api.apply(&deployment("shop", "mail", 1)).await?;
    expect_failure_after_approval(client, &run, "was replaced").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_actions_restart_a_failed_deployment_once_and_reject_unsafe_changes()
-> Result<()> {
    let Some(fixture) = Fixture::start().await? else { return Ok(()) };
    tokio::try_join!(
        restart_a_failed_deployment(&fixture),
        perform_each_operation(&fixture, "", "accepted"),
        perform_each_operation(&fixture, "lossy-", "it took effect"),
        reject_unsafe_changes(&fixture),
        limit_evictions(&fixture),
        capacity::scale_on_a_forecast(&fixture),
        capacity::apply_a_recommendation(&fixture, "rightsize", "accepted"),
        capacity::apply_a_recommendation(&fixture, "lossy-rightsize", "it took effect"),
    )?;
    reject_restarts_that_replace_no_pod(&fixture).await?;
    reject_a_replaced_target(&fixture).await?;
    let web = fixture.plane.api().get("/apis/apps/v1/namespaces/shop/deployments/web").await?;
    ensure!(web["metadata"]["generation"] == 2, "not restarted exactly once: {web}");
    Ok(())
}
