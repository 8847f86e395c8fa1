//! The dependency of a Kubernetes node on its cloud instance.

use anyhow::Result;
use bellwether_tests::{
    clouds::{ACCOUNTS, Cloud, Clouds, Fault, Rule},
    control::skip,
};
use serde_json::json;

use crate::fixture::KubernetesFixture;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Kubernetes and the cloud mocks; run `make test-integration AREA=clouds`"]
async fn integration_clouds_a_failed_instance_is_the_root_cause_of_its_node_failing() -> Result<()>
{
    let clouds = match Clouds::available().await {
        Ok(programs) => Clouds::start(programs).await?,
        Err(reason) => {
            skip("clouds", &reason.to_string());
            return Ok(());
        }
    };
    let machine =
        clouds.moto.within(ACCOUNTS[0], "eu-west-1").run(1, "worker", "prod").await?.swap_remove(0);
    let source =
        Clouds::source(Cloud::Aws, &json!({"kinds": ["instances"], "refresh": "2s", "ttl": "1m"}));
    let Some(mut fixture) = KubernetesFixture::open_with_source(
        &["n1", "n2", "n3"],
        &source.to_string(),
        &clouds.environment(),
    )
    .await?
    else {
        return Ok(());
    };
    let (node, instance) = ("node:test:n1", format!("instance:{}:{machine}", ACCOUNTS[0]));
    let known_as = json!({"spec": {"providerID": format!("aws:///eu-west-1a/{machine}")}});
    fixture.plane.api().patch("/api/v1/nodes/n1", &known_as).await?;
    fixture
        .row("the node depends on its instance", node, |row| row["depends_on"][0] == instance)
        .await?;

    fixture.start_recording().await?;
    clouds.proxy.set([Rule::new(Cloud::Aws, Fault::Failing(machine))]);
    fixture.until(&instance, "CRITICAL").await?;
    fixture
        .plane
        .api()
        .patch("/api/v1/nodes/n1", &json!({"metadata": {"labels": {"power": "off"}}}))
        .await?;
    fixture
        .row("the node is suppressed by its instance", node, |row| {
            row["suppressed_by"]["resource_id"] == instance
        })
        .await?;
    fixture.expect_pages("a failed instance", &[]).await
}
