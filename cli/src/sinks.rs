//! `bellwether sink`: lists event sinks and resets their cursors.

mod list;
mod reset;

use clap::{Args, Subcommand};
use model::delivery::ResetTo;

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::Output,
};

pub(crate) use reset::{acknowledged, fetch_sink, reset};

/// The API path of the sinks.
pub(crate) const SINKS: [&str; 3] = ["api", "v1", "sinks"];

/// The subcommands of `bellwether sink`. Without one, the sinks are listed.
#[derive(Debug, Subcommand)]
pub enum SinksCommand {
    /// List event sinks with their state and lag
    #[command(after_help = "Example:\n  bellwether sink list")]
    List,
    /// Resend events to a sink, or skip those that it has not acknowledged
    Reset(ResetArgs),
}

/// `bellwether sink reset`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether sink reset NAME --to oldest          resend all stored events\n  bellwether sink reset NAME --to latest          skip all unacknowledged events\n  bellwether sink reset NAME --to 3:1200          continue shard 3 with event 1200\n\nResent events keep their ids, so a consumer that deduplicates by id sees none twice.\nThe command asks for confirmation first."
)]
pub struct ResetArgs {
    /// Name of the sink
    #[arg(value_name = "NAME")]
    name: String,
    /// Event to continue with
    #[arg(long, value_name = "oldest|latest|SHARD:OFFSET")]
    to: ResetTo,
    /// Do not ask for confirmation
    #[arg(short, long)]
    yes: bool,
}

/// Runs `bellwether sink`.
pub async fn run(
    command: Option<&SinksCommand>,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    match command {
        None | Some(SinksCommand::List) => list::run(client, output).await,
        Some(SinksCommand::Reset(args)) => reset::run(args, client, output).await,
    }
}
