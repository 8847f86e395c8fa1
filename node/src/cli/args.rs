//! The commands and flags of the CLI.

#[cfg(test)]
mod tests;
mod topic;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use model::{HealthStatus, Millis, ResourceId, WallTime, selector::Selector};
use reqwest::Url;

pub(crate) use super::agent::AgentCommand;
use super::alerting::{AlertingCommand, CheckFiles};
use super::analysis::{AnalysisCommand, analyze::AnalyzeCommand};
pub(crate) use super::audit::AuditCommand;
pub(crate) use super::backup::BackupCommand;
pub(crate) use super::bench::BenchArgs;
pub(crate) use super::certs::CertsArgs;
use super::client::{Credentials, SOCKET};
pub(crate) use super::cluster::ClusterCommand;
pub(crate) use super::config::ConfigCommand;
pub(crate) use super::cost::CostArgs;
use super::dependencies::DependenciesArgs;
pub(crate) use super::events::Kind;
use super::import::ImportCommand;
use super::ports::PortsCommand;
pub(crate) use super::query::QueryArgs;
pub(crate) use super::replay::ReplayArgs;
pub(crate) use super::series::SeriesCommand;
pub(crate) use super::sinks::SinksCommand;
pub(crate) use super::sources::SourcesArgs;
pub(crate) use super::subscriptions::SubscriptionsArgs;
pub(crate) use super::token::TokenCommand;
use crate::config::ConfigInputs;
pub(crate) use topic::TopicArgs;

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

/// The help heading of the global flags.
const COMMON: &str = "Common options";

/// The global flags.
#[derive(Debug, Clone, Args)]
pub(crate) struct Common {
    /// URL of the node, or unix:PATH for its local socket
    // The variable may contain a password, so help does not show its value.
    #[arg(help_heading = COMMON, long, global = true, env = "BELLWETHER_SERVER", value_name = "URL",
        hide_env_values = true, default_value = "http://127.0.0.1:7420", value_parser = server)]
    pub(crate) server: Url,
    #[command(flatten)]
    pub(crate) credentials: Credentials,
    /// Output format
    #[arg(help_heading = COMMON, short, long, global = true, value_enum, default_value_t = Format::Table)]
    pub(crate) output: Format,
    /// Disable coloured output (same as setting NO_COLOR)
    #[arg(help_heading = COMMON, long, global = true)]
    pub(crate) no_color: bool,
}

/// The output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// Human-readable table
    Table,
    /// Table that is not truncated to the terminal width
    Wide,
    /// The node's response as indented JSON; one object per line when watching
    Json,
    /// The node's response as YAML
    Yaml,
    /// Names or IDs only
    Name,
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
    /// Show the details of a resource, with its recent events and coverage
    #[command(after_help = "Example:\n  bellwether describe endpoint:shop")]
    Describe {
        /// Resource ID, or a unique short name such as shop
        #[arg(value_name = "ID")]
        id: ResourceId,
    },
    /// Monitor a URL or address; the kind of check is guessed
    Add(super::add::AddArgs),
    /// Delete resources that were added with `add`, the dashboard or the API
    Delete(super::delete::DeleteArgs),
    /// List, follow, verify and replay events
    #[command(subcommand)]
    Events(EventsCommand),
    /// Show how many scheduled checks ran, and why others were missed
    Coverage(CoverageArgs),
    /// Manage maintenance windows, during which resources are shown as MAINTENANCE
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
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
    /// Run, approve and stop the configured actions, such as restarts
    #[command(subcommand)]
    Actions(super::actions::ActionsCommand),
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
    /// Create, list and revoke API tokens
    #[command(subcommand)]
    Token(TokenCommand),
    /// Show your identity, role and scope
    #[command(after_help = "Example:\n  bellwether whoami")]
    Whoami,
    /// List, export and verify the audit log of changes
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
        }
    }
}

/// `bellwether check`.
#[derive(Debug, Subcommand)]
pub(crate) enum CheckCommand {
    /// Validate a configuration, and print every problem with its file, line and key
    #[command(
        after_help = "Examples:\n  bellwether check config bellwether.yaml\n  bellwether check config bellwether.yaml -o json    machine-readable output\n  bellwether check config --schema                   print the JSON Schema for editors"
    )]
    Config {
        /// Configuration file; the conf.d/*.yaml next to it and the environment are also read
        #[arg(value_name = "FILE", required_unless_present = "schema")]
        file: Option<PathBuf>,
        /// Print the JSON Schema of the configuration
        #[arg(long, conflicts_with = "file")]
        schema: bool,
    },
    #[command(flatten)]
    Files(CheckFiles),
}

