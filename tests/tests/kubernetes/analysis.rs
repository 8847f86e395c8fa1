//! The impact of a node on its workloads, and rollouts as recorded changes.

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, eventually,
    history::{Api, now},
    kubernetes::{
        User,
        objects::{deployment, namespace},
    },
};
use model::WallTime;
use serde_json::json;

use crate::support::{WAIT_TIMEOUT, add_nodes, plane};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_a_workload_is_down_with_its_only_node_and_its_rollout_is_a_change()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    add_nodes(&plane, &["n1"]).await?;
    plane.api().apply(&namespace("shop")).await?;
    let mut web = deployment("shop", "web", 2);
    plane.api().apply(&web).await?;
    let kubeconfig = plane.kubeconfig(User::Admin, None)?;
    let source = json!({"name": "test", "kubeconfig_file": kubeconfig, "metrics": true, "metrics_interval": "1s"});
    let node =
        Node::start(&Config::new().extra(&format!("sources: {}", json!([{"kubernetes": source}]))))
            .await?;
    let until = async |path: &str, texts: &[&str]| {
        eventually(path, WAIT_TIMEOUT, async || {
            let found =
                node.client().get(&format!("/api/v1/analysis/{path}")).await?.json().to_string();
            ensure!(texts.iter().all(|text| found.contains(text)), "{found}");
            Ok(())
        })
        .await
    };
    until("impact?node=n1", &["deployment:test:shop:web", "0 of 2 members left"]).await?;
    // A change is found only if the history has the value before it.
    let history = Api::at(&node.address());
    for query in
        ["max(bellwether_resource_desired_replicas) == 2", "count(kube_pod_container_info)"]
    {
        eventually(query, WAIT_TIMEOUT, async || history.value(query).await).await?;
    }

    let causes = format!("causes?resource_id=deployment:test:shop:web&from={}", WallTime(now()));
    web["spec"]["replicas"] = 3.into();
    web["spec"]["template"]["spec"]["containers"][0]["image"] = "web:2".into();
    web["spec"]["paused"] = true.into();
    plane.api().apply(&web).await?;
    until(&causes, &["replicas changed from 2 to 3"]).await?;
    let resumed = WallTime(now());
    web["spec"]["paused"] = false.into();
    plane.api().apply(&web).await?;
    until(&causes, &["image changed from ", " to web:2"]).await?;
    eventually("the rollout is recorded once", WAIT_TIMEOUT, async || {
        let list = node.client().get("/api/v1/changes").await?.json();
        ensure!(list["items"][0]["kind"] == "rollout" && list["items"][1].is_null(), "{list}");
        let at = list["items"][0]["at"].as_str().and_then(WallTime::parse_rfc3339);
        ensure!(at >= Some(resumed), "{list}");
        Ok(())
    })
    .await
}
