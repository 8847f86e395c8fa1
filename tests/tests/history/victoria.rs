//! A real VictoriaMetrics as remote storage.

use std::process::Command;

use anyhow::Result;
use bellwether_tests::{
    Node, component, control, eventually,
    history::{Api, now, same, seconds},
    ports::free_port,
    process::Process,
};
use serde_json::json;

use crate::support::{HOUR, WAIT_TIMEOUT, api, body, config};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs VictoriaMetrics; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_victoria_metrics_gets_queued_samples_and_serves_queries_beyond_the_retention()
-> Result<()> {
    let found = component::find("victoria-metrics").await;
    let Ok(program) = found.map_err(|why| control::skip("victoria-metrics", &why.0)) else {
        return Ok(());
    };
    let (directory, address) = (tempfile::tempdir()?, format!("127.0.0.1:{}", free_port()?));
    let theirs = Api::at(&address);
    let receiver = json!({"url": format!("{}/api/v1/write", theirs.url)});
    let history = json!({"retention": "1d", "read_url": theirs.url, "remote_write": [receiver]});
    let node = Node::start(&config(&history)).await?;
    let (ours, at) = (api(&node), (now() - HOUR) / 60_000 * 60_000);
    ours.write(&body("m", &[("new", at, 1.5), ("new", at + 60_000, 2.5)])).await?;
    assert_eq!(ours.post_form("query", &[("query", "m")]).await?.status, 503);

    let mut command = Command::new(program);
    command.current_dir(directory.path()).arg(format!("-httpListenAddr={address}"));
    let _process = Process::start("victoria-metrics", &mut command, &directory.path().join("log"))?;
    theirs.write(&body("m", &[("old", at - 100 * HOUR, 10.0)])).await?;
    let [first, start, end] = [at - 101 * HOUR, at, at + 60_000].map(seconds);
    let query = ("query", "sum(last_over_time(m[7d]))");
    let form = [query, ("start", &start), ("end", &end), ("step", "60"), ("nocache", "1")];
    let expected = json!([[at / 1_000, "11.5"], [at / 1_000 + 60, "12.5"]]);
    eventually("both series are served", WAIT_TIMEOUT, async || {
        theirs.post("/internal/force_flush", &[], Vec::new()).await?;
        let response = ours.post_form("query_range", &form).await?.success()?.json();
        same(&response["data"]["result"][0]["values"], &expected, 0.0)?;
        let ids = ours.get("label/id/values", &[("start", &first)]).await?.json();
        same(&ids["data"], &json!(["new", "old"]), 0.0)
    })
    .await?;
    assert_eq!(ours.query(query.1, at).await?[0]["value"][1], "11.5");
    assert_eq!(ours.post_form("query", &[("query", "sum(")]).await?.json()["status"], "error");
    Ok(())
}
