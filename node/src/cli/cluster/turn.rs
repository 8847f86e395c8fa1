//! `bellwether cluster turn`: waits until a node may be away for a restart.

use std::time::{Duration, Instant};

use api::response::{ClusterView, TurnView};
use clap::Args;
use model::Millis;
use tokio::time::sleep;

use super::{NODES, ask};
use crate::cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::note,
    rows::decode,
};

/// Between two looks; each keeps the node's place in the queue.
const LOOK: Duration = Duration::from_secs(1);

/// `bellwether cluster turn`.
#[derive(Debug, Clone, Args)]
pub(crate) struct TurnArgs {
    /// The node, by its name, or else by its id; the one that is asked if absent
    #[arg(value_name = "NODE")]
    node: Option<String>,
    /// Wait no longer than this, and exit 1 then
    #[arg(long, value_name = "DURATION")]
    wait: Option<Millis>,
    /// Give the turn back: the node is not stopped after all
    #[arg(long, conflicts_with = "wait")]
    release: bool,
}

pub(super) async fn run(args: &TurnArgs, client: &Client) -> Result<Verdict, CliError> {
    let node = match &args.node {
        Some(node) => node.clone(),
        None => own_name(&ask(client).await?.0),
    };
    if args.release {
        client.delete(&NODES, &[&node, "turn"]).await?;
        note(&format!("{node} has no turn, and waits for none"));
        return Ok(Verdict::Good);
    }
    let (began, mut told) = (Instant::now(), String::new());
    loop {
        let answer = client.post(&NODES, &[&node, "turn"], &Query::new()).await?.body;
        let TurnView { may_go, reason } = decode(&answer)?;
        if may_go {
            note(&format!("{node} may be stopped: {reason}"));
            return Ok(Verdict::Good);
        }
        if reason != told {
            note(&format!("{node} waits for its turn: {reason}"));
            told.clone_from(&reason);
        }
        if let Some(most) =
            args.wait.filter(|most| began.elapsed() >= Duration::from_millis(most.0))
        {
            // It is to keep no other waiting.
            client.delete(&NODES, &[&node, "turn"]).await?;
            note(&format!("{node} has no turn after {most}: {reason}"));
            return Ok(Verdict::Bad);
        }
        sleep(LOOK).await;
    }
}

/// The name of the node that has answered; its id if it has none yet.
fn own_name(cluster: &ClusterView) -> String {
    let own = cluster.nodes.iter().find(|node| node.node_id == cluster.node_id);
    let name = own.map(|node| node.name.clone()).filter(|name| !name.is_empty());
    name.unwrap_or_else(|| cluster.node_id.to_string())
}
