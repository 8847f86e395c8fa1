//! Blind spots that `bellwether doctor` finds, and that its fixes remove.

use std::{fs, net::TcpListener, os::unix::fs::symlink, path::Path, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Agent, Client, Config, Node, agent, eventually,
    history::{Api, now},
};
use serde_json::{Value, json};
use series::{Datum, Labels, NAME};
use wire::remote_write::Message;

use crate::support::cli;

const TIMEOUT: Duration = Duration::from_secs(90);
const ITSELF: &str = "Bellwether itself";

fn job(name: &str, team: &str) -> Value {
    json!({"type": "SERVICE", "name": name, "labels": {"team": team}, "check": {"push": {"ttl": "1h"}}})
}

/// Waits until a check has this status and these examples, and returns it.
async fn until(client: &Client, name: &str, status: &str, subjects: &[&str]) -> Result<Value> {
    eventually(&format!("{name} is {status}"), TIMEOUT, async || {
        let report = client.get("/api/v1/analysis/doctor").await?.success()?.json();
        let mut checks = report["checks"].as_array().into_iter().flatten();
        let check = checks.find(|one| one["name"] == name).cloned().unwrap_or_default();
        let examples = check["examples"].as_array().into_iter().flatten();
        let found: Vec<_> = examples.filter_map(|one| one["subject"].as_str()).collect();
        ensure!(check["status"] == status && found == subjects, "{check}");
        Ok(check)
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_backup_raises_the_score_of_a_new_node() -> Result<()> {
    let node = Node::start(&Config::new().shards(2).resource(job("shop", "shop"))).await?;
    until(&node.client(), "unrouted_alerts", "failed", &["service:shop"]).await?;
    until(&node.client(), "dead_mans_switch", "failed", &[]).await?;
    until(&node.client(), "receivers", "not_examined", &[]).await?;
    until(&node.client(), "frozen_metrics", "not_examined", &[]).await?;
    until(&node.client(), "noisy_checks", "passed", &[]).await?;
    let before = node.cli(&["doctor"])?;
    let printed = String::from_utf8(before.stdout)?;
    assert!(before.status.success() && printed.ends_with("Score: 23 of 100\n"), "{printed}");
    assert_eq!(node.cli(&["doctor", "--min-score", "38"])?.status.code(), Some(1));
    let backups = node.dir().join("backups");
    assert!(node.cli(&["backup", "create", &backups.to_string_lossy()])?.status.success());
    until(&node.client(), "backup", "passed", &[]).await?;
    assert!(node.cli(&["doctor", "--min-score", "38"])?.status.success());
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn routes_are_evaluated_per_resource_and_a_failing_receiver_is_named() -> Result<()> {
    // The receiver is the node's own API, which rejects the message.
    let mut node = Node::prepare(&Config::new())?;
    let url = format!("http://{}/missing", node.address().trim_start_matches("http://"));
    let alerts = json!({
        "route": {"receiver": "discard", "routes": [{"receiver": "shop", "matchers": ["team=shop", "severity=critical"]}]},
        "receivers": [{"name": "discard"}, {"name": "shop", "webhook_configs": [{"url": url}]}],
    });
    let config = Config::new().shards(2).extra(&format!("alerts: {alerts}"));
    node.configure(&config.resource(job("shop", "shop")).resource(job("wiki", "office")))?;
    node.launch().await?;
    until(&node.client(), "unrouted_alerts", "failed", &["service:wiki", ITSELF]).await?;
    let untested = until(&node.client(), "receivers", "failed", &["shop"]).await?;
    assert_eq!(untested["fix"]["command"], "bellwether receiver test shop");
    assert_eq!(untested["examples"][0]["detail"], "nothing has been delivered yet");
    assert!(!node.cli(&["notify", "test", "shop"])?.status.success());
    eventually("the error is reported", TIMEOUT, async || {
        let check = until(&node.client(), "receivers", "failed", &["shop"]).await?;
        ensure!(check["examples"][0]["detail"].to_string().contains("404"), "{check}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn forgotten_muting_and_a_discarded_watchdog_are_found_and_the_commands_fix_them()
-> Result<()> {
    let mut node = Node::prepare(&Config::new())?;
    let url = format!("http://{}/missing", node.address().trim_start_matches("http://"));
    let rules = node.dir().join("rules.yml");
    fs::write(&rules, "groups: [{name: meta, rules: [{alert: Watchdog, expr: vector(1)}]}]")?;
    let alerts = json!({
        "rule_files": [rules],
        "route": {"receiver": "ops", "routes": [
            {"receiver": "discard", "matchers": ["alertname=Watchdog"]},
            {"matchers": ["team=muted"], "mute_time_intervals": ["always"]},
        ]},
        "time_intervals": [{"name": "always", "time_intervals": [{"weekdays": ["sunday:saturday"]}]}],
        "receivers": [{"name": "discard"}, {"name": "ops", "webhook_configs": [{"url": url}]}],
    });
    let config = Config::new().shards(2).extra(&format!("alerts: {alerts}"));
    let jobs = [job("a", "x"), job("b", "x"), job("c", "muted"), job("d", "x")];
    node.configure(&jobs.into_iter().fold(config, Config::resource))?;
    node.launch().await?;
    until(&node.client(), "dead_mans_switch", "failed", &[]).await?;
    cli(&node, &["silence", "add", "service:a", "--for", "90d"])?;
    cli(&node, &["maintenance", "add", "service:b", "--for", "90d"])?;
    cli(&node, &["silence", "add", "service:d", "--for", "2d"])?;
    let affected = ["service:a", "service:b", "service:c"];
    for fixed in 0..affected.len() {
        let check = until(&node.client(), "unrouted_alerts", "failed", &affected[fixed..]).await?;
        let words = check["fix"]["command"].as_str().unwrap_or_default().split(' ').skip(1);
        cli(
            &node,
            &Vec::from_iter(words.map(|word| if word == "-" { url.as_str() } else { word })),
        )?;
    }
    until(&node.client(), "unrouted_alerts", "passed", &[]).await?;
    until(&node.client(), "dead_mans_switch", "failed", &[]).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn noisy_checks_and_frozen_metrics_are_found_in_the_history() -> Result<()> {
    let config = Config::new().shards(2).extra("history: { late: 1d }");
    let node = Node::start(&config.resource(job("shop", "a")).resource(job("wiki", "a"))).await?;
    let (mut message, end) = (Message::default(), now());
    let mut add = |metric: &str, id: &str, status: &str, value: fn(i64) -> f64| {
        let name = format!("bellwether_resource_{metric}");
        let labels = Labels::of([(NAME, &*name), ("resource_id", id), ("health_status", status)]);
        for n in 0..=300 {
            message.push(labels.view(), end - (300 - n) * 60_000, &Datum::Float(value(n)));
        }
    };
    add("celsius", "service:shop", "", |n| if n < 180 { (n * 7 % 11) as f64 } else { 21.5 });
    add("cpu_count", "service:wiki", "", |_| 8.0);
    add("health", "service:shop", "CRITICAL", |n| if n < 200 { 1.0 } else { series::STALE });
    add("health", "service:wiki", "CRITICAL", |n| if n % 30 == 1 { 1.0 } else { series::STALE });
    for (job, days) in [("abandoned", 30), ("weekly", 6)] {
        let labels = Labels::of([(NAME, "push_time_seconds"), ("job", job)]);
        message.push(labels.view(), end, &Datum::Float((end / 1_000 - days * 86_400) as f64));
    }
    Api::at(&node.address()).write(&message.body()).await?;
    let frozen =
        until(&node.client(), "frozen_metrics", "failed", &["service:shop", "abandoned"]).await?;
    assert!(frozen["examples"][0]["detail"].to_string().contains("celsius has been 21.5 for 2 h"));
    let noisy = until(&node.client(), "noisy_checks", "failed", &["service:wiki"]).await?;
    assert_eq!(noisy["examples"][0]["detail"], "became WARNING or CRITICAL 10 times in 24 hours");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn the_suggested_yaml_checks_a_listening_service() -> Result<()> {
    let (root, database) = (tempfile::tempdir()?, TcpListener::bind("127.0.0.1:0")?);
    write_host(root.path(), database.local_addr()?.port())?;
    let host = json!({"type": "HOST", "name": "web1", "check": {"host": {}}, "probe_agent": "web1", "interval": "1s", "timeout": "1s"});
    let config = Config::new().shards(2).extra("auth: {}").resource(host);
    let node = Node::start(&config).await?;
    let mut agent = Agent::prepare("web1", &agent::url(&node), &agent::token(&node, &[])?)?;
    agent.launcher.set("BELLWETHER_HOST_ROOT", &root.path().to_string_lossy());
    agent.start()?;
    let admin = node.client().with_token(&node.token(&["--role", "admin", "root"])?)?;
    let check = until(&admin, "unchecked_services", "failed", &["postgres on web1"]).await?;
    let item = check["fix"]["yaml"].as_str().and_then(|yaml| yaml.lines().nth(1));
    let config = fs::read_to_string(node.config_file())?;
    let fixed =
        config.replace("resources:\n", &format!("resources:\n{}\n", item.unwrap_or_default()));
    fs::write(node.config_file(), fixed)?;
    node.cli_via_socket(&["reload"])?;
    until(&admin, "unchecked_services", "passed", &[]).await.map(drop)
}

/// Writes a `/proc` in which `postgres` listens on `port`, and `sshd` on another one.
fn write_host(root: &Path, port: u16) -> Result<()> {
    let mut table = String::new();
    for (pid, program, port) in [(1, "postgres", port), (2, "sshd", 2_222)] {
        let process = root.join(format!("proc/{pid}"));
        fs::create_dir_all(process.join("fd"))?;
        fs::write(process.join("cmdline"), format!("/usr/bin/{program}\0"))?;
        symlink(format!("socket:[{pid}]"), process.join("fd/3"))?;
        table += &format!("{pid}: 00000000:{port:04X} 00000000:0000 0A 0:0 0:0 0 0 0 {pid} 1\n");
    }
    fs::create_dir(root.join("proc/1/net"))?;
    fs::write(root.join("proc/1/net/tcp"), table)?;
    Ok(fs::write(root.join("proc/stat"), "cpu  9 0 0 9\n")?)
}

#[tokio::test(flavor = "multi_thread")]
async fn thresholds_whose_metrics_are_missing_are_reported() -> Result<()> {
    let output = tempfile::NamedTempFile::new()?;
    fs::write(&output, "OK | queue=3")?;
    let plugin = json!({
        "type": "SERVICE", "name": "mail",
        "check": {"exec": {"command": "print", "args": [output.path()]}},
        "thresholds": {"queue": {"warning": 50}, "deferred": {"warning": 5}},
    });
    let config = Config::new().shards(2).timing("1s", "900ms").resource(plugin);
    let node = Node::start(&config.extra("commands: { print: { path: cat } }")).await?;
    let never = until(&node.client(), "not_monitored", "failed", &["service:mail"]).await?;
    let expected = "the threshold on deferred: it has never been measured";
    assert_eq!(never["examples"][0]["detail"], expected);

    fs::write(&output, "OK")?;
    eventually("the lost metric is a warning", TIMEOUT, async || {
        let path = "/api/v1/infrastructure/resources/service:mail";
        let row = node.client().get(path).await?.success()?.json();
        ensure!(row["health_status"] == "WARNING", "{row}");
        ensure!(row["reason"].to_string().contains("not measured any more: queue;"), "{row}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrape_target_that_does_not_respond_and_a_job_without_targets_are_named() -> Result<()> {
    let silent = TcpListener::bind("127.0.0.1:0")?;
    let address = silent.local_addr()?.to_string();
    let job = json!({"job_name": "queue", "scrape_interval": "1s", "static_configs": [{"targets": [address]}]});
    let typo = json!({"job_name": "typo", "resource_sd_configs": [{"selector": "role=wbe", "port": 9100}]});
    let history = format!("history: {}", json!({"scrape_configs": [job, typo]}));
    let node = Node::start(&Config::new().shards(1).extra(&history)).await?;
    until(&node.client(), "failing_scrapes", "failed", &["typo", &format!("queue on {address}")])
        .await?;
    Ok(())
}
