//! Recorded changes, suspects and similar incidents, by REST and by command.

use std::{fs, time::Duration};

use anyhow::{Context, Result, ensure};
use bellwether_tests::{Client, Config, Node, eventually, history::now};
use model::WallTime;
use reqwest::Method;
use serde_json::{Value, json};

use crate::support::{noise, write, write_metric};

const PATH: &str = "/api/v1/analysis/causes";
const TIMEOUT: Duration = Duration::from_secs(60);

fn service(name: &str, parents: &[&str], labels: &Value) -> Value {
    json!({"type": "SERVICE", "name": name, "depends_on": parents, "labels": labels,
        "check": {"push": {"ttl": "1d"}}, "failures": 1, "successes": 1})
}

/// `shop` depends on `api`, and that on `db`. `other` is unrelated.
async fn start() -> Result<Node> {
    let config = Config::new()
        .shards(2)
        .extra("history: {late: 1d}")
        .resource(service("shop", &["service:api"], &json!({})))
        .resource(service("api", &["service:db"], &json!({})))
        .resource(service("db", &[], &json!({})))
        .resource(service("other", &[], &json!({})));
    Node::start(&config).await
}

async fn report(client: &Client, name: &str, outcome: &str, metrics: Value) -> Result<()> {
    let observation = json!({"outcome": outcome, "metrics": metrics});
    client.observe(&format!("service:{name}"), &observation).await?.success().map(drop)
}

async fn causes(client: &Client, query: &str) -> Result<Value> {
    Ok(client.get(&format!("{PATH}?{query}")).await?.success()?.json())
}

/// Returns some fields of each item as one line.
fn lines(items: &Value, keys: &[&str]) -> Vec<String> {
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let line = |item: &Value| keys.iter().map(|key| text(&item[key])).collect::<Vec<_>>().join(" ");
    items.as_array().unwrap().iter().map(line).collect()
}

/// Waits for the incident with this cause, and returns the query that selects it.
async fn incident(client: &Client, cause: &str) -> Result<String> {
    eventually(cause, TIMEOUT, async || {
        let all = client.get("/api/v1/incidents").await?.success()?.json();
        let found = all.as_array().unwrap().iter().find(|one| one["cause"] == cause);
        anyhow::Ok(format!("incident={}", found.with_context(|| all.to_string())?["id"]))
    })
    .await
}

#[tokio::test]
async fn the_slow_dependency_is_the_first_suspect_and_an_unrelated_one_is_none() -> Result<()> {
    let node = start().await?;
    let client = node.client();
    let round = async |latency: u32| {
        for name in ["db", "api", "shop", "other"] {
            report(&client, name, "ok", json!({"latency_ms": latency})).await?;
        }
        anyhow::Ok(())
    };
    for n in 0..20 {
        round(19 + n % 3).await?;
    }
    let from = WallTime(now());
    for latency in [20, 900, 900, 900] {
        round(latency).await?;
    }
    let found = causes(&client, &format!("from={from}&resource_id=service:shop")).await?;
    let suspects = lines(&found["suspects"], &["resource_id", "usual", "value", "summary"]);
    let expected = [
        "service:db 20.0 900.0 latency_ms rose from 20 to 900; shop depends on it through api",
        "service:api 20.0 900.0 latency_ms rose from 20 to 900; shop depends on it",
    ];
    assert_eq!(suspects, expected, "{found}");
    assert_eq!(found["suspects"][0]["path"], json!(["service:db", "service:api", "service:shop"]));
    assert_eq!(found["notes"], json!(["No change was recorded in this period."]));
    let from = from.to_string();
    let names =
        node.cli_via_socket(&["causes", "--from", &from, "--resource", "shop", "-o", "name"])?;
    assert_eq!(names, "service:db\nservice:api\n");
    Ok(())
}

