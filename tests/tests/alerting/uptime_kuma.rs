//! A configuration that was imported from Uptime Kuma, running against mock servers.

use std::{fs, net::Ipv4Addr};

use anyhow::{Result, ensure};
use bellwether_tests::{
    Config, Node, eventually,
    receiver::{Receiver, Reply},
};
use serde_json::{Value, json};

use crate::support::{WAIT_TIMEOUT, ok_receiver, stdout_of};

#[tokio::test]
async fn imported_monitors_run_and_notify_only_their_own_receivers() -> Result<()> {
    let hooks = ok_receiver()?;
    let target = Receiver::listen(Ipv4Addr::LOCALHOST.into(), |call| {
        let is_ann =
            call.headers.get("authorization").is_some_and(|value| value == "Basic YW5uOnRlYQ==");
        Reply::of(if is_ann { 200 } else { 401 }, r#"{"db": true, "queue": false, "cache": false}"#)
    })?;
    let monitor = |id: u32, name: &str, notification: &str| {
        json!({"id": id, "name": name, "type": "json-query", "url": target.url, "interval": 5,
            "jsonPath": name, "expectedValue": "true", "notificationIDList": {notification: true},
            "authMethod": "basic", "basic_auth_user": "ann", "basic_auth_pass": "tea"})
    };
    let notification = |id: u32, name: &str| {
        let config = json!({"type": "webhook", "webhookURL": format!("{}/{name}", hooks.url),
            "webhookAdditionalHeaders": r#"{"X-Tenant": "shop"}"#});
        json!({"id": id, "name": name, "config": config.to_string()})
    };
    let backup = json!({
        "monitorList": [monitor(1, "db", "1"), monitor(2, "queue", "1"), monitor(3, "cache", "2")],
        "notificationList": [notification(1, "ops"), notification(2, "dev")],
    });
    let mut node = Node::prepare(&Config::new().shards(1))?;
    let file = node.dir().join("backup.json").display().to_string();
    let secrets = node.dir().join("secrets").display().to_string();
    fs::write(&file, backup.to_string())?;
    let yaml =
        stdout_of(node.cli(&["import", "uptime-kuma", &file, "--secrets-dir", &secrets])?)?;
    fs::create_dir(node.dir().join("conf.d"))?;
    fs::write(node.dir().join("conf.d/kuma.yaml"), yaml)?;
    node.launch().await?;

    eventually("each outage reaches its receiver", WAIT_TIMEOUT, async || {
        let db = node.client().resource("endpoint:db").await?;
        ensure!(db["health_status"] == "HEALTHY", "{db}");
        for (path, id) in [("/ops", "endpoint:queue"), ("/dev", "endpoint:cache")] {
            let calls = hooks.calls(path);
            let ids: Vec<&Value> =
                calls.iter().map(|call| &call.body["commonLabels"]["resource_id"]).collect();
            ensure!(ids == [id], "{path}: {ids:?}");
            ensure!(calls[0].headers["x-tenant"] == "shop");
        }
        Ok(())
    })
    .await
}
