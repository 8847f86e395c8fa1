//! The commands and flags of the CLI.

#[cfg(test)]
mod tests;
mod topic;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use clap_complete::Shell;
use cli::{
    actions::ActionsCommand,
    add::AddArgs,
    agent::AgentCommand,
    alerting::AlertingCommand,
    analyze::AnalyzeCommand,
    approval::ApprovalCommand,
    args::{Common, CoverageArgs, GetArgs, ListArgs, MaintenanceCommand, TailArgs},
    audit::AuditCommand,
    certs::CertsArgs,
    cluster::ClusterCommand,
    cost::CostArgs,
    delete::DeleteArgs,
    dependencies::DependenciesArgs,
    import::ImportCommand,
    login::LoginArgs,
    maintenance::pause::PauseArgs,
    objects::ObjectsCommand,
    ports::PortsCommand,
    query::QueryArgs,
    replay::ReplayArgs,
    route::RouteCommand,
    series::SeriesCommand,
    sinks::SinksCommand,
    subscriptions::SubscriptionsArgs,
    token::TokenCommand,
    user::UserCommand,
};
use model::ResourceId;

use super::commands::{
    analysis::AnalysisCommand,
    backup::BackupCommand,
    bench::BenchArgs,
    config::ConfigCommand,
    rules::{CheckFiles, TestCommand},
    sources::SourcesArgs,
};
use crate::config::ConfigInputs;
use topic::TopicArgs;

