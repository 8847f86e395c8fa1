//! What can be typed.

#[cfg(test)]
mod tests;
#[cfg_attr(not(feature = "pulsar"), path = "args/no_topic.rs")]
mod topic;

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand, ValueEnum};
use clap_complete::Shell;
use model::{HealthStatus, Millis, ResourceId, WallTime, selector::Selector};
use reqwest::Url;

use super::alerting::{AlertingCommand, CheckFiles};
pub(crate) use super::audit::AuditCommand;
pub(crate) use super::backup::BackupCommand;
pub(crate) use super::bench::BenchArgs;
pub(crate) use super::certs::CertsArgs;
use super::client::{Credentials, SOCKET};
pub(crate) use super::cluster::ClusterCommand;
pub(crate) use super::config::ConfigCommand;
pub(crate) use super::cost::CostArgs;
pub(crate) use super::events::Kind;
pub(crate) use super::query::QueryArgs;
pub(crate) use super::replay::ReplayArgs;
pub(crate) use super::series::SeriesCommand;
pub(crate) use super::sinks::SinksCommand;
pub(crate) use super::sources::SourcesArgs;
pub(crate) use super::subscriptions::SubscriptionsArgs;
pub(crate) use super::token::TokenCommand;
use crate::config::Origins;
pub(crate) use topic::TopicArgs;

/// Monitors infrastructure and reports what happens to it, in order and without gaps.
#[derive(Debug, Parser)]
#[command(
    name = "bellwether",
    version,
    propagate_version = false,
    subcommand_required = true,
    arg_required_else_help = true,
    after_help = "Examples:\n  \
        bellwether run                        watch this host, without any configuration\n  \
        bellwether get                        what is watched, and its health\n  \
        bellwether get endpoint -w            the endpoints, then every change of them\n  \
        bellwether describe host:n1           all that is known of one resource\n  \
        bellwether coverage --since 1h        how many scheduled checks were made\n\n\
        Exit codes: 0 success, 1 failure, 2 wrong usage, 3 the node cannot be reached."
)]
pub(crate) struct Cli {
    #[command(flatten)]
    pub(crate) common: Common,
    #[command(subcommand)]
    pub(crate) command: Command,
}

/// The heading of flags that every command has.
const COMMON: &str = "Common options";

/// Flags of every command.
#[derive(Debug, Clone, Args)]
pub(crate) struct Common {
    /// The node to ask
    // A password may be in the variable.
    #[arg(help_heading = COMMON, long, global = true, env = "BELLWETHER_SERVER", value_name = "URL",
        hide_env_values = true, default_value = "http://127.0.0.1:7420", value_parser = server)]
    pub(crate) server: Url,
    #[command(flatten)]
    pub(crate) credentials: Credentials,
    /// How to print results
    #[arg(help_heading = COMMON, short, long, global = true, value_enum, default_value_t = Format::Table)]
    pub(crate) output: Format,
    /// Print without colour, also on a terminal (NO_COLOR does the same)
    #[arg(help_heading = COMMON, long, global = true)]
    pub(crate) no_color: bool,
}

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum Format {
    /// For people
    Table,
    /// The same, with nothing cut to the terminal
    Wide,
    /// What the node sent, indented; one object a line if changes are followed
    Json,
    /// The same as YAML
    Yaml,
    /// Names or ids only
    Name,
}

