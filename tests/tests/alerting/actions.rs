//! Actions that alerts trigger, and their traces in incidents, pages and events.

use std::{fs, time::Duration};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Config, Method, Node,
    actions::{self, runs, wait_for},
    eventually,
    receiver::Reply,
};
use serde_json::{Value, json};

use crate::support::*;

fn with_actions(actions: &Value, alerts: &Value) -> Config {
    let shop = json!({
        "type": "SERVICE", "name": "shop", "labels": {"team": "shop"},
        "check": {"push": {"ttl": "1h"}}, "failures": 1, "successes": 1,
    });
    Config::new().shards(2).resource(shop).extra(&format!("actions: {actions}\nalerts: {alerts}"))
}

async fn report(client: &Client, outcome: &str) -> Result<()> {
    client.observe("service:shop", &json!({"outcome": outcome})).await?.success().map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn an_outage_is_diagnosed_and_repaired_once_with_events_and_a_timeline() -> Result<()> {
    let target = ok_receiver()?;
    let url = |path| json!({"url": format!("{}/{path}", target.url)});
    let command =
        json!({"path": "/bin/sh", "args": ["-c", "echo load of $BELLWETHER_TARGET_NAME"]});
    let all = json!([
        {"name": "look", "selector": "team=shop", "when": "warning", "mode": "auto", "command": command},
        {"name": "restart", "selector": "team=shop", "when": "critical", "mode": "auto", "webhook": url("restart")},
        {"name": "trial", "selector": "team=shop", "alert": "BellwetherHealth", "webhook": url("trial")},
        {"name": "other", "selector": "team=mail", "when": "critical", "mode": "auto", "webhook": url("other")},
    ]);
    let node = Node::start(&with_actions(&all, &json!({}))).await?;
    let client = node.client();
    report(&client, "critical").await?;
    assert_eq!(wait_for(&client, "look", "succeeded").await?["output"], "load of shop");
    wait_for(&client, "trial", "dry_run").await?;
    wait_for(&client, "restart", "verifying").await?;
    report(&client, "ok").await?;
    let incident = wait_for(&client, "restart", "succeeded").await?["incident"].clone();
    eventually("the updates are published", WAIT_TIMEOUT, async || {
        let timeline = client.get(&format!("/api/v1/incidents/{incident}")).await?.text;
        ensure!(
            timeline.contains("load of shop") && timeline.contains("has recovered"),
            "{timeline}"
        );
        let events = fs::read_to_string(node.events_file())?;
        let events = events.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        let own = events
            .map(|event| event["data"]["action"].clone())
            .filter(|one| one["name"] == "restart");
        let states: Vec<_> = own.map(|update| update["state"].clone()).collect();
        ensure!(states == ["queued", "running", "verifying", "succeeded"], "{states:?}");
        Ok(())
    })
    .await?;
    stdout_of(node.cli(&["events", "verify", &node.events_file().to_string_lossy()])?)?;
    assert_eq!(runs(&client, &format!("incident={incident}")).await?.len(), 3);
    assert_eq!(["/restart", "/trial", "/other"].map(|path| target.calls(path).len()), [1, 0, 0]);
    assert_eq!(target.calls("/restart")[0].body["alert"]["severity"], "critical");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn two_failures_or_a_call_that_hangs_page_the_owners_until_the_target_recovers() -> Result<()>
{
    let to = receiver(|call| {
        let delay = if call.path == "/hangs" { WAIT_TIMEOUT } else { Duration::ZERO };
        Reply { delay, ..Reply::of(200, "") }
    })?;
    let route = json!({"receiver": "shop", "group_by": ["action"], "matchers": ["alertname=BellwetherActionFailed", "team=shop"]});
    let files = Files::new(
        json!({"route": {"routes": [route]}, "receivers": [{"name": "nobody"}, webhook("shop", &to)]}),
    )?;
    let all = [("useless", "60s"), ("hangs", "5s")].map(|(name, timeout)| {
        json!({
            "name": name, "selector": "team=shop", "when": "critical", "mode": "auto", "cooldown": "0s",
            "verify": "1s", "timeout": timeout, "webhook": {"url": format!("{}/{name}", to.url)},
        })
    });
    let alerts = json!({"alertmanager_config_file": files.0.path().join("routes.yml")});
    let node = Node::start(&with_actions(&json!(all), &alerts)).await?;
    report(&node.client(), "critical").await?;
    let pages: String =
        calls(&to, "/shop", 2).await?.iter().map(|page| page.body.to_string()).collect();
    ensure!(
        pages.contains("useless on shop has failed twice") && pages.contains("outcome unknown"),
        "{pages}"
    );
    report(&node.client(), "ok").await?;
    assert!(
        calls(&to, "/shop", 4).await?[2..].iter().all(|page| page.body["status"] == "resolved")
    );
    assert_eq!(["/useless", "/hangs"].map(|path| to.calls(path).len()), [2, 1]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stop_a_cooldown_and_an_idempotency_key_survive_a_crash() -> Result<()> {
    let target = ok_receiver()?;
    let all = json!([{"name": "a", "selector": "team=shop", "mode": "auto", "verify": "0s", "webhook": {"url": target.url}}]);
    let mut node = Node::start(&with_actions(&all, &json!({}))).await?;
    let client = node.client();
    let request = async |key| {
        let body = Some(json!({"selector": "team=shop"}).to_string());
        client.send(Method::POST, "/api/v1/actions/a/runs", &[("Idempotency-Key", key)], body).await
    };
    request("first").await?.success()?;
    wait_for(&client, "a", "succeeded").await?;
    actions::post(&client, "actions/stop", &json!({"by": "ann"})).await?.success()?;
    node.kill()?;
    node.launch().await?;
    assert_eq!(request("first").await?.json()["items"][0]["state"], "succeeded");
    assert!(request("second").await?.text.contains("ann has stopped all actions"));
    actions::post(&client, "actions/resume", &json!({})).await?.success()?;
    assert!(request("second").await?.text.contains("the cooldown of 30m"));
    assert_eq!(target.calls("/").len(), 1);
    Ok(())
}

#[test]
fn an_unsafe_or_ambiguous_action_is_rejected_with_the_cause() -> Result<()> {
    let cases = [
        (json!({"selector": null}), "set `selector` or `resources`"),
        (json!({"selector": " "}), "selector"),
        (json!({"name": "a0"}), "already exists"),
        (json!({"max_share": 0.5}), "percentage"),
        (json!({"when": "critical", "schedule": "@daily"}), "only one of"),
        (json!({"alert": "team!=shop"}), "name the alert"),
        (json!({"command": {"path": "/bin/true"}}), "exactly one of"),
        (json!({"agent": {"action": "x"}}), "cannot be combined"),
    ];
    let all = cases.iter().enumerate().map(|(n, (changes, _))| {
        let mut action = json!({"name": format!("a{n}"), "selector": "team=shop", "webhook": {"url": "http://127.0.0.1:1/"}});
        changes.as_object().into_iter().flatten().for_each(|(key, value)| action[key] = value.clone());
        action
    });
    let node = Node::prepare(&with_actions(&all.collect(), &json!({})))?;
    let errors = node.cli(&["check", "config", &node.config_file().to_string_lossy()])?.stderr;
    let errors = String::from_utf8(errors)?;
    for (n, (_, words)) in cases.iter().enumerate() {
        let is_reported =
            |line: &str| line.contains(&format!("actions[{n}]")) && line.contains(words);
        ensure!(errors.lines().any(is_reported), "{words}: {errors}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_person_can_repair_a_resource_in_maintenance_and_its_recovery_is_verified() -> Result<()>
{
    let target = ok_receiver()?;
    let all = json!([{"name": "a", "selector": "team=shop", "mode": "auto", "webhook": {"url": target.url}}]);
    let node = Node::start(&with_actions(&all, &json!({}))).await?;
    let client = node.client();
    stdout_of(node.cli(&["maintenance", "add", "work", "service:shop", "--for", "1h"])?)?;
    report(&client, "critical").await?;
    let run = actions::request(&client, "a", Some("service:shop")).await?;
    wait_for(&client, "a", "verifying").await?;
    report(&client, "ok").await?;
    assert_eq!(actions::settled(&client, run).await?["detail"], "the target has recovered");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_finishes_during_a_graceful_stop_and_its_result_is_stored() -> Result<()> {
    let directory = tempfile::tempdir()?;
    let script = "while [ -d $0 ]; do sleep 0.1; done; echo finished";
    let command = json!({"path": "/bin/sh", "args": ["-c", script, directory.path()]});
    let all = json!([{"name": "a", "selector": "team=shop", "mode": "auto", "timeout": "5m", "command": command}]);
    let mut node = Node::start(&with_actions(&all, &json!({}))).await?;
    actions::request(&node.client(), "a", Some("service:shop")).await?;
    wait_for(&node.client(), "a", "running").await?;

    node.signal(rustix::process::Signal::TERM)?;
    eventually("the node waits", WAIT_TIMEOUT, async || {
        ensure!(node.log(1_000).contains("waiting for running actions"));
        Ok(())
    })
    .await?;
    directory.close()?;
    eventually("the node exits", WAIT_TIMEOUT, || {
        std::future::ready(node.exit_status().ok().flatten().ok_or("it is running"))
    })
    .await?;

    node.launch().await?;
    assert_eq!(wait_for(&node.client(), "a", "succeeded").await?["output"], "finished");
    Ok(())
}
