//! A node repairs its tables after damage on either side, and reports what it cannot repair.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node, databases::Server, eventually};
use serde_json::{Value, json};

use super::{PASSWORD, TIMEOUT, compare_resources, keys, positions, start};

const TABLES: &str = "infrastructure_resources, infrastructure_events, bellwether_cursors";

fn config(keys: &Value, shards: u32) -> Config {
    Config::new().shards(shards).sink(&format!("postgres: {keys}"))
}

async fn declare(node: &Node, numbers: impl IntoIterator<Item = u32>) -> Result<()> {
    for n in numbers {
        let (id, name) = (format!("service:s{n}"), format!("O'Brien \\ {n} 🙂"));
        let declaration =
            json!({"type": "SERVICE", "name": name, "check": {"push": {"ttl": "1h"}}});
        node.client().put(&id, &declaration, &id).await?.success()?;
    }
    Ok(())
}

async fn status(node: &Node, sink: &str) -> Result<Value> {
    let all = node.client().get("/api/v1/sinks").await?.success()?.json();
    let found = all.as_array().into_iter().flatten().find(|one| one["name"] == sink);
    Ok(found.cloned().unwrap_or_default())
}

/// Waits until the tables have every resource, and this many events.
async fn in_sync(server: &Server, node: &Node, events: usize) -> Result<()> {
    eventually("the tables are complete", TIMEOUT, async || {
        let status = status(node, "postgres").await?;
        ensure!(status["state"] == "ok" && status["lag_events"] == 0, "{status}");
        let stored = positions(server).await?;
        ensure!(stored.len() == events, "{stored:?}");
        compare_resources(server, &node.client()).await
    })
    .await
}

async fn reports(node: &Node, problem: &str) -> Result<()> {
    eventually("the sink reports the problem", TIMEOUT, async || {
        let listed =
            node.cli_via_socket(&["sinks", "-o", "json"]).unwrap_or_else(|e| e.to_string());
        ensure!(listed.contains(problem) && listed.contains("retrying"), "{listed}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL; run `make test-integration AREA=sinks`"]
async fn integration_sinks_truncated_dropped_and_restored_tables_are_repaired() -> Result<()> {
    let Some(server) = start().await? else { return Ok(()) };
    let node = Node::start(&config(&keys(&server), 2)).await?;
    declare(&node, 0..10).await?;
    in_sync(&server, &node, 10).await?;
    let mut dump = server.command("pg_dump");
    ensure!(dump.args(["--clean", "-f", "dump.sql"]).status()?.success());
    declare(&node, 10..20).await?;
    node.client().delete("service:s3", "removal").await?.success()?;
    in_sync(&server, &node, 21).await?;
    let ids = "SELECT id FROM infrastructure_resources ORDER BY id";
    let before = server.run(ids).await?;

    let mut restore = server.command("psql");
    ensure!(
        restore.args(["-X1", "-v", "ON_ERROR_STOP=1", "-f", "dump.sql"]).output()?.status.success()
    );
    in_sync(&server, &node, 21).await?;
    let drop = format!("DROP TABLE {TABLES}");
    for damage in ["TRUNCATE infrastructure_resources", "TRUNCATE infrastructure_events", &drop] {
        server.run(damage).await?;
        in_sync(&server, &node, 21).await?;
    }
    assert_eq!(server.run(ids).await?, before);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL; run `make test-integration AREA=sinks`"]
async fn integration_sinks_a_restored_cluster_replaces_the_rows_and_retains_the_events()
-> Result<()> {
    let Some(server) = start().await? else { return Ok(()) };
    let mut node = Node::start(&config(&keys(&server), 2)).await?;
    declare(&node, 0..5).await?;
    in_sync(&server, &node, 5).await?;
    let backups = server.path("backups").display().to_string();
    node.cli_via_socket(&["backup", "create", &backups])?;
    declare(&node, 5..10).await?;
    in_sync(&server, &node, 10).await?;

    node.kill()?;
    fs::remove_dir_all(node.data_dir())?;
    let config = node.config_file().display().to_string();
    node.cli_via_socket(&["backup", "restore", &backups, "--config", &config])?;
    node.launch().await?;
    declare(&node, [20]).await?;
    let client = node.client();
    eventually("the table equals the API", TIMEOUT, || compare_resources(&server, &client)).await?;
    let late = "SELECT count(*) FROM infrastructure_events WHERE resource_id IN ('service:s9', 'service:s20')";
    server.until(late, "2").await
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs PostgreSQL; run `make test-integration AREA=sinks`"]
async fn integration_sinks_sixteen_shards_catch_up_through_pgbouncer_after_a_wrong_password_and_a_reset()
-> Result<()> {
    let Some(server) = start().await? else { return Ok(()) };
    let settings = ["max_client_conn=2", "default_pool_size=1"];
    let Some(pooler) = server.pgbouncer("sink", PASSWORD, &settings).await? else { return Ok(()) };
    let mut keys = keys(&server);
    keys["address"] = json!(pooler.address());
    fs::write(server.path("sink.pass"), "wrong")?;
    let node = Node::start(&config(&keys, 16)).await?;
    declare(&node, 0..20).await?;
    reports(&node, "authentication failed").await?;
    eventually("the file sink is not delayed", TIMEOUT, async || {
        ensure!(status(&node, "file").await?["lag_events"] == 0);
        Ok(())
    })
    .await?;

    node.cli_via_socket(&["sinks", "reset", "postgres", "--to", "latest", "--yes"])?;
    fs::write(server.path("sink.pass"), PASSWORD)?;
    declare(&node, 20..25).await?;
    in_sync(&server, &node, 5).await?;
    node.cli_via_socket(&["events", "replay", "--sink", "postgres", "--yes"])?;
    in_sync(&server, &node, 25).await
}