#[tokio::test]
async fn changes_of_dependencies_come_before_newer_ones_of_other_resources() -> Result<()> {
    let node = start().await?;
    let client = node.client();
    let from = WallTime(now() - 60_000);
    report(&client, "db", "ok", json!({"desired_replicas": 3, "uptime_seconds": 500})).await?;
    report(&client, "api", "ok", json!({})).await?;
    report(&client, "db", "ok", json!({"desired_replicas": 1, "uptime_seconds": 2})).await?;
    let window = json!({"resource_ids": ["service:other"], "ends_at": WallTime(now() + 60_000), "reason": "move"});
    client.put_maintenance("work", &window).await?.success()?;

    let found = causes(&client, &format!("from={from}&resource_id=service:shop")).await?;
    let changes = lines(&found["changes"], &["related", "kind", "resource_id", "summary"]);
    let position = |line: &str| {
        changes.iter().position(|one| one == line).with_context(|| format!("{line}: {changes:#?}"))
    };
    let scaled = position("true scaling service:db replicas changed from 3 to 1")?;
    assert!(scaled < position("false maintenance null maintenance window work started: move")?);
    position("true restart service:db restarted; its uptime was reset")?;
    position("true configuration null Bellwether's configuration version 1 became active")?;
    position("false declaration service:other was added")?;
    assert!(found["notes"][0].as_str().unwrap().contains("too little history"), "{found}");
    let before = causes(&client, &format!("from={from}&to={}", WallTime(from.0 + 1))).await?;
    assert_eq!(before["changes"], json!([]));
    assert!(before["notes"][0].as_str().unwrap().starts_with("No metrics"), "{before}");
    let text = node.cli_via_socket(&["causes", "--since", "1m", "--limit", "3"])?;
    assert!(text.contains("replicas changed") && text.contains("; raise --limit."), "{text}");
    Ok(())
}

#[tokio::test]
async fn an_incident_of_a_rule_finds_the_failed_dependency_and_earlier_incidents() -> Result<()> {
    let node = start().await?;
    let client = node.client();
    let fire = async |job: &str| {
        let alert =
            json!([{"labels": {"alertname": "Errors", "job": job, "severity": "critical"}}]);
        client
            .send(Method::POST, "/api/v2/alerts", &[], Some(alert.to_string()))
            .await?
            .success()?;
        causes(&client, &incident(&client, &format!("Errors {job}")).await?).await
    };
    let unknown = fire("elsewhere").await?;
    assert_eq!([&unknown["resources"], &unknown["suspects"]], [&json!([]); 2]);
    ensure!(unknown["notes"].to_string().contains("name no known resource"), "{unknown}");

    let window = json!({"resource_ids": ["service:other"], "ends_at": WallTime(now() + 60_000), "reason": "move"});
    client.put_maintenance("work", &window).await?.success()?;
    report(&client, "db", "critical", json!({})).await?;
    let own = causes(&client, &incident(&client, "service:db").await?).await?;
    assert_eq!(own["suspects"], json!([]), "a failure is no evidence against itself");
    let changes = lines(&own["changes"], &["kind", "resource_id"]);
    let is_candidate =
        |one: &String| one == "configuration null" || one == "declaration service:db";
    assert!(changes.iter().all(is_candidate), "neither the outage nor the window: {own}");
    let earlier = causes(&client, &format!("incident={}", unknown["incident"])).await?;
    assert_eq!(earlier["suspects"], json!([]), "the database failed after it began");
    assert_eq!(earlier["changes"], unknown["changes"]);
    let found = fire("shop").await?;
    assert_eq!(found["resources"], json!(["service:shop"]));
    assert_eq!(lines(&found["suspects"], &["resource_id", "metric"]), ["service:db null"]);
    let similar = lines(&found["similar"], &["reason"]);
    assert_eq!(similar, ["caused by the suspect db", "same alerting rule: Errors"], "{found}");
    let text = node.cli_via_socket(&["causes", &found["incident"].to_string()])?;
    assert!(text.contains("Suspects\n1. db, since "), "{text}");
    let unplaced = fire("unknown").await?;
    assert_eq!(lines(&unplaced["suspects"], &["resource_id"]), ["service:db"]);
    Ok(())
}

#[tokio::test]
async fn a_cause_is_found_although_the_alert_fired_40_minutes_later() -> Result<()> {
    let node = start().await?;
    let client = node.client();
    let connections = |age: f64| if age * 1_440.0 <= 40.0 { 500.0 } else { 60.0 + noise(age) };
    write_metric(&node, ("service:db", "connections"), 0.3, connections).await?;
    let alert = json!([{"labels": {"alertname": "Errors", "job": "shop"}}]).to_string();
    client.send(Method::POST, "/api/v2/alerts", &[], Some(alert)).await?.success()?;
    let found = causes(&client, &incident(&client, "Errors shop").await?).await?;
    assert_eq!(lines(&found["suspects"], &["resource_id", "metric"]), ["service:db connections"]);
    Ok(())
}

