//! `Check` and `MaintenanceWindow`.

use std::fs;

use anyhow::Result;
use bellwether_tests::{
    Client, Config, Node,
    kubernetes::{ControlPlane, User, objects::namespace},
};
use serde_json::{Value, json};

use super::{
    SOURCE, TOKEN, add_secret, apply, exporter, until_ignored, until_response, until_text,
};
use crate::support::{is, plane, until};

const DEFINITIONS: &str =
    concat!(env!("CARGO_MANIFEST_DIR"), "/../deploy/helm/bellwether/crds/bellwether.dev.yaml");
const CART: &str = "/api/v1/infrastructure/resources/check:test:sales:cart";

fn http(url: &str, key: &str, value: &str) -> Value {
    json!({"interval": "1s", "timeout": "1s", "check": {"http": {"url": url, key: value}}})
}

#[test]
fn the_chart_has_the_current_definitions() -> Result<()> {
    let printed = Node::prepare(&Config::new())?.cli_via_socket(&["config", "crds"])?;
    assert!(printed == fs::read_to_string(DEFINITIONS)?, "run make fix");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_checks_and_windows_work_and_are_confined_to_their_namespace()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    let url = format!("http://{}", exporter("127.0.0.1").await?);
    let read = json!({"apiGroups": ["*"], "resources": ["*"], "verbs": ["get", "list", "watch"]});
    plane.allow(&json!([read])).await?;
    // The node has a secret with the name of the Secret, which no Check may get.
    let token = tempfile::NamedTempFile::new()?;
    fs::write(&token, TOKEN)?;
    let secrets = json!({"login/token": {"file": token.path(), "origins": [url]}});
    let kubeconfig = plane.kubeconfig(User::Reader, None)?;
    let config = |is_on: bool| {
        let source = json!({"interval": "1s", "timeout": "1s", "kubernetes": {"name": "test", "kubeconfig_file": kubeconfig,
            "custom_resources": is_on, "write_status": is_on}});
        Config::new().extra(&format!("auth: {{}}\ntargets: {{allow: [127.0.0.1/32]}}\nsecrets: {secrets}\nsources: [{source}]"))
    };
    let mut node = Node::start(&config(true)).await?;
    let client = node.client().with_token(&node.token(&["--role", "admin", "root"])?)?;
    until_text(&client, &format!("{SOURCE}/details"), "not installed").await?;
    plane.kubectl(&["apply", "-f", DEFINITIONS])?;
    plane.kubectl(&["wait", "--for=condition=Established", "-f", DEFINITIONS])?;
    for name in ["sales", "bank"] {
        plane.api().apply(&namespace(name)).await?;
    }
    add_secret(&plane, "sales").await?;
    let valid = http(&url, "bearer_token_secret", "login/token");
    let cart = apply(&plane, "Check", ("sales", "cart"), valid.clone()).await?;
    let foreign = apply(&plane, "Check", ("bank", "cart"), valid).await?;
    until_response(&client, CART, |row| row["health_status"] == "HEALTHY").await?;
    until_text(&client, SOURCE, "resources [checks/status]").await?;

    let write = json!({"apiGroups": ["bellwether.dev"], "resources": ["checks/status", "maintenancewindows/status"], "verbs": ["patch"]});
    plane.allow(&json!([read, write])).await?;
    until(&plane, &cart, |check| is(check, "Healthy", "True")).await?;
    assert!(plane.kubectl(&["get", "checks", "-n", "sales"])?.contains("HEALTHY"));
    let version = plane.api().get(&cart).await?["metadata"]["resourceVersion"].take();
    until(&plane, &foreign, |check| check["status"].to_string().contains("secrets/login in bank"))
        .await?;
    authors_are_restricted(&plane, &client, &url).await?;
    assert_eq!(
        plane.api().get(&cart).await?["metadata"]["resourceVersion"],
        version,
        "a needless write"
    );

    apply(&plane, "Check", ("sales", "cart"), http(&url, "bearer_token_file", "/token")).await?;
    until(&plane, &cart, |check| {
        is(check, "Accepted", "False")
            && is(check, "Ready", "False")
            && check["status"]["observedGeneration"] == 2
    })
    .await?;
    node.kill()?;
    plane.api().delete("/apis/bellwether.dev/v1alpha1/namespaces/sales/checks/blocked").await?;
    node.launch().await?;
    until_response(&client, &CART.replace("cart", "blocked"), |problem| problem["status"] == 404)
        .await?;
    until_ignored(&client, "sales/cart", "last valid version").await?;
    assert!(
        node.cli_via_socket(&["describe", "source:test"])?
            .contains("spec.check.http.bearer_token_file")
    );
    windows_cover_one_namespace(&plane, &client, &cart).await?;
    an_edit_is_ready_only_after_it_passes(&plane, &url).await?;
    past_windows_have_ended(&plane).await?;

    node.kill()?;
    node.configure(&config(false))?;
    node.launch().await?;
    until_response(&client, CART, |problem| problem["status"] == 404).await?;
    let windows = "/api/v1/infrastructure/maintenance";
    until_response(&client, windows, |all| !all.to_string().contains("yearly")).await?;
    assert!(!node.log(10_000).contains(TOKEN));
    plane.allow(&json!([])).await
}

