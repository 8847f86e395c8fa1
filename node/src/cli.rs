//! The CLI: dispatches the parsed command and maps its result to an exit code.
//!
//! This module assembles the arguments and the help. The commands are in the crate `cli` and in [`commands`].

pub(crate) mod args;
mod commands;
pub(crate) mod explain;
pub(crate) mod help;

pub(crate) use commands::backup::scheduled as scheduled_backup;

use std::{io, process::ExitCode, slice, time::Duration};

use clap::CommandFactory;
use cli::{
    actions, add, agent,
    alerting::{self, AlertingCommand},
    analyze, approval,
    audit::{self, AuditCommand},
    certs,
    client::Client,
    cluster, config, cost, coverage, delete, dependencies, describe,
    error::{CliError, Verdict},
    events, get, import, login, maintenance, objects,
    output::{Output, note},
    ports, query, replay, series, short_names, sinks, status, subscriptions, token, topic, user,
    verify,
};

use crate::{kinds::KINDS, run};
use args::{Cli, Command, EventsCommand, ResourceCommand};
use commands::{
    analysis,
    backup::{self, BackupCommand},
    bench, check,
    config::{ConfigCommand, diff, init},
    rules, sources, version,
};

/// The time to wait for file-reading threads at shutdown. On a hung mount they never finish and would keep the process
/// alive.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(2);

/// Runs the command.
pub(crate) fn execute(cli: Cli) -> ExitCode {
    let output = Output::new(&cli.common);
    let result = match cli.command {
        Command::Run(args) => return run_node(args),
        Command::Check(command) => check::run(&command, &output),
        Command::Completion { shell } => completion(shell, &output),
        Command::Version => version::run(&output),
        Command::Explain { kind, page } => explain::run(kind.as_deref(), page, &output),
        Command::Bench(args) => bench::run(&args, &output),
        Command::Analyze(command) => analyze::run(&command, &output),
        Command::Import(command) => import::run(&command, KINDS, &output),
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
    match result {
        Ok(verdict) => verdict.into(),
        Err(error) => {
            if !matches!(error, CliError::Closed(_)) {
                note(&format!("error: {error}"));
            }
            error.exit_code()
        }
    }
}

fn block_on(work: impl Future<Output = Result<Verdict, CliError>>) -> Result<Verdict, CliError> {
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
        Command::Get(args) | Command::Resource(ResourceCommand::List(args)) => {
            get::run(&args, client, output).await
        }
        Command::Add(args) => add::run(&args, client, output).await,
        Command::Delete(args) => delete::run(args, client, output).await,
        Command::Describe { id } => describe::run(&id, KINDS, client, output).await,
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
        Command::Coverage(args) => coverage::run(&args, client, output).await,
        Command::Pause(args) => maintenance::pause::start(&args, client).await,
        Command::Resume(args) => maintenance::pause::end(&args, client).await,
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
        Command::Reload => config::reload(client, output).await,
        Command::Status => status::run(client, output).await,
        Command::Sinks { command } => sinks::run(command.as_ref(), client, output).await,
        Command::Sources(_) => cli::sources::run(client, output).await,
        Command::Dependencies(args) => dependencies::run(args, client, output).await,
        Command::Ports(command) => ports::run(command, client, output).await,
        Command::Query(args) => query::run(&args, client, output).await,
        Command::Series(command) => series::run(&command, client, output).await,
        Command::Alerting(command) => alerting::run(&command, client, output).await,
        Command::Objects(command) => objects::run(&command, client, output).await,
        Command::Route(command) => rules::test_route(&command, client, output).await,
        Command::Test(command) => rules::test(&command, output),
        Command::Actions(command) => actions::run(&command, client, output).await,
        Command::Analysis(command) => analysis::run(command, client, output).await,
        Command::Cost(args) => cost::run(&args, client, output).await,
        Command::Subscriptions(args) => subscriptions::run(&args, client, output).await,
        Command::Cluster(command) => cluster::run(&command, client, output).await,
        Command::Agent(command) => agent::run(&command, client, output).await,
        Command::User(command) => user::run(&command, client, output).await,
        Command::Token(command) => token::run(&command, client, output).await,
        Command::Whoami => token::whoami(client, output).await,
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
        | Command::Config(ConfigCommand::Init { .. })
        | Command::Completion { .. }
        | Command::Version => {
            unreachable!("local commands are handled in `execute`")
        }
        #[cfg(feature = "kubernetes")]
        Command::Config(ConfigCommand::Crds) => unreachable!("it is handled in `execute`"),
    }
}

/// Resolves the arguments that are always resource ids. `get`, `maintenance add` and `why-not` resolve theirs
/// themselves, because their argument can also be a type, a window name or an alert.
async fn resolve_arguments(command: &mut Command, client: &Client) -> Result<(), CliError> {
    let ids = match command {
        Command::Describe { id } => slice::from_mut(id),
        Command::Events(EventsCommand::List(args)) => args.id.as_mut_slice(),
        // Reading a topic must work without a node.
        Command::Events(EventsCommand::Tail { topic, .. }) if topic.is_given() => return Ok(()),
        Command::Events(EventsCommand::Tail { args, .. }) => args.resource.as_mut_slice(),
        Command::Events(EventsCommand::Replay(args)) => args.resources.as_mut_slice(),
        Command::Actions(command) => command.resources_mut(),
        Command::Pause(args) | Command::Resume(args) => args.ids.as_mut_slice(),
        Command::Coverage(args) => args.id.as_mut_slice(),
        Command::Alerting(AlertingCommand::Uptime(args)) => args.id.as_mut_slice(),
        _ => return Ok(()),
    };
    short_names::resolve(ids, client).await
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
    clap_complete::generate(shell, &mut Cli::command(), "bellwether", &mut script);
    let script =
        String::from_utf8(script).map_err(|e| CliError::Failed(io::Error::other(e).to_string()))?;
    output.print(&script)?;
    Ok(Verdict::Good)
}
