//! A client for actions and their runs.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use serde_json::{Value, json};

use crate::{Client, HttpResponse, Method, eventually};

const RUN_TIMEOUT: Duration = Duration::from_secs(120);

/// Posts JSON to a path below `/api/v1/`.
pub async fn post(client: &Client, path: &str, body: &Value) -> Result<HttpResponse> {
    client.send(Method::POST, &format!("/api/v1/{path}"), &[], Some(body.to_string())).await
}

/// Requests an action on at most one resource, and returns the number of the run.
pub async fn request(client: &Client, action: &str, resource: Option<&str>) -> Result<u64> {
    let body = json!({"resources": resource.as_slice()});
    let response = post(client, &format!("actions/{action}/runs"), &body).await?.success()?;
    response.json()["items"][0]["id"].as_u64().context("the response has no run")
}

/// Requests an action, and returns the run once it is finished or awaits approval.
pub async fn run(client: &Client, action: &str, resource: Option<&str>) -> Result<Value> {
    settled(client, request(client, action, resource).await?).await
}

/// Returns a run once it is finished or awaits approval.
pub async fn settled(client: &Client, id: u64) -> Result<Value> {
    eventually("the run to settle", RUN_TIMEOUT, || async {
        let run = client.get(&format!("/api/v1/action-runs/{id}")).await?.success()?.json();
        ensure!(run["finished"] == true || run["state"] == "awaiting_approval", "{run}");
        Ok(run)
    })
    .await
}

/// Returns the runs that match a query such as `action=restart`, newest first.
pub async fn runs(client: &Client, query: &str) -> Result<Vec<Value>> {
    let list = client.get(&format!("/api/v1/action-runs?{query}")).await?.success()?.json();
    list["items"].as_array().cloned().context("the response has no items")
}

/// Waits for a run of an action in a state, and returns the newest.
pub async fn wait_for(client: &Client, action: &str, state: &str) -> Result<Value> {
    eventually(&format!("a run of {action} to be {state}"), RUN_TIMEOUT, || async {
        let all = runs(client, &format!("action={action}")).await?;
        all.iter()
            .find(|run| run["state"] == state)
            .cloned()
            .with_context(|| json!(all).to_string())
    })
    .await
}
