//! `bellwether cluster join`: waits until the node is a member of a cluster.

use std::time::Duration;

use reqwest::StatusCode;
use tokio::time::sleep;

use super::fetch_cluster;
use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::note,
    rows::dash,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn wait(client: &Client) -> Result<Verdict, CliError> {
    let mut last_reason = String::new();
    loop {
        match fetch_cluster(client).await {
            Ok((cluster, _)) => {
                let (node, name) = (cluster.node_id, dash(&cluster.name));
                note(&format!("joined as node {node} of cluster {name}"));
                return Ok(Verdict::Good);
            }
            Err(CliError::Api(rejection))
                if rejection.status == StatusCode::SERVICE_UNAVAILABLE =>
            {
                // The later lines (retry delay and request id) change on every request.
                let reason = rejection.detail.lines().next().unwrap_or_default();
                if reason != last_reason {
                    note(reason);
                    last_reason = reason.to_owned();
                }
            }
            Err(error) => return Err(error),
        }
        sleep(POLL_INTERVAL).await;
    }
}
