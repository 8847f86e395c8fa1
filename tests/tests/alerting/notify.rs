//! Receivers in the main file, from the API and from `config apply`, and test messages.

use anyhow::{Result, ensure};
use bellwether_tests::{
    Client, Config, Method, Node,
    cluster::{Cluster, leader_of_meta},
    eventually,
    receiver::Reply,
};
use serde_json::{Value, json};

use crate::support::{
    WAIT_TIMEOUT, calls, ok_receiver, post, receiver, stdout_of, wait_for_output, webhook,
};

const SECRET: &str = "s3cret-of-the-receiver";

async fn put(client: &Client, path: &str, body: &Value) -> Result<(u16, String)> {
    let response =
        client.send(Method::PUT, &format!("/api/v1/{path}"), &[], Some(body.to_string())).await?;
    Ok((response.status.into(), response.text))
}

async fn fire(client: &Client, name: &str) -> Result<()> {
    eventually("the alert is accepted", WAIT_TIMEOUT, async || {
        post(client, &[json!({"alertname": name})], true).await
    })
    .await
}

async fn assert_hidden(client: &Client) -> Result<()> {
    for path in ["v1/receivers", "v1/config", "v1/audit", "v2/status"] {
        let text = client.get(&format!("/api/{path}")).await?.success()?.text;
        ensure!(!text.contains(SECRET), "{path}: {text}");
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn receivers_in_the_main_file_are_notified_and_a_test_shows_the_real_error() -> Result<()> {
    let to = receiver(|call| {
        if call.path == "/bad" {
            Reply::of(403, "invalid_token")
        } else {
            Reply::of(202, r#"{"status": "success"}"#)
        }
    })?;
    let pager = json!({"name": "pager", "pagerduty_configs": [{"routing_key": SECRET, "url": format!("{}/pager", to.url)}]});
    let alerts = json!({"receivers": [webhook("me", &to), webhook("bad", &to), pager]});
    let node = Node::start(&Config::new().shards(1).extra(&format!("alerts: {alerts}"))).await?;
    let (client, failed) = (node.client(), node.cli(&["notify", "test", "bad"])?);
    assert_eq!(failed.status.code(), Some(1));
    assert_eq!(
        String::from_utf8(failed.stdout)?,
        "bad via webhook: failed: HTTP 403 invalid_token\n"
    );
    stdout_of(node.cli(&["notify", "test", "pager"])?)?;
    let actions: Vec<_> =
        to.calls("/pager").iter().map(|call| call.body["event_action"].clone()).collect();
    assert_eq!(actions, ["trigger", "resolve"]);
    let items = client.get("/api/v1/receivers").await?.json()["items"].take();
    assert_eq!([0, 1, 2].map(|n| items[n]["last_success"].is_string()), [false, false, true]);
    assert_eq!(put(&client, "receivers/me", &webhook("me", &to)).await?.0, 409);

    fire(&client, "Disk").await?;
    assert_eq!(calls(&to, "/me", 1).await?[0].body["commonLabels"]["alertname"], "Disk");
    assert_hidden(&client).await
}

#[tokio::test(flavor = "multi_thread")]
async fn added_and_applied_receivers_need_no_file_and_survive_a_restart() -> Result<()> {
    let (to, mut node) = (ok_receiver()?, Node::start(&Config::new().shards(1)).await?);
    let (client, path) = (node.client(), format!("/{SECRET}"));
    fire(&client, "Disk").await?;
    wait_for_output(&node, &["incidents", "show", "1"], "there are no receivers").await?;
    for command in ["alerts", "status"] {
        assert!(
            String::from_utf8(node.cli(&[command])?.stderr)?.contains("no one will be notified")
        );
    }
    assert!(node.log(1_000).contains("no one will be notified"));

    let add = ["notify", "add", "me", &format!("{}{path}", to.url)];
    stdout_of(node.cli(&add)?)?;
    assert!(String::from_utf8(node.cli(&add)?.stderr)?.contains("already exists"));
    let config = json!({"alerts": {"receivers": [webhook("applied", &to)]}});
    assert_eq!(put(&client, "config?replace_file=true", &config).await?.0, 200);
    wait_for_output(&node, &["incidents", "show", "1"], "applied, me").await?;
    let (status, text) = put(&client, "config", &json!({"resources": []})).await?;
    assert!(status == 409 && text.contains("all applied receivers"), "{text}");

    node.kill()?;
    node.launch().await?;
    fire(&node.client(), "Load").await?;
    for path in [path.as_str(), "/applied"] {
        assert_eq!(calls(&to, path, 2).await?[1].body["commonLabels"]["alertname"], "Load");
    }
    assert_hidden(&node.client()).await?;
    assert!(!node.log(1_000).contains(SECRET));
    stdout_of(node.cli(&["notify", "delete", "me"])?)?;
    assert_eq!(stdout_of(node.cli(&["notify", "list", "-o", "name"])?)?, "applied\n");

    let file = node.config_file();
    for integration in [
        json!({"url_file": file}),
        json!({"url": to.url, "http_config": {"tls_config": {"ca_file": file}}}),
        json!({"url": to.url, "http_config": {"http_headers": {"X-A": {"files": [file]}}}}),
    ] {
        let one = json!({"name": "a", "webhook_configs": [integration]});
        for (path, body) in
            [("config", json!({"alerts": {"receivers": [one]}})), ("receivers/a", one)]
        {
            let (status, text) = put(&node.client(), path, &body).await?;
            assert!(status == 400 && text.contains("can name files"), "{text}");
        }
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn one_of_simultaneous_saves_wins_and_the_next_leader_notifies_it() -> Result<()> {
    let (to, mut cluster) = (ok_receiver()?, Cluster::start(3, &Config::new().shards(1)).await?);
    let (clients, body) = (cluster.clients(), webhook("me", &to));
    let save = async |n: usize| {
        eventually("the save is decided", WAIT_TIMEOUT, async || {
            let (status, text) = put(&clients[n], "receivers/me?if_version=none", &body).await?;
            ensure!(status < 500, "{text}");
            Ok(status)
        })
        .await
    };
    let mut statuses = <[u16; 3]>::from(tokio::try_join!(save(0), save(1), save(2))?);
    statuses.sort_unstable();
    assert_eq!(statuses, [200, 409, 409]);
    let leader = leader_of_meta(&clients[0]).await?;
    cluster.nodes[leader].kill()?;
    fire(&clients[(leader + 1) % 3], "Disk").await?;
    calls(&to, "/me", 1).await.map(drop)
}
