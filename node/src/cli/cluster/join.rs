//! `bellwether cluster join`: waits until the node is a member of a cluster.

use std::time::Duration;

use reqwest::StatusCode;
use tokio::time::sleep;

use super::ask;
use crate::cli::{
    client::Client,
    error::{CliError, Verdict},
    output::note,
    rows::dash,
};

const LOOK: Duration = Duration::from_secs(1);

pub(super) async fn wait(client: &Client) -> Result<Verdict, CliError> {
    let mut told = String::new();
    loop {
        match ask(client).await {
            Ok((cluster, _)) => {
                let (node, name) = (cluster.node_id, dash(&cluster.name));
                note(&format!("joined as node {node} of cluster {name}"));
                return Ok(Verdict::Good);
            }
            Err(CliError::Refused(refusal))
                if refusal.status == StatusCode::SERVICE_UNAVAILABLE =>
            {
                // The later lines (retry delay and request id) change on every request.
                let why = refusal.detail.lines().next().unwrap_or_default();
                if why != told {
                    note(why);
                    told = why.to_owned();
                }
            }
            Err(error) => return Err(error),
        }
        sleep(LOOK).await;
    }
}
