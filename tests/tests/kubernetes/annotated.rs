//! Checks declared by annotations on Kubernetes objects.

use anyhow::Result;
use bellwether_tests::targets::{Protocol, Targets};
use serde_json::json;

use crate::fixture::KubernetesFixture;

const INGRESS: &str = "/apis/networking.k8s.io/v1/namespaces/shop/ingresses/front";
const CHECK: &str = "ingress-check:test:shop:front";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_an_annotation_creates_a_check_that_is_removed_with_it() -> Result<()>
{
    let Some(fixture) = KubernetesFixture::open(&["n1"]).await? else { return Ok(()) };
    let targets = Targets::start(Protocol::Http, 1).await?;
    let check = targets.url(0).replace("//127.0.0.1:", "");
    let annotations = json!({"bellwether.dev/check": check, "bellwether.dev/interval": "1s"});
    let ingress = json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "Ingress",
        "metadata": {"name": "front", "namespace": "shop", "annotations": annotations},
        "spec": {"rules": [{"host": "localhost"}]},
    });
    fixture.run(&ingress, CHECK).await?;
    targets.target(0).set_up(false);
    fixture.until(CHECK, "CRITICAL").await?;

    let annotated =
        |check: &str| json!({"metadata": {"annotations": {"bellwether.dev/check": check}}});
    let connects = format!("tcp:{}", targets.address(0).port());
    fixture.plane.api().patch(INGRESS, &annotated(&connects)).await?;
    fixture.until(CHECK, "HEALTHY").await?;
    fixture.plane.api().patch(INGRESS, &annotated("yes")).await?;
    fixture.until_reason("ingress:test:shop:front", "http:8080/healthz").await?;
    fixture.until_gone(CHECK).await?;
    fixture.plane.api().delete(INGRESS).await?;
    fixture.until_gone("ingress:test:shop:front").await
}
