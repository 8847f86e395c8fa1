//! `bellwether check rules`, `check routes` and `test rules`. These commands need no running node.

use std::path::{Path, PathBuf};

use alerts::rules::{self, Group, Suite};
use clap::Subcommand;
use pager::Alertmanager;
use serde_json::json;

use super::lines;
use crate::{
    cli::{
        check::{refuse, warn},
        error::{CliError, Verdict},
        output::Output,
        text::counted,
    },
    config::{ConfigProblem, Invalid, document, document_with_warnings},
};

/// The subcommands of `bellwether check` other than `config`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum CheckFiles {
    /// Validate Prometheus rule files, and print every problem with its file, line and key
    #[command(after_help = "Example:\n  bellwether check rules rules/*.yml")]
    Rules {
        /// Rule files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
    /// Validate an Alertmanager configuration and its templates
    #[command(after_help = "Example:\n  bellwether check routes alertmanager.yml")]
    Routes {
        /// Alertmanager configuration file
        #[arg(value_name = "FILE")]
        file: PathBuf,
    },
}

/// `bellwether test`.
#[derive(Debug, Clone, Subcommand)]
pub(crate) enum TestCommand {
    /// Run rule unit tests in the format of `promtool test rules`
    #[command(after_help = "Example:\n  bellwether test rules tests/*.yml")]
    Rules {
        /// Test files
        #[arg(value_name = "FILE", required = true)]
        files: Vec<PathBuf>,
    },
}

fn sound<T>(read: T, problems: Vec<ConfigProblem>) -> Result<T, Invalid> {
    if problems.is_empty() { Ok(read) } else { Err(Invalid { problems }) }
}

/// Loads an Alertmanager configuration and returns it with its warnings.
pub(super) fn routes(file: &Path) -> Result<(Alertmanager, Vec<ConfigProblem>), Invalid> {
    let mut read = Alertmanager::default();
    let (problems, warnings) =
        document_with_warnings(file, &mut |root| read = Alertmanager::decode(root, file));
    sound((read, warnings), problems)
}

fn groups(files: &[PathBuf]) -> Result<Vec<Group>, Invalid> {
    let mut all = Vec::new();
    let problems = files
        .iter()
        .flat_map(|file| document(file, &mut |root| all.extend(rules::decode(root, ""))))
        .collect();
    rules::tell_apart(&mut all);
    sound(all, problems)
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
                routes(file).map(|(read, warnings)| ("receiver", read.receivers.len(), warnings)),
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
            Err(invalid) => refuse(&name, &invalid, output),
        }
    }
}

fn suite(file: &Path) -> Result<(Suite, Vec<Group>), Invalid> {
    let mut read = None;
    let problems = document(file, &mut |root| read = Some(Suite::decode(root)));
    let wrong =
        |why: String| Invalid::new(vec![ConfigProblem::of_file(file.display().to_string(), why)]);
    let suite = sound(read, problems)?.filter(|suite| !suite.cases.is_empty());
    let suite = suite.ok_or_else(|| wrong("has no `tests`".to_owned()))?;
    let found = suite
        .rule_files
        .iter()
        .map(|pattern| pager::files(&file.with_file_name("").join(pattern)))
        .collect::<Result<Vec<_>, _>>();
    Ok((suite, groups(&found.map_err(wrong)?.concat())?))
}

pub(super) fn test(
    TestCommand::Rules { files }: &TestCommand,
    output: &Output,
) -> Result<Verdict, CliError> {
    let (mut results, mut told, mut failed) = (Vec::new(), Vec::new(), 0);
    for file in files {
        let (suite, groups) = match suite(file) {
            Ok(read) => read,
            Err(invalid) => return refuse(file, &invalid, output),
        };
        for (place, case) in suite.cases.iter().enumerate() {
            let store = tempfile::tempdir()
                .and_then(|directory| Ok((series::Store::open(directory.path())?, directory)));
            let (store, _directory) = store.map_err(|why| {
                CliError::Failed(format!("cannot create a temporary store for samples: {why}; set TMPDIR to a writable directory"))
            })?;
            let failures = rules::with_stack(|| suite.run(case, &groups, &store));
            let name =
                if case.name.is_empty() { format!("tests[{place}]") } else { case.name.clone() };
            told.push(format!(
                "{} {}: {name}",
                if failures.is_empty() { "ok    " } else { "FAILED" },
                file.display()
            ));
            told.extend(failures.iter().map(|failure| format!("  {failure}")));
            failed += usize::from(!failures.is_empty());
            results.push(json!({"file": file, "name": name, "failures": failures}));
        }
    }
    told.push(format!("{} passed, {failed} failed", results.len() - failed));
    output.show(&results.into(), |all| super::texts(all, "name"), |_| lines(&told))?;
    Ok(if failed == 0 { Verdict::Good } else { Verdict::Bad })
}
