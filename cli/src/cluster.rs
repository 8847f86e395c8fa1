//! `bellwether cluster`: bootstraps a cluster, shows its nodes and shards, and drains or removes nodes.

mod drain;
mod init;
mod join;
mod restart_lock;
mod status;
mod voters;

use api_types::cluster::ClusterView;
use clap::{Args, Subcommand};
use serde_json::Value;

use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::decode,
};

/// The API path of the cluster.
pub(crate) const CLUSTER: [&str; 3] = ["api", "v1", "cluster"];
/// The API path of the cluster's nodes.
const NODES: [&str; 4] = ["api", "v1", "cluster", "nodes"];

/// `bellwether cluster`.
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show nodes, shards and replica moves in progress
    #[command(
        after_help = "Examples:\n  bellwether cluster status\n  bellwether cluster status -w                 print again after every change, until interrupted\n  bellwether cluster status -o json | jq '.nodes[] | select(.error)'\n\nExits 1 if a node is unreachable or a shard has no leader."
    )]
    Status(StatusArgs),
    /// Create a cluster, with the node at --server as its first member; run this once
    #[command(
        after_help = "Examples:\n  bellwether cluster init\n  bellwether --server http://127.0.0.1:7430 cluster init          node n2 of `make cluster`\n  bellwether --server unix:data cluster init --admin ann          with `auth:`; data is the node's data_dir\n\nThe other nodes join automatically if their `peers` include a member of the cluster and the\ncluster's CA signed their certificates (see `bellwether certs --help`)."
    )]
    Init(init::InitArgs),
    /// Wait until the node has joined a cluster, and show what is blocking it
    #[command(after_help = "Example:\n  bellwether --server http://127.0.0.1:7430 cluster join")]
    Join,
    /// Show or set the number of voters of each shard
    #[command(
        after_help = "Examples:\n  bellwether cluster voters                    print the number\n  bellwether cluster voters 5                  survive the loss of any two nodes\n\nFive voters need five nodes. With three or four, each shard has three voters until more nodes\njoin. `bellwether cluster status` shows which losses the cluster survives now."
    )]
    Voters {
        /// 3 or 5
        #[arg(value_name = "COUNT")]
        count: Option<usize>,
    },
    /// Transfer a node's leadership and replicas to other nodes, and show the progress
    #[command(
        after_help = "Examples:\n  bellwether cluster drain n3                  returns once n3 is neither a leader nor a voter\n  bellwether cluster drain n3 --resume         return n3 to service"
    )]
    Drain {
        /// Node name or ID
        #[arg(value_name = "NODE")]
        node: String,
        /// Stop draining the node and return it to service
        #[arg(long)]
        resume: bool,
    },
    /// Wait until it is safe to restart a node: all others are up and caught up, and none is restarting
    #[command(
        after_help = "Examples:\n  bellwether cluster wait-to-restart n3 --wait 10m && ssh n3 systemctl restart bellwether\n  bellwether --server unix:data cluster wait-to-restart   for the local node with data_dir data, before stopping it\n  bellwether cluster wait-to-restart n3 --release         cancel the restart\n\nThe command takes a cluster-wide restart lock. The lock is released once the node is back and\ncaught up, or if it does not stop within 2 minutes. Without a quorum the command does not wait,\nbecause a restart may be the fix."
    )]
    WaitToRestart(restart_lock::RestartLockArgs),
    /// Former name of `cluster wait-to-restart`
    #[command(hide = true, after_help = "Example:\n  bellwether cluster turn n3 --wait 10m")]
    Turn(restart_lock::RestartLockArgs),
    /// Remove a node that has lost its disk, and allow its replacement to join
    #[command(
        after_help = "Example:\n  bellwether cluster replace n3\n\nThen start n3 with its certificate and an empty data_dir: it joins as a new node. The command\nfails while the old n3 is reachable, or if a Raft group would lose its quorum."
    )]
    Replace {
        /// Node name or ID
        #[arg(value_name = "NODE")]
        node: String,
    },
    /// Remove a node from the cluster permanently; its ID is never reused
    #[command(
        alias = "remove",
        after_help = "Example:\n  bellwether cluster delete n3\n\nDrain the node first if it is still running. The command fails if a Raft group would lose its\nquorum. The cluster no longer accepts the node's certificate. To bring back a node that has\nlost its disk, use `cluster replace` instead."
    )]
    Delete {
        /// Node name or ID
        #[arg(value_name = "NODE")]
        node: String,
    },
    /// Allow a removed node to join again as a new node
    #[command(
        after_help = "Example:\n  bellwether cluster allow n3\n\nThe cluster rejects the certificate of a removed node, regardless of its data_dir, ID or name.\nThis command allows the next node with that name or certificate to join, once."
    )]
    Allow {
        /// Former node name or ID
        #[arg(value_name = "NODE")]
        node: String,
    },
}

/// `bellwether cluster status`.
#[derive(Debug, Clone, Args)]
pub struct StatusArgs {
    /// Print the status again on every change, until interrupted
    #[arg(short, long)]
    watch: bool,
}

/// Runs a `cluster` subcommand.
pub async fn run(
    command: &ClusterCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ClusterCommand::Status(args) if args.watch => status::watch(client, output).await,
        ClusterCommand::Status(_) => status::show(client, output).await,
        ClusterCommand::Init(args) => init::run(args, client, output).await,
        ClusterCommand::Join => join::wait(client).await,
        ClusterCommand::Voters { count } => voters::run(*count, client, output).await,
        ClusterCommand::Drain { node, resume: false } => drain::run(node, client).await,
        ClusterCommand::Drain { node, resume: true } => {
            client.post(&NODES, &[node, "resume"], &Query::new()).await?;
            note(&format!("{node} is back in service"));
            Ok(Verdict::Good)
        }
        ClusterCommand::WaitToRestart(args) | ClusterCommand::Turn(args) => {
            restart_lock::run(args, client).await
        }
        ClusterCommand::Replace { node } => {
            client.post(&NODES, &[node, "replace"], &Query::new()).await?;
            note(&format!(
                "{node} will be replaced by the next node that joins with its certificate: start it with an empty data_dir"
            ));
            Ok(Verdict::Good)
        }
        ClusterCommand::Delete { node } => {
            client.write(&NODES, node, None).await?;
            note(&format!(
                "{node} is removed; its replicas are moving to other nodes, see `bellwether cluster status`; to \
                 let it join as a new node: bellwether cluster allow {node}"
            ));
            Ok(Verdict::Good)
        }
        ClusterCommand::Allow { node } => {
            client.post(&NODES, &[node, "allow"], &Query::new()).await?;
            note(&format!("{node} may join again, as a new node: start it with an empty data_dir"));
            Ok(Verdict::Good)
        }
    }
}

/// Fetches the node's view of the cluster, decoded and as JSON.
async fn fetch_cluster(client: &Client) -> Result<(ClusterView, Value), CliError> {
    let json = client.get(&CLUSTER, &[], &Query::new()).await?.body;
    Ok((decode(&json)?, json))
}
