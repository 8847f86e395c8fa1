//! The requests of the scenario. Each is retried, because a Raft group may be electing a leader.

use std::{collections::BTreeMap, time::Duration};

use anyhow::{Context, Result, ensure};
use harness::{Client, Method, cluster::status, eventually, receiver::Call};
use serde_json::json;

use crate::testbed::groups;

pub(super) const WAIT_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the id of the resource that a webhook call is for.
pub(super) fn target_of(call: &Call) -> String {
    call.body["target"]["id"].as_str().unwrap_or_default().to_owned()
}

/// Declares a healthy resource that `action` selects.
pub(super) async fn declare(client: &Client, id: &str, action: &str) -> Result<()> {
    let declaration = json!({
        "resource_type": "SERVICE", "name": id, "labels": {"action": action},
        "check": {"push": {"ttl": "1d"}}, "failures": 1, "successes": 1, "flapping": false,
    });
    client.put_until_acknowledged(id, &declaration, id, WAIT_TIMEOUT).await?;
    report(client, id, "ok").await
}

pub(super) async fn report(client: &Client, id: &str, outcome: &str) -> Result<()> {
    let observation = json!({"outcome": outcome});
    let send = async || client.observe(id, &observation).await?.success().map(drop);
    eventually("the observation is accepted", WAIT_TIMEOUT, send).await
}

/// Waits for the end of leader balancing, which would otherwise move `meta` during a call.
pub(super) async fn wait_until_balanced(client: &Client) -> Result<()> {
    eventually("the leaders are balanced", WAIT_TIMEOUT, async || {
        let mut counts = BTreeMap::<u64, usize>::new();
        for (_, group) in groups(&status(client).await?) {
            *counts.entry(group["leader"].as_u64().context("no leader")?).or_default() += 1;
        }
        let least = counts.values().min().copied().unwrap_or_default();
        ensure!(counts.len() == 3 && counts.values().all(|n| *n <= least + 1), "{counts:?}");
        Ok(())
    })
    .await
}

/// Waits until the only run on a resource is in one of `states`, and returns its state.
pub(super) async fn wait_for_state(client: &Client, id: &str, states: &[&str]) -> Result<String> {
    let path = format!("/api/v1/action-runs?resource={id}");
    eventually(&format!("{id} has one run, in {states:?}"), WAIT_TIMEOUT, async || {
        let runs = client.get(&path).await?.success()?.json();
        let state = runs["items"][0]["state"].as_str().context("there is no run")?;
        ensure!(states.contains(&state) && runs["items"][1].is_null(), "{runs}");
        Ok(state.to_owned())
    })
    .await
}

/// Requests a run and waits for its end. Returns the reason if it was rejected, at once or after its preparation.
pub(super) async fn rejection_of_run(
    client: &Client,
    action: &str,
    id: &str,
) -> Result<Option<String>> {
    let (path, key) = (format!("/api/v1/actions/{action}/runs"), rand::random::<u64>().to_string());
    let response = eventually("the request is decided", WAIT_TIMEOUT, async || {
        let body = Some(json!({"resources": [id]}).to_string());
        let response = client.send(Method::POST, &path, &[("idempotency-key", &key)], body).await?;
        if response.status == 409 { Ok(response) } else { response.success() }
    })
    .await?;
    if response.status == 409 {
        return Ok(Some(response.text));
    }
    let path = format!("/api/v1/action-runs/{}", response.json()["items"][0]["id"]);
    eventually("the run succeeds or is rejected", WAIT_TIMEOUT, async || {
        let run = client.get(&path).await?.success()?.json();
        ensure!(run["state"] == "succeeded" || run["state"] == "rejected", "{run}");
        Ok((run["state"] == "rejected").then(|| run["detail"].to_string()))
    })
    .await
}
