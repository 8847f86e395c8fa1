//! Samples survive the loss of all disks and a wrong clock, and deleted series stay deleted.

use std::{fs, io::Write as _, path::Path};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{
    Cluster, Node, eventually, faketime,
    history::{Api, now, same},
};
use serde_json::{Value, json};

use crate::support::{HOUR, WAIT_TIMEOUT, api, body, config, start, until};

const QUERIES: [&str; 4] = [
    "sales[4d]",
    "sum by (id) (rate(sales[2d]))",
    "quantile_over_time(0.9, sales[4d])",
    r#"count by (__name__) (last_over_time({id=~".+"}[4d]))"#,
];

fn cli(node: &Node, arguments: &[&str]) -> Result<Value> {
    let output = node.cli(&[arguments, &["-o", "json"]].concat())?;
    ensure!(output.status.success(), "{arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(serde_json::from_slice(&output.stdout)?)
}

/// Creates a backup. Retries, because two backups cannot start within one second.
async fn back_up(node: &Node, location: &str, flags: &[&str]) -> Result<Value> {
    let arguments = [&["backup", "create", location], flags].concat();
    eventually("the backup is created", WAIT_TIMEOUT, async || cli(node, &arguments)).await
}

async fn delete(api: &Api, selector: &str) -> Result<()> {
    let form = [("match[]", selector)];
    api.post_form("admin/tsdb/delete_series", &form).await?.success().map(drop)
}

/// Writes one sample per hour for three days.
async fn write_sales(api: &Api, id: &str, end: i64) -> Result<()> {
    let samples = (0..72).map(|hour| (id, end - (72 - hour) * HOUR, (hour * hour) as f64 / 7.0));
    api.write(&body("sales", &samples.collect::<Vec<_>>())).await
}

async fn results(api: &Api, at: i64) -> Result<Vec<Value>> {
    futures_util::future::try_join_all(QUERIES.map(|query| api.query(query, at))).await
}

async fn wait_for_results(node: &Node, at: i64, expected: &[Value]) -> Result<()> {
    eventually("the query results are equal", WAIT_TIMEOUT, async || {
        let found = results(&api(node), at).await?;
        found.iter().zip(expected).try_for_each(|(found, expected)| same(found, expected, 0.0))
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_return_the_same_after_the_loss_of_all_disks_and_a_restore() -> Result<()> {
    let backups = tempfile::tempdir()?;
    let location = backups.path().to_str().context("the path is not UTF-8")?;
    let mut cluster = Cluster::start(3, &config(&json!({"late": "4d"}))).await?;
    let (writer, at) = (api(&cluster.nodes[0]), now());
    for id in ["north", "south", "mistake"] {
        write_sales(&writer, id, at).await?;
    }
    delete(&writer, r#"sales{id=~"south|mistake"}"#).await?;
    write_sales(&writer, "south", at).await?;
    let first = back_up(&cluster.nodes[2], location, &[]).await?;
    writer.write(&body("refunds", &[("north", at, 1.0)])).await?;
    let second = back_up(&cluster.nodes[2], location, &[]).await?;
    let downloaded = |backup: &Value| backup["samples"]["downloaded"].as_u64();
    ensure!(downloaded(&second) < downloaded(&first), "{first} {second}");
    let expected = results(&writer, at).await?;
    ensure!(expected[0].as_array().map(Vec::len) == Some(2), "{}", expected[0]);
    let without = back_up(&cluster.nodes[2], location, &["--no-samples"]).await?;
    ensure!(without["samples"].is_null(), "{without}");

    // A backup does not depend on the one from which it took blocks.
    fs::remove_dir_all(first["backup"].as_str().context("no path")?)?;
    for node in &mut cluster.nodes {
        node.kill()?;
        fs::remove_dir_all(node.data_dir())?;
    }
    let (backup, node) = (second["backup"].as_str().context("no path")?, &mut cluster.nodes[1]);
    let config_file = node.config_file().display().to_string();
    let restore = ["backup", "restore", backup, "--config", config_file.as_str()];
    let name = second["samples"]["files"][0]["name"].as_str().context("no block")?;
    let block = Path::new(backup).join(name);
    let intact = fs::read(&block)?;
    fs::write(&block, vec![0; intact.len()])?;
    ensure!(cli(node, &["backup", "verify", backup]).is_err() && cli(node, &restore).is_err());
    ensure!(!node.data_dir().exists(), "the failed restore left a data directory");
    fs::write(&block, intact)?;
    cli(node, &restore)?;
    node.launch().await?;
    for n in [0, 2] {
        cluster.nodes[n].start_process()?;
    }
    cluster.formed().await?;
    for node in &cluster.nodes {
        wait_for_results(node, at, &expected).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_reaches_a_node_that_was_offline_and_survives_restart_and_repair() -> Result<()>
{
    let mut cluster = Cluster::start(3, &config(&json!({"late": "4d"}))).await?;
    let (writer, at) = (api(&cluster.nodes[0]), now());
    for id in ["north", "south", "mistake"] {
        write_sales(&writer, id, at).await?;
    }
    api(&cluster.nodes[2]).post_form("admin/tsdb/compact", &[]).await?.success()?;
    cluster.nodes[2].kill()?;
    eventually("the series are deleted", WAIT_TIMEOUT, || {
        delete(&writer, r#"sales{id=~"south|mistake"}"#)
    })
    .await?;
    writer.write(&body("sales", &[("south", at - HOUR, 0.5)])).await?;
    assert_eq!(writer.value("sum(count_over_time(sales[4d]))").await?, 73.0);
    let expected = results(&writer, at).await?;
    for loses_history in [false, false, true] {
        let node = &mut cluster.nodes[2];
        if loses_history {
            fs::remove_dir_all(node.data_dir().join("history"))?;
        }
        node.launch().await?;
        wait_for_results(node, at, &expected).await?;
        let ids = api(node).get("label/id/values", &[]).await?.success()?.json();
        assert_eq!(ids["data"], json!(["north", "south"]));
        node.kill()?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_history_keeps_backfilled_samples_if_its_progress_file_is_lost() -> Result<()> {
    let backups = tempfile::tempdir()?;
    let location = backups.path().to_str().context("the path is not UTF-8")?;
    let ((mut node, api), at) = (start(&json!({"late": "4d"})).await?, now());
    write_sales(&api, "north", at).await?;
    delete(&api, "sales").await?;
    write_sales(&api, "north", at).await?;
    back_up(&node, location, &[]).await?;
    node.kill()?;
    fs::remove_dir_all(node.data_dir())?;

    let config_file = node.config_file().display().to_string();
    node.configure(&config(&json!({"retention": "12h"})))?;
    let output = node.cli(&["backup", "restore", location, "--config", &config_file])?;
    let notes = String::from_utf8_lossy(&output.stderr);
    ensure!(output.status.success() && notes.contains("raise history.retention"), "{notes}");
    node.configure(&config(&json!({})))?;
    fs::remove_file(node.data_dir().join("history/PROGRESS"))?;
    node.launch().await?;
    // Once a new sample is visible, all earlier entries of the log have been replayed.
    let marker = body("marker", &[("a", now(), 1.0)]);
    eventually("a sample is written", WAIT_TIMEOUT, || api.write(&marker)).await?;
    until(&api, "marker", 1.0).await?;
    until(&api, "count_over_time(sales[4d])", 72.0).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_start_with_a_clock_that_is_years_ahead_deletes_and_rolls_up_nothing() -> Result<()> {
    let Some(library) = faketime::library() else {
        writeln!(std::io::stderr(), "skipped: history::recovery: libfaketime is not installed")?;
        return Ok(());
    };
    let history = json!({"late": "4d", "rollups": [{"after": "7d", "every": "12h"}]});
    let ((mut node, api), at) = (start(&history).await?, now());
    write_sales(&api, "north", at).await?;
    let expected = results(&api, at).await?;
    node.launcher().set("LD_PRELOAD", &library.display().to_string());
    node.launcher().set("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    for offset in ["+900d", "+0d"] {
        node.kill()?;
        node.launcher().set("FAKETIME", offset);
        node.launch().await?;
        eventually("retention has run with the wrong clock", WAIT_TIMEOUT, async || {
            api.post_form("admin/tsdb/compact", &[]).await?.success()?;
            node.log(1 << 20).contains("the clock has jumped").then_some(()).context("no warning")
        })
        .await?;
        wait_for_results(&node, at, &expected).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn inactive_series_give_way_to_new_ones() -> Result<()> {
    let (_node, api) = start(&json!({"memory": "16MiB"})).await?;
    let batch = |metric: &str, number: usize, time: i64| {
        let ids: Vec<_> =
            (0..100).map(|id| format!("{:x<2000}", format!("{number}-{id}-"))).collect();
        body(metric, &ids.iter().map(|id| (&**id, time, 1.0)).collect::<Vec<_>>())
    };
    api.write(&body("yearly", &[("a", now() - 2 * HOUR, 1.0)])).await?;
    let mut number = 0;
    while api.send_samples(batch("burst", number, now() - 2 * HOUR)).await?.success().is_ok() {
        number += 1;
        ensure!(number < 100, "the memory limit has no effect");
    }
    for number in 0..8 {
        eventually("the new series are accepted", WAIT_TIMEOUT, async || {
            api.send_samples(batch("live", number, now())).await?.success()
        })
        .await?;
    }
    until(&api, "count(live)", 800.0).await?;
    until(&api, "count_over_time(yearly[3h])", 1.0).await
}
