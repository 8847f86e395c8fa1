//! One configuration for a node or a cluster, from files, `config apply` and the API.

mod adjustments;
mod approvals;
mod backups;
mod credentials;
mod files;
mod growth;
mod objects;
mod plan;
mod random_steps;
mod rule_files;
mod secrets;
mod windows;

use std::{
    fs,
    net::Ipv4Addr,
    path::Path,
    time::{Duration, Instant},
};

use anyhow::{Context, Result, ensure};
use base64::{Engine, prelude::BASE64_STANDARD};
use bellwether_tests::{
    Client, Config, HttpResponse, Method, Node, Wait,
    receiver::{Receiver, Reply},
};
use serde_json::{Value, json};

const WAIT: Wait = Wait::up_to(Duration::from_secs(60)).every(Duration::from_millis(200));
const APPLY: &str = "config?replace_file=true&allow_removals=true";

/// Builds a small node's file with these top-level sections. Checks from the API may reach mocks on loopback.
fn config(sections: &Value) -> Config {
    let mut config = Config::new().shards(1).timing("1s", "900ms");
    let mut yaml = "targets: { allow: [127.0.0.1] }\n".to_owned();
    for (key, section) in sections.as_object().into_iter().flatten() {
        if key == "resources" {
            config = items(section).iter().cloned().fold(config, Config::resource);
        } else {
            // One line of JSON is valid YAML.
            yaml += &format!("{key}: {section}\n");
        }
    }
    config.extra(&yaml)
}

/// Returns the items of a list, which is an array or has the key `items`.
fn items(list: &Value) -> &[Value] {
    list.get("items").unwrap_or(list).as_array().map(Vec::as_slice).unwrap_or_default()
}

/// Adds the keys of `more` to an object.
fn merged(object: &Value, more: &Value) -> Value {
    let entries = [object, more].into_iter().filter_map(Value::as_object).flatten();
    Value::Object(entries.map(|(key, value)| (key.clone(), value.clone())).collect())
}

/// Declares the resource `service:NAME`, which needs no target.
fn heartbeat(name: &str) -> Value {
    json!({"type": "SERVICE", "name": name, "check": {"push": {"ttl": "1h"}}})
}

/// Declares the resource `endpoint:NAME`, which sends a secret as its bearer token.
fn endpoint(name: &str, url: &str, secret: &str) -> Value {
    let http = json!({"url": url, "bearer_token_secret": secret});
    json!({"type": "ENDPOINT", "name": name, "check": {"http": http}})
}

/// Returns a rule group without a name, whose one alert always fires.
fn firing_group(alert: &str) -> Value {
    json!({"interval": "1s", "rules": [{"alert": alert, "expr": "vector(1)"}]})
}

/// Returns a receiver without a name, which posts to a path of the mock.
fn webhook(mock: &Receiver, path: &str) -> Value {
    json!({"webhook_configs": [{"url": format!("{}{path}", mock.url)}]})
}

/// Returns a scrape job without a name, for a path of the mock.
fn scrape_job(mock: &Receiver, path: &str) -> Value {
    json!({"scrape_interval": "1s", "scrape_timeout": "900ms", "metrics_path": path,
        "static_configs": [{"targets": [mock.url.trim_start_matches("http://")]}]})
}

fn schedule(receiver: &str) -> Value {
    json!({"starts": "2020-01-06 09:00", "rotation": [receiver]})
}

/// Writes an `encryption.key_file`. Equal seeds give equal keys.
fn write_keys(file: &Path, seeds: &[u8]) -> Result<()> {
    let line = |seed: &u8| {
        let key: Vec<u8> = (0..32).map(|n| n ^ seed).collect();
        BASE64_STANDARD.encode(key) + "\n"
    };
    Ok(fs::write(file, seeds.iter().map(line).collect::<String>())?)
}

/// Starts a server that stands in for receivers and for the targets of checks and scrapes.
fn start_mock() -> Result<Receiver> {
    Receiver::listen(Ipv4Addr::LOCALHOST.into(), |_| Reply::of(200, "mock 1\n"))
}

/// Counts the requests for a path that had this bearer token, and arrived after `since`.
fn calls_with_token(mock: &Receiver, path: &str, token: &str, since: Instant) -> usize {
    let expected = format!("Bearer {token}");
    let calls = mock.calls(path);
    let recent = calls.iter().filter(|call| call.at > since);
    let tokens = recent.filter_map(|call| call.headers.get("authorization"));
    tokens.filter(|sent| sent.as_bytes() == expected.as_bytes()).count()
}

