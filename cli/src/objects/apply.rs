//! `apply`: saves the object in a file, or each object of an export or a Prometheus rule file.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    slice,
};

use clap::Args;
use config::{InvalidConfig, applied::Draft};
use model::decode::Problem;
use serde_json::Value;

use super::{
    DASHBOARD, Kind, RESOURCE, RULE, batch,
    export::in_section,
    store::{ABSENT, Change, METADATA, propose_id, put, scalar_text},
};
use crate::{
    client::Client,
    config::standard_input,
    error::{CliError, Verdict},
    metric_names,
    output::{Output, note},
    rows::{items, text},
    text::printable,
};

/// The arguments of `apply`.
#[derive(Debug, Clone, Default, Args)]
pub struct ApplyArgs {
    /// Name of the object [default: the name in the file]
    pub(super) name: Option<String>,
    /// YAML or JSON file with the object; - for standard input
    #[arg(short, long, value_name = "FILE")]
    pub(super) file: PathBuf,
    /// Apply only if the object has this version, or with `none` only if it does not exist [default: the `version` in
    /// the file]
    #[arg(long, value_name = "VERSION")]
    pub(super) if_version: Option<String>,
    /// Only show what would change
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Ignore other kinds of object in the file, such as in one from `team export`
    #[arg(long)]
    pub(super) ignore_others: bool,
}

impl ApplyArgs {
    /// Returns the arguments with which `apply` only creates objects.
    pub(crate) fn create_only(name: Option<String>, file: &Path, dry_run: bool) -> Self {
        let if_version = Some(ABSENT.to_owned());
        Self { name, file: file.to_owned(), if_version, dry_run, ignore_others: false }
    }
}

/// Saves the objects in the file, unless the node rejects one of them.
pub(crate) async fn run(
    kind: &Kind,
    args: &ApplyArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let files = slice::from_ref(&args.file);
    let draft = if kind.is(&RULE) {
        Draft::read_rules(files, standard_input)
    } else if kind.is(&DASHBOARD) {
        Draft::read_dashboards(files, standard_input)
    } else {
        Draft::read(files, standard_input)
    };
    let draft = draft.map_err(|invalid| unreadable(kind, invalid))?;
    let mut changes = plan(kind, args, draft.document()).map_err(|problem| {
        CliError::Failed(draft.locate(vec![problem]).to_string().trim_end().to_owned())
    })?;
    for change in changes.iter_mut().filter(|change| kind.is(&RESOURCE) && change.name.is_empty()) {
        let proposed = propose_id(&change.body, client).await;
        change.name = proposed.map_err(|error| locate(error, change, &draft))?;
    }
    if kind.is(&DASHBOARD) {
        changes.iter().for_each(|change| print_panel_notes(&change.body));
    }
    if args.dry_run {
        let preview = batch::preview(kind, &changes, client).await;
        return batch::show_preview(&preview.map_err(|error| locate_all(error, &draft))?, output);
    }
    let mut responses = Box::pin(save(kind, &changes, &draft, client, output)).await?;
    // The shape of the JSON follows that of the file, so that it does not depend on the number of groups.
    let json = match &changes[..] {
        [only] if only.pointer.is_empty() => responses.remove(0),
        _ => Value::Array(responses),
    };
    warn_of_misspelt_metrics(kind, &changes, client).await;
    show_saved(kind, &changes, &json, output)
}

/// Prints the settings that the import from Grafana could not convert.
fn print_panel_notes(dashboard: &Value) {
    for panel in items(&dashboard["panels"]) {
        for line in items(&panel["notes"]).iter().filter_map(Value::as_str) {
            note(&printable(&format!("note: panel {:?}: {line}", text(panel, "title"))));
        }
    }
}

async fn save(
    kind: &Kind,
    changes: &[Change],
    draft: &Draft,
    client: &Client,
    output: &Output,
) -> Result<Vec<Value>, CliError> {
    if changes.len() > 1 {
        // Resources are in different shards, so they can only be validated together.
        let together = if kind.is(&RESOURCE) {
            batch::preview(kind, changes, client).await.map(|_| None)
        } else {
            batch::save_all(kind, changes, client, output).await.map(Some)
        };
        match together {
            Ok(Some(responses)) => return Ok(responses),
            Ok(None) => {}
            Err(error) if batch::is_unsupported(&error) => note(
                "note: saving them one by one, because the node is too old or the file is too large for one request",
            ),
            Err(error) => return Err(locate_all(error, draft)),
        }
    }
    let mut responses = Vec::new();
    for change in changes {
        match put(kind, change, client).await {
            Ok(response) => responses.push(response),
            Err(error) => {
                if changes.len() > 1 {
                    let saved = &changes[..responses.len()];
                    saved.iter().for_each(|change| {
                        note(saved_line(kind, &change.name, &change.body).trim_end());
                    });
                    note(&printable(&format!("Stopped at the {} {}.", kind.noun, change.name)));
                }
                return Err(locate(error, change, draft));
            }
        }
    }
    Ok(responses)
}

/// Prints the result of saving `changes`.
pub(super) fn show_saved(
    kind: &Kind,
    changes: &[Change],
    json: &Value,
    output: &Output,
) -> Result<Verdict, CliError> {
    // A silence gets a new id if its matchers change.
    let name = |change: &Change| json["silenceID"].as_str().unwrap_or(&change.name).to_owned();
    let lines = changes.iter().map(|change| saved_line(kind, &name(change), &change.body));
    output.show(json, |_| changes.iter().map(name).collect(), |_| lines.collect())?;
    Ok(Verdict::Good)
}

