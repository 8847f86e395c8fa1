//! The commands that read rule and route files: `rule validate`, `route validate`, `rule test` and `route test`.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
};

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
use model::decode::Fields;
use pager::Alertmanager;
use profiles::{Catalog, Profile, unit::ProfileTest};
use serde_json::json;

use super::check::{as_warning, may_be_stored, report_invalid, warn};
use crate::config::{
    Config, ConfigInputs, ConfigProblem, InvalidConfig, document, document_values,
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
    /// Run unit tests of rules and profiles, in the format of `promtool test rules`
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

/// Loads the file of `route test` if it has one, and runs that command.
pub(crate) async fn test_route(
    command: &RouteCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let RouteCommand::Test { file: Some(file), .. } = command else {
        return route::preview(command, client, output).await;
    };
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
    let (problems, warnings) = document_values(file, &mut |value, problems| {
        if value.is_null() {
            *value = json!({});
        }
        is_main_file = !value["alerts"].is_null();
        pager::remove_empty_settings(value);
        if let Some(fields) = Fields::new(value, "", problems) {
            read = fields.decode_all(|root| Alertmanager::decode(root, file));
        }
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

/// A test file, with the rules and profiles that it names.
struct TestFile {
    suite: Suite,
    groups: Vec<Group>,
    /// One for each case of the suite.
    profile_tests: Vec<ProfileTest>,
    catalog: Catalog,
    profiles: Vec<Arc<Profile>>,
}

fn test_file(file: &Path) -> Result<TestFile, InvalidConfig> {
    let mut read = None;
    let mut profile_files = Vec::new();
    let mut profile_tests = Vec::new();
    let problems = document(file, &mut |root| {
        profile_files = root.optional("profile_files", model::decode::texts).unwrap_or_default();
        read = Some(Suite::decode(root, |case| {
            let test = ProfileTest::decode(case);
            let duration = test.duration().unwrap_or_default();
            profile_tests.push(test);
            duration
        }));
    });
    let invalid = |reason: String| {
        InvalidConfig::new(vec![ConfigProblem::of_file(file.display().to_string(), reason)])
    };
    let suite = ok_if_valid(read, problems)?.filter(|suite| !suite.cases.is_empty());
    let suite = suite.ok_or_else(|| invalid("has no `tests`".to_owned()))?;
    let find = |patterns: &[String]| {
        let found =
            patterns.iter().map(|pattern| history::files(&file.with_file_name("").join(pattern)));
        found.collect::<Result<Vec<_>, _>>().map(|all| all.concat()).map_err(invalid)
    };
    let groups = groups(&find(&suite.rule_files)?)?;
    let mut catalog = Catalog::default();
    let mut profiles = Vec::new();
    let mut problems = Vec::new();
    for file in find(&profile_files)? {
        problems.extend(document(&file, &mut |root| {
            let mut add =
                |entry: &mut Fields<'_>| catalog.add(entry, configuration::dashboard::validate);
            // A file has one profile, or is a configuration.
            if root.raw(profiles::KEY.name).is_some() {
                profiles.extend(root.each(profiles::KEY.name, profiles::MAX_ENTRIES, add));
                root.ignore_rest();
            } else {
                profiles.extend(add(root));
            }
        }));
    }
    ok_if_valid(TestFile { suite, groups, profile_tests, catalog, profiles }, problems)
}

pub(crate) fn test(files: &[PathBuf], output: &Output) -> Result<Verdict, CliError> {
    let (mut results, mut report, mut failed) = (Vec::new(), Vec::new(), 0);
    for file in files {
        let TestFile { suite, groups, profile_tests, catalog, profiles } = match test_file(file) {
            Ok(read) => read,
            Err(invalid_config) => return report_invalid(file, &invalid_config, output),
        };
        for (index, case) in suite.cases.iter().enumerate() {
            let store = tempfile::tempdir()
                .and_then(|directory| Ok((series::Store::open(directory.path())?, directory)));
            let (store, _directory) = store.map_err(|reason| {
                CliError::Failed(format!("cannot create a temporary store for samples: {reason}; set TMPDIR to a writable directory"))
            })?;
            let failures = rules::with_stack(|| {
                suite.run(case, &groups, &store, |context, interval| {
                    profile_tests[index].run(catalog.plan_for_tests(&profiles), context, interval)
                })
            });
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