/// Monitors infrastructure and reports health changes as ordered events without gaps.
#[derive(Debug, Parser)]
#[command(
    name = "bellwether",
    version,
    propagate_version = false,
    subcommand_required = true,
    arg_required_else_help = true,
    after_help = "Examples:\n  bellwether run                        monitor this host, without any configuration\n  bellwether get                        list resources and their health\n  bellwether get endpoint -w            list endpoints, then watch for changes\n  bellwether describe host:n1           show the details of one resource\n  bellwether coverage --since 1h        show how many scheduled checks ran\n\nExit codes: 0 success, 1 failure, 2 usage error, 3 the node is unreachable."
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) common: Common,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The top-level commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a node
    Run(RunArgs),
    /// Validate a configuration, rules or routes without running them
    #[command(subcommand)]
    Check(CheckCommand),
    /// Show the keys of the configuration, and the keys and metrics of checks, sources and sinks
    #[command(
        after_help = "Examples:\n  bellwether explain                    all sections, and the kinds of check, source, sink and receiver\n  bellwether explain resource           the keys and types of a resource\n  bellwether explain http               the keys, metrics and an example of the http check\n  bellwether explain history            the keys of a configuration section\n  bellwether explain node.memory_limit  one key"
    )]
    Explain {
        /// `resource`, `thresholds`, a configuration section, or a kind of check, source, sink or receiver, optionally followed by .KEY
        #[arg(value_name = "NAME")]
        kind: Option<String>,
        /// Print a reference page of the manual: checks (the default), cli, configuration or resource-reference
        #[arg(long, hide = true)]
        page: bool,
    },
    /// List resources and their health
    Get(GetArgs),
    /// List resources; `resource list` is the same as `get`
    #[command(subcommand, alias = "resources")]
    Resource(ResourceCommand),
    /// Show the details of a resource, with its recent events and coverage
    #[command(after_help = "Example:\n  bellwether describe endpoint:shop")]
    Describe {
        /// Resource ID, or a unique short name such as shop
        #[arg(value_name = "ID")]
        id: ResourceId,
    },
    /// Monitor a URL or address; the kind of check is guessed
    Add(AddArgs),
    /// Delete resources that were added with `add`, the dashboard or the API
    Delete(DeleteArgs),
    /// List, follow, verify and replay events
    #[command(subcommand)]
    Events(EventsCommand),
    /// Show how many scheduled checks ran, and why others were missed
    Coverage(CoverageArgs),
    /// Manage maintenance windows, during which resources are shown as MAINTENANCE
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
    /// Stop the checks and health alerts of resources until they are resumed
    #[command(after_help = "Example:\n  bellwether pause shop")]
    Pause(PauseArgs),
    /// Start the checks of paused resources again
    #[command(after_help = "Example:\n  bellwether resume shop")]
    Resume(PauseArgs),
    /// Generate, apply, compare and roll back the configuration
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Make a running node reload its configuration files; an invalid file changes nothing
    #[command(after_help = "Example:\n  bellwether reload")]
    Reload,
    /// Summarize health and current problems by root cause; exits 1 if there is a problem
    #[command(after_help = "Examples:\n  bellwether status\n  bellwether status -o json")]
    Status,
    /// Convert the checks of Gatus or blackbox exporter to a configuration
    #[command(subcommand)]
    Import(ImportCommand),
    /// List event sinks with their state and lag
    #[command(
        after_help = "Examples:\n  bellwether sinks                                 list sinks with their state and lag\n  bellwether sinks reset NAME --to oldest          send all stored events again"
    )]
    Sinks {
        #[command(subcommand)]
        command: Option<SinksCommand>,
    },
    /// List discovery sources (Kubernetes, clouds) and their state; exits 1 if one is failing
    Sources(SourcesArgs),
    /// Show which service connects to which, and accept suggested dependencies
    Dependencies(DependenciesArgs),
    /// List the open ports that a `ports` check found, and accept new ones
    #[command(subcommand)]
    Ports(PortsCommand),
    /// Run a PromQL query, and show the result as a table or chart
    Query(QueryArgs),
    /// Show which metrics and labels have the most time series
    #[command(subcommand)]
    Series(SeriesCommand),
    #[command(flatten)]
    Alerting(AlertingCommand),
    #[command(flatten)]
    Objects(ObjectsCommand),
    /// Test alert routing before you apply it
    #[command(subcommand)]
    Route(RouteCommand),
    /// Run unit tests for alerting rules
    #[command(subcommand)]
    Test(TestCommand),
    /// Run, approve and stop the configured actions, such as restarts
    #[command(subcommand)]
    Actions(ActionsCommand),
    #[command(flatten)]
    Analysis(AnalysisCommand),
    /// Run the node's anomaly detection, forecasts or cause ranking on CSV files
    #[command(subcommand)]
    Analyze(AnalyzeCommand),
    /// Show cloud cost by owner, resource or day, and list wasted spend
    Cost(CostArgs),
    /// Manage the subscriptions that a sink stores for its consumers
    Subscriptions(SubscriptionsArgs),
    /// Create a cluster, show its state, and add or remove nodes
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Enrol, list and revoke agents
    #[command(subcommand)]
    Agent(AgentCommand),
    /// Sign in with a password, and store the session for later commands
    Login(LoginArgs),
    /// End the session that `login` stored
    #[command(after_help = "Example:\n  bellwether logout")]
    Logout,
    /// Invite, change, disable and delete users
    #[command(subcommand, alias = "users")]
    User(UserCommand),
    /// Create, list and revoke API tokens
    #[command(subcommand)]
    Token(TokenCommand),
    /// Show your identity, role and scope
    #[command(after_help = "Example:\n  bellwether whoami")]
    Whoami,
    /// List, approve and reject changes that wait for a second admin
    #[command(subcommand, alias = "approvals")]
    Approval(ApprovalCommand),
    /// List, export and verify the audit log
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Back up and restore the cluster
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Create a certificate authority for a cluster, and a certificate for each node
    Certs(CertsArgs),
    /// Measure the latency and throughput of durable writes on this machine's disk
    Bench(BenchArgs),
    /// Print a shell completion script
    #[command(
        after_help = "Example:\n  bellwether completion bash > /etc/bash_completion.d/bellwether"
    )]
    Completion {
        /// Shell to generate the script for
        shell: Shell,
    },
    /// Print the version
    #[command(after_help = "Example:\n  bellwether version -o json")]
    Version,
}

/// `bellwether run`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether run                                 run the embedded quick start\n  bellwether run --config bellwether.yaml        load this file and the conf.d/*.yaml next to it\n  BELLWETHER_NODE__NAME=n2 bellwether run --config bellwether.yaml --data-dir /var/lib/n2"
)]
pub(crate) struct RunArgs {
    /// Configuration file; without one, the node monitors this host and itself
    #[arg(short, long, env = "BELLWETHER_CONFIG", value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Allow listening on non-loopback addresses without TLS and authentication
    #[arg(long)]
    pub(crate) insecure: bool,
    /// HTTP listen address; overrides listen.http
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen_http: Option<String>,
    /// Directory for the node's state; overrides node.data_dir
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) data_dir: Option<String>,
    /// Start a single node once despite the loss of acknowledged data (its log is truncated, or a sink has events that
    /// the node does not have). The data stays lost, and the cluster starts a new incarnation
    #[arg(long)]
    pub(crate) accept_data_loss: bool,
}