#[tokio::test]
async fn an_incident_has_its_deployment_and_the_scraped_counter_that_jumped() -> Result<()> {
    let node = start().await?;
    let client = node.client();
    let minutes = |age: f64| 500.0 - age * 1_440.0;
    let jumping = |age: f64| minutes(age) + 600.0 * (minutes(age) - 490.0).max(0.0);
    let counter = |instance| [("__name__", "lock_waits_total"), ("instance", instance)];
    write(&node, &counter("db:9187"), 0.3, jumping).await?;
    write(&node, &counter("api2:9187"), 0.3, jumping).await?;
    write(&node, &counter("api:9187"), 0.3, minutes).await?;
    for job in ["shop", "bank"] {
        node.cli_via_socket(&["change", "create", "Deploy", "-l", &format!("job={job}")])?;
    }
    let alert = json!([{"labels": {"alertname": "Errors", "job": "shop"}}]).to_string();
    client.send(Method::POST, "/api/v2/alerts", &[], Some(alert)).await?.success()?;
    let found = causes(&client, &incident(&client, "Errors shop").await?).await?;
    let suspects = lines(&found["suspects"], &["resource_id", "metric"]);
    assert_eq!(suspects, ["service:db rate(lock_waits_total)"], "{found}");
    let changes = lines(&found["changes"], &["related", "summary"]);
    assert!(changes[0].starts_with("true Deploy (job=shop)"), "{found}");
    assert_eq!(lines(&found["changes"], &["is_likely_cause"])[..2], ["true", "null"], "{found}");
    assert!(changes.iter().any(|one| one.starts_with("false Deploy (job=bank)")), "{found}");

    for job in ["shop", "bank"] {
        node.cli_via_socket(&["change", "create", "Roll back", "-l", &format!("job={job}")])?;
    }
    let later = causes(&client, &format!("incident={}", found["incident"])).await?;
    let summaries = lines(&later["changes"], &["summary"]);
    assert!(summaries[1..].iter().any(|one| one.starts_with("Roll back (job=shop)")), "{later}");
    assert_eq!(summaries.len(), changes.len() + 1, "{later}");
    Ok(())
}

#[tokio::test]
async fn invalid_requests_are_rejected() -> Result<()> {
    let node = start().await?;
    let recent = WallTime(now() - 60_000);
    for (query, status) in [
        (String::new(), 422),
        ("incident=7".to_owned(), 404),
        ("from=yesterday".to_owned(), 400),
        ("from=1970-01-01T00:00:00Z".to_owned(), 422),
        ("from=9999-01-01T00:00:00Z".to_owned(), 422),
        ("from=1970-01-01T00:00:00Z&to=1970-01-08T00:00:00Z".to_owned(), 200),
        (format!("incident=1&from={recent}"), 422),
        (format!("from={recent}&resource_id=nothing"), 404),
    ] {
        assert_eq!(node.client().get(&format!("{PATH}?{query}")).await?.status, status, "{query}");
    }
    Ok(())
}

#[test]
fn analyze_ranks_the_components_of_csv_files() -> Result<()> {
    let dir = tempfile::tempdir()?;
    let table = |rows: &[u32]| {
        let rows =
            rows.iter().zip(0..).map(|(v, n)| format!("{},{v},{v},{v}\n", 1_700_000_000 + n * 60));
        format!("time,shop|latency,db|latency,other|latency\n{}", rows.collect::<String>())
    };
    fs::write(dir.path().join("normal"), table(&[9, 10, 11].repeat(5)))?;
    fs::write(dir.path().join("outage"), table(&[10, 80, 90]))?;
    fs::write(dir.path().join("calls"), "caller,callee\nshop,db\n")?;
    let run = |at: &str| {
        let files = ["analyze", "causes", "outage", "--normal", "normal", "--calls", "calls"];
        let mut command = std::process::Command::new(bellwether_tests::binary::path()?);
        command.current_dir(dir.path()).args(files);
        anyhow::Ok(command.args(["--symptom", "shop|latency", "--at", at, "-o", "json"]).output()?)
    };
    let found: Value = serde_json::from_slice(&run("1700000060")?.stdout)?;
    let expected = "db latency rose from 10 to 90; shop depends on it";
    assert_eq!(lines(&found, &["component", "summary"]), [expected]);
    assert!(String::from_utf8(run("2020-01-01T00:00:00Z")?.stderr)?.contains("check --at"));
    Ok(())
}
