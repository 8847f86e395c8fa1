//! Service discovery from a real Consul, compared with a real Prometheus.

use std::{path::Path, process::Command};

use anyhow::{Result, ensure};
use bellwether_tests::{
    component, control, eventually,
    history::{Prometheus, now, same},
    ports::{free_port, free_udp_port},
    process::Process,
};
use serde_json::{Value, json};

use crate::support::{WAIT_TIMEOUT, start, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Consul; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_finds_the_same_targets_in_consul_and_an_outage_is_reported()
-> Result<()> {
    // It has a Prometheus of its own, because the component `prometheus` is built without this discovery.
    let programs = match component::find("consul").await {
        Ok(programs) => programs,
        Err(reason) => {
            control::skip("consul", &reason.to_string());
            return Ok(());
        }
    };
    let directory = tempfile::tempdir()?;
    let (mut consul, server) = start_consul(&programs, directory.path()).await?;
    register_services(&server).await?;
    let config = json!({"scrape_configs": [
        job("all", &server, json!({})),
        job("named", &server, json!({"services": ["web", "absent"], "tag_separator": ";", "allow_stale": false})),
        job("tagged", &server, json!({"tags": ["metrics", "eu"], "datacenter": "dc1"})),
        job("racked", &server, json!({"node_meta": {"rack-id": "b"}})),
    ]});
    let prometheus = Prometheus::start(&programs, free_port()?, &config).await?;
    let (_node, api) = start(&config).await?;

    for (job, count) in [("all", 4.0), ("named", 2.0), ("tagged", 1.0), ("racked", 2.0)] {
        until(&api, &format!("count(up{{job='{job}'}})"), count).await?;
    }
    let targets = "0 * up{job=~'all|named|tagged|racked'}";
    eventually("both have the same targets", WAIT_TIMEOUT, async || {
        let time = now();
        same(&api.query(targets, time).await?, &prometheus.api.query(targets, time).await?, 0.0)
    })
    .await?;

    consul.kill()?;
    eventually("the outage is reported", WAIT_TIMEOUT, async || {
        let report = api.get("analysis/not-in-force", &[]).await?.text;
        ensure!(report.contains("cannot list Consul's services"), "{report}");
        Ok(())
    })
    .await?;
    let listed = api.get("targets", &[]).await?.json();
    assert_eq!(listed["data"]["activeTargets"].as_array().map(Vec::len), Some(9), "{listed}");
    Ok(())
}

/// Returns a job whose targets have all their meta labels. It sends every scrape to Consul itself.
fn job(name: &str, server: &str, mut discovery: Value) -> Value {
    discovery["server"] = server.into();
    discovery["refresh_interval"] = "1s".into();
    let steps = json!([
        {"action": "labelmap", "regex": "__meta_(consul_.+)"},
        {"source_labels": ["__address__"], "target_label": "instance"},
        {"target_label": "__address__", "replacement": server},
    ]);
    json!({"job_name": name, "scrape_interval": "1s", "consul_sd_configs": [discovery], "relabel_configs": steps})
}

/// Returns the process and its address.
async fn start_consul(programs: &Path, directory: &Path) -> Result<(Process, String)> {
    let (http, serf, rpc) = (free_port()?, free_udp_port()?, free_port()?);
    let ports = format!(
        "ports {{ http = {http}, serf_lan = {serf}, server = {rpc}, serf_wan = -1, dns = -1, grpc = -1 }}"
    );
    let mut command = Command::new(programs.join("consul"));
    command.args(["agent", "-dev", "-bind", "127.0.0.1", "-node", "server"]);
    command.args(["-hcl", "disable_update_check = true", "-hcl", &ports]);
    let mut process = Process::start("consul", &mut command, &directory.join("log"))?;
    let server = format!("127.0.0.1:{http}");
    let has_registered_itself = async || {
        let Ok(response) = reqwest::get(format!("http://{server}/v1/catalog/services")).await
        else {
            return false;
        };
        response.text().await.is_ok_and(|text| text.contains("\"consul\""))
    };
    process.until_ready(WAIT_TIMEOUT, has_registered_itself).await?;
    Ok((process, server))
}

async fn register_services(server: &str) -> Result<()> {
    let on_node = |name: &str, service: Value, check: Value| {
        json!({"Node": name, "Address": "127.0.0.1", "NodeMeta": {"rack-id": name},
            "TaggedAddresses": {"wan": "192.0.2.1"}, "Service": service, "Check": check})
    };
    let check = |id: &str, service: &str, status: &str| json!({"CheckID": id, "Name": id, "ServiceID": service, "Status": status});
    for registration in [
        on_node(
            "a",
            json!({"ID": "web-1", "Service": "web", "Port": 80, "Tags": ["metrics", "eu"], "Meta": {"app-version": "2"}}),
            check("http", "web-1", "warning"),
        ),
        on_node(
            "b",
            json!({"ID": "web-2", "Service": "web", "Address": "::1", "Port": 81, "Tags": ["metrics"]}),
            check("http", "web-2", "critical"),
        ),
        on_node(
            "b",
            json!({"ID": "db", "Service": "db", "Address": "db.example", "Port": 5_432}),
            check("_service_maintenance:db", "db", "critical"),
        ),
    ] {
        let request = reqwest::Client::new().put(format!("http://{server}/v1/catalog/register"));
        request.body(registration.to_string()).send().await?.error_for_status()?;
    }
    Ok(())
}
