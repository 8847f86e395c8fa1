//! The `inventory` source against a server that pages like NetBox.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use anyhow::{Result, ensure};
use axum::{
    Json, Router,
    extract::{RawQuery, State},
    http::{HeaderMap, StatusCode},
    routing::get,
};
use bellwether_tests::{Client, Config, Node, eventually};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::net::TcpListener;

const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// The responses for the second page, of which the last repeats.
type Responses = Arc<Mutex<VecDeque<Result<Value, StatusCode>>>>;

async fn devices(
    State(responses): State<Responses>,
    RawQuery(query): RawQuery,
    headers: HeaderMap,
) -> Result<Json<Value>, StatusCode> {
    if headers.get("authorization").is_none_or(|value| value != "Bearer abc") {
        return Err(StatusCode::FORBIDDEN);
    }
    if query.is_none() {
        // Another origin, which this server does not serve.
        let next = format!("https://{}/devices?offset=1", headers["host"].to_str().unwrap());
        return Ok(Json(json!({"next": next, "results": [{"id": 1, "name": "a"}]})));
    }
    let mut responses = responses.lock();
    let response = responses[0].clone();
    if responses.len() > 1 {
        responses.pop_front();
    }
    response.map(Json)
}

async fn source_becomes(client: &Client, status: &str, reason: &str) -> Result<()> {
    eventually("the source's health changes", WAIT_TIMEOUT, async || {
        let source = client.resource("source:nb").await?;
        ensure!(source["health_status"] == status, "{source}");
        ensure!(source["reason"].to_string().contains(reason), "{source}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn only_two_complete_lists_remove_a_resource_of_an_inventory() -> Result<()> {
    let responses = Responses::default();
    responses.lock().push_back(Ok(json!({"results": [{"id": 2, "name": "b"}]})));
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    let router = Router::new().route("/devices", get(devices)).with_state(Arc::clone(&responses));
    tokio::spawn(async move { axum::serve(listener, router).await });

    let token = tempfile::NamedTempFile::new()?;
    std::fs::write(&token, "Bearer abc\n")?;
    let source = json!({"inventory": {
        "name": "nb", "url": format!("http://{address}/devices"), "refresh": "1s", "bearer_token_file": token.path(),
        "templates": {"default": {"type": "HOST", "name": "${name}", "address": address.to_string()}},
    }});
    let config =
        Config::new().shards(2).timing("1s", "500ms").extra(&format!("sources: [{source}]"));
    let mut node = Node::start(&config).await?;
    let client = node.client();
    source_becomes(&client, "HEALTHY", "").await?;
    let impact = client.get("/api/v1/analysis/impact?resource_id=source:nb").await?.success()?;
    ensure!(!impact.text.contains("inventory:nb:"), "checks need no source: {}", impact.text);

    let shorter = json!({"results": []});
    *responses.lock() = [Ok(shorter.clone()), Err(StatusCode::BAD_GATEWAY)].into();
    source_becomes(&client, "CRITICAL", "502").await?;
    *responses.lock() = [Ok(json!({"results": [{"id": 2}]}))].into();
    source_becomes(&client, "WARNING", "inventory:nb:2: /name").await?;
    ensure!(client.resource("inventory:nb:2").await?["name"] == "b");

    node.kill()?;
    *responses.lock() = [Ok(shorter)].into();
    node.launch().await?;
    eventually("a new run removes the resource", WAIT_TIMEOUT, async || {
        let hosts = client.list("resource_type=HOST").await?;
        ensure!(hosts.len() == 1 && hosts[0]["name"] == "a", "{hosts:?}");
        ensure!(hosts[0]["health_status"] == "HEALTHY", "{hosts:?}");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn an_inventory_reserves_a_part_of_its_teams_quota() -> Result<()> {
    let config = Config::new().shards(1).extra("auth: {}\nquotas: [{ resources: 10 }]");
    let node = Node::start(&config).await?;
    let token = node.token(&["shop", "--role", "operator", "-l", "team=shop"])?;
    let client = node.client().with_token(&token)?;
    let template =
        json!({"type": "HOST", "name": "${name}", "check": {"tcp": {"address": node.address()}}});
    for (name, max, status) in [
        ("a", None, 400),
        ("a", Some(10), 403),
        ("a", Some(5), 201),
        ("b", Some(4), 403),
        ("a", Some(9), 200),
    ] {
        let source = json!({"type": "SERVICE", "name": name, "labels": {"team": "shop"}, "check": {"inventory": {
            "url": format!("http://{}/", node.address()), "max_resources": max, "templates": {"default": template},
        }}});
        let key = format!("{name}-{status}");
        let response = client.put(&format!("source:{name}"), &source, &key).await?;
        ensure!(response.status == status, "{name} with {max:?}: {}", response.text);
    }
    let source = json!({"type": "SERVICE", "name": "c", "labels": {"team": "shop"}, "check": {"kafka": {
        "brokers": [node.address()], "topic": "t", "templates": {"default": template},
    }}});
    let response = client.put("source:c", &source, "c").await?;
    ensure!(response.text.contains("/check/kafka/max_resources"), "{}", response.text);
    Ok(())
}
