//! `bellwether finding import`.
//!
//! Invariant: reports and states contain secrets, so only the compared fields are sent, and errors quote no values.
//! Nothing is sent unless every file is valid.

mod raw_state;
mod state;
#[cfg(test)]
mod tests;

use std::{
    collections::BTreeSet,
    fs::File,
    io::{self, Read},
    path::{Path, PathBuf},
    time::Duration,
};

use api_types::finding_imports::{
    FindingImport, FindingImportList, NewFindingImport, ScanSeverity, TrivyReport,
};
use clap::Args;
use model::Millis;
use serde::{
    Deserialize,
    de::{DeserializeOwned, IgnoredAny},
};
use serde_json::{error::Category, json};

use crate::{
    actions::start::retry,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    table::TableView,
    text::printable,
    time::local,
};

const IMPORTS: [&str; 4] = ["api", "v1", "findings", "imports"];
/// Holds about 30,000 vulnerabilities with their descriptions, or as many resources.
const MAX_FILE_MIB: u64 = 128;
/// Three times the wait for a commit, so that an election does not fail a pipeline.
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const EXPECTED: &str =
    "expected the output of `trivy image --format json` or `tofu show -json`, or a state file";

/// `bellwether finding import`.
#[derive(Debug, Args)]
pub struct ImportArgs {
    /// Output of `trivy image --format json`, `tofu show -json` or `terraform show -json`, or a state file; - is standard input
    #[arg(value_name = "FILE", required_unless_present_any = ["list", "delete"])]
    files: Vec<PathBuf>,
    /// Name of the state, which its next import replaces (required); or the name under which the image runs
    #[arg(long)]
    name: Option<String>,
    /// Severities for which Trivy scanned all packages, such as critical,high; without them, a report closes no findings
    #[arg(long, value_name = "SEVERITIES", value_delimiter = ',', value_parser = severity, conflicts_with_all = ["list", "delete"])]
    covers: Vec<ScanSeverity>,
    /// Time after which the results are stale [default: 30d]
    #[arg(long, value_name = "SPAN")]
    valid_for: Option<Millis>,
    /// Print the fields that would be sent, and send nothing
    #[arg(long)]
    dry_run: bool,
    /// List the stored imports
    #[arg(long, conflicts_with_all = ["files", "name", "dry_run", "delete"])]
    list: bool,
    /// Delete an import, by its ID from --list
    #[arg(long, value_name = "ID", conflicts_with_all = ["files", "name", "dry_run"])]
    delete: Option<String>,
}

/// Trivy's own `--severity` is in upper case.
fn severity(text: &str) -> Result<ScanSeverity, String> {
    serde_json::from_value(json!(text.trim().to_lowercase()))
        .map_err(|_| "expected critical or high; other severities have no rule".to_owned())
}

/// The keys that identify a file's format.
#[derive(Deserialize)]
struct Format {
    #[serde(rename = "SchemaVersion")]
    schema_version: Option<u32>,
    format_version: Option<String>,
    planned_values: Option<IgnoredAny>,
    lineage: Option<IgnoredAny>,
}

pub(super) async fn run(
    args: ImportArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    if let Some(id) = &args.delete {
        client.delete(&IMPORTS, &[id]).await?;
        let text = format!("Deleted import {}\n", printable(id));
        output.show(&json!({"id": id}), |_| vec![id.clone()], |_| text.clone())?;
    } else if args.list {
        show(&decode(&client.get(&IMPORTS, &[], &Query::new()).await?.body)?, output)?;
    } else {
        Box::pin(import(&args, client, output)).await?;
    }
    Ok(Verdict::Good)
}

async fn import(args: &ImportArgs, client: &Client, output: &Output) -> Result<(), CliError> {
    if args.name.is_some() && args.files.len() > 1 {
        return Err(CliError::Usage(
            "--name applies to one file; import them one by one".to_owned(),
        ));
    }
    let mut bodies = Vec::new();
    for path in &args.files {
        let bytes = read(path).map_err(|error| error.to_string());
        let reduced = bytes.and_then(|bytes| reduce(bytes, args.name.as_deref()));
        let mut import = reduced.map_err(|error| {
            CliError::Failed(printable(&format!("cannot import {}: {error}", path.display())))
        })?;
        import.valid_for = args.valid_for.map(|span| span.to_string());
        if import.trivy.is_none() && !args.covers.is_empty() {
            let state = printable(&path.display().to_string());
            return Err(CliError::Usage(format!(
                "--covers applies to Trivy reports, but {state} is a state"
            )));
        }
        if import.trivy.is_some() && args.covers.is_empty() {
            note(
                "this report closes no findings; if Trivy scanned all packages, add `--covers critical,high`",
            );
        }
        import.covers.clone_from(&args.covers);
        bodies.push(json!(import));
    }
    let mut items: Vec<FindingImport> = Vec::new();
    for body in &bodies {
        if args.dry_run {
            output.show(body, |_| Vec::new(), |_| format!("{body:#}\n"))?;
        } else {
            let send = async || client.create(&IMPORTS, body).await;
            items.push(decode(&retry(RETRY_TIMEOUT, send).await?)?);
        }
    }
    if args.dry_run { Ok(()) } else { show(&FindingImportList { items }, output) }
}

