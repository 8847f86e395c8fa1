//! Helpers for tests of what an action does to its target, rather than of its limits.

use std::time::Duration;

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use crate::{Client, actions, eventually};

/// Returns an automatic action without limits, for the resources with `team=shop`. `keys` are added to `common`.
#[must_use]
pub fn action(name: &str, (kind, common): (&str, &Value), keys: Value) -> Value {
    let mut action = json!({"name": name, "mode": "auto", "cooldown": "0s", "verify": "0s",
        "max_per_hour": 100, "max_share": "100%"});
    action[kind] = with(keys, common);
    if action[kind]["operation"] != "create" {
        action["selector"] = json!("team=shop");
    }
    action
}

/// Returns an object with further keys.
#[must_use]
pub fn with(mut object: Value, keys: &Value) -> Value {
    keys.as_object().into_iter().flatten().for_each(|(key, value)| object[key] = value.clone());
    object
}

/// Runs an action on a resource, or on none if the id is empty. The run must reach the state and contain the text.
pub async fn expect(
    client: &Client,
    action: &str,
    id: &str,
    state: &str,
    text: &str,
) -> Result<Value> {
    let run = actions::run(client, action, Some(id).filter(|id| !id.is_empty())).await?;
    check(run, state, text)
}

/// Approves a run, which must then fail with this text.
pub async fn expect_failure_after_approval(client: &Client, run: &Value, text: &str) -> Result<()> {
    expect_after_approval(client, run, "failed", text).await
}

/// Approves a run, which must then reach the state and contain the text.
pub async fn expect_after_approval(
    client: &Client,
    run: &Value,
    state: &str,
    text: &str,
) -> Result<()> {
    let id = run["id"].as_u64().unwrap_or_default();
    actions::post(client, &format!("action-runs/{id}/approve"), &json!({"by": "bob"}))
        .await?
        .success()?;
    check(actions::settled(client, id).await?, state, text).map(drop)
}

/// Waits for a resource's recommendation to have this many changes.
pub async fn until_recommended(client: &Client, id: &str, changes: usize) -> Result<()> {
    let path = format!("/api/v1/analysis/recommendations?kind=requests,size&resource_id={id}");
    eventually("a recommendation", Duration::from_secs(120), async || {
        let body = client.get(&path).await?.success()?.json();
        ensure!(body["recommendations"][0]["changes"][changes - 1].is_object(), "{body}");
        Ok(())
    })
    .await
}

/// Returns the first word of a run's plan or output that has this prefix.
#[must_use]
pub fn word(run: &Value, prefix: &str) -> String {
    let mut words = ["plan", "output"]
        .into_iter()
        .filter_map(|key| run[key].as_str())
        .flat_map(str::split_whitespace);
    words.find(|word| word.starts_with(prefix)).unwrap_or_default().to_owned()
}

fn check(run: Value, state: &str, text: &str) -> Result<Value> {
    ensure!(
        run["state"] == state && run.to_string().contains(text),
        "expected {state} with {text:?}: {run}"
    );
    Ok(run)
}
