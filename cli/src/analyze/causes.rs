//! `bellwether analyze causes`: ranks the components in CSV files as the node ranks resources.

use std::{
    fs::File,
    io::Read,
    path::{Path, PathBuf},
};

use analysis::{
    causes::{
        FOLLOW_UP, LEAD, Suspect, Symptom, describe_path, rank,
        tables::{System, split},
    },
    csv::{self, Table},
};
use jiff::tz::TimeZone;
use model::WallTime;
use serde_json::{Value, json};

use super::input::read_table;
use crate::{
    error::CliError,
    output::{Output, note},
    rows::{items, text},
    table::TableView,
    text::{counted, printable},
};

/// Maximum size of the list of calls.
const MAX_CALLS_BYTES: u64 = 8 << 20;

/// `bellwether analyze causes`.
#[derive(Debug, clap::Args)]
pub struct CausesArgs {
    /// CSV file with the samples around the problem: a time, and columns named COMPONENT|METRIC
    file: PathBuf,
    /// CSV file with the same columns from a time without problems, with at least 12 rows
    #[arg(long, value_name = "FILE")]
    normal: PathBuf,
    /// CSV file with a caller and a callee in each row
    #[arg(long, value_name = "FILE")]
    calls: PathBuf,
    /// The column that shows the problem
    #[arg(long, value_name = "COLUMN")]
    symptom: String,
    /// Start of the problem, written as in the file; samples from 10 minutes before to 15 after it count
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: i64,
    /// Maximum number of components to print
    #[arg(long, default_value_t = 3, value_name = "N", value_parser = clap::value_parser!(u16).range(1..))]
    top: u16,
}

pub(super) fn run(args: &CausesArgs, output: &Output) -> Result<(), CliError> {
    let recent = read_table(&args.file, &TimeZone::UTC)?;
    let mut system = System::new(&recent, &read_table(&args.normal, &TimeZone::UTC)?, args.at);
    check_symptom(args, &recent, &system)?;
    add_calls(&mut system, &args.calls)?;
    let (component, metric) = split(&args.symptom);
    let own = [system.position(component)];
    let found = rank(
        &system.components,
        Symptom { components: &own, metric: Some(metric) },
        args.top.into(),
    );
    if !system.skipped.is_empty() {
        note(&format!(
            "ignored {} with too few normal values",
            counted(system.skipped.len(), "column")
        ));
    }
    if found.is_empty() {
        note(&format!(
            "no metric of {} or its dependencies moved with the symptom",
            printable(component)
        ));
    }
    let json: Value = found.iter().filter_map(|suspect| to_json(suspect, &system.names)).collect();
    let names =
        |json: &Value| items(json).iter().map(|one| text(one, "component").to_owned()).collect();
    output.show(&json, names, |output| {
        if found.is_empty() { String::new() } else { output.table(&table(&json)) }
    })
}

/// Reads a time with the parser of the files, so that both have the same formats and time zone.
fn parse_time(text: &str) -> Result<i64, &'static str> {
    let table = csv::read(format!("time,value\n\"{text}\",0\n").as_bytes(), &TimeZone::UTC).ok();
    let time = table.and_then(|table| Some(table.rows.first()?.time));
    time.ok_or("expected seconds since 1970, or a time such as 2027-01-31T22:00:00Z")
}

fn check_symptom(args: &CausesArgs, recent: &Table, system: &System) -> Result<(), CliError> {
    let is_near = |(time, value): (i64, f64)| {
        value.is_finite() && (-LEAD..=FOLLOW_UP).contains(&time.saturating_sub(args.at))
    };
    let problem = match recent.names.iter().position(|name| *name == args.symptom) {
        None => format!("is not a column of {}", args.file.display()),
        Some(column) if !recent.points(column).any(is_near) => {
            format!(
                "has no value from 10 minutes before to 15 minutes after {}; check --at",
                WallTime(args.at.max(0))
            )
        }
        Some(_) if system.skipped.contains(&args.symptom) => {
            format!(
                "has fewer than 12 values in {}, which is not enough data",
                args.normal.display()
            )
        }
        Some(_) => return Ok(()),
    };
    Err(CliError::Failed(format!("the symptom {:?} {problem}", args.symptom)))
}

fn add_calls(system: &mut System, path: &Path) -> Result<(), CliError> {
    let failed =
        |problem: String| CliError::Failed(format!("cannot read {}: {problem}", path.display()));
    let mut bytes = Vec::new();
    let read =
        File::open(path).and_then(|file| file.take(MAX_CALLS_BYTES + 1).read_to_end(&mut bytes));
    if read.map_err(|error| failed(error.to_string()))? as u64 > MAX_CALLS_BYTES {
        return Err(failed("it exceeds 8 MiB".to_owned()));
    }
    system.add_calls(&bytes).map_err(|error| failed(error.to_string()))
}

fn to_json(suspect: &Suspect, names: &[String]) -> Option<Value> {
    let deviation = suspect.deviation.as_ref()?;
    let path: Vec<&String> = suspect.path.iter().map(|at| &names[*at]).collect();
    let sentence: Vec<String> =
        [deviation.to_string()].into_iter().chain(describe_path(&path)).collect();
    Some(json!({
        "component": names[suspect.component],
        "score": suspect.score,
        "summary": sentence.join("; "),
        "metric": deviation.metric,
        "usual": deviation.usual,
        "value": deviation.value,
        "since": WallTime(deviation.since.max(0)),
        "path": path,
    }))
}

fn table(json: &Value) -> TableView {
    let mut table = TableView::new(&["COMPONENT", "SCORE", "SINCE", "EVIDENCE"]);
    for one in items(json) {
        let score = format!("{:.2}", one["score"].as_f64().unwrap_or_default());
        table.row([text(one, "component"), &score, text(one, "since"), text(one, "summary")]);
    }
    table
}