fn show(list: &FindingImportList, output: &Output) -> Result<(), CliError> {
    let mut table = TableView::new(&["ID", "NAME", "CONTENT", "SCOPE", "IMPORTED", "EXPIRES"]);
    for one in &list.items {
        let content = match one.resources {
            Some(count) => format!("state of {count}"),
            None if one.uncovered.is_empty() => "image".to_owned(),
            None => "image, partial".to_owned(),
        };
        let scope = if one.scope.is_empty() { "-" } else { one.scope.as_str() };
        table.row([
            one.id.as_str(),
            &one.name,
            &content,
            scope,
            &local(&one.imported_at),
            &local(&one.expires_at),
        ]);
    }
    output.show_table(&json!(list), names(&list.items, |one| &one.id), &table)
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let input: Box<dyn Read> =
        if path == Path::new("-") { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    let mut input = input.take((MAX_FILE_MIB << 20) + 1);
    let mut bytes = Vec::new();
    input.read_to_end(&mut bytes)?;
    if input.limit() == 0 {
        return Err(io::Error::other(format!(
            "it is larger than {MAX_FILE_MIB} MiB; run Trivy with `--severity HIGH,CRITICAL`, or split the state"
        )));
    }
    Ok(bytes)
}

/// Reduces a file to the request that imports it.
fn reduce(bytes: Vec<u8>, name: Option<&str>) -> Result<NewFindingImport, String> {
    let text = config::decode_text(bytes)?;
    let text = text.trim_start_matches('\u{feff}');
    if text.trim().is_empty() {
        return Err("it is empty; check that the command which wrote it succeeded".to_owned());
    }
    match parse(text)? {
        Format { schema_version: Some(_), .. } => {
            let mut report: TrivyReport = parse(text)?;
            let classes = report.results.iter().flatten().map(|result| result.class.as_str());
            let skipped: BTreeSet<_> =
                classes.filter(|class| !class.is_empty() && !class.ends_with("-pkgs")).collect();
            for class in skipped {
                note(&format!(
                    "the report has {} results, which are not imported",
                    printable(class)
                ));
            }
            report.reduce()?;
            let name = name.map(str::to_owned);
            Ok(NewFindingImport {
                name,
                valid_for: None,
                trivy: Some(report),
                covers: Vec::new(),
                resources: None,
            })
        }
        Format { planned_values: Some(_), .. } => {
            Err("it is a plan; run `tofu show -json` without a plan file".to_owned())
        }
        Format { lineage: Some(_), .. } => state::reduce(raw_state::resources(text)?, name),
        // Terraform wrote 0.1 and 0.2 until its version 1.1.
        Format { format_version: Some(version), .. }
            if version.starts_with("0.") || version.starts_with("1.") =>
        {
            if version == "0.1" {
                note("this format does not mark sensitive values; check the tags with --dry-run");
            }
            state::reduce(state::resources(text)?, name)
        }
        Format { format_version: Some(_), .. } => {
            Err("its `format_version` is not 0.x or 1.x; import the state file instead".to_owned())
        }
        _ => Err(EXPECTED.to_owned()),
    }
}

fn parse<T: DeserializeOwned>(text: &str) -> Result<T, String> {
    serde_json::from_str(text).map_err(|error| {
        let place = format!("line {}, column {}", error.line(), error.column());
        match error.classify() {
            Category::Eof => format!("it is truncated at {place}; write it again"),
            Category::Data => format!("{} at {place}; {EXPECTED}", describe(&error)),
            Category::Syntax | Category::Io => format!("it is not JSON at {place}; {EXPECTED}"),
        }
    })
}

/// Names a missing field. The parser's other messages quote values, which may be secret.
fn describe(error: &serde_json::Error) -> String {
    let message = error.to_string();
    match message.strip_prefix("missing field `").and_then(|rest| rest.split_once('`')) {
        Some((field, _)) => format!("the field `{field}` is missing"),
        None => "a value has the wrong type".to_owned(),
    }
}
