//! A PostgreSQL failover under load, and a restart of the node during an incident, as the receiver of alerts sees them.

use std::{net::Ipv4Addr, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Method, control,
    databases::{Engine, Monitor, Server, rows},
    eventually,
    process::Process,
    receiver::{Call, Receiver, Reply},
};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

#[tokio::test]
#[ignore = "needs a database server; run `make test-integration AREA=databases`"]
async fn integration_databases_a_failover_pages_once_and_a_restart_of_the_node_resolves_no_incident()
-> Result<()> {
    let Some(mut primary) = Server::start(Engine::Postgres, &[]).await? else { return Ok(()) };
    primary
        .run("CREATE ROLE mon LOGIN PASSWORD 'pw' CONNECTION LIMIT 3 IN ROLE pg_monitor")
        .await?;
    primary.run("CREATE TABLE orders (placed timestamptz)").await?;
    let mut standbys = [("pg2", primary.replica(&[]).await?), ("pg3", primary.replica(&[]).await?)];
    let _load = load(&primary).await?;
    let webhook = Webhook::listen()?;
    let mut config = webhook.config();
    for (name, server) in standbys.iter().map(|(name, one)| (*name, one)).chain([("pg1", &primary)])
    {
        config = config.resource(declaration(name, server)?);
    }
    let mut monitor = Monitor::with_config(&config).await?;
    topology(&monitor, "pg1", &["pg2", "pg3"]).await?;

    primary.kill()?;
    webhook.wait_for("database:pg1 firing").await?;
    for (name, _) in &standbys {
        monitor.health(name, "CRITICAL", "replica_disconnected").await?;
        why_not(&monitor, name, "it is caused by database:pg1").await?;
    }
    // A standby cannot follow one that has received less.
    if received(&standbys[0].1).await? < received(&standbys[1].1).await? {
        standbys.reverse();
    }
    let [(promoted_name, promoted), (name, standby)] = &standbys;
    promoted.promote().await?;
    standby.follow(promoted.port()).await?;
    let _load = load(promoted).await?;
    topology(&monitor, promoted_name, &[name]).await?;
    monitor.details("pg1", "has no replicas", |found| replicas(found).is_empty()).await?;
    assert_eq!(webhook.notified(&monitor, "failover").await?, ["database:pg1 firing"]);

    standby.run("ALTER SYSTEM SET primary_conninfo = ''; SELECT pg_reload_conf()").await?;
    why_not(&monitor, name, "team via webhook was notified").await?;
    monitor.node.kill()?;
    monitor.node.launch().await?;
    checked_twice(&monitor, name).await?;
    monitor.health(name, "CRITICAL", "replica_disconnected").await?;
    let notified = webhook.notified(&monitor, "restart").await?;
    assert!(notified.contains(&format!("database:{name} firing")), "{notified:?}");
    assert!(notified.iter().all(|one| one.ends_with("firing")), "{notified:?}");
    let changes = monitor.node.client().get("/api/v1/changes?kind=failover").await?.json();
    assert_eq!(changes["items"][0]["resource_id"], format!("database:{promoted_name}"));
    assert!(changes["items"][1].is_null(), "{changes}");

    standby.follow(promoted.port()).await?;
    webhook.wait_for(&format!("database:{name} resolved")).await?;
    webhook.print();
    Ok(())
}

/// Needs three failures, so that a slow check on a busy machine does not page, but one success, so that a single wrong
/// result would resolve an incident.
fn declaration(name: &str, server: &Server) -> Result<Value> {
    let rules = json!({"replica_disconnected": {"warning": "2s", "critical": "2s"}});
    let check = server.check(json!({"user": "mon", "password": "pw", "rules": rules}))?;
    Ok(json!({"type": "DATABASE", "name": name, "check": check, "failures": 3}))
}

/// Starts pgbench with 20 writes per second, and waits for its first commit.
async fn load(server: &Server) -> Result<Process> {
    server.run("TRUNCATE orders").await?;
    std::fs::write(server.path("load.sql"), "INSERT INTO orders VALUES (now());")?;
    let mut command = server.command("pgbench");
    command.args(["--no-vacuum", "--client=2", "--rate=20", "--time=1800", "--file=load.sql"]);
    let pgbench = Process::start("pgbench", &mut command, &server.path("pgbench.log"))?;
    server.until("SELECT 'written' FROM orders LIMIT 1", "written").await?;
    Ok(pgbench)
}

