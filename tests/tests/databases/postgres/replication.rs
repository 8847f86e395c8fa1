//! A primary and its standby, through lag, a broken link and a failover.

use anyhow::Result;
use bellwether_tests::databases::{Monitor, rows};
use serde_json::{Value, json};

use super::{check, start};

fn rules() -> Value {
    json!({"rules": {
        "replica_lag": {"warning": "1s", "critical": "never"},
        "replica_disconnected": {"warning": "0s", "critical": "1s"},
        "commits_hang": {"critical": "1s"},
        "two_primaries": {"critical": "1s"},
    }})
}

/// Returns true if a resource is CRITICAL for a reason with these words, and nothing suppresses it.
fn pages(row: &Value, words: &str) -> bool {
    let has_words = row["reason"].as_str().is_some_and(|reason| reason.contains(words));
    has_words && row["health_status"] == "CRITICAL" && row["suppressed_by"].is_null()
}

#[tokio::test]
#[ignore = "needs a database server; run `make test-integration AREA=databases`"]
async fn integration_databases_postgres_reports_lag_a_broken_link_and_hanging_commits() -> Result<()>
{
    // Only a session that turns `synchronous_commit` on waits for the standby, which never connects.
    let settings = ["synchronous_standby_names=other", "synchronous_commit=local"];
    let Some(primary) = start(&settings).await? else { return Ok(()) };
    let mut standby = primary.replica(&[]).await?;
    let checks = [("primary", check(&primary, rules())?), ("standby", check(&standby, rules())?)];
    let monitor = Monitor::start(&checks).await?;
    monitor.health("standby", "HEALTHY", ", replica").await?;
    let upstream = primary.address().to_string();
    monitor
        .details("standby", "is complete", |all| {
            all["facts"].to_string().contains(&upstream) && all["notes"] == json!([])
        })
        .await?;
    let is_listed =
        |all: &Value| rows(all, "replicas").iter().any(|row| row["state"] == "streaming");
    monitor.details("primary", "lists its replica", is_listed).await?;

    standby.run("SELECT pg_wal_replay_pause()").await?;
    standby.until("SELECT pg_get_wal_replay_pause_state()", "paused").await?;
    primary.run("CREATE TABLE orders ()").await?;
    monitor.health("standby", "WARNING", "replay is paused").await?;
    monitor
        .value("pg_replication_lag_seconds{resource_id='database:standby'}", |lag| lag >= 1.0)
        .await?;
    standby.run("SELECT pg_wal_replay_resume()").await?;
    monitor.health("standby", "HEALTHY", "").await?;

    // The primary is up, but rejects this user. So nothing suppresses the standby's problem.
    let link = format!("host=127.0.0.1 port={} user=absent", primary.port());
    standby
        .run(&format!("ALTER SYSTEM SET primary_conninfo = '{link}'; SELECT pg_reload_conf()"))
        .await?;
    monitor.resource("standby", "pages", |row| pages(row, "replica_disconnected")).await?;

    let mut writer = primary.session()?;
    writer.send("SET synchronous_commit = on; CREATE TABLE invoices ()")?;
    monitor.health("primary", "CRITICAL", "commits_hang").await?;

    standby.restart_with(&["hot_standby=off"]).await?;
    monitor.health("standby", "CRITICAL", "the server accepts no connections").await.map(drop)
}

#[tokio::test]
#[ignore = "needs a database server; run `make test-integration AREA=databases`"]
async fn integration_databases_postgres_follows_a_failover() -> Result<()> {
    let Some(mut primary) = start(&[]).await? else { return Ok(()) };
    let mut standby = primary.replica(&[]).await?;
    let checks = [("primary", check(&primary, rules())?), ("standby", check(&standby, rules())?)];
    let monitor = Monitor::start(&checks).await?;
    let is_linked =
        |all: &Value| all["replication"]["upstream"]["resource_id"] == "database:primary";
    monitor.details("standby", "knows its primary", is_linked).await?;

    primary.kill()?;
    monitor.health("primary", "CRITICAL", "connection refused").await?;
    let is_suppressed = |row: &Value| row["suppressed_by"]["resource_id"] == "database:primary";
    monitor.resource("standby", "is suppressed", is_suppressed).await?;

    standby.kill()?;
    monitor.resource("standby", "pages", |row| pages(row, "connection refused")).await?;

    standby.restart().await?;
    standby.promote().await?;
    monitor.health("standby", "HEALTHY", ", primary").await?;
    primary.restart().await?;
    let words = "its former primary database:primary also accepts writes";
    monitor.health("standby", "CRITICAL", words).await?;
    monitor.health("primary", "HEALTHY", ", primary").await.map(drop)
}
