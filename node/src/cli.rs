//! The CLI: dispatches the parsed command and maps its result to an exit code.
//!
//! This module assembles the arguments and the help. The commands are in the crate `cli` and in [`commands`].

pub(crate) mod args;
mod commands;
mod display_names;
pub(crate) mod explain;
pub(crate) mod help;

pub(crate) use commands::backup::scheduled as scheduled_backup;

use std::{env, ffi::OsString, io, process::ExitCode, time::Duration};

use clap::CommandFactory;
use cli::{
    actions, add, agent, alerting, analyze, approval,
    args::Spelling,
    audit::{self, AuditCommand},
    certs, change,
    client::Client,
    cluster, config, dependencies,
    error::{CliError, Verdict},
    events, get, import, login, maintenance, objects,
    output::{Output, note},
    ports, query, replay,
    resource::{self, ResourceCommand},
    series, short_names, sinks, status, subscriptions, token, topic, user, verify,
};

use crate::{kinds::KINDS, run};
use args::{CheckCommand, Cli, Command, EventsCommand};
use commands::{
    analysis,
    backup::{self, BackupCommand},
    bench, check,
    config::{ConfigCommand, diff, init},
    import::test_checks,
    rules::{self, CheckFiles, RouteVerb, RuleCommand, TestCommand},
    sources, version,
};

/// The time to wait for file-reading threads at shutdown. On a hung mount they never finish and would keep the process
/// alive.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Parses the command line, and runs the command.
pub(crate) fn main() -> ExitCode {
    let arguments: Vec<OsString> = env::args_os().collect();
    let parsed = match help::try_parse(&arguments) {
        Ok(cli) => Ok(cli),
        Err(error) if display_names::is_invalid_id(&error) => {
            block_on(display_names::parse(&arguments))
        }
        Err(error) => error.exit(),
    };
    parsed.map_or_else(|error| report(&error), execute)
}

fn execute(cli: Cli) -> ExitCode {
    let output = Output::new(&cli.common);
    let result = match cli.command {
        Command::Run(args) => return run_node(args),
        Command::Config(ConfigCommand::Validate(args))
        | Command::Check(CheckCommand::Config(args)) => check::run(&args, &output),
        Command::Rule(RuleCommand::Validate { files }) => CheckFiles::Rules { files }.run(&output),
        Command::Route(RouteVerb::Validate { file }) => CheckFiles::Routes { file }.run(&output),
        Command::Check(CheckCommand::Files(files)) => files.run(&output),
        Command::Rule(RuleCommand::Test { files })
        | Command::Test(TestCommand::Rules { files }) => rules::test(&files, &output),
        Command::Completion { shell } => completion(shell, &output),
        Command::Version => version::run(&output),
        Command::Explain { kind, page } => explain::run(kind.as_deref(), page, &output),
        Command::Bench(args) => bench::run(&args, &output),
        Command::Analyze(command) => analyze::run(&command, &output),
        Command::Import(command) => {
            import::run(&command, KINDS, &|yaml| block_on(test_checks(yaml)), &output)
        }
        Command::Login(args) => block_on(login::login(&args, &cli.common, &output)),
        Command::Logout => block_on(login::logout(&cli.common)),
        Command::Certs(args) => certs::run(&args, &output),
        Command::Config(ConfigCommand::Init { data_dir }) => init::run(&data_dir, &output),
        #[cfg(feature = "kubernetes")]
        Command::Config(ConfigCommand::Crds) => {
            output.print(&operator::definitions(KINDS)).map(|()| Verdict::Good)
        }
        Command::Audit(AuditCommand::Verify { files, known }) if !files.is_empty() => {
            audit::verify_files(&files, known.as_deref(), &output)
        }
        Command::Events(EventsCommand::Verify { files, .. }) if !files.is_empty() => {
            verify::run(&files, &output)
        }
        Command::Sources(args) if args.dry_run => block_on(sources::run_dry(&args, &output)),
        Command::Backup(command) if !matches!(command, BackupCommand::Create { .. }) => {
            block_on(backup::offline(&command, &output))
        }
        command => Client::new(cli.common.server, &cli.common.credentials)
            .map(|client| client.wait_for_approvals(cli.common.wait_for_approval))
            .and_then(|client| block_on(run_remote(command, &client, &output))),
    };
    result.map_or_else(|error| report(&error), ExitCode::from)
}

fn report(error: &CliError) -> ExitCode {
    if !matches!(error, CliError::Closed(_)) {
        note(&format!("error: {error}"));
    }
    error.exit_code()
}

fn block_on<T>(work: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime.map_err(|e| CliError::Failed(format!("cannot start: {e}")))?;
    runtime.block_on(Box::pin(work))
}