async fn received(standby: &Server) -> Result<u64> {
    Ok(standby.run("SELECT pg_last_wal_receive_lsn() - '0/0'").await?.parse()?)
}

/// Waits until the node shows this topology, with every server in it healthy.
async fn topology(monitor: &Monitor, primary: &str, standbys: &[&str]) -> Result<()> {
    let has_standbys = |found: &Value| {
        let streaming = rows(found, "replicas").len();
        let is_primary = found["replication"]["role"] == "primary";
        is_primary && replicas(found) == standbys && streaming == standbys.len()
    };
    monitor.details(primary, &format!("is the primary of {standbys:?}"), has_standbys).await?;
    monitor.health(primary, "HEALTHY", "").await?;
    let upstream = format!("database:{primary}");
    for standby in standbys {
        let follows = |found: &Value| found["replication"]["upstream"]["resource_id"] == *upstream;
        monitor.details(standby, &format!("follows {primary}"), follows).await?;
        monitor.health(standby, "HEALTHY", "").await?;
    }
    control::note(&format!("failover: {primary} is the primary of {standbys:?}"));
    Ok(())
}

fn replicas(details: &Value) -> Vec<&str> {
    let all = details["replication"]["replicas"].as_array().into_iter().flatten();
    all.filter_map(|one| one["resource_id"].as_str()?.strip_prefix("database:")).collect()
}

/// Waits for the details of two checks. Details are not stored, so both ran after the node's start.
async fn checked_twice(monitor: &Monitor, name: &str) -> Result<()> {
    let first =
        monitor.details(name, "is checked", |found| found["collected_at"].is_string()).await?;
    let is_later = |found: &Value| found["collected_at"] != first["collected_at"];
    monitor.details(name, "is checked again", is_later).await.map(drop)
}

async fn why_not(monitor: &Monitor, name: &str, words: &str) -> Result<()> {
    eventually(&format!("why-not {name} prints `{words}`"), WAIT_TIMEOUT, async || {
        let output = monitor.node.cli(&["why-not", &format!("database:{name}")])?;
        let text = String::from_utf8([output.stdout, output.stderr].concat())?;
        ensure!(text.contains(words), "{text}");
        Ok(())
    })
    .await
}

/// A receiver that gets each alert in a notification of its own.
struct Webhook {
    receiver: Receiver,
    routes: NamedTempFile,
}

impl Webhook {
    fn listen() -> Result<Self> {
        let receiver = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, ""))?;
        let routes = NamedTempFile::new()?;
        let text = json!({
            "route": {"receiver": "team", "group_by": ["..."], "group_wait": "500ms", "group_interval": "1s"},
            "receivers": [{"name": "team", "webhook_configs": [{"url": receiver.url}]}],
        });
        std::fs::write(&routes, text.to_string())?;
        Ok(Self { receiver, routes })
    }

    fn config(&self) -> Config {
        let alerts = json!({"alertmanager_config_file": self.routes.path()});
        Monitor::config(&[]).extra(&format!("alerts: {alerts}"))
    }

    /// Returns the resource and the status of each notification so far.
    fn received(&self) -> Vec<String> {
        self.receiver.calls("/").iter().map(subject).collect()
    }

    async fn wait_for(&self, notification: &str) -> Result<()> {
        eventually(&format!("`{notification}` is notified"), WAIT_TIMEOUT, async || {
            let received = self.received();
            ensure!(received.iter().any(|one| one == notification), "{received:?}");
            Ok(())
        })
        .await
    }

    /// Returns the notifications about databases, after a later alert has passed through the same route.
    async fn notified(&self, monitor: &Monitor, marker: &str) -> Result<Vec<String>> {
        let labels = json!({"alertname": "Marker", "resource_id": marker});
        let body = json!([{"labels": labels, "endsAt": "2100-01-01T00:00:00Z"}]).to_string();
        let client = monitor.node.client();
        client.send(Method::POST, "/api/v2/alerts", &[], Some(body)).await?.success()?;
        self.wait_for(&format!("{marker} firing")).await?;
        Ok(self.received().into_iter().filter(|one| one.starts_with("database:")).collect())
    }

    fn print(&self) {
        for call in self.receiver.calls("/") {
            if subject(&call).starts_with("database:") {
                let annotations = &call.body["commonAnnotations"];
                control::note(&format!("failover: notified {}: {annotations}", subject(&call)));
            }
        }
    }
}

fn subject(call: &Call) -> String {
    format!("{} {}", call.body["commonLabels"]["resource_id"], call.body["status"]).replace('"', "")
}
