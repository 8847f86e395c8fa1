//! Backups, after a change of their destination or of the encryption key.

use std::fs;

use anyhow::{Result, ensure};
use bellwether_tests::Node;
use serde_json::json;

use super::{APPLY, WAIT, config, reconfigure, store, write_keys};

#[tokio::test(flavor = "multi_thread")]
async fn a_new_destination_gets_a_backup_at_once() -> Result<()> {
    let node = Node::start(&config(&json!({}))).await?;
    for name in ["first", "second"] {
        let destination = node.dir().join(name).display().to_string();
        let backup = json!({"schedule": "@yearly", "destination": destination});
        reconfigure(&node, &json!({"backup": backup})).await?.success()?;
        WAIT.until(name, async || node.cli_via_socket(&["backup", "verify", &destination])).await?;
    }
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_warns_of_a_missing_encryption_key() -> Result<()> {
    for (path, body) in [
        ("secrets/token", json!({"value": "k3y", "origins": ["https://shop.example"]})),
        (APPLY, json!({"alerts": {"health_for": "1m"}})),
    ] {
        let mut node = Node::prepare(&config(&json!({"encryption": {"key_file": "keys"}})))?;
        let keys = node.dir().join("keys");
        write_keys(&keys, &[1])?;
        node.launch().await?;
        store(&node.client(), path, &body).await?;
        let location = node.dir().join("backups").display().to_string();
        node.cli_via_socket(&["backup", "create", &location])?;
        node.stop().await?;

        let file = node.config_file().display().to_string();
        for (seeds, is_missing) in [([2, 1], false), ([2, 3], true)] {
            write_keys(&keys, &seeds)?;
            fs::remove_dir_all(node.data_dir())?;
            let output = node.cli(&["backup", "restore", &location, "--config", &file])?;
            let notes = String::from_utf8(output.stderr)?;
            ensure!(output.status.success(), "{path}: {notes}");
            ensure!(notes.contains("encryption.key_file") == is_missing, "{path}: {notes}");
        }
    }
    Ok(())
}
