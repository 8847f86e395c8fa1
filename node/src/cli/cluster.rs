//! `bellwether cluster`: founds a cluster, shows its nodes and shards, and moves nodes out.

mod drain;
mod init;
mod join;
mod status;
mod turn;

use api::response::ClusterView;
use clap::{Args, Subcommand};
use serde_json::Value;

use super::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::decode,
};

/// Where the cluster is asked for.
pub(super) const CLUSTER: [&str; 3] = ["api", "v1", "cluster"];
/// And its nodes.
const NODES: [&str; 4] = ["api", "v1", "cluster", "nodes"];

/// `bellwether cluster`.
#[derive(Debug, Subcommand)]
pub(crate) enum ClusterCommand {
    /// Show nodes, shards and what is being moved
    #[command(after_help = "Examples:\n  \
        bellwether cluster status\n  \
        bellwether cluster status -w                 after every change, until interrupted\n  \
        bellwether cluster status -o json | jq '.nodes[] | select(.error)'\n\n\
        Exits 1 if a node does not answer or a shard has no leader.")]
    Status(StatusArgs),
    /// Found a cluster, once, with the node that is asked as its first member
    #[command(after_help = "Examples:\n  \
        bellwether cluster init\n  \
        bellwether --server http://127.0.0.1:7430 cluster init          node n2 of `make cluster`\n  \
        bellwether --server unix:data cluster init --admin ann          with `auth:`; data is the node's data_dir\n\n\
        The other nodes join by themselves: their `peers` name a node of the cluster, and its\n\
        authority has signed their certificates (see `bellwether certs --help`).")]
    Init(init::InitArgs),
    /// Wait until the node has joined a cluster, and show what it waits for
    #[command(after_help = "Example:\n  bellwether --server http://127.0.0.1:7430 cluster join")]
    Join,
    /// Transfer a node's leadership and replicas to other nodes, and show the progress
    #[command(after_help = "Examples:\n  \
        bellwether cluster drain n3                  returns when n3 leads and votes nowhere any more\n  \
        bellwether cluster drain n3 --resume         let it take part again")]
    Drain {
        /// The node, by its name, or else by its id
        #[arg(value_name = "NODE")]
        node: String,
        /// Stop draining the node, and let it take part again
        #[arg(long)]
        resume: bool,
    },
    /// Wait until a node may be away for a restart: one at a time, while all others are up and level
    #[command(after_help = "Examples:\n  \
        bellwether cluster turn n3 --wait 10m && ssh n3 systemctl restart bellwether\n  \
        bellwether --server unix:data cluster turn   the node whose data_dir is data, before it is stopped\n  \
        bellwether cluster turn n3 --release         it is not restarted after all\n\n\
        The turn ends once the node is back and level, or if it does not stop within 2 minutes. It is\n\
        not waited for if the cluster has no majority: restarts may be what it needs.")]
    Turn(turn::TurnArgs),
    /// Take a node that has lost its disk out of the cluster, and let its successor in
    #[command(after_help = "Example:\n  bellwether cluster replace n3\n\n\
        Then start n3 with its certificate and an empty data_dir: it joins as a new node. This is\n\
        refused while the former n3 answers, and if a group would lose its quorum.")]
    Replace {
        /// The node, by its name, or else by its id
        #[arg(value_name = "NODE")]
        node: String,
    },
    /// Take a node out of the cluster for good; its id is never used again
    #[command(after_help = "Example:\n  bellwether cluster remove n3\n\n\
        Drain the node first if it still runs. The removal is refused if a group would lose its\n\
        quorum. The cluster no longer accepts the node's certificate. If the node has lost its disk\n\
        and is to come back, use `cluster replace`.")]
    Remove {
        /// The node, by its name, or else by its id
        #[arg(value_name = "NODE")]
        node: String,
    },
    /// Allow a node that was removed to join again, as a new one
    #[command(after_help = "Example:\n  bellwether cluster allow n3\n\n\
        The cluster does not accept the certificate of a removed node, whatever data_dir, id or name\n\
        it has. This command allows the next node with that name or certificate to join, once.")]
    Allow {
        /// The node, by its former name, or else by its id
        #[arg(value_name = "NODE")]
        node: String,
    },
}

/// `bellwether cluster status`.
#[derive(Debug, Clone, Args)]
pub(crate) struct StatusArgs {
    /// Show it again whenever it has changed, until interrupted
    #[arg(short, long)]
    watch: bool,
}

/// Does it.
pub(super) async fn run(
    command: &ClusterCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        ClusterCommand::Status(args) if args.watch => status::watch(client, output).await,
        ClusterCommand::Status(_) => status::show(client, output).await,
        ClusterCommand::Init(args) => init::run(args, client, output).await,
        ClusterCommand::Join => join::wait(client).await,
        ClusterCommand::Drain { node, resume: false } => drain::run(node, client).await,
        ClusterCommand::Drain { node, resume: true } => {
            client.post(&NODES, &[node, "resume"], &Query::new()).await?;
            note(&format!("{node} takes part again"));
            Ok(Verdict::Good)
        }
        ClusterCommand::Turn(args) => turn::run(args, client).await,
        ClusterCommand::Replace { node } => {
            client.post(&NODES, &[node, "replace"], &Query::new()).await?;
            note(&format!(
                "{node} is replaced by the next one with its certificate: start it with an empty data_dir"
            ));
            Ok(Verdict::Good)
        }
        ClusterCommand::Remove { node } => {
            client.write(&NODES, node, None).await?;
            note(&format!(
                "{node} is removed; its replicas go to others, see `bellwether cluster status`; to have it back as a \
                 new node: bellwether cluster allow {node}"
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

/// The cluster, as the asked node shows it.
async fn ask(client: &Client) -> Result<(ClusterView, Value), CliError> {
    let json = client.get(&CLUSTER, &[], &Query::new()).await?.body;
    Ok((decode(&json)?, json))
}