/// `bellwether get`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether get                                all resources\n  bellwether get endpoint -l team=shop          filter by type and label\n  bellwether get pods -n web                    kubectl names work: nodes, deploy, svc, pvc …\n  bellwether get host:n1 -o json                one resource as JSON\n  bellwether get --status critical -w           critical resources, then watch for changes\n  bellwether get -l team=shop --exit-status     exit 1 unless all of them are HEALTHY"
)]
pub(crate) struct GetArgs {
    /// A resource type such as ENDPOINT or pods, or a resource ID [default: all resources]
    #[arg(value_name = "TYPE|ID")]
    pub(crate) what: Option<String>,
    /// Only resources with these labels, such as `team=shop,tier in (web,api),!test`
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    pub(crate) selector: Option<String>,
    /// Only resources in this namespace
    #[arg(short, long, value_name = "NAMESPACE")]
    pub(crate) namespace: Option<String>,
    /// List all namespaces (the default; accepted for compatibility with kubectl)
    #[arg(short = 'A', long, hide = true, conflicts_with = "namespace")]
    pub(crate) all_namespaces: bool,
    /// Only resources with this health
    #[arg(long, value_name = "STATUS", ignore_case = true,
        value_parser = status)]
    pub(crate) status: Option<HealthStatus>,
    /// After listing, watch for changes until interrupted
    #[arg(short, long, conflicts_with = "exit_status")]
    pub(crate) watch: bool,
    /// Exit 1 unless at least one resource matches and all matches are HEALTHY
    #[arg(long)]
    pub(crate) exit_status: bool,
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
    Tail(TailArgs),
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

/// `bellwether events list`.
#[derive(Debug, Clone, Args)]
pub(crate) struct ListArgs {
    /// Resource ID [default: all resources]
    #[arg(value_name = "ID")]
    pub(crate) id: Option<ResourceId>,
    /// Only events within this duration
    #[arg(long, value_name = "DURATION", conflicts_with = "id")]
    pub(crate) since: Option<Millis>,
    /// Only events of this kind
    #[arg(
        long = "type",
        value_name = "KIND",
        value_enum,
        ignore_case = true,
        conflicts_with = "id"
    )]
    pub(crate) kind: Option<Kind>,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector, conflicts_with = "id")]
    pub(crate) selector: Option<String>,
    /// Only events after this sequence number of the resource
    #[arg(long, value_name = "SEQUENCE", default_value_t = 0, requires = "id")]
    pub(crate) after: u64,
    /// Maximum number of events: the newest, or for one resource the first ones after --after
    #[arg(long, value_name = "N", default_value_t = 500,
        value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) limit: u32,
}

/// `bellwether events tail`.
#[derive(Debug, Clone, Args)]
pub(crate) struct TailArgs {
    /// Follow new events (the default; accepted for compatibility with tail)
    #[arg(short, long, hide = true)]
    pub(crate) follow: bool,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector,
        conflicts_with = "broker")]
    pub(crate) selector: Option<String>,
    /// Only resources in this namespace
    #[arg(short, long, value_name = "NAMESPACE", conflicts_with = "broker")]
    pub(crate) namespace: Option<String>,
    /// Only this resource
    #[arg(long, value_name = "ID")]
    pub(crate) resource: Option<ResourceId>,
    /// Start with the oldest event in the topic
    #[arg(long, requires = "broker")]
    pub(crate) oldest: bool,
    #[command(flatten)]
    pub(crate) topic: Box<TopicArgs>,
}

/// `bellwether coverage`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether coverage --since 1h\n  bellwether coverage --since 7d endpoint:shop\n  bellwether coverage --missed            list resources with missed checks, and the reasons\n\nExits 1 if the counts do not add up to the scheduled checks."
)]
pub(crate) struct CoverageArgs {
    /// Resource ID [default: all resources]
    #[arg(value_name = "ID")]
    pub(crate) id: Option<ResourceId>,
    /// Length of the period
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    pub(crate) since: Millis,
    /// List the resources with missed checks, worst first
    #[arg(long, conflicts_with = "id")]
    pub(crate) missed: bool,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector, requires = "missed")]
    pub(crate) selector: Option<String>,
}