/// Runs the commands that send requests to a node.
async fn run_remote(
    mut command: Command,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    resolve_arguments(&mut command, client).await?;
    match command {
        Command::Get(args) => get::run(&args, client, output).await,
        Command::Add(args) => add::run(&args, Spelling::Former, client, output).await,
        Command::Adjust(args) => cli::adjust::run(&args, client, output).await,
        Command::Resource(command) => {
            resource::run(&command, Spelling::Current, KINDS, client, output).await
        }
        Command::ResourceShortcut(verb) => {
            let command = ResourceCommand::Shortcut(verb);
            resource::run(&command, Spelling::Former, KINDS, client, output).await
        }
        Command::Events(EventsCommand::List(args)) => events::list(&args, client, output).await,
        Command::Events(EventsCommand::Tail { args, topic }) if topic.is_given() => {
            topic::tail(&args, &*topic.reader()?, output).await
        }
        Command::Events(EventsCommand::Tail { args, .. }) => {
            events::tail(&args, client, output).await
        }
        Command::Events(EventsCommand::Verify { topic, .. }) if topic.is_given() => {
            verify::run_topic(&*topic.reader()?, client, output).await
        }
        Command::Events(EventsCommand::Verify { .. }) => {
            verify::run_node_files(client, output).await
        }
        Command::Events(EventsCommand::Replay(args)) => replay::run(&args, client, output).await,
        Command::Machine(command) => cli::machine::run(command, client, output).await,
        Command::Maintenance(command) => maintenance::run(&command, client, output).await,
        Command::Config(ConfigCommand::Apply(args)) => config::apply(&args, client, output).await,
        Command::Config(ConfigCommand::Export) => config::export(client, output).await,
        Command::Config(ConfigCommand::History) => config::history(client, output).await,
        Command::Config(ConfigCommand::Rollback { version, how }) => {
            config::roll_back(version, how, client, output).await
        }
        Command::Config(ConfigCommand::Status) => config::status(client, output).await,
        Command::Config(ConfigCommand::Diff { files, exit_code }) => {
            diff::run(files, exit_code, client, output).await
        }
        Command::Config(ConfigCommand::Reload { dry_run: true }) => {
            config::preview_reload(client, output).await
        }
        Command::Config(ConfigCommand::Reload { dry_run: false }) => {
            config::reload(Spelling::Current, client, output).await
        }
        Command::Reload => config::reload(Spelling::Former, client, output).await,
        Command::Status => status::run(client, output).await,
        Command::Sinks { command } => sinks::run(command.as_ref(), client, output).await,
        Command::Sources(_) => cli::sources::run(client, output).await,
        Command::Dependencies(args) => dependencies::run(args, client, output).await,
        Command::Ports(command) => ports::run(command, client, output).await,
        Command::Query(args) => query::run(&args, client, output).await,
        Command::Series(command) => series::run(&command, client, output).await,
        Command::History(command) => cli::history::run(&command, client, output).await,
        Command::Alerting(command) => alerting::run(&command, client, output).await,
        Command::Objects(command) => objects::run(&command, client, output).await,
        Command::Route(RouteVerb::Test(command)) => {
            rules::test_route(&command, client, output).await
        }
        Command::Rule(RuleCommand::Verb(verb)) => {
            objects::run_verb(&objects::RULE, &verb, client, output).await
        }
        Command::Actions(command) => actions::run(&command, client, output).await,
        Command::Report(command) => analysis::run(command, Spelling::Current, client, output).await,
        Command::FormerReport(command) => {
            analysis::run(command, Spelling::Former, client, output).await
        }
        Command::Subscriptions(args) => subscriptions::run(&args, client, output).await,
        Command::Cluster(command) => cluster::run(&command, client, output).await,
        Command::Agent(command) => agent::run(&command, client, output).await,
        Command::Auth(command) => cli::auth::run(&command, client, output).await,
        Command::User(command) => user::run(&command, client, output).await,
        Command::Token(command) => token::run(&command, client, output).await,
        Command::Whoami => token::whoami(client, output).await,
        Command::Finding(command) => cli::findings::run(command, client, output).await,
        Command::Change(command) => change::run(command, client, output).await,
        Command::Approval(command) => approval::run(&command, client, output).await,
        Command::Audit(command) => audit::run(&command, client, output).await,
        Command::Backup(command) => backup::run(&command, client, output).await,
        Command::Run(_)
        | Command::Check(_)
        | Command::Explain { .. }
        | Command::Bench(_)
        | Command::Analyze(_)
        | Command::Import(_)
        | Command::Login(_)
        | Command::Logout
        | Command::Certs(_)
        | Command::Config(ConfigCommand::Init { .. } | ConfigCommand::Validate(_))
        | Command::Rule(RuleCommand::Validate { .. } | RuleCommand::Test { .. })
        | Command::Route(RouteVerb::Validate { .. })
        | Command::Test(_)
        | Command::Completion { .. }
        | Command::Version => {
            unreachable!("local commands are handled in `execute`")
        }
        #[cfg(feature = "kubernetes")]
        Command::Config(ConfigCommand::Crds) => unreachable!("it is handled in `execute`"),
    }
}

/// Resolves the short names of the commands that do not do so themselves.
async fn resolve_arguments(command: &mut Command, client: &Client) -> Result<(), CliError> {
    match command {
        Command::Events(EventsCommand::Replay(args)) => {
            args.resources = short_names::expand(&args.resources, client).await?;
            Ok(())
        }
        Command::Actions(command) => short_names::resolve(command.resources_mut(), client).await,
        _ => Ok(()),
    }
}

fn run_node(args: args::RunArgs) -> ExitCode {
    crate::telemetry::init();
    match run::runtime() {
        Ok(runtime) => {
            let code = runtime.block_on(Box::pin(run::run(args)));
            runtime.shutdown_timeout(SHUTDOWN_TIMEOUT);
            code
        }
        Err(e) => {
            note(&format!("error: cannot start: {e}"));
            ExitCode::FAILURE
        }
    }
}

fn completion(shell: clap_complete::Shell, output: &Output) -> Result<Verdict, CliError> {
    let mut script = Vec::new();
    // The generator would also offer hidden commands.
    let all = Cli::command();
    let listed = all.get_subcommands().filter(|command| !command.is_hide_set());
    let mut root = clap::Command::new("bellwether")
        .version(env!("CARGO_PKG_VERSION"))
        .args(all.get_arguments())
        .subcommands(listed);
    clap_complete::generate(shell, &mut root, "bellwether", &mut script);
    let script =
        String::from_utf8(script).map_err(|e| CliError::Failed(io::Error::other(e).to_string()))?;
    output.print(&script)?;
    Ok(Verdict::Good)
}
