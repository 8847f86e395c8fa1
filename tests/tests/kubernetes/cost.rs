//! The cost statement, from the requests in a real control plane and a billing file.

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node,
    clouds::{Cloud, Clouds},
    control::skip,
    eventually,
    kubernetes::{ControlPlane, Part, User, objects},
};
use serde_json::json;

use crate::support::{WAIT_TIMEOUT, add_nodes};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kubernetes and the cloud mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_a_namespace_pays_for_the_part_of_a_node_that_it_requests() -> Result<()>
{
    let (Ok(mocks), Ok(programs)) = (Clouds::available().await, ControlPlane::available().await)
    else {
        skip("clouds", "the cloud mocks or Kubernetes are missing");
        return Ok(());
    };
    let clouds = Clouds::start(mocks).await?;
    let plane = ControlPlane::start(programs, &Part::ALL).await?;
    add_nodes(&plane, &["n1"]).await?;
    plane
        .api()
        .patch("/api/v1/nodes/n1", &json!({"spec": {"providerID": "aws:///eu-west-1a/i-1"}}))
        .await?;
    let mut pod = objects::pod("default", "web", "n1");
    pod["metadata"]["labels"] = json!({"owner": "shop"});
    // Half of the node's CPUs, and a quarter of its memory.
    pod["spec"]["containers"][0]["resources"] = json!({"requests": {"cpu": "4", "memory": "8Gi"}});
    eventually("the pod is admitted", WAIT_TIMEOUT, async || plane.api().apply(&pod).await).await?;

    let bills = tempfile::tempdir()?;
    let keys = json!({"kinds": ["instances"], "refresh": "2s", "cost": {"folder": bills.path(), "reread": "2s"}});
    let kubeconfig = plane.kubeconfig(User::Admin, None)?;
    let sources = json!([Clouds::source(Cloud::Aws, &keys), {"kubernetes": {"name": "test", "kubeconfig_file": kubeconfig}}]);
    let mut node = Node::prepare(&Config::new().extra(&format!("sources: {sources}")))?;
    clouds.environment().iter().for_each(|(name, value)| node.launcher().set(name, value));
    node.launch().await?;
    eventually("the node's cost is split", WAIT_TIMEOUT, async || {
        // The bill follows the node's date, which can change during the test.
        let period = node.client().get("/api/v1/cost?partial=allow").await?.success()?.json();
        let today = period["to"].as_str().context("no day")?;
        let bill = format!(
            "ChargePeriodStart,BillingCurrency,BilledCost,ResourceId\n{today}T00:00:00Z,USD,8,i-1\n{today}T00:00:00Z,USD,2,i-2\n"
        );
        let path = bills.path().join("bill.csv");
        if std::fs::read_to_string(&path).ok().as_ref() != Some(&bill) {
            std::fs::write(path, bill)?;
        }
        let csv = node.client().get("/api/v1/cost/statement?format=csv").await?.success()?.text;
        let rows = ["namespace,shop,test,default,,USD,3.00", "idle,,test,,,USD,5.00", "other,,,,,USD,2.00"];
        ensure!(rows.iter().all(|row| csv.contains(row)), "{csv}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}