impl RunArgs {
    /// Returns the configuration inputs, including this process's environment.
    pub(crate) fn config_inputs(&self) -> ConfigInputs {
        ConfigInputs {
            file: self.config.clone(),
            environment: std::env::vars_os().collect(),
            listen_http: self.listen_http.clone(),
            data_dir: self.data_dir.clone(),
            ..ConfigInputs::default()
        }
    }
}

/// `bellwether check`.
#[derive(Debug, Subcommand)]
pub(crate) enum CheckCommand {
    /// Validate a configuration, and print every problem with its file, line and key
    #[command(
        after_help = "Examples:\n  bellwether check config bellwether.yaml\n  bellwether check config bellwether.yaml -o json    machine-readable output\n  bellwether check config shared.yaml --applied      a file for `config apply`\n  bellwether check config n1.yaml --syntax-only      in CI, without the keys and certificates\n  bellwether check config --schema                   print the JSON Schema for editors"
    )]
    Config {
        /// Configuration file; the conf.d/*.yaml next to it and the environment are also read
        #[arg(value_name = "FILE", required_unless_present = "schema")]
        file: Option<PathBuf>,
        /// Print the JSON Schema of the configuration
        #[arg(long, conflicts_with = "file")]
        schema: bool,
        /// Validate the file as `config apply` would
        #[arg(long, conflicts_with = "schema")]
        applied: bool,
        /// Only warn about unreadable keys and certificates, and about names that the cluster may store
        #[arg(long, conflicts_with = "schema")]
        syntax_only: bool,
    },
    #[command(flatten)]
    Files(CheckFiles),
}

/// `bellwether resource`.
#[derive(Debug, Subcommand)]
pub(crate) enum ResourceCommand {
    /// List resources and their health
    #[command(
        after_help = "Examples:\n  bellwether resource list\n  bellwether resource list endpoint -l team=shop -o json"
    )]
    List(GetArgs),
}

/// `bellwether events`.
#[derive(Debug, Subcommand)]
pub(crate) enum EventsCommand {
    /// List past events, oldest first
    #[command(
        after_help = "Examples:\n  bellwether events list --since 1h                 events of all resources\n  bellwether events list --type removed --since 7d  deleted resources, with time and owner\n  bellwether events list host:n1 --after 17 -o json"
    )]
    List(ListArgs),
    /// Print events as they happen, until interrupted; resumes without a gap after a disconnect
    #[command(
        after_help = "Examples:\n  bellwether events tail\n  bellwether events tail -l team=shop -o json | jq .data.reason\n  bellwether events tail --pulsar pulsar://broker:6650 --oldest    the topic's stored events, then new ones"
    )]
    Tail {
        #[command(flatten)]
        args: TailArgs,
        #[command(flatten)]
        topic: Box<TopicArgs>,
    },
    /// Check event files or a topic for gaps, wrong order, duplicates and incomplete lines
    #[command(
        after_help = "Examples:\n  bellwether events verify                                  the files of the node's file sink\n  bellwether events verify data/events.jsonl                one file\n  bellwether events verify n1/events*.jsonl n2/events*.jsonl  all nodes, including rotated files\n  bellwether events verify --pulsar pulsar://broker:6650     all events in a topic\n  bellwether events verify --kafka broker:9092 --topic infrastructure.status\n\nAfter a crash, a topic may contain an event more than once. Such duplicates are counted but are not errors."
    )]
    Verify {
        /// JSON Lines files, in any order [default: the files of a single node's file sink]
        #[arg(value_name = "FILE", conflicts_with = "broker")]
        files: Vec<PathBuf>,
        #[command(flatten)]
        topic: Box<TopicArgs>,
    },
    /// Re-evaluate past health changes, optionally with other thresholds, or resend stored events to a sink
    Replay(ReplayArgs),
}
