//! A node with database checks, and waits for what it reports. A resource is named without its prefix `database:`.

use std::{fs, time::Duration};

use anyhow::{Result, ensure};
use serde_json::{Value, json};

use super::Server;
use crate::{Config, Node, client::RESOURCES, eventually, history::Api};

const WAIT_TIMEOUT: Duration = Duration::from_secs(120);

impl Server {
    /// Returns a check of this server: `keys`, its address, and `password_file` in place of a key `password`.
    ///
    /// # Errors
    ///
    /// Fails if the password cannot be written.
    pub fn check(&self, mut keys: Value) -> Result<Value> {
        if keys["address"].is_null() {
            keys["address"] = json!(self.address());
        }
        let password = keys.as_object_mut().and_then(|keys| keys.remove("password"));
        if let Some(Value::String(password)) = password {
            let file = self.path(&format!("{:016x}.pass", rand::random::<u64>()));
            fs::write(&file, password)?;
            keys["password_file"] = json!(file);
        }
        Ok(json!({self.engine.kind(): keys}))
    }
}

/// A running node.
#[derive(Debug)]
pub struct Monitor {
    /// The node itself.
    pub node: Node,
}

impl Monitor {
    /// Returns a configuration with a resource for each name and check. A single result changes health.
    #[must_use]
    pub fn config(checks: &[(&str, Value)]) -> Config {
        checks.iter().fold(
            Config::new().shards(2).timing("2s", "1900ms"),
            |config, (name, check)| {
                config.resource(json!({"type": "DATABASE", "name": name, "check": check}))
            },
        )
    }

    /// Starts a node with [`Monitor::config`].
    ///
    /// # Errors
    ///
    /// Same as [`Node::start`].
    pub async fn start(checks: &[(&str, Value)]) -> Result<Self> {
        Self::with_config(&Self::config(checks)).await
    }

    /// Starts a node with any configuration.
    ///
    /// # Errors
    ///
    /// Same as [`Node::start`].
    pub async fn with_config(config: &Config) -> Result<Self> {
        Ok(Self { node: Node::start(config).await? })
    }

    /// Waits until a resource has a health, such as `CRITICAL`, and a reason that contains `words`. Returns the resource.
    ///
    /// # Errors
    ///
    /// Fails with the resource after a timeout.
    pub async fn health(&self, name: &str, health: &str, words: &str) -> Result<Value> {
        self.resource(name, &format!("is {health} with `{words}`"), |row| {
            row["health_status"] == health && row["reason"].as_str().unwrap_or("").contains(words)
        })
        .await
    }

    /// Waits until a resource satisfies a condition, and returns it.
    ///
    /// # Errors
    ///
    /// Fails with the resource after a timeout.
    pub async fn resource(
        &self,
        name: &str,
        what: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        self.get(name, what, holds).await
    }

    /// Waits until a resource's details satisfy a condition, and returns them. See [`fact`] and [`rows`].
    ///
    /// # Errors
    ///
    /// Fails with the details after a timeout.
    pub async fn details(
        &self,
        name: &str,
        what: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Result<Value> {
        self.get(&format!("{name}/details"), what, holds).await
    }

    async fn get(&self, path: &str, what: &str, holds: impl Fn(&Value) -> bool) -> Result<Value> {
        let (client, url) = (self.node.client(), format!("{RESOURCES}/database:{path}"));
        eventually(&format!("{path} {what}"), WAIT_TIMEOUT, async || {
            let body = client.get(&url).await?.success()?.json();
            ensure!(holds(&body), "{body}");
            Ok(body)
        })
        .await
    }

    /// Waits until a PromQL query yields one series whose value satisfies a condition, and returns the value.
    ///
    /// # Errors
    ///
    /// Fails with the last result after a timeout.
    pub async fn value(&self, query: &str, holds: impl Fn(f64) -> bool) -> Result<f64> {
        let api = Api::at(&self.node.address());
        eventually(&format!("{query} has the expected value"), WAIT_TIMEOUT, async || {
            let value = api.value(query).await?;
            ensure!(holds(value), "it is {value}");
            Ok(value)
        })
        .await
    }
}

/// Returns a fact of the details, such as `Role`; empty if it is absent.
#[must_use]
pub fn fact<'a>(details: &'a Value, title: &str) -> &'a str {
    let found = items(&details["facts"]).find(|fact| fact["title"] == title);
    found.and_then(|fact| fact["value"].as_str()).unwrap_or_default()
}

/// Returns the rows of a table of the details, as objects with the columns' names as keys.
#[must_use]
pub fn rows(details: &Value, table: &str) -> Vec<Value> {
    let Some(table) = items(&details["tables"]).find(|found| found["name"] == table) else {
        return Vec::new();
    };
    let names = || items(&table["columns"]).filter_map(|column| column["name"].as_str());
    items(&table["rows"]).map(|row| names().zip(items(row).cloned()).collect()).collect()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
