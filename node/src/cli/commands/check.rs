//! `bellwether config validate`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use clap::Args;
use cli::{
    args::Format,
    error::{CliError, Verdict},
    output::{Output, note},
    text::counted,
};
use configuration::validate_applied;
use model::decode::ProblemCode;
use serde_json::{Value, json};

use crate::{
    config::{BUILD, Config, ConfigInputs, ConfigProblem, Draft, InvalidConfig, schema},
    run::ServerCert,
};

/// The maximum number of remarks in text output.
const MAX_SHOWN_REMARKS: usize = 20;

/// `bellwether config validate`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  bellwether config validate bellwether.yaml\n  bellwether config validate bellwether.yaml -o json    machine-readable output\n  bellwether config validate shared.yaml --applied      a file for `config apply`\n  bellwether config validate n1.yaml --syntax-only      in CI, without the keys and certificates\n  bellwether config validate --schema                   print the JSON Schema for editors"
)]
pub(crate) struct ValidateArgs {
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
}

/// Validates a file, or prints the schema.
pub(crate) fn run(args: &ValidateArgs, output: &Output) -> Result<Verdict, CliError> {
    let ValidateArgs { ref file, schema, applied, syntax_only } = *args;
    match file {
        Some(file) if applied && !schema => check_applied(file, syntax_only, output),
        Some(file) if !schema => check(file, syntax_only, output),
        _ => {
            let schema = schema::schema();
            let text = format!("{schema:#}\n");
            output.show(&schema, |_| Vec::new(), |_| text)?;
            Ok(Verdict::Good)
        }
    }
}

/// Returns true if the cluster may well store what a reference names. That is rare for a receiver, and for a name that
/// is close to a local one.
pub(super) fn may_be_stored(problem: &ConfigProblem) -> bool {
    let names_secret = problem.key.ends_with("secret") || problem.key.contains(".secrets.");
    names_secret && problem.code != Some(ProblemCode::MisspelledSecret)
}

pub(super) fn as_warning(mut problem: ConfigProblem) -> ConfigProblem {
    problem.detail.push_str("; this is valid only if the cluster stores it");
    problem
}

fn check_applied(file: &Path, syntax_only: bool, output: &Output) -> Result<Verdict, CliError> {
    let validated =
        Draft::read(&[file.to_owned()], cli::config::standard_input).and_then(|draft| {
            let (resources, unresolved) =
                validate_applied(&BUILD, draft.document()).map_err(|found| draft.locate(found))?;
            let unresolved = draft.locate(unresolved);
            if !syntax_only && !unresolved.problems.iter().all(may_be_stored) {
                return Err(unresolved);
            }
            Ok((resources, unresolved.problems.into_iter().map(as_warning).collect::<Vec<_>>()))
        });
    let (resources, warnings) = match validated {
        Ok(validated) => validated,
        Err(invalid) => return report_invalid(file, &invalid, output),
    };
    let value = json!({"valid": true, "resources": resources, "warnings": warnings});
    let line = format!(
        "{}: valid for `config apply`; {}\n",
        file.display(),
        counted(resources, "resource")
    );
    output.show(&value, |_| Vec::new(), |_| line)?;
    warn(&warnings, output);
    Ok(Verdict::Good)
}

/// Loads a node's files. The references that only the cluster can resolve become warnings.
fn load(
    inputs: &ConfigInputs,
    syntax_only: bool,
) -> Result<(Config, Vec<ConfigProblem>), InvalidConfig> {
    let strict = match Config::load_with_notes(inputs) {
        Err(strict) if syntax_only || strict.problems.iter().all(may_be_stored) => strict,
        outcome => return outcome,
    };
    let (mut config, notes) = Config::load_with_notes(&inputs.accepting_any())?;
    config.warnings.extend(strict.problems.into_iter().map(as_warning));
    Ok((config, notes))
}