/// What to do.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a node
    Run(RunArgs),
    /// Check a configuration, rules or routes without running them
    #[command(subcommand)]
    Check(CheckCommand),
    /// Show the keys of the configuration, and the keys and metrics of checks, sources and sinks
    #[command(after_help = "Examples:\n  \
        bellwether explain                    all sections, and the kinds of check, source, sink and receiver\n  \
        bellwether explain http               its keys, defaults and metrics\n  \
        bellwether explain history            the keys of a configuration section\n  \
        bellwether explain node.memory_limit  one key")]
    Explain {
        /// A configuration section or a kind of check, source, sink or receiver, optionally followed by .KEY
        #[arg(value_name = "NAME")]
        kind: Option<String>,
        /// Print all of them as a page of the documentation: that of the kinds, or with NAME `configuration` the other
        #[arg(long, hide = true)]
        page: bool,
    },
    /// List resources and their health
    Get(GetArgs),
    /// Show all that is known of one resource, with its last events and its coverage
    #[command(after_help = "Example:\n  bellwether describe endpoint:shop")]
    Describe {
        /// The resource
        #[arg(value_name = "ID")]
        id: ResourceId,
    },
    /// Read, follow, verify and replay events
    #[command(subcommand)]
    Events(EventsCommand),
    /// Show how many scheduled checks were made, and why others were not
    Coverage(CoverageArgs),
    /// Announce maintenance windows, in which resources are shown as MAINTENANCE
    #[command(subcommand)]
    Maintenance(MaintenanceCommand),
    /// Begin a configuration, and look at the one that the node runs by
    #[command(subcommand)]
    Config(ConfigCommand),
    /// Show where events are sent, and how far each sink is
    #[command(after_help = "Examples:\n  \
        bellwether sinks                                 where events are sent, and how far each sink is\n  \
        bellwether sinks reset pulsar --to oldest        send all stored events again")]
    Sinks {
        #[command(subcommand)]
        command: Option<SinksCommand>,
    },
    /// Show what finds resources by itself, how well it sees, and how many it manages; exits 1 if one does not see
    Sources(SourcesArgs),
    /// Ask the history in PromQL, and draw the answer
    Query(QueryArgs),
    /// Show who makes series
    #[command(subcommand)]
    Series(SeriesCommand),
    #[command(flatten)]
    Alerting(AlertingCommand),
    /// Show what clouds charge, by owner, resource or day, and what costs money for nothing
    Cost(CostArgs),
    /// Show and change who consumes events in Apache Pulsar
    Subscriptions(SubscriptionsArgs),
    /// Found a cluster of several nodes, show its state, and add or remove nodes
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Say who may do what: make, list and revoke tokens
    #[command(subcommand)]
    Token(TokenCommand),
    /// Show who you are to the node, and what you may do
    #[command(after_help = "Example:\n  bellwether whoami")]
    Whoami,
    /// Show who has changed what, and prove that nobody has changed that
    #[command(subcommand)]
    Audit(AuditCommand),
    /// Save the whole cluster, and found it anew from there
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Create a certificate authority for a cluster, and a certificate for each node
    Certs(CertsArgs),
    /// Measure how fast this machine's disk makes writes durable
    Bench(BenchArgs),
    /// Print a completion script for a shell
    #[command(
        after_help = "Example:\n  bellwether completion bash > /etc/bash_completion.d/bellwether"
    )]
    Completion {
        /// The shell
        shell: Shell,
    },
    /// Print the version
    #[command(after_help = "Example:\n  bellwether version -o json")]
    Version,
}