/// Waits until each path has received its bearer token after `since`.
async fn tokens_arrive(mock: &Receiver, tokens: &[(&str, &str)], since: Instant) -> Result<()> {
    WAIT.until("the targets get their tokens", async || {
        for (path, token) in tokens {
            ensure!(calls_with_token(mock, path, token, since) > 0, "{path} did not get {token}");
        }
        Ok(())
    })
    .await
}

/// Counts the requests for a path whose body contains `text`.
fn notifications(mock: &Receiver, path: &str, text: &str) -> usize {
    mock.calls(path).iter().filter(|call| call.body.to_string().contains(text)).count()
}

async fn is_notified(mock: &Receiver, path: &str, text: &str) -> Result<()> {
    WAIT.until("the receiver is notified", async || {
        ensure!(notifications(mock, path, text) > 0, "{path} did not get {text}");
        Ok(())
    })
    .await
}

/// Sends a request, and retries it while there is no leader.
async fn send(
    client: &Client,
    method: Method,
    path: &str,
    body: Option<&Value>,
) -> Result<HttpResponse> {
    let client = client.with_timeout(WAIT.limit);
    WAIT.until(path, async || {
        let response = client.send(method.clone(), path, &[], body.map(Value::to_string)).await?;
        ensure!(!response.is_retryable(), "{}", response.text);
        Ok(response)
    })
    .await
}

/// Reads a path below `/api/v1/`, which must exist.
async fn get(client: &Client, path: &str) -> Result<Value> {
    let response = send(client, Method::GET, &format!("/api/v1/{path}"), None).await?;
    Ok(response.success().with_context(|| format!("GET {path}"))?.json())
}

async fn put(client: &Client, path: &str, body: &Value) -> Result<HttpResponse> {
    send(client, Method::PUT, &format!("/api/v1/{path}"), Some(body)).await
}

/// Like [`put`], for a request that must succeed.
async fn store(client: &Client, path: &str, body: &Value) -> Result<Value> {
    Ok(put(client, path, body).await?.success().with_context(|| format!("PUT {path}"))?.json())
}

async fn delete(client: &Client, path: &str) -> Result<HttpResponse> {
    send(client, Method::DELETE, &format!("/api/v1/{path}"), None).await
}

async fn reload(client: &Client) -> Result<HttpResponse> {
    send(client, Method::POST, "/-/reload?pending=reject", None).await
}

async fn roll_back(client: &Client, version: u64) -> Result<HttpResponse> {
    let path =
        format!("/api/v1/config/rollback?version={version}&replace_file=true&allow_removals=true");
    send(client, Method::POST, &path, None).await
}

/// Writes a single node's file with these sections, and reloads it.
async fn reconfigure(node: &Node, sections: &Value) -> Result<HttpResponse> {
    node.configure(&config(sections))?;
    reload(&node.client()).await
}

async fn active_version(client: &Client) -> Result<u64> {
    get(client, "config").await?["version"].as_u64().context("no version")
}

/// Returns the sorted ids of all resources.
async fn resource_ids(client: &Client) -> Result<Vec<String>> {
    let rows = client.list("limit=500").await?;
    let mut ids: Vec<String> =
        rows.iter().filter_map(|row| row["resource_id"].as_str()).map(str::to_owned).collect();
    ids.sort();
    Ok(ids)
}

/// Returns the names of the rule groups that a node lists in the Prometheus API.
async fn rule_groups(client: &Client) -> Result<Vec<String>> {
    let rules = get(client, "rules").await?;
    let names = items(&rules["data"]["groups"]).iter().filter_map(|group| group["name"].as_str());
    Ok(names.map(str::to_owned).collect())
}

/// Returns the path of a heartbeat's ping URL, whose host depends on the node that responds.
async fn ping_path(client: &Client, id: &str) -> Result<String> {
    let row = client.resource(id).await?;
    let url = row["ping_url"].as_str().and_then(|url| url.rsplit_once('/'));
    let (_, key) = url.with_context(|| format!("no ping URL: {row}"))?;
    Ok(format!("/ping/{key}"))
}

fn expect_status(response: &HttpResponse, status: u16, what: &str) -> Result<()> {
    ensure!(response.status.as_u16() == status, "{what}: {}: {}", response.status, response.text);
    Ok(())
}
