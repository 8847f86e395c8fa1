//! Bellwether's side: the real binary in its own process, with its data on the disk under test.

pub(super) mod cluster;

use std::{
    net::Ipv4Addr,
    time::{Duration, Instant},
};

use anyhow::{Result, ensure};
use harness::{Config, Node, Wait};
use serde_json::Value;

use crate::{plan::Plan, ports::free_port};

/// Time limit for the first start of a node with 100,000 resources.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(120);
/// Time limit for the first check of 100,000 resources.
const FIRST_CHECK: Wait = Wait::up_to(Duration::from_secs(120)).every(Duration::from_millis(50));
/// Log filter. Silences the libraries, and makes each shard log when its resources are scheduled and when its
/// leadership is transferred or begins.
const LOG: &str =
    "info,openraft=error,ractor=warn,bellwether_actors::shard=debug,bellwether_raft=debug";

/// Starts a fresh node and waits until it is ready. Dropping it kills the process and deletes its data.
pub(super) async fn start(plan: &Plan, config: &Config) -> Result<Node> {
    start_with(plan, config, &[]).await
}

/// Like [`start`], with extra environment variables.
pub(super) async fn start_with(
    plan: &Plan,
    config: &Config,
    variables: &[(&str, String)],
) -> Result<Node> {
    let http = (Ipv4Addr::LOCALHOST, free_port()?).into();
    let mut node = Node::prepare_in(&plan.create_scratch()?, http, config, plan.binary()?)?;
    set_logging(&mut node);
    for (name, value) in variables {
        node.launcher().set(name, value);
    }
    node.start_process()?;
    node.ready(START_TIMEOUT).await?;
    Ok(node)
}

fn set_logging(node: &mut Node) {
    node.launcher().set("RUST_LOG", LOG);
    node.keep_quiet();
}

/// Kills the process with SIGKILL and restarts it at once with an empty log, without waiting for it to be ready.
/// Returns the time of the restart.
pub(super) fn kill_and_restart(node: &mut Node) -> Result<Instant> {
    node.kill()?;
    let started_at = Instant::now();
    node.clear_log()?;
    node.start_process()?;
    Ok(started_at)
}

/// Waits until there are `count` resources and each has been checked once.
pub(super) async fn wait_until_checked(node: &Node, count: usize) -> Result<()> {
    let checked = async || {
        let metrics = node.client().metrics().await?;
        let all = metrics.sum("bellwether_resources", "");
        let unknown = metrics.sum("bellwether_resources", "health_status=\"UNKNOWN\"");
        #[expect(clippy::cast_precision_loss, reason = "resources are far below 2^53")]
        let is_checked = all == count as f64 && unknown == 0.0;
        ensure!(is_checked, "{all} of {count} resources, {unknown} of them not checked");
        Ok(())
    };
    FIRST_CHECK.until("all resources are checked", checked).await
}

/// Returns a configuration of `count` resources with an hourly TCP check, which cost memory but almost no CPU. Each
/// value of the label `team` is shared by 100 resources.
pub(super) fn synthetic(count: usize, address: &str) -> Config {
    (0..count).fold(Config::new().timing("1h", "3s"), |config, n| {
        config.resource(serde_json::json!({
            "type": "SERVICE", "name": name(n), "labels": { "team": format!("t{}", n / 100) },
            "check": { "tcp": { "address": address } },
        }))
    })
}

/// The name of a synthetic resource; its id is `service:NAME`.
pub(super) fn name(n: usize) -> String {
    format!("s{n:06}")
}

/// Returns a field of a JSON log line, if present.
pub(super) fn field(line: &str, name: &str) -> Option<Value> {
    let line: Value = serde_json::from_str(line).ok()?;
    line.get(name).cloned()
}
