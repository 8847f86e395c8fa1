//! Shared helpers of the history tests.

use std::time::Duration;

use anyhow::{Result, ensure};
use bellwether_tests::{Config, Node, eventually, history::Api};
use serde_json::Value;
use series::{Datum, Labels, NAME};
use wire::remote_write::Message;

pub(crate) const WAIT_TIMEOUT: Duration = Duration::from_secs(90);
pub(crate) const HOUR: i64 = 3_600_000;

pub(crate) fn config(history: &Value) -> Config {
    Config::new().shards(2).extra(&format!("history: {history}"))
}

pub(crate) fn api(node: &Node) -> Api {
    Api::at(&node.address())
}

/// Starts a node and waits until its history serves queries.
pub(crate) async fn start(history: &Value) -> Result<(Node, Api)> {
    let node = Node::start(&config(history)).await?;
    let api = api(&node);
    eventually("the history serves queries", WAIT_TIMEOUT, || api.value("vector(1)")).await?;
    Ok((node, api))
}

/// Builds a remote write body with float samples of one metric, each as (`id` label, time, value).
pub(crate) fn body(metric: &str, samples: &[(&str, i64, f64)]) -> Vec<u8> {
    let mut message = Message::default();
    for (id, time, value) in samples {
        message.push(
            Labels::of([(NAME, metric), ("id", *id)]).view(),
            *time,
            &Datum::Float(*value),
        );
    }
    message.body()
}

/// Waits until a query returns one series with this value.
pub(crate) async fn until(api: &Api, query: &str, expected: f64) -> Result<()> {
    eventually(query, WAIT_TIMEOUT, async || {
        let value = api.value(query).await?;
        ensure!(value == expected, "got {value}, expected {expected}");
        Ok(())
    })
    .await
}
