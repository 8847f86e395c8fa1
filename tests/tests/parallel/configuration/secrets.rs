//! Stored secrets: where they are sent, their rotation, and the rotation of the key that encrypts them.

use std::{
    fs,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use bellwether_tests::{Client, Cluster, Method, Node, Wait, cluster::status, receiver::Receiver};
use serde_json::{Value, json};

use super::{
    APPLY, WAIT, calls_with_token, config, endpoint, expect_status, firing_group, get, is_notified,
    items, merged, put, reconfigure, reload, scrape_job, start_mock, store, tokens_arrive, webhook,
    write_keys,
};

/// Time limit for a node to work after a start, in an attempt that may fail.
const ATTEMPT: Wait = Wait { limit: Duration::from_secs(8), ..WAIT };

/// Returns the paths and bodies of a check and a scrape job that send a secret to `/check` and `/job` of the mock.
fn users_of(secret: &str, name: &str, mock: &Receiver) -> [(String, Value); 2] {
    let check = endpoint(name, &format!("{}/check", mock.url), secret);
    let job = merged(&scrape_job(mock, "/job"), &json!({"bearer_token_secret": secret}));
    [
        (format!("infrastructure/resources/endpoint:{name}"), check),
        (format!("scrape-jobs/{name}"), job),
    ]
}

/// Stores the secret `token` with the value `first`, and a check and a scrape job that use it.
async fn use_secret(client: &Client, mock: &Receiver) -> Result<()> {
    store(client, "secrets/token", &json!({"value": "first", "origins": [mock.url]})).await?;
    for (path, body) in users_of("token", "inside", mock) {
        store(client, &path, &body).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_secret_is_rotated_without_a_restart_and_sent_only_to_its_origins() -> Result<()> {
    let inside = start_mock()?;
    let outside = start_mock()?;
    let mut node = Node::prepare(&config(&json!({"secrets": {"local": {"file": "local.token"}}})))?;
    fs::write(node.dir().join("local.token"), "of-the-file")?;
    node.launch().await?;
    let client = node.client();
    let started = Instant::now();
    use_secret(&client, &inside).await?;
    tokens_arrive(&inside, &[("/check", "first"), ("/job", "first")], started).await?;

    // These may be rejected now or fail when they run, as long as they send no secret.
    for secret in ["token", "local"] {
        for (path, body) in users_of(secret, &format!("outside-{secret}"), &outside) {
            let response = put(&client, &path, &body).await?;
            ensure!(!response.status.is_server_error(), "{path}: {}", response.text);
        }
    }
    let both = json!({"origins": [inside.url, outside.url]});
    for body in [both.clone(), merged(&both, &json!({"value": "***"}))] {
        let response = put(&client, "secrets/token", &body).await?;
        expect_status(&response, 400, "new origins without the value")?;
    }
    let secret = get(&client, "secrets/token").await?;
    ensure!(secret["origins"] == json!([inside.url]) && secret.get("value").is_none(), "{secret}");

    store(&client, "secrets/token", &json!({"value": "second", "origins": [inside.url]})).await?;
    // All have the same interval, so the others have had their turns after three of these.
    WAIT.until("the new value was sent three times", async || {
        for path in ["/check", "/job"] {
            let count = calls_with_token(&inside, path, "second", started);
            ensure!(count >= 3, "{path} got it {count} times");
        }
        Ok(())
    })
    .await?;
    for call in outside.calls("/") {
        ensure!(!call.headers.contains_key("authorization"), "a secret left its origins: {call:?}");
    }

    store(&client, "secrets/token", &merged(&both, &json!({"value": "third"}))).await?;
    for (path, body) in users_of("token", "outside-token", &outside) {
        store(&client, &path, &body).await?;
    }
    tokens_arrive(&outside, &[("/check", "third"), ("/job", "third")], started).await
}

/// Checks that the node can decrypt the stored secret, the API's scrape job and receiver, and the applied job.
async fn decrypts_everything(node: &Node, mock: &Receiver, wait: Wait) -> Result<()> {
    let client = node.client();
    let since = Instant::now();
    wait.until("everything that is encrypted is used", async || {
        for (path, token) in [("/check", "first"), ("/job", "first"), ("/applied", "inline")] {
            ensure!(calls_with_token(mock, path, token, since) > 0, "{path} did not get {token}");
        }
        client.send(Method::POST, "/api/v1/receivers/ops/test", &[], None).await?.success()?;
        ensure!(mock.calls("/hook").iter().any(|call| call.at > since), "no test message arrived");
        Ok(())
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_key_rotation_a_node_needs_only_the_new_key() -> Result<()> {
    const OLD: u8 = 1;
    const NEW: u8 = 2;
    let mock = start_mock()?;
    let mut node = Node::prepare(&config(&json!({"encryption": {"key_file": "keys"}})))?;
    let keys = node.dir().join("keys");
    write_keys(&keys, &[OLD])?;
    node.launch().await?;
    let client = node.client();
    use_secret(&client, &mock).await?;
    store(&client, "receivers/ops", &webhook(&mock, "/hook")).await?;
    let job = json!({"job_name": "applied", "bearer_token": "inline"});
    let jobs = [merged(&scrape_job(&mock, "/applied"), &job)];
    store(&client, APPLY, &json!({"history": {"scrape_configs": jobs}})).await?;

    write_keys(&keys, &[NEW, OLD])?;
    reload(&client).await?.success()?;
    // Records are re-encrypted in the background. Until then, putting the old key back must repair the node.
    let started = Instant::now();
    loop {
        decrypts_everything(&node, &mock, WAIT).await?;
        node.stop().await?;
        write_keys(&keys, &[NEW])?;
        node.start_process()?;
        let mut outcome = node.ready(ATTEMPT.limit).await;
        if outcome.is_ok() {
            outcome = decrypts_everything(&node, &mock, ATTEMPT).await;
        }
        if outcome.is_ok() || started.elapsed() > WAIT.limit {
            return outcome;
        }
        if node.pid().is_some() {
            node.kill()?;
        }
        write_keys(&keys, &[NEW, OLD])?;
        node.launch().await?;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_that_cannot_work_is_reported() -> Result<()> {
    let mock = start_mock()?;
    let node = Node::start(&config(&json!({}))).await?;
    let client = node.client();
    let started = Instant::now();
    store(&client, "secrets/token", &json!({"value": "\u{feff}marked", "origins": [mock.url]}))
        .await?;
    for (path, body) in users_of("token", "inside", &mock) {
        store(&client, &path, &body).await?;
    }
    tokens_arrive(&mock, &[("/check", "marked"), ("/job", "marked")], started).await?;

    let outside = start_mock()?;
    let [_, (path, job)] = users_of("token", "outside", &outside);
    expect_status(&put(&client, &path, &job).await?, 400, "a target outside the origins")?;

    fs::write(node.dir().join("token"), "of-the-file")?;
    let secrets = json!({"token": {"file": "token", "origins": [outside.url]}});
    let report = reconfigure(&node, &json!({"secrets": secrets})).await?.success()?.json();
    for text in ["hides the stored one", "endpoint:inside", "scrape job inside"] {
        ensure!(report["warnings"].to_string().contains(text), "{text} is missing: {report}");
    }
    WAIT.until("the job withholds the secret when it runs", async || {
        let targets = get(&client, "targets").await?;
        ensure!(targets.to_string().contains("`origins`"), "{targets}");
        Ok(())
    })
    .await?;
    assert_eq!(calls_with_token(&mock, "/", "of-the-file", started), 0);
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_without_the_key_leave_the_leadership_to_one_that_has_it() -> Result<()> {
    let mock = start_mock()?;
    let mut cluster = Cluster::prepare(3, &config(&json!({"encryption": {"key_file": "keys"}})))?;
    for node in &cluster.nodes {
        write_keys(&node.dir().join("keys"), &[1])?;
    }
    cluster.launch().await?;
    let client = cluster.nodes[2].client();
    store(&client, "receivers/ops", &webhook(&mock, "/hook")).await?;

    // The node with the key returns last, so that another one leads by then.
    cluster.nodes.iter_mut().try_for_each(Node::kill)?;
    for node in &mut cluster.nodes[..2] {
        write_keys(&node.dir().join("keys"), &[2])?;
        node.start_process()?;
    }
    cluster.nodes[0].ready(WAIT.limit).await?;
    cluster.nodes[2].launch().await?;
    WAIT.until("n3 leads every group", async || {
        let view = status(&client).await?;
        let third = items(&view["nodes"]).iter().find(|node| node["name"] == "n3");
        for group in items(&view["shards"]).iter().chain([&view["meta"]]) {
            ensure!(third.is_some_and(|node| node["node_id"] == group["leader"]), "{view}");
        }
        Ok(())
    })
    .await?;
    store(&client, "rule-groups/late", &firing_group("AfterRestart")).await?;
    is_notified(&mock, "/hook", "AfterRestart").await
}
