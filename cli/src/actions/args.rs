//! The subcommands and flags of `bellwether action`.

use clap::{Args, Subcommand};
use model::ResourceId;
use serde_json::{Value, json};

use crate::args::selector;

/// The states of a run. The crate that defines them depends on `raft`, so a test of the binary compares the lists.
const STATES: [&str; 12] = [
    "preparing",
    "awaiting_approval",
    "queued",
    "running",
    "verifying",
    "succeeded",
    "failed",
    "unknown",
    "dry_run",
    "rejected",
    "expired",
    "cancelled",
];

/// `bellwether action`.
#[derive(Debug, Subcommand)]
pub enum ActionsCommand {
    /// List the configured actions with their modes and limits
    #[command(
        after_help = "Examples:\n  bellwether action list\n  bellwether action list --resource endpoint:shop"
    )]
    List {
        /// Only actions that apply to this resource
        #[arg(long, value_name = "ID")]
        resource: Option<ResourceId>,
    },
    /// Run an action, and wait until each run has finished or awaits approval
    #[command(after_help = "Examples:\n  \
        bellwether action run restart-shop endpoint:shop --dry-run\n  \
        bellwether action run restart-shop -l team=shop --comment 'memory leak'\n\n\
        Exits 1 unless every run succeeds, is a dry run or awaits approval. Interrupting the command cancels nothing.")]
    Run(StartArgs),
    /// Approve runs that another person, an alert or a schedule requested
    #[command(after_help = "Example:\n  bellwether action approve 12 13")]
    Approve(DecisionArgs),
    /// Reject runs whose calls have not begun
    #[command(
        after_help = "Example:\n  bellwether action reject 12 --comment 'not during the sale'"
    )]
    Reject(DecisionArgs),
    /// List runs, newest first, or show one with its output
    #[command(after_help = "Examples:\n  \
        bellwether action history --state awaiting_approval\n  \
        bellwether action history --action restart-shop --resource endpoint:shop\n  \
        bellwether action history 12")]
    History(HistoryArgs),
    /// Stop all actions in the cluster; a call that was already sent is not undone
    #[command(after_help = "Example:\n  bellwether action stop --comment 'network outage'")]
    Stop(Author),
    /// Allow actions again after `stop`; needs the admin role
    #[command(after_help = "Example:\n  bellwether action resume")]
    Resume(Author),
}

impl ActionsCommand {
    /// Returns the arguments that may be short names of resources.
    pub fn resources_mut(&mut self) -> &mut [ResourceId] {
        match self {
            Self::List { resource } | Self::History(HistoryArgs { resource, .. }) => {
                resource.as_mut_slice()
            }
            Self::Run(args) => &mut args.resources,
            _ => &mut [],
        }
    }
}

/// The person who makes a change, and their reason.
#[derive(Debug, Args)]
pub struct Author {
    /// Reason, for the history
    #[arg(long, value_name = "TEXT")]
    comment: Option<String>,
    /// Your name, if the node does not require authentication
    #[arg(long, env = "USER", value_name = "NAME")]
    by: Option<String>,
}

impl Author {
    pub(super) fn body(&self) -> Value {
        let fields = [("by", &self.by), ("comment", &self.comment)].into_iter();
        let given = fields.filter(|(_, text)| text.as_ref().is_some_and(|text| !text.is_empty()));
        given.map(|(name, text)| (name, json!(text))).collect()
    }
}

/// `bellwether action run`.
#[derive(Debug, Args)]
pub struct StartArgs {
    /// Name of the action
    pub(super) name: String,
    /// Resource IDs or unique short names; none for an action without a target
    #[arg(value_name = "RESOURCE")]
    pub(super) resources: Vec<ResourceId>,
    /// Select among the action's resources by label
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector, conflicts_with = "resources")]
    pub(super) selector: Option<String>,
    /// Show the plan and change nothing
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Return as soon as the request is stored
    #[arg(long)]
    pub(super) no_wait: bool,
    #[command(flatten)]
    pub(super) author: Author,
}

/// `bellwether action approve` and `reject`.
#[derive(Debug, Args)]
pub struct DecisionArgs {
    /// Run numbers
    #[arg(value_name = "RUN", required = true)]
    pub(super) runs: Vec<u64>,
    #[command(flatten)]
    pub(super) author: Author,
}

/// `bellwether action history`.
#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// Run number [default: list the latest runs]
    #[arg(conflicts_with_all = ["action", "resource", "incident", "state", "limit"])]
    pub(super) run: Option<u64>,
    /// Only runs of this action
    #[arg(long, value_name = "NAME")]
    pub(super) action: Option<String>,
    /// Only runs on this resource
    #[arg(long, value_name = "ID")]
    pub(super) resource: Option<ResourceId>,
    /// Only runs that belong to this incident
    #[arg(long, value_name = "NUMBER")]
    pub(super) incident: Option<u64>,
    /// Only runs in this state
    #[arg(long, value_parser = STATES)]
    pub(super) state: Option<String>,
    /// Maximum number of runs
    #[arg(long, value_name = "N", default_value_t = 30, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    pub(super) limit: u16,
}
