//! Remote write to a real Prometheus, and query forwarding to it.

use anyhow::Result;
use bellwether_tests::{
    Cluster,
    cluster::leader_of_meta,
    eventually,
    history::{Prometheus, SyntheticHosts, now, same},
    ports::free_port,
};
use serde_json::json;

use crate::support::{HOUR, WAIT_TIMEOUT, api, body, config, start, until};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Prometheus; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_a_day_of_samples_is_queued_for_its_receiver_across_restarts_and_failovers()
-> Result<()> {
    let Some(programs) = Prometheus::available().await else { return Ok(()) };
    let port = free_port()?;
    let history = json!({"late": "26h", "remote_write": [{"url": format!("http://127.0.0.1:{port}/api/v1/write")}]});
    let mut cluster = Cluster::start(3, &config(&history)).await?;
    let (mut hosts, ours) = (SyntheticHosts::new(1, now() - 24 * HOUR), api(&cluster.nodes[0]));
    let fail_over = async |cluster: &mut Cluster| {
        let leader = leader_of_meta(&cluster.nodes[0].client()).await?;
        // After compaction, the journal retains the samples only for the remote write receiver.
        let _ = api(&cluster.nodes[leader]).post_form("admin/tsdb/compact", &[]).await?;
        cluster.nodes[leader].kill()?;
        cluster.nodes[leader].launch().await
    };
    for half_hour in 0..48 {
        for body in hosts.next(120, 12_000) {
            ours.write(&body).await?;
        }
        if half_hour % 20 == 10 {
            fail_over(&mut cluster).await?;
        }
    }
    let prometheus = Prometheus::start(&programs, port, &json!({})).await?;
    eventually("remote write has started", WAIT_TIMEOUT, || {
        prometheus.api.value("count_over_time(node_load1[25h])")
    })
    .await?;
    fail_over(&mut cluster).await?;
    let counted = "sum by (env) (count_over_time(node_setting_40[25h]))";
    eventually("all samples are sent", 3 * WAIT_TIMEOUT, async || {
        same(&prometheus.api.query(counted, hosts.time).await?[0]["value"][1], &json!("5760"), 0.0)
    })
    .await?;
    let all = "{env='production'}[25h]";
    let theirs = prometheus.api.query(all, hosts.time).await?;
    same(
        &eventually("the query succeeds", WAIT_TIMEOUT, || ours.query(all, hosts.time)).await?,
        &theirs,
        0.0,
    )?;
    let lengths: Vec<_> = theirs
        .as_array()
        .into_iter()
        .flatten()
        .map(|series| series["values"].as_array().map(Vec::len))
        .collect();
    assert_eq!(lengths, [Some(5_760); 100]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs Prometheus; run `make test-integration AREA=prometheus`"]
async fn integration_prometheus_queries_are_forwarded_and_one_rejected_sample_drops_no_others()
-> Result<()> {
    let Some(programs) = Prometheus::available().await else { return Ok(()) };
    let prometheus = Prometheus::start(&programs, free_port()?, &json!({})).await?;
    let private = json!({"source_labels": ["id"], "regex": "private", "action": "drop"});
    let receiver = json!({"url": format!("{}/api/v1/write", prometheus.api.url), "write_relabel_configs": [private]});
    let (_node, ours) =
        start(&json!({"read_url": prometheus.api.url, "remote_write": [receiver]})).await?;
    let at = now() - 5_000;
    prometheus.api.write(&body("m", &[("late", at, 100.0)])).await?;
    ours.write(&body(
        "m",
        &[("a", at, 1.0), ("late", at - 1, 0.0), ("private", at, 50.0), ("b", at, 2.0)],
    ))
    .await?;
    until(&ours, "sum(m)", 103.0).await?;
    let response = ours.get("query", &[("query", "m"), ("stats", "all")]).await?.json();
    assert_eq!(response["data"]["stats"]["samples"]["totalQueryableSamples"], 3, "{response}");
    assert_eq!(ours.get("label/id/values", &[]).await?.json()["data"], json!(["a", "b", "late"]));
    assert_eq!(
        ours.post_form("query", &[("query", "sum(")]).await?.json()["errorType"],
        "bad_data"
    );
    Ok(())
}
