//! Scraping, recording rules and federation.

use std::{fs, sync::Arc};

use anyhow::Result;
use axum::{Router, extract::RawQuery, routing::get};
use bellwether_tests::{
    history::{Prometheus, now},
    ports::free_port,
};
use parking_lot::Mutex;
use rustix::process::Signal;
use serde_json::json;
use tokio::net::TcpListener;

use crate::support::{config, start, until};

/// Starts an exporter with a `/metrics` page that the test can change, and a `/probe` page that echoes its query.
async fn exporter(page: &str) -> Result<(String, Arc<Mutex<String>>)> {
    let (listener, page) =
        (TcpListener::bind("127.0.0.1:0").await?, Arc::new(Mutex::new(page.to_owned())));
    let (address, served) = (listener.local_addr()?.to_string(), Arc::clone(&page));
    let probe = async |RawQuery(query): RawQuery| {
        format!("probed{{query=\"{}\"}} 1\n", query.unwrap_or_default())
    };
    let routes = Router::new()
        .route("/metrics", get(async move || served.lock().clone()))
        .route("/probe", get(probe));
    tokio::spawn(async { axum::serve(listener, routes).await });
    Ok((address, page))
}

#[tokio::test(flavor = "multi_thread")]
async fn targets_are_discovered_relabelled_and_scraped_and_removed_series_go_stale_at_once()
-> Result<()> {
    let (address, page) =
        exporter("# TYPE took histogram\ntook_bucket{le=\"1\"} 4\nqueue{job=\"own\"} 3\nnoise 1\n")
            .await?;
    let directory = tempfile::tempdir()?;
    let (file, dead) = (directory.path().join("a.yaml"), format!("127.0.0.1:{}", free_port()?));
    fs::write(&file, "- targets: [example.net]\r\n  labels: {team: shop}\r\n")?;
    let (host, port) = address.split_once(':').unwrap_or_default();
    let jobs = json!([
        {"job_name": "app", "scrape_interval": "1s", "static_configs": [{"targets": [address, dead]}],
            "metric_relabel_configs": [{"source_labels": ["__name__"], "regex": "noise", "action": "drop"}]},
        {"job_name": "named", "scrape_interval": "1s", "honor_labels": true, "dns_sd_configs": [{"names": [host], "type": "A", "port": port.parse::<u16>()?}]},
        {"job_name": "box", "scrape_interval": "1s", "metrics_path": "/probe", "params": {"module": ["http"]},
            "file_sd_configs": [{"files": [directory.path().join("*.yaml")]}],
            "relabel_configs": [
                {"source_labels": ["__address__"], "target_label": "__param_target"},
                {"source_labels": ["__param_target"], "regex": "(.*)\\.net", "target_label": "instance"},
                {"target_label": "__address__", "replacement": address},
            ]},
    ]);
    let (_node, api) = start(&json!({"scrape_configs": jobs})).await?;
    for (query, value) in [
        (&*format!("queue{{job='app', exported_job='own', instance='{address}'}}"), 3.0),
        ("queue{job='own'}", 3.0),
        ("took_bucket{job='app', le='1.0'}", 4.0),
        ("count(noise{job=~'app|named'})", 1.0),
        (&format!("up{{instance='{dead}'}}"), 0.0),
        ("probed{instance='example', team='shop', query='module=http&target=example.net'}", 1.0),
    ] {
        until(&api, query, value).await?;
    }
    let targets = api.get("targets", &[]).await?.text;
    assert!(targets.contains("\"down\"") && targets.contains("refused"), "{targets}");
    *page.lock() = "<html>".to_owned();
    fs::write(&file, "[]")?;
    let changed = now();
    until(&api, "absent(queue or probed or up{job='box'} or up > 0)", 1.0).await?;
    assert!(
        now() - changed < 200_000,
        "the series go stale before the five-minute lookback expires"
    );
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_reload_adds_changes_and_removes_jobs_without_interrupting_the_rest() -> Result<()> {
    let (address, _page) = exporter("queue 3\n").await?;
    let job = |name: &str| json!({"job_name": name, "scrape_interval": "1s", "static_configs": [{"targets": [address]}]});
    let (node, api) =
        start(&json!({"scrape_configs": [job("same"), job("changed"), job("old")]})).await?;
    until(&api, "count(queue)", 3.0).await?;
    let mut changed = job("changed");
    changed["metric_relabel_configs"] = json!([{"target_label": "team", "replacement": "shop"}]);
    node.configure(&config(&json!({"scrape_configs": [job("same"), changed, job("new")]})))?;
    node.signal(Signal::HUP)?;
    for query in ["queue{job='new'}", "queue{job='changed', team='shop'}", "count(queue)"] {
        until(&api, query, 3.0).await?;
    }
    // A job that had been restarted would report its series as new again.
    until(&api, "sum_over_time(scrape_series_added{job='same'}[1h])", 1.0).await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Prometheus; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_is_scraped_and_federates_from_the_node() -> Result<()> {
    let Some(programs) = Prometheus::available().await else { return Ok(()) };
    let port = free_port()?;
    let job = json!({"job_name": "real", "scrape_interval": "2s", "static_configs": [{"targets": [format!("127.0.0.1:{port}")]}]});
    let (node, ours) = start(&json!({"scrape_configs": [job]})).await?;
    let federate = json!({"job_name": "up", "scrape_interval": "1s", "honor_labels": true, "metrics_path": "/federate",
        "params": {"match[]": ["{job='real'}"]}, "static_configs": [{"targets": [node.address().trim_start_matches("http://")]}]});
    let prometheus =
        Prometheus::start(&programs, port, &json!({"scrape_configs": [federate]})).await?;
    until(&prometheus.api, "prometheus_ready{job='real'}", 1.0).await?;
    assert_eq!(
        ours.get("metadata", &[("metric", "go_goroutines")]).await?.json()["data"]["go_goroutines"]
            [0]["type"],
        "gauge"
    );
    Ok(())
}
