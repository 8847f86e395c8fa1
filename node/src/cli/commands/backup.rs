//! `bellwether backup`: backs up a cluster to a directory or a bucket, and restores it.
//!
//! Invariant: a backup is complete if it has a manifest, which is written last and lists the digest of every file.

#[cfg(feature = "s3")]
mod bucket;
mod create;
mod directory;
mod encryption;
mod list;
mod manifest;
mod pick;
mod restore;
mod samples;
pub(crate) mod scheduled;
mod source;
mod store;
mod target;
mod verify;

use std::path::PathBuf;

use clap::Subcommand;
use cli::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
};

use crate::cli::args::RunArgs;

/// `bellwether backup`.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Back up a running cluster
    #[command(
        after_help = "Examples:\n  bellwether backup create /var/backups/bellwether\n  bellwether backup create s3://backups/bellwether    uses AWS_ACCESS_KEY_ID and related variables; set AWS_ENDPOINT_URL for other servers\n  bellwether backup create DIR --stale                back up one node's replicas when there is no quorum\n\nEach backup gets its own directory. Samples that an earlier backup in the same place has are not downloaded again.\nA backup contains the secrets in resource declarations, the digests of tokens, and the key that agents trust."
    )]
    Create {
        /// A directory, or s3://BUCKET/PREFIX
        #[arg(value_name = "DIR-OR-URL")]
        place: String,
        /// Back up the node's own replicas without a quorum; the latest writes may be missing
        #[arg(long)]
        stale: bool,
        /// Leave out the samples of the metric history
        #[arg(long)]
        no_samples: bool,
        /// Encrypt the backup to this age public key (age1...); may be repeated
        #[arg(long, value_name = "KEY")]
        age_recipient: Vec<String>,
    },
    /// Check that a backup is complete and can be restored; exits 1 if not
    #[command(after_help = "Example:\n  bellwether backup verify /var/backups/bellwether")]
    Verify {
        /// A backup, or a directory or s3://BUCKET/PREFIX of backups (the newest is used)
        #[arg(value_name = "DIR-OR-URL")]
        place: String,
        /// Decrypt the backup with the private key in FILE, as `age-keygen` writes it
        #[arg(long, value_name = "FILE")]
        identity: Option<PathBuf>,
    },
    /// List backups
    #[command(after_help = "Example:\n  bellwether backup list s3://backups/bellwether")]
    List {
        /// A directory, or s3://BUCKET/PREFIX
        #[arg(value_name = "DIR-OR-URL")]
        place: String,
    },
    /// Restore the cluster from a backup, on a stopped node with an empty data_dir
    #[command(after_help = "Example:\n  \
        bellwether backup restore /var/backups/bellwether --config /etc/bellwether/bellwether.yaml")]
    Restore {
        /// A backup, or a directory or s3://BUCKET/PREFIX of backups (the newest is used)
        #[arg(value_name = "DIR-OR-URL")]
        place: String,
        /// The node's configuration file
        #[arg(short, long, env = "BELLWETHER_CONFIG", value_name = "FILE")]
        config: PathBuf,
        /// Directory to restore into; overrides node.data_dir
        #[arg(long, value_name = "DIRECTORY")]
        data_dir: Option<String>,
        /// Leave out the samples of the metric history
        #[arg(long)]
        no_samples: bool,
        /// Decrypt the backup with the private key in FILE, as `age-keygen` writes it
        #[arg(long, value_name = "FILE")]
        identity: Option<PathBuf>,
    },
}

/// Runs the subcommands that need a node.
pub(crate) async fn run(
    command: &BackupCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        BackupCommand::Create { place, stale, no_samples, age_recipient } => {
            let recipients = encryption::normalize_recipients(age_recipient)
                .map_err(|reason| CliError::Usage(format!("--age-recipient: {reason}")))?;
            let store = store::open(place)?;
            let target = target::Target {
                store: store.as_ref(),
                recipients: &recipients,
                with_samples: !no_samples,
                control: None,
            };
            create::run(&source::RemoteNode { client, stale: *stale }, &target, output).await
        }
        _ => unreachable!("handled by `offline`"),
    }
}

/// Runs the subcommands that need no node.
pub(crate) async fn offline(command: &BackupCommand, output: &Output) -> Result<Verdict, CliError> {
    match command {
        BackupCommand::Create { .. } => unreachable!("handled by `run`"),
        BackupCommand::Verify { place, identity } => {
            verify::run(place, identity.as_deref(), output).await
        }
        BackupCommand::List { place } => list::run(place, output).await,
        BackupCommand::Restore { place, config, data_dir, no_samples, identity } => {
            let args = RunArgs {
                config: Some(config.clone()),
                insecure: false,
                listen_http: None,
                data_dir: data_dir.clone(),
                accept_data_loss: false,
            };
            restore::run(place, &args.config_inputs(), identity.as_deref(), !no_samples, output)
                .await
        }
    }
}
