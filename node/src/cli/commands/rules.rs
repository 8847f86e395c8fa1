//! The commands that read rule and route files: `rule validate`, `route validate`, `rule test` and `route test`.

use std::path::{Path, PathBuf};

use alerts::rules::{self, Group, Suite};
use clap::Subcommand;
use cli::{
    alerting::{lines, texts},
    client::Client,
    error::{CliError, Verdict},
    objects::Verb,
    output::Output,
    route::{self, RouteCommand},
    text::counted,
};
use pager::Alertmanager;
use serde_json::json;

use super::check::{as_warning, may_be_stored, report_invalid, warn};
use crate::config::{
    Config, ConfigInputs, ConfigProblem, InvalidConfig, document, document_with_warnings,
};

/// `bellwether rule`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum RuleCommand {
    #[command(flatten)]
    Verb(Verb),
    /// Validate Prometheus rule files, and print every problem with its file, line and key
    #[command(after_help = "Example:\n  bellwether rule validate rules/*.yml")]
    Validate {
        /// Rule files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Run rule unit tests in the format of `promtool test rules`
    #[command(after_help = "Example:\n  bellwether rule test tests/*.yml")]
    Test {
        /// Test files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
}

/// `bellwether route`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum RouteVerb {
    /// Validate an Alertmanager configuration and its templates
    #[command(after_help = "Example:\n  bellwether route validate alertmanager.yml")]
    Validate {
        /// Alertmanager configuration file
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
    #[command(flatten)]
    Test(RouteCommand),
}

/// The files to validate, which are also subcommands of the former `bellwether check`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum CheckFiles {
    /// Former name of `rule validate`
    Rules {
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Former name of `route validate`
    Routes { file: PathBuf },
}

/// `bellwether test`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum TestCommand {
    /// Former name of `rule test`
    Rules {
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
}

fn ok_if_valid<T>(read: T, problems: Vec<ConfigProblem>) -> Result<T, InvalidConfig> {
    if problems.is_empty() { Ok(read) } else { Err(InvalidConfig { problems }) }
}

/// Loads the file of `route test`, and runs that command.
pub(crate) async fn test_route(
    command: &RouteCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let RouteCommand::Test { file, .. } = command;
    match routes(file, |_| true) {
        Ok((read, warnings)) => {
            warn(&warnings, output);
            route::run(command, &read.routing, client, output).await
        }
        Err(invalid) => report_invalid(file, &invalid, output),
    }
}

/// Loads the routes of an Alertmanager's or a node's configuration, and returns them with their warnings.
/// `is_tolerated` decides on each name that only the cluster can resolve.
fn routes(
    file: &Path,
    is_tolerated: fn(&ConfigProblem) -> bool,
) -> Result<(Alertmanager, Vec<ConfigProblem>), InvalidConfig> {
    let mut read = Alertmanager::default();
    let mut is_main_file = false;
    let (problems, warnings) = document_with_warnings(file, &mut |root| {
        is_main_file = root.raw("alerts").is_some();
        read = Alertmanager::decode(root, file);
    });
    if is_main_file {
        let inputs = ConfigInputs { file: Some(file.to_owned()), ..ConfigInputs::default() };
        let (Config { shared, mut warnings, .. }, unresolved) = Config::load_offline(&inputs)?;
        if !unresolved.iter().all(is_tolerated) {
            return Err(InvalidConfig::new(unresolved));
        }
        warnings.extend(unresolved.into_iter().map(as_warning));
        let dispatch = shared.settings.alerts.dispatch.clone();
        read.routing = dispatch.routing;
        read.receivers = dispatch.receivers.into_keys().map(|name| (name, Vec::new())).collect();
        return Ok((read, warnings));
    }
    ok_if_valid((read, warnings), problems)
}

fn groups(files: &[PathBuf]) -> Result<Vec<Group>, InvalidConfig> {
    let mut all = Vec::new();
    let problems = files
        .iter()
        .flat_map(|file| document(file, &mut |root| all.extend(rules::decode(root, ""))))
        .collect();
    rules::deduplicate_origins(&mut all);
    ok_if_valid(all, problems)
}

impl CheckFiles {
    pub(crate) fn run(&self, output: &Output) -> Result<Verdict, CliError> {
        let (files, found) = match self {
            Self::Rules { files } => (
                &files[..],
                groups(files).map(|all| {
                    ("rule", all.iter().map(|group| group.rules.len()).sum(), Vec::new())
                }),
            ),
            Self::Routes { file } => (
                std::slice::from_ref(file),
                routes(file, may_be_stored)
                    .map(|(read, warnings)| ("receiver", read.receivers.len(), warnings)),
            ),
        };
        let name =
            if let [file] = files { file.clone() } else { counted(files.len(), "file").into() };
        match found {
            Ok((what, count, warnings)) => {
                warn(&warnings, output);
                let sentence = format!("{}: valid, {}\n", name.display(), counted(count, what));
                output
                    .show(
                        &json!({"valid": true, format!("{what}s"): count, "warnings": warnings}),
                        |_| Vec::new(),
                        |_| sentence,
                    )
                    .map(|()| Verdict::Good)
            }
            Err(invalid_config) => report_invalid(&name, &invalid_config, output),
        }
    }
}

fn suite(file: &Path) -> Result<(Suite, Vec<Group>), InvalidConfig> {
    let mut read = None;
    let problems = document(file, &mut |root| read = Some(Suite::decode(root)));
    let invalid = |reason: String| {
        InvalidConfig::new(vec![ConfigProblem::of_file(file.display().to_string(), reason)])
    };
    let suite = ok_if_valid(read, problems)?.filter(|suite| !suite.cases.is_empty());
    let suite = suite.ok_or_else(|| invalid("has no `tests`".to_owned()))?;
    let found = suite
        .rule_files
        .iter()
        .map(|pattern| history::files(&file.with_file_name("").join(pattern)))
        .collect::<Result<Vec<_>, _>>();
    Ok((suite, groups(&found.map_err(invalid)?.concat())?))
}

pub(crate) fn test(files: &[PathBuf], output: &Output) -> Result<Verdict, CliError> {
    let (mut results, mut report, mut failed) = (Vec::new(), Vec::new(), 0);
    for file in files {
        let (suite, groups) = match suite(file) {
            Ok(read) => read,
            Err(invalid_config) => return report_invalid(file, &invalid_config, output),
        };
        for (index, case) in suite.cases.iter().enumerate() {
            let store = tempfile::tempdir()
                .and_then(|directory| Ok((series::Store::open(directory.path())?, directory)));
            let (store, _directory) = store.map_err(|reason| {
                CliError::Failed(format!("cannot create a temporary store for samples: {reason}; set TMPDIR to a writable directory"))
            })?;
            let failures = rules::with_stack(|| suite.run(case, &groups, &store));
            let name =
                if case.name.is_empty() { format!("tests[{index}]") } else { case.name.clone() };
            report.push(format!(
                "{} {}: {name}",
                if failures.is_empty() { "ok    " } else { "FAILED" },
                file.display()
            ));
            report.extend(failures.iter().map(|failure| format!("  {failure}")));
            failed += usize::from(!failures.is_empty());
            results.push(json!({"file": file, "name": name, "failures": failures}));
        }
    }
    report.push(format!("{} passed, {failed} failed", results.len() - failed));
    output.show(&results.into(), |all| texts(all, "name"), |_| lines(&report))?;
    Ok(if failed == 0 { Verdict::Good } else { Verdict::Bad })
}