pub(super) async fn warn_of_misspelt_metrics(kind: &Kind, saved: &[Change], client: &Client) {
    if kind.is(&RULE) {
        let groups: Vec<&Value> = saved.iter().map(|change| &change.body).collect();
        Box::pin(metric_names::warn_of_misspellings(&groups, client)).await;
    }
}

/// Only the body of a resource has a `name`, which is its display name.
fn saved_line(kind: &Kind, name: &str, body: &Value) -> String {
    format!("Saved the {} {}.\n", kind.noun, printable(body["name"].as_str().unwrap_or(name)))
}

/// Returns the requests that a file stands for.
pub(super) fn plan(
    kind: &Kind,
    args: &ApplyArgs,
    document: &Value,
) -> Result<Vec<Change>, Problem> {
    let mut sections = kind.section.into_iter().chain(kind.is(&RULE).then_some("/groups"));
    let Some((section, list)) = sections.find_map(|at| Some((at, document.pointer(at)?))) else {
        if args.ignore_others {
            return Err(problem("", &format!("has no {}s", kind.noun)));
        }
        return Ok(vec![change_of(kind, args, document, "")?]);
    };
    let noun = kind.noun;
    let has_others =
        kind.section == Some(section) && *document != in_section(section, list.clone());
    if has_others && !args.ignore_others {
        let detail = format!(
            "has more than {noun}s; use `bellwether config apply` for such a file, or --ignore-others"
        );
        return Err(problem("", &detail));
    }
    let objects = list.as_array().filter(|objects| !objects.is_empty());
    let objects = objects
        .ok_or_else(|| problem(section, &format!("expected a list of at least one {noun}")))?;
    // Here NAME selects an object instead of renaming it.
    let unnamed = ApplyArgs { name: None, ..args.clone() };
    let mut seen = BTreeSet::new();
    let mut changes = Vec::new();
    for (index, object) in objects.iter().enumerate() {
        let pointer = format!("{section}/{index}");
        let change = change_of(kind, &unnamed, object, &pointer)?;
        if !change.name.is_empty() && !seen.insert(change.name.clone()) {
            return Err(problem(&pointer, &format!("has the same name as an earlier {noun}")));
        }
        if args.name.as_ref().is_none_or(|name| *name == change.name) {
            changes.push(change);
        }
    }
    if let Some(name) = args.name.as_ref().filter(|_| changes.is_empty()) {
        return Err(problem(section, &format!("has no {noun} named {name:?}")));
    }
    if changes.len() > 1 && args.if_version.as_ref().is_some_and(|version| version != ABSENT) {
        let detail = "has several entries, but --if-version is the version of one; give its NAME";
        return Err(problem(section, detail));
    }
    Ok(changes)
}

fn change_of(
    kind: &Kind,
    args: &ApplyArgs,
    object: &Value,
    pointer: &str,
) -> Result<Change, Problem> {
    let Some(mut body) = object.as_object().cloned() else {
        let detail = format!("expected a mapping with the keys of one {}", kind.noun);
        return Err(problem(pointer, &detail));
    };
    let [version, ..] = METADATA.map(|key| body.remove(key).and_then(scalar_text));
    // The output of `get` has the name under a key of its own.
    let printed_key = if kind.is(&RESOURCE) { "resource_id" } else { "name" };
    let own_name = body.remove(kind.name_key).and_then(scalar_text);
    let written = own_name.or(body.remove(printed_key).and_then(scalar_text));
    // The name of a resource without an id stays empty until the node proposes one.
    let proposed = kind.is(&RESOURCE).then(String::new);
    let Some(name) = args.name.clone().or_else(|| written.clone()).or(proposed) else {
        let or_argument = if pointer.is_empty() { ", or give NAME as an argument" } else { "" };
        let detail = format!("`{}` is missing; add it{or_argument}", kind.name_key);
        return Err(problem(pointer, &detail));
    };
    // A copy under another name does not have the version of its original.
    let version = version.filter(|_| written.as_ref().is_none_or(|written| *written == name));
    let if_version = args.if_version.clone().or(version);
    Ok(Change {
        name,
        body: Value::Object(body),
        if_version,
        pointer: pointer.to_owned(),
        clone_of: None,
    })
}

fn problem(pointer: &str, detail: &str) -> Problem {
    Problem::new(pointer.to_owned(), detail.to_owned())
}

fn unreadable(kind: &Kind, mut invalid: InvalidConfig) -> CliError {
    // The reader's advice for an empty file is about resources.
    for problem in invalid
        .problems
        .iter_mut()
        .filter(|one| one.code == Some(model::decode::ProblemCode::EmptyFile))
    {
        problem.detail = format!("is empty; expected the keys of one {}", kind.noun);
    }
    CliError::Failed(invalid.to_string().trim_end().to_owned())
}

fn locate(error: CliError, change: &Change, draft: &Draft) -> CliError {
    let name = change.body["name"].as_str().unwrap_or(&change.name);
    with_lines(error, &format!("{name} was not saved"), &change.pointer, draft)
}

fn locate_all(error: CliError, draft: &Draft) -> CliError {
    with_lines(error, "nothing was saved", "", draft)
}

/// Maps the JSON pointers of a rejected body, which is at `start` in the file, to lines. A pointer with `?` is a query
/// parameter.
fn with_lines(error: CliError, heading: &str, start: &str, draft: &Draft) -> CliError {
    match error {
        CliError::Api(rejection)
            if rejection.field_errors.iter().any(|fault| !fault.pointer.starts_with('?')) =>
        {
            let mut problems = rejection.field_errors;
            problems.iter_mut().for_each(|fault| fault.pointer.insert_str(0, start));
            let text = format!("{heading}:\n{}", draft.locate(problems));
            CliError::Failed(text.trim_end().to_owned())
        }
        other => other,
    }
}
