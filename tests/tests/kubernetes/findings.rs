//! Security findings, compared with the decisions of a real API server.

mod bindings;
mod pods;

use std::process::Command;

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Config, Node, component,
    control::{note, skip},
    eventually,
    kubernetes::{ControlPlane, Part, objects::namespace},
};
use serde_json::{Value, json};

use crate::support::{WAIT_TIMEOUT, add_nodes};

const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/helm/bellwether");

/// The shared control plane has the roles of other tests.
async fn new_plane(parts: &[Part]) -> Result<Option<ControlPlane>> {
    match ControlPlane::available().await {
        Ok(programs) => Ok(Some(ControlPlane::start(programs, parts).await?)),
        Err(reason) => {
            skip("findings", &reason.to_string());
            Ok(None)
        }
    }
}

async fn watch(source: &Value) -> Result<Node> {
    let extra = format!("findings: {{ enabled: true }}\nsources: [{{ kubernetes: {source} }}]");
    Node::start(&Config::new().extra(&extra)).await
}

/// Waits until the findings that a query selects satisfy the predicate, and returns them.
async fn findings(
    node: &Node,
    query: &str,
    predicate: impl Fn(&[Value]) -> bool,
) -> Result<Vec<Value>> {
    let path = format!("/api/v1/findings?limit=1000&{query}");
    eventually(query, WAIT_TIMEOUT, async || {
        let list = node.client().get(&path).await?.success()?.json();
        let items = list["items"].as_array().context("no items")?;
        ensure!(predicate(items), "{:.3000}", list["items"].to_string());
        Ok::<_, anyhow::Error>(items.clone())
    })
    .await
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

async fn install_chart(plane: &ControlPlane, has_findings: bool) -> Result<()> {
    let values =
        format!("agent.enabled=true,agent.tokenSecret.name=token,findings.enabled={has_findings}");
    let mut helm = Command::new(component::find("helm").await?);
    let output = helm
        .args([
            "template",
            "bellwether",
            CHART,
            "--namespace=bellwether",
            "--kube-version=1.34.0",
            "--set",
            &values,
        ])
        .output()?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let manifest = tempfile::NamedTempFile::new()?;
    std::fs::write(&manifest, output.stdout)?;
    plane.kubectl(&["apply", "--filename", &manifest.path().to_string_lossy()])?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=findings`"]
async fn integration_findings_the_chart_grants_the_permissions_and_has_no_unexplained_finding()
-> Result<()> {
    let Some(plane) = new_plane(&Part::ALL).await? else { return Ok(()) };
    add_nodes(&plane, &["n1"]).await?;
    plane.api().apply(&namespace("bellwether")).await?;
    install_chart(&plane, false).await?;
    let kubeconfig = plane.kubeconfig_of_account("bellwether", "bellwether")?;
    let node = watch(&json!({"name": "test", "kubeconfig_file": kubeconfig})).await?;
    let is_forbidden = |item: &Value| text(&item["evidence"]).contains("roles are forbidden");
    findings(&node, "state=not_assessed", |items| items.iter().any(is_forbidden)).await?;

    install_chart(&plane, true).await?;
    findings(&node, "state=fail,not_assessed", <[Value]>::is_empty).await?;
    let excepted = findings(&node, "state=excepted", |_| true).await?;
    let ours = excepted.iter().filter(|item| text(&item["resource_id"]).contains(":bellwether"));
    let rules: Vec<_> = ours.map(|item| text(&item["rule"])).collect();
    ensure!(
        rules == ["pod-security-baseline", "network-policy-ingress", "network-policy-egress"],
        "{rules:?}"
    );
    note(&format!("{} findings have a shipped exception", excepted.len()));

    // This cluster has no storage, so the scheduler warns about the nodes' pods.
    let path = "/api/v1/infrastructure/resources/statefulset:test:bellwether:bellwether/details";
    eventually("the workload shows the warnings of its pods", WAIT_TIMEOUT, async || {
        let details = node.client().get(path).await?.json();
        ensure!(details["tables"].to_string().contains("FailedScheduling"), "{details}");
        Ok::<_, anyhow::Error>(())
    })
    .await
}
