//! The alerts of a `PrometheusRule` outlast every failure, and end with their source.

use std::fs;

use anyhow::Result;
use bellwether_tests::{
    Client, Cluster, Config, Node, Proxy,
    cluster::leader_of_meta,
    history::{Api, now},
    kubernetes::objects::namespace,
};
use serde_json::{Value, json};

use super::{SOURCE, apply, install_operator_kinds, until_ignored, until_response, until_text};
use crate::support::plane;

const ALERTS: &str = "/api/v2/alerts?filter=alertname%3DBacklog";

fn rules(expr: &str) -> Value {
    // Empty fields count as not set.
    let rule = json!({"alert": "Backlog", "expr": expr, "record": "", "for": ""});
    json!({"groups": [{"name": "queue", "interval": "1s", "query_offset": "", "rules": [rule]}]})
}

fn declare(node: &Node, sources: &Value) -> Result<String> {
    let file = node.dir().join("sources.yaml");
    fs::write(&file, json!({"sources": sources}).to_string())?;
    node.cli_via_socket(&["config", "apply", "--allow-removals", &file.to_string_lossy()])
}

/// Returns the alert's start time, once later evaluations have still found it firing.
async fn firing_since(client: &Client) -> Result<Value> {
    let query = format!(
        "/api/v1/query?query=timestamp(ALERTS{{alertname='Backlog'}})>{}",
        now() / 1_000 + 2
    );
    until_text(client, &query, "firing").await?;
    Ok(until_text(client, ALERTS, "Backlog").await?[0]["startsAt"].take())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a Kubernetes control plane; run `make test-integration AREA=kubernetes`"]
async fn integration_kubernetes_an_alert_outlasts_an_invalid_edit_an_outage_and_a_leader_change()
-> Result<()> {
    let Some(plane) = plane().await? else { return Ok(()) };
    let (proxy, (token, certificate)) = (Proxy::start(plane.address()).await?, plane.credentials());
    let server = format!("https://{}", proxy.address());
    let secrets = json!({"cluster": {"file": token, "origins": [server]}});
    let mut cluster =
        Cluster::start(3, &Config::new().shards(1).extra(&format!("secrets: {secrets}"))).await?;
    install_operator_kinds(&plane).await?;
    plane.api().apply(&namespace("queues")).await?;
    apply(&plane, "PrometheusRule", ("queues", "backlog"), rules("absent(drained)")).await?;
    let source = json!({"interval": "1s", "timeout": "1s", "kubernetes": {"name": "test", "prometheus_operator": true,
        "namespaces": ["queues"], "server": server, "token_secret": "cluster", "certificate_authority": certificate}});
    declare(&cluster.nodes[0], &json!([source]))?;
    let client = cluster.nodes[0].client();
    let since = firing_since(&client).await?;
    apply(&plane, "PrometheusRule", ("queues", "backlog"), rules("absent(")).await?;
    until_ignored(&client, "queues/backlog", "spec.groups.0.rules.0.expr").await?;
    let rejected = "PrometheusRule queues/backlog in test";
    let list = until_text(&client, "/api/v1/analysis/not-in-force", rejected).await?;
    assert_eq!(list["items"][0]["has_previous"], true);

    proxy.stall();
    let leader = leader_of_meta(&client).await?;
    cluster.nodes[leader].kill()?;
    let client = cluster.nodes[(leader + 1) % 3].client();
    assert_eq!(firing_since(&client).await?, since);
    cluster.nodes[leader].launch().await?;
    let restarted = &cluster.nodes[leader];
    until_text(&restarted.client(), "/api/v1/rules", "absent(drained)").await?;

    // During the outage, an empty result may only mean that samples are missing.
    until_text(&client, SOURCE, r#""api_reachable":0"#).await?;
    let url = format!("{}/metrics/job/queue", Api::at(&restarted.address()).url);
    reqwest::Client::new().put(url).body("drained 1\n").send().await?.error_for_status()?;
    until_text(&client, "/api/v1/query?query=drained", "queue").await?;
    assert_eq!(firing_since(&client).await?, since);

    declare(restarted, &json!([]))?;
    until_response(&client, ALERTS, |all| *all == json!([])).await.map(drop)
}