fn check(file: &Path, syntax_only: bool, output: &Output) -> Result<Verdict, CliError> {
    let config_inputs = ConfigInputs {
        file: Some(file.to_owned()),
        environment: std::env::vars_os().collect(),
        ..ConfigInputs::default()
    };
    match load(&config_inputs, syntax_only) {
        Ok((config, _)) if !config.ineffective.is_empty() => {
            warn(&config.warnings, output);
            report_invalid(file, &InvalidConfig::new(config.ineffective), output)
        }
        Ok((mut config, notes)) => {
            if let Some(reason) = server_cert_error(&config) {
                return Err(CliError::Failed(reason));
            }
            if let Err(exposed) = config.listen.check_exposure(config.auth.is_some(), false) {
                let has_tls = config.listen.tls.is_some();
                let unless = if has_tls { ", unless `auth enable` is in effect" } else { "" };
                let detail = format!("`bellwether run` will exit{unless}: {exposed}");
                config.warnings.push(ConfigProblem::of_file(file.display().to_string(), detail));
            }
            let mut value = summary(&config);
            value["digest"] = config.clone().take_files().digest().into();
            value["remarks"] = json!(notes);
            value["warnings"] = json!(config.warnings);
            output.show(&value, |_| ids(&config), |_| summary_line(file, &config))?;
            warn(&config.warnings, output);
            if matches!(output.format, Format::Table | Format::Wide | Format::Name) {
                print_notes(&notes);
            }
            Ok(Verdict::Good)
        }
        Err(invalid)
            if syntax_only
                && invalid
                    .problems
                    .iter()
                    .all(|one| one.code == Some(ProblemCode::UnreadableFile)) =>
        {
            let line = format!(
                "{}: valid, except for files that this machine does not have\n",
                file.display()
            );
            output.show(
                &json!({"valid": true, "warnings": invalid.problems}),
                |_| Vec::new(),
                |_| line,
            )?;
            warn(&invalid.problems, output);
            Ok(Verdict::Good)
        }
        Err(invalid_config) => report_invalid(file, &invalid_config, output),
    }
}

/// Returns the error if the server certificate in `listen.tls` cannot be loaded.
fn server_cert_error(config: &Config) -> Option<String> {
    let files = config.listen.tls.as_ref()?;
    ServerCert::load(files).err().map(|reason| format!("listen.tls: {reason}"))
}

/// Prints remarks as notes. They do not fail validation.
fn print_notes(notes: &[ConfigProblem]) {
    for remark in notes.iter().take(MAX_SHOWN_REMARKS) {
        note(&format!("note: {remark}"));
    }
    let more = notes.len().saturating_sub(MAX_SHOWN_REMARKS);
    if more > 0 {
        note(&format!("note: and {more} more; `-o json` lists all of them"));
    }
}

/// Prints warnings, unless the output is JSON or YAML, which includes them.
pub(crate) fn warn(warnings: &[ConfigProblem], output: &Output) {
    if matches!(output.format, Format::Table | Format::Wide | Format::Name) {
        for warning in warnings {
            note(&format!("warning: {warning}"));
        }
    }
}

pub(crate) fn report_invalid(
    file: &Path,
    invalid_config: &InvalidConfig,
    output: &Output,
) -> Result<Verdict, CliError> {
    match output.format {
        Format::Table | Format::Wide | Format::Name => {
            let count = invalid_config.problems.len();
            note(&format!("{invalid_config}{}: {}", file.display(), counted(count, "problem")));
        }
        Format::Json | Format::Yaml => {
            let value = json!({"valid": false, "problems": invalid_config.problems});
            output.show(&value, |_| Vec::new(), |_| String::new())?;
        }
    }
    Ok(Verdict::Bad)
}

fn ids(config: &Config) -> Vec<String> {
    config.resources.iter().map(|spec| spec.id.to_string()).collect()
}

fn types(config: &Config) -> BTreeMap<&'static str, usize> {
    let mut types = BTreeMap::new();
    for spec in &config.resources {
        *types.entry(spec.resource_type.as_str()).or_default() += 1;
    }
    types
}

fn summary(config: &Config) -> Value {
    json!({
        "valid": true,
        "cluster": config.cluster.name,
        "shards": config.cluster.shards,
        "node": config.node.name,
        "resources": config.resources.len(),
        "resource_types": types(config),
        "sinks": config.sinks.iter().map(|sink| &sink.name).collect::<Vec<_>>(),
        "checks_per_second": checks_per_second(config),
    })
}

fn summary_line(file: &Path, config: &Config) -> String {
    let types: Vec<String> =
        types(config).into_iter().map(|(name, count)| format!("{count} {name}")).collect();
    let types = if types.is_empty() { String::new() } else { format!(" ({})", types.join(", ")) };
    format!(
        "{}: valid; cluster {}, {}, node {}, {}{types}, {}, {:.1} checks per second\n",
        file.display(),
        config.cluster.name,
        counted(config.cluster.shards as usize, "shard"),
        config.node.name,
        counted(config.resources.len(), "resource"),
        counted(config.sinks.len(), "sink"),
        checks_per_second(config),
    )
}

fn checks_per_second(config: &Config) -> f64 {
    let probed = config.resources.iter().filter(|spec| spec.check.is_probed());
    // Not `sum`, which returns -0.0 for an empty iterator.
    probed
        .map(|spec| 1.0 / spec.interval.as_duration().as_secs_f64())
        .fold(0.0, |all, one| all + one)
}
