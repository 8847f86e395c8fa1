//! `bellwether cluster wait-to-restart`: waits for the restart lock, which means that a node is safe to restart.

use std::time::{Duration, Instant};

use api_types::cluster::{ClusterView, TurnView};
use clap::Args;
use model::Millis;
use tokio::time::sleep;

use super::{NODES, fetch_cluster};
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::note,
    rows::decode,
};

/// The polling interval. Each request renews the node's position in the queue.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of failed requests in a row that ends the command.
const MAX_FAILURES: u32 = 5;

/// `bellwether cluster wait-to-restart`.
#[derive(Debug, Clone, Args)]
pub struct RestartLockArgs {
    /// Node name or ID [default: the node at --server]
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// Exit 1 if the restart is not safe within this duration
    #[arg(long, value_name = "DURATION")]
    wait: Option<Millis>,
    /// Release the restart lock without restarting the node
    #[arg(long, conflicts_with = "wait")]
    release: bool,
}

pub(super) async fn run(args: &RestartLockArgs, client: &Client) -> Result<Verdict, CliError> {
    let began = Instant::now();
    let expired_wait = || args.wait.filter(|max| began.elapsed() >= max.as_duration());
    let has_time = || expired_wait().is_none();
    let node = match &args.node {
        Some(node) => node.clone(),
        None => own_name(&with_retries(|| fetch_cluster(client), has_time).await?.0),
    };
    if args.release {
        client.delete(&NODES, &[&node, "turn"]).await?;
        note(&format!("{node} no longer holds or waits for the restart lock"));
        return Ok(Verdict::Good);
    }
    let request_lock = async || client.post(&NODES, &[&node, "turn"], &Query::new()).await;
    let mut last_reason = String::new();
    loop {
        let TurnView { may_go, reason } =
            decode(&with_retries(request_lock, has_time).await?.body)?;
        if may_go {
            note(&format!("{node} may be stopped: {reason}"));
            return Ok(Verdict::Good);
        }
        if reason != last_reason {
            note(&format!("{node} is waiting for the restart lock: {reason}"));
            last_reason.clone_from(&reason);
        }
        if let Some(max) = expired_wait() {
            // Leave the queue, so that other nodes are not blocked.
            client.delete(&NODES, &[&node, "turn"]).await?;
            note(&format!("{node} did not get the restart lock within {max}: {reason}"));
            return Ok(Verdict::Bad);
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Sends a request. The restart of another node can interrupt it, and Kubernetes stops a pod as soon as its
/// `preStop` hook fails, so temporary errors are retried.
async fn with_retries<T>(
    send: impl AsyncFn() -> Result<T, CliError>,
    has_time: impl Fn() -> bool,
) -> Result<T, CliError> {
    let mut failures = 0;
    loop {
        let error = match send().await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        failures += 1;
        if !is_temporary(&error) || failures == MAX_FAILURES || !has_time() {
            return Err(error);
        }
        if failures == 1 {
            note("a request failed; retrying");
        }
        sleep(POLL_INTERVAL).await;
    }
}

fn is_temporary(error: &CliError) -> bool {
    match error {
        CliError::Api(response) => response.status.is_server_error(),
        CliError::Unreachable(_) => true,
        CliError::Usage(_) | CliError::Failed(_) | CliError::Closed(_) => false,
    }
}

/// Returns the name of the responding node, or its id if it has no name yet.
fn own_name(cluster: &ClusterView) -> String {
    let own = cluster.nodes.iter().find(|node| node.node_id == cluster.node_id);
    let name = own.map(|node| node.name.clone()).filter(|name| !name.is_empty());
    name.unwrap_or_else(|| cluster.node_id.to_string())
}
