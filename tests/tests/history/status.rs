//! Prometheus's status routes and federation, for an admin and for a team.

use std::{fs, net::Ipv4Addr, process::Command};

use anyhow::{Result, ensure};
use axum::{Router, routing::get};
use bellwether_tests::{Config, Node, eventually, history::Prometheus};
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::WAIT_TIMEOUT;

const PAGE: &str = "# HELP queue Waiting jobs.\n# TYPE queue gauge\nqueue{site=\"own\"} 3\n";

/// Starts a node that scrapes a target of team `shop` and one of team `bank`. Returns it with a token of `shop`.
async fn two_teams() -> Result<(Node, String)> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?.to_string();
    let exporter = Router::new().route("/metrics", get(async || PAGE));
    tokio::spawn(async move { axum::serve(listener, exporter).await });
    let jobs = ["shop", "bank"].map(|team| {
        json!({"job_name": team, "scrape_interval": "1s", "params": {"token": ["hunter2"]},
            "static_configs": [{"targets": [address], "labels": {"team": team}}]})
    });
    let alerts = json!({"external_labels": {"site": "berlin"},
        "alertmanagers": [format!("http://{address}/forwarded")]});
    let history = json!({"retention": "7d", "scrape_configs": jobs});
    let yaml = format!(
        "auth: {{}}\ntargets: {{ allow: [127.0.0.1] }}\nalerts: {alerts}\nhistory: {history}"
    );
    let node = Node::start(&Config::new().shards(2).extra(&yaml)).await?;
    let token = node.token(&["shop", "--role", "viewer", "--selector", "team=shop"])?;
    let shop = node.client().with_token(&token)?;
    eventually("the team's target is scraped", WAIT_TIMEOUT, async || {
        let text = shop.get("/api/v1/targets/metadata?metric=queue").await?.success()?.text;
        ensure!(text.contains("Waiting jobs."), "{text}");
        Ok(())
    })
    .await?;
    Ok((node, token))
}

#[tokio::test(flavor = "multi_thread")]
async fn status_routes_show_a_team_its_own_and_no_secret() -> Result<()> {
    let (node, token) = two_teams().await?;
    let shop = node.client().with_token(&token)?;
    let admin = node.client().with_token(&node.token(&["root", "--role", "admin"])?)?;
    for (path, expected) in [
        ("/api/v1/status/config", r#"job_name: \"shop\""#),
        ("/api/v1/status/config", r"global:\n  scrape_interval: 1s\n"),
        ("/api/v1/status/flags", r#""storage.tsdb.retention.time":"7d""#),
        ("/api/v1/status/runtimeinfo", r#""storageRetention":"7d""#),
        ("/api/v1/targets/metadata", r#""job":"shop""#),
        ("/api/v1/alertmanagers", r#""activeAlertmanagers":[]"#),
        ("/api/v1/format_query?query=sum(up)", r#""data":"sum(up)""#),
        ("/federate?match[]=up", r#"site="berlin""#),
        ("/federate?match[]=queue", r#"site="own""#),
    ] {
        let text = shop.get(path).await?.success()?.text;
        ensure!(text.contains(expected) && !text.contains("bank"), "{path}: {text}");
    }
    for (path, expected) in [("status/config", "bank"), ("alertmanagers", "/forwarded")] {
        let text = admin.get(&format!("/api/v1/{path}")).await?.success()?.text;
        ensure!(text.contains(expected) && !text.contains("hunter2"), "{path}: {text}");
    }
    for path in ["format_query?query=sum(", "targets/metadata?match_target=("] {
        assert_eq!(shop.get(&format!("/api/v1/{path}")).await?.json()["errorType"], "bad_data");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs promtool; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_promtool_uses_basic_authentication_and_reads_the_configuration()
-> Result<()> {
    let Some(programs) = Prometheus::available().await else { return Ok(()) };
    let (node, token) = two_teams().await?;
    let promtool = |arguments: &[&str]| -> Result<String> {
        let mut command = Command::new(programs.join("promtool"));
        let output = command.args(arguments).current_dir(node.dir()).output()?;
        ensure!(output.status.success(), "{output:?}");
        Ok(String::from_utf8(output.stdout)?)
    };
    let access = json!({"basic_auth": {"username": "promtool", "password": token}});
    fs::write(node.dir().join("http.yml"), access.to_string())?;
    let url = format!("http://{}", node.address());
    let found = promtool(&["query", "instant", "--http.config.file=http.yml", &url, "queue"])?;
    ensure!(found.contains("shop") && !found.contains("bank"), "{found}");

    let response = node.client().with_token(&token)?.get("/api/v1/status/config").await?.json();
    let yaml = response["data"]["yaml"].as_str().unwrap_or("missing");
    fs::write(node.dir().join("shown.yml"), yaml)?;
    promtool(&["check", "config", "shown.yml"]).map(drop)
}