/// `bellwether maintenance`.
#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Schedule a maintenance window. Once this command has returned and the window has started, its resources are in
    /// MAINTENANCE
    #[command(after_help = "Examples:\n  \
        bellwether maintenance add endpoint:shop --for 1h\n  \
        bellwether maintenance add upgrade -l team=shop --for 2h --reason \"database upgrade\"\n  \
        bellwether maintenance add move host:n1 host:n2 --starts \"2027-01-31 22:00\" --for 4h\n  \
        bellwether maintenance add patches -l os=linux --schedule \"0 2 * * sun\" --time-zone Europe/Berlin --for 2h")]
    Add(AddArgs),
    /// List maintenance windows
    #[command(after_help = "Example:\n  bellwether maintenance list")]
    List,
    /// End or cancel one occurrence of a recurring window
    #[command(after_help = "Example:\n  bellwether maintenance skip patches")]
    Skip {
        /// Name of the window
        name: String,
    },
    /// End a maintenance window now, with all its later occurrences
    #[command(after_help = "Example:\n  bellwether maintenance end upgrade")]
    End {
        /// Name of the window
        name: String,
    },
}

/// `bellwether maintenance add`.
#[derive(Debug, Clone, Args)]
#[command(group(clap::ArgGroup::new("end").required(true)))]
pub(crate) struct AddArgs {
    /// Name of the window. Without further IDs or --selector, this is the resource, and the name is generated
    #[arg(value_name = "NAME|ID")]
    pub(crate) name: String,
    /// Resource IDs or unique short names
    #[arg(value_name = "ID")]
    pub(crate) resources: Vec<ResourceId>,
    /// Select resources by label, including those that are declared later
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    pub(crate) selector: Option<String>,
    /// Start, in local time ("2027-01-31 22:00") or RFC 3339; the past does not count as maintenance [default: now]
    #[arg(long, alias = "start", value_name = "TIME", value_parser = super::time::parse)]
    pub(crate) starts: Option<WallTime>,
    /// Length of the window
    #[arg(long = "for", alias = "duration", value_name = "DURATION", group = "end")]
    pub(crate) lasts: Option<Millis>,
    /// End, in local time or RFC 3339
    #[arg(long, aliases = ["end", "ends"], value_name = "TIME", group = "end", value_parser = super::time::parse)]
    pub(crate) until: Option<WallTime>,
    /// Repeat the window at these start times, such as "0 2 * * sun" or @monthly
    #[arg(long, aliases = ["cron", "repeat"], value_name = "CRON", conflicts_with = "until")]
    pub(crate) schedule: Option<String>,
    /// Time zone of the schedule, such as Europe/Berlin [default: this machine's]
    #[arg(long, aliases = ["timezone", "tz"], value_name = "ZONE", requires = "schedule")]
    pub(crate) time_zone: Option<String>,
    /// Stop repeating after this time
    #[arg(long, value_name = "TIME", requires = "schedule", value_parser = super::time::parse)]
    pub(crate) repeat_until: Option<WallTime>,
    /// Reason for the maintenance
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: Option<String>,
    /// Skip the confirmation when the window matches no resource yet or names an unknown ID
    #[arg(short, long)]
    pub(crate) yes: bool,
}

fn server(text: &str) -> Result<Url, String> {
    if text.starts_with(SOCKET) {
        return Url::parse(text).map_err(|e| format!("invalid socket path: {e}"));
    }
    let full = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let url = Url::parse(&full).map_err(|e| format!("invalid URL: {e}"))?;
    if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
        return Err(
            "expected a URL such as http://127.0.0.1:7420, or unix: and the path of a socket"
                .to_owned(),
        );
    }
    Ok(url)
}

/// Validates a selector locally, so that a mistake is a usage error. The text is sent unchanged.
pub(crate) fn selector(text: &str) -> Result<String, String> {
    text.parse::<Selector>().map(|_| text.to_owned()).map_err(|e| e.to_string())
}

fn status(text: &str) -> Result<HealthStatus, String> {
    text.parse::<HealthStatus>().map_err(|e| e.to_string())
}