async fn an_edit_is_ready_only_after_it_passes(plane: &ControlPlane, url: &str) -> Result<()> {
    let passing = http(url, "bearer_token_secret", "login/token");
    let mut failing = http(url, "method", "GET");
    failing["failures"] = json!(10);
    let path = apply(plane, "Check", ("sales", "gate"), passing.clone()).await?;
    until(plane, &path, |check| is(check, "Ready", "True")).await?;
    apply(plane, "Check", ("sales", "gate"), failing).await?;
    until(plane, &path, |check| check["status"]["observedGeneration"] == 2).await?;
    let check = plane.api().get(&path).await?;
    assert!(!is(&check, "Ready", "True") && !is(&check, "Healthy", "True"), "{check}");
    apply(plane, "Check", ("sales", "gate"), passing).await?;
    until(plane, &path, |check| is(check, "Ready", "True")).await
}

async fn past_windows_have_ended(plane: &ControlPlane) -> Result<()> {
    let past = "2020-05-01T00:00:00Z";
    let nightly = json!({"schedule": "0 2 * * *", "duration": "1h", "repeat_until": past});
    for (name, spec) in [("once", json!({"ends_at": past})), ("nightly", nightly)] {
        let path = apply(plane, "MaintenanceWindow", ("bank", name), spec).await?;
        until(plane, &path, |window| {
            window["status"]["phase"] == "Ended" && is(window, "Ready", "True")
        })
        .await?;
    }
    Ok(())
}

async fn authors_are_restricted(plane: &ControlPlane, client: &Client, url: &str) -> Result<()> {
    let address = exporter("127.0.0.2").await?;
    let tcp = json!({"interval": "1s", "timeout": "1s", "check": {"tcp": {"address": address}}});
    let blocked = apply(plane, "Check", ("sales", "blocked"), tcp).await?;
    apply(plane, "Check", ("bank", "other"), http(url, "bearer_token_secret", "sales/login/token"))
        .await?;
    let exec =
        apply(plane, "Check", ("bank", "exec"), json!({"check": {"exec": {"command": "any"}}}))
            .await;
    assert!(exec.is_err_and(|error| error.to_string().contains("exec")));
    until_ignored(client, "bank/other", "a Secret of this namespace").await?;
    until(plane, &blocked, |check| check["status"].to_string().contains("targets.allow")).await
}

async fn windows_cover_one_namespace(
    plane: &ControlPlane,
    client: &Client,
    cart: &str,
) -> Result<()> {
    let yearly =
        json!({"schedule": "0 2 1 1 *", "duration": "1h", "starts_at": "2098-06-01T00:00:00Z"});
    let yearly = apply(plane, "MaintenanceWindow", ("bank", "yearly"), yearly).await?;
    let spec = json!({"selector": "app=cart", "ends_at": "2099-01-01T00:00:00Z"});
    let window = apply(plane, "MaintenanceWindow", ("sales", "upgrade"), spec).await?;
    until(plane, &yearly, |window| window["status"]["phase"] == "Scheduled").await?;
    until(plane, &window, |window| window["status"]["phase"] == "Active").await?;
    until(plane, cart, |check| check["status"]["health"] == "MAINTENANCE").await?;
    let stored = "/api/v1/infrastructure/maintenance/bellwether.dev:source:test@sales:upgrade";
    assert_eq!(client.get(stored).await?.json()["covers"], 1);
    assert_ne!(client.resource("check:test:bank:cart").await?["health_status"], "MAINTENANCE");
    plane.api().delete(&window).await?;
    until(plane, cart, |check| check["status"]["health"] == "HEALTHY").await
}
