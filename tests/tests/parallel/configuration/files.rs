//! A node's files: what only they may declare, how they relate to `config apply`, and `reload.watch`.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::{Node, receiver::Receiver};
use serde_json::{Value, json};

use super::{
    APPLY, WAIT, active_version, config, expect_status, firing_group, get, heartbeat, items,
    merged, put, reconfigure, reload, resource_ids, roll_back, rule_groups, scrape_job, start_mock,
    store,
};

fn actions(mock: &Receiver) -> Value {
    let webhook = json!({"url": format!("{}/restart", mock.url)});
    json!([{"name": "restart-shop", "selector": "team=shop", "webhook": webhook}])
}

/// Declares a database with a SQL query. Its check fails, because the mock is no database.
fn database(mock: &Receiver) -> Value {
    let postgres = json!({"address": mock.url.trim_start_matches("http://"), "user": "mon",
        "queries": [{"name": "one", "sql": "SELECT 1"}]});
    json!({"type": "DATABASE", "name": "orders", "check": {"postgres": postgres}})
}

#[tokio::test(flavor = "multi_thread")]
async fn a_scrape_job_from_the_api_cannot_name_files() -> Result<()> {
    let mock = start_mock()?;
    let node = Node::start(&config(&json!({}))).await?;
    let client = node.client();
    // The file exists and is valid, so only the rule against paths can reject it.
    let file = node.dir().join("targets.json");
    fs::write(&file, "[]")?;
    let plain = merged(&scrape_job(&mock, "/metrics"), &json!({"job_name": "job"}));
    for keys in [
        json!({"bearer_token_file": file}),
        json!({"authorization": {"credentials_file": file}}),
        json!({"basic_auth": {"username": "mon", "password_file": file}}),
        json!({"basic_auth": {"username_file": file}}),
        json!({"http_headers": {"X-Key": {"files": [file]}}}),
        json!({"file_sd_configs": [{"files": [file]}]}),
    ] {
        let body = merged(&scrape_job(&mock, "/metrics"), &keys);
        expect_status(&put(&client, "scrape-jobs/job", &body).await?, 400, &format!("PUT {keys}"))?;
        let document = json!({"history": {"scrape_configs": [merged(&plain, &keys)]}});
        expect_status(&put(&client, APPLY, &document).await?, 400, &format!("apply {keys}"))?;
    }
    let jobs = get(&client, "scrape-jobs").await?;
    ensure!(items(&jobs).is_empty(), "{jobs}");
    store(&client, "scrape-jobs/other", &scrape_job(&mock, "/metrics")).await?;
    store(&client, APPLY, &json!({"history": {"scrape_configs": [plain]}})).await.map(drop)
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_a_rollback_nor_an_apply_brings_back_an_action_or_a_query() -> Result<()> {
    let mock = start_mock()?;
    let with_action = json!({"resources": [heartbeat("first")], "actions": actions(&mock)});
    let with_query = json!({"resources": [database(&mock)]});
    let node = Node::start(&config(&json!({}))).await?;
    let client = node.client();
    let has_action = async || {
        let listed = get(&client, "actions").await?;
        anyhow::Ok(listed.to_string().contains("restart-shop"))
    };
    reconfigure(&node, &with_action).await?.success()?;
    ensure!(has_action().await?, "the file's action is missing");
    let version_with_action = active_version(&client).await?;
    reconfigure(&node, &with_query).await?.success()?;
    let version_with_query = active_version(&client).await?;
    reconfigure(&node, &json!({"resources": [heartbeat("last")]})).await?.success()?;

    let rejected = roll_back(&client, version_with_query).await?;
    ensure!(matches!(rejected.status.as_u16(), 400 | 409 | 422), "{}", rejected.text);
    for document in [&with_action, &with_query] {
        expect_status(&put(&client, APPLY, document).await?, 400, &document.to_string())?;
    }
    assert_eq!(resource_ids(&client).await?, ["service:last"]);

    roll_back(&client, version_with_action).await?.success()?;
    assert_eq!(resource_ids(&client).await?, ["service:first"]);
    ensure!(!has_action().await?, "the rollback brought back the action");
    reload(&client).await?.success()?;
    assert_eq!(resource_ids(&client).await?, ["service:last"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn resources_in_a_file_are_not_silently_ignored_while_others_are_applied() -> Result<()> {
    let node = Node::start(&config(&json!({"resources": [heartbeat("first")]}))).await?;
    let client = node.client();
    let document = json!({"resources": [heartbeat("applied")]});
    let unconfirmed = put(&client, "config?allow_removals=true", &document).await?;
    expect_status(&unconfirmed, 409, "an apply without replace_file")?;
    store(&client, APPLY, &document).await?;

    let response = reconfigure(&node, &json!({"resources": [heartbeat("second")]})).await?;
    let has_warning = !items(&response.json()["warnings"]).is_empty();
    ensure!(response.status.is_client_error() || has_warning, "{}", response.text);
    assert_eq!(resource_ids(&client).await?, ["service:applied"]);

    store(&client, APPLY, &json!({"resources": []})).await?;
    reload(&client).await?.success()?;
    assert_eq!(resource_ids(&client).await?, ["service:second"]);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_watching_node_follows_its_rule_files_and_survives_an_invalid_one() -> Result<()> {
    let sections = json!({"reload": {"watch": true}, "alerts": {"rule_files": ["rules.yml"]}});
    let mut node = Node::prepare(&config(&sections))?;
    let rules = node.dir().join("rules.yml");
    let write_group = |name: &str| {
        let group = merged(&firing_group("Always"), &json!({"name": name}));
        fs::write(&rules, json!({"groups": [group]}).to_string())
    };
    write_group("first")?;
    node.launch().await?;
    let client = node.client();

    fs::write(&rules, "groups: [{ name: broken, rules: [{ alert: A, expr: 'up >' }] }]")?;
    WAIT.until("the invalid file is rejected", async || {
        let is_successful = client.metric("bellwether_config_last_reload_successful").await?;
        ensure!(is_successful < 1.0, "the last reload succeeded");
        Ok(())
    })
    .await?;
    assert_eq!(rule_groups(&client).await?, ["first"]);

    write_group("second")?;
    WAIT.until("the new rule file is active", async || {
        let groups = rule_groups(&client).await?;
        ensure!(groups == ["second"], "{groups:?}");
        Ok(())
    })
    .await?;

    node.configure(&config(&merged(&sections, &json!({"resources": [heartbeat("new")]}))))?;
    WAIT.until("the new main file is active", || client.resource("service:new")).await?;

    fs::create_dir(node.dir().join("conf.d"))?;
    fs::write(node.dir().join("conf.d/shop.yml"), "resources: []")?;
    WAIT.until("a file that would prevent the next start is reported", async || {
        let refusal = get(&client, "config").await?["last_refusal"].to_string();
        ensure!(refusal.contains("shop.yml"), "{refusal}");
        Ok(())
    })
    .await
}
