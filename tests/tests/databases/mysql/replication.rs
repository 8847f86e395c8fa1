//! Replicas: their rules, several sources, and a failover.

use anyhow::Result;
use bellwether_tests::databases::{Engine, Monitor, Server, fact, rows};
use serde_json::{Value, json};

use super::{check, create_monitor, reason};

#[tokio::test]
#[ignore = "needs a database server; run `make test-integration AREA=databases`"]
async fn integration_databases_mysql_replication_and_failover() -> Result<()> {
    scenarios(Engine::MySql).await
}

#[tokio::test]
#[ignore = "needs a database server; run `make test-integration AREA=databases`"]
async fn integration_databases_mariadb_replication_and_failover() -> Result<()> {
    scenarios(Engine::MariaDb).await
}

async fn scenarios(engine: Engine) -> Result<()> {
    let Some(mut primary) = Server::start(engine, &[]).await? else { return Ok(()) };
    create_monitor(&primary, "mon").await?;
    primary.run("CREATE DATABASE a; CREATE TABLE a.t (id VARCHAR(20) PRIMARY KEY)").await?;
    let mut replica = primary.replica(&[]).await?;
    replica.until("SHOW TABLES FROM a", "t").await?;
    let at_once = json!({"critical": "0s"});
    let keys = json!({"rules": {
        "replica_disconnected": at_once, "replica_stopped": at_once, "two_primaries": at_once,
        "replica_lag": {"warning": "1s", "critical": "never"}, "blocking": false,
    }});
    let monitor = Monitor::start(&[
        ("primary", check(&primary, "mon", keys.clone())?),
        ("replica", check(&replica, "mon", keys)?),
    ])
    .await?;
    monitor
        .details("primary", "list the replica", |found| rows(found, "replicas").len() == 1)
        .await?;
    let found =
        monitor.details("replica", "show no lag", |found| fact(found, "Lag") == "0s").await?;
    assert_eq!(fact(&found, "Replicates from"), primary.address().to_string());
    monitor.value("mysql_slave_status_slave_io_running", |running| running == 1.0).await?;

    lag_and_conflict(&primary, &replica, &monitor).await?;
    second_source(&primary, &replica, &monitor).await?;

    primary.kill()?;
    let is_suppressed = |row: &Value| {
        row["suppressed_by"]["resource_id"] == "database:primary"
            && reason(row).starts_with("replica_disconnected")
    };
    monitor.resource("replica", "is explained by the primary", is_suppressed).await?;
    replica.freeze()?;
    let pages = |row: &Value| reason(row).contains("timed out") && row["suppressed_by"].is_null();
    monitor.resource("replica", "pages for its own outage", pages).await?;
    replica.thaw()?;

    replica.promote().await?;
    monitor
        .details("replica", "show its new role", |found| fact(found, "Role") == "primary")
        .await?;
    primary.restart().await?;
    monitor.health("replica", "CRITICAL", "former primary database:primary").await?;
    primary.run("SET GLOBAL read_only = ON").await?;
    monitor.health("replica", "HEALTHY", "").await.map(drop)
}

async fn lag_and_conflict(primary: &Server, replica: &Server, monitor: &Monitor) -> Result<()> {
    let mut session = replica.session()?;
    session.run("SET sql_log_bin = 0; LOCK TABLES a.t WRITE").await?;
    primary.run("INSERT INTO a.t VALUES ('private')").await?;
    monitor.health("replica", "WARNING", "replica_lag").await?;

    session.run("INSERT INTO a.t VALUES ('private'); UNLOCK TABLES").await?;
    let stopped = monitor.health("replica", "CRITICAL", "error 1062").await?;
    assert!(reason(&stopped).starts_with("replica_stopped"), "{stopped}");
    assert!(!reason(&stopped).contains("private"), "{stopped}");
    session.run("DELETE FROM a.t; START REPLICA").await?;
    monitor.health("replica", "HEALTHY", "").await.map(drop)
}

/// Adds a channel that is never started.
async fn second_source(primary: &Server, replica: &Server, monitor: &Monitor) -> Result<()> {
    let port = primary.port();
    let (add, remove) = if replica.engine() == Engine::MySql {
        let source = format!("SOURCE_HOST = 'localhost', SOURCE_PORT = {port}");
        let add = format!("CHANGE REPLICATION SOURCE TO {source} FOR CHANNEL 'eu'");
        (add, "RESET REPLICA ALL FOR CHANNEL 'eu'")
    } else {
        let add = format!("CHANGE MASTER 'eu' TO MASTER_HOST = 'localhost', MASTER_PORT = {port}");
        (add, "RESET REPLICA 'eu' ALL")
    };
    replica.run(&add).await?;
    monitor
        .health("replica", "CRITICAL", "(channel eu) are not applied; run START REPLICA")
        .await?;
    monitor
        .details("replica", "list both sources", |found| rows(found, "sources").len() == 2)
        .await?;
    replica.run(remove).await?;
    monitor.health("replica", "HEALTHY", "").await.map(drop)
}