/// `bellwether run`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
    bellwether run                                 the embedded quick start\n  \
    bellwether run --config bellwether.yaml        a file of your own, and conf.d/*.yaml beside it\n  \
    BELLWETHER_NODE__NAME=n2 bellwether run --config bellwether.yaml --data-dir /var/lib/n2")]
pub(crate) struct RunArgs {
    /// The configuration; without it the node watches this host and itself
    #[arg(short, long, env = "BELLWETHER_CONFIG", value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Listen on addresses that other machines can reach, without TLS and authentication
    #[arg(long)]
    pub(crate) insecure: bool,
    /// Listen on this address for HTTP, whatever the configuration says
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) listen_http: Option<String>,
    /// Keep the node's state in this directory, whatever the configuration says
    #[arg(long, value_name = "DIRECTORY")]
    pub(crate) data_dir: Option<String>,
    /// Start a node that is alone, once, although it has lost acknowledged data: its log ends too early, or a sink has
    /// events that the node lacks. What is missing stays lost; the cluster begins a new incarnation
    #[arg(long)]
    pub(crate) accept_data_loss: bool,
}

impl RunArgs {
    /// Where the configuration comes from, the environment of this process included.
    pub(crate) fn origins(&self) -> Origins {
        Origins {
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
    /// Print every problem of a configuration with file, line and key
    #[command(after_help = "Examples:\n  \
        bellwether check config bellwether.yaml\n  \
        bellwether check config bellwether.yaml -o json    for programs\n  \
        bellwether check config --schema                   a JSON Schema for editors")]
    Config {
        /// The configuration; conf.d/*.yaml beside it and the environment are read, too
        #[arg(value_name = "FILE", required_unless_present = "schema")]
        file: Option<PathBuf>,
        /// Print the JSON Schema of configurations
        #[arg(long, conflicts_with = "file")]
        schema: bool,
    },
    #[command(flatten)]
    Files(CheckFiles),
}

/// `bellwether get`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
    bellwether get                                all resources\n  \
    bellwether get endpoint -l team=shop          of one type, with a label\n  \
    bellwether get pods -n web                    as kubectl calls them: nodes, deploy, svc, pvc …\n  \
    bellwether get host:n1 -o json                one resource, as the node sent it\n  \
    bellwether get --status critical -w           critical resources, then every change of them\n  \
    bellwether get -l team=shop --exit-status     exit 1 unless all of them are HEALTHY")]
pub(crate) struct GetArgs {
    /// A resource type such as ENDPOINT or pods, or the id of one resource; all resources if absent
    #[arg(value_name = "TYPE|ID")]
    pub(crate) what: Option<String>,
    /// Only resources with these labels, such as `team=shop,tier in (web,api),!test`
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    pub(crate) selector: Option<String>,
    /// Only resources in this namespace
    #[arg(short, long, value_name = "NAMESPACE")]
    pub(crate) namespace: Option<String>,
    /// Resources of all namespaces; always so, accepted out of habit
    #[arg(short = 'A', long, hide = true, conflicts_with = "namespace")]
    pub(crate) all_namespaces: bool,
    /// Only resources with this health
    #[arg(long, value_name = "STATUS", ignore_case = true,
        value_parser = status)]
    pub(crate) status: Option<HealthStatus>,
    /// Print every change afterwards, until interrupted
    #[arg(short, long, conflicts_with = "exit_status")]
    pub(crate) watch: bool,
    /// Exit 1 unless there are such resources and all of them are HEALTHY
    #[arg(long)]
    pub(crate) exit_status: bool,
}

/// `bellwether events`.
#[derive(Debug, Subcommand)]
pub(crate) enum EventsCommand {
    /// List past events, the newest last
    #[command(after_help = "Examples:\n  \
        bellwether events list --since 1h                 all resources\n  \
        bellwether events list --type removed --since 7d  what was deleted, when, and whose it was\n  \
        bellwether events list host:n1 --after 17 -o json")]
    List(ListArgs),
    /// Print events as they happen, until interrupted; goes on without a gap after a disconnect
    #[command(after_help = "Examples:\n  \
        bellwether events tail\n  \
        bellwether events tail -l team=shop -o json | jq .data.reason\n  \
        bellwether events tail --pulsar pulsar://broker:6650 --oldest    what the topic holds, then new events")]
    Tail(TailArgs),
    /// Check files of events, or a topic, for gaps, wrong order, repeats and incomplete lines
    #[command(after_help = "Examples:\n  \
        bellwether events verify                                  the file of the node's own sink\n  \
        bellwether events verify data/events.jsonl                one file\n  \
        bellwether events verify n1/events*.jsonl n2/events*.jsonl  all nodes, rotated files, too\n  \
        bellwether events verify --pulsar pulsar://broker:6650     all that a topic holds\n\n\
        After a crash a topic may hold an event more than once: this is counted, and is no error.")]
    Verify {
        /// Files of JSON lines, in any order; if absent, those of the node's file sink, if the node is alone
        #[arg(value_name = "FILE", conflicts_with = "pulsar")]
        files: Vec<PathBuf>,
        #[command(flatten)]
        topic: Box<TopicArgs>,
    },
    /// Decide stored transitions again, also with other thresholds, or send stored events to a sink again
    Replay(ReplayArgs),
}

/// `bellwether events list`.
#[derive(Debug, Clone, Args)]
pub(crate) struct ListArgs {
    /// One resource; all of them if absent
    #[arg(value_name = "ID")]
    pub(crate) id: Option<ResourceId>,
    /// How far back to look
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
    /// List at most this many: the newest, or for one resource the first ones after --after
    #[arg(long, value_name = "N", default_value_t = 500,
        value_parser = clap::value_parser!(u32).range(1..=1_000_000))]
    pub(crate) limit: u32,
}

/// `bellwether events tail`.
#[derive(Debug, Clone, Args)]
pub(crate) struct TailArgs {
    /// Follow; always so, accepted out of habit
    #[arg(short, long, hide = true)]
    pub(crate) follow: bool,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector,
        conflicts_with = "pulsar")]
    pub(crate) selector: Option<String>,
    /// Only resources in this namespace
    #[arg(short, long, value_name = "NAMESPACE", conflicts_with = "pulsar")]
    pub(crate) namespace: Option<String>,
    /// Only this resource
    #[arg(long, value_name = "ID")]
    pub(crate) resource: Option<ResourceId>,
    /// Begin with the oldest event that the topic holds
    #[arg(long, requires = "pulsar")]
    pub(crate) oldest: bool,
    #[command(flatten)]
    pub(crate) topic: Box<TopicArgs>,
}

/// `bellwether coverage`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
    bellwether coverage --since 1h\n  \
    bellwether coverage --since 7d endpoint:shop\n  \
    bellwether coverage --missed            which resources were not checked, and why\n\n\
    Exits 1 if the counts do not add up to the scheduled checks.")]
pub(crate) struct CoverageArgs {
    /// One resource; all of them if absent
    #[arg(value_name = "ID")]
    pub(crate) id: Option<ResourceId>,
    /// How far back to look
    #[arg(long, value_name = "DURATION", default_value = "1h")]
    pub(crate) since: Millis,
    /// List the resources that were not checked when they were due, the worst first
    #[arg(long, conflicts_with = "id")]
    pub(crate) missed: bool,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector, requires = "missed")]
    pub(crate) selector: Option<String>,
}

/// `bellwether maintenance`.
#[derive(Debug, Subcommand)]
pub(crate) enum MaintenanceCommand {
    /// Announce a window. Once this command has returned and the window has begun, its resources are in MAINTENANCE
    #[command(after_help = "Examples:\n  \
        bellwether maintenance add upgrade -l team=shop --for 2h --reason \"database upgrade\"\n  \
        bellwether maintenance add move host:n1 host:n2 --starts 2027-01-31T22:00:00Z --for 4h")]
    Add(AddArgs),
    /// List windows
    #[command(after_help = "Example:\n  bellwether maintenance list")]
    List,
    /// End a window now
    #[command(after_help = "Example:\n  bellwether maintenance end upgrade")]
    End {
        /// The window
        name: String,
    },
}

/// `bellwether maintenance add`.
#[derive(Debug, Clone, Args)]
#[command(group(clap::ArgGroup::new("end").required(true)))]
pub(crate) struct AddArgs {
    /// A name for the window
    pub(crate) name: String,
    /// Resources by id
    #[arg(value_name = "ID", required_unless_present = "selector")]
    pub(crate) resources: Vec<ResourceId>,
    /// Resources by label, including those that are declared later
    #[arg(short = 'l', long, value_name = "SELECTOR", value_parser = selector)]
    pub(crate) selector: Option<String>,
    /// When it begins; now if absent. Time in the past does not count as maintenance
    #[arg(long, value_name = "TIME", value_parser = time)]
    pub(crate) starts: Option<WallTime>,
    /// How long it lasts
    #[arg(long = "for", value_name = "DURATION", group = "end")]
    pub(crate) lasts: Option<Millis>,
    /// When it ends
    #[arg(long, value_name = "TIME", group = "end", value_parser = time)]
    pub(crate) until: Option<WallTime>,
    /// Why, for people
    #[arg(long, value_name = "TEXT")]
    pub(crate) reason: Option<String>,
    /// Do not ask for confirmation if the window covers no resource yet, or names an unknown id
    #[arg(short, long)]
    pub(crate) yes: bool,
}

fn server(text: &str) -> Result<Url, String> {
    if text.starts_with(SOCKET) {
        return Url::parse(text).map_err(|e| format!("this is no path of a socket: {e}"));
    }
    let full = if text.contains("://") { text.to_owned() } else { format!("http://{text}") };
    let url = Url::parse(&full).map_err(|e| format!("this is not a URL: {e}"))?;
    if !matches!(url.scheme(), "http" | "https") || !url.has_host() {
        return Err(
            "expected a URL such as http://127.0.0.1:7420, or unix: and the path of a socket"
                .to_owned(),
        );
    }
    Ok(url)
}

/// Checked here, so that a mistake is a usage error; sent as it was typed.
pub(crate) fn selector(text: &str) -> Result<String, String> {
    text.parse::<Selector>().map(|_| text.to_owned()).map_err(|e| e.to_string())
}

fn status(text: &str) -> Result<HealthStatus, String> {
    text.parse::<HealthStatus>().map_err(|e| e.to_string())
}

fn time(text: &str) -> Result<WallTime, String> {
    WallTime::parse_rfc3339(text)
        .ok_or_else(|| "expected an RFC 3339 time such as 2027-01-31T22:00:00Z".to_owned())
}
