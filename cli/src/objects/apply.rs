//! `apply`: saves the object in a file, or each group of a Prometheus rule file.

use std::{collections::BTreeSet, path::PathBuf, slice};

use clap::Args;
use config::{InvalidConfig, applied::Draft};
use model::decode::Problem;
use reqwest::Method;
use serde_json::Value;

use super::{Kind, note_problems};
use crate::{
    client::{Client, query_of},
    config::standard_input,
    error::{CliError, Verdict},
    output::{Output, note},
    rows::names,
    text::printable,
};

/// The value of `if_version` that requires the object not to exist.
const ABSENT: &str = "none";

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
}

/// One PUT request.
#[derive(Debug, PartialEq)]
pub(super) struct Change {
    pub(super) name: String,
    pub(super) body: Value,
    pub(super) if_version: Option<String>,
    /// The object's JSON pointer in the file; empty if the file is the object.
    pub(super) pointer: String,
}

/// Saves the objects in the file, and stops at the first one that the node rejects.
pub(crate) async fn run(
    kind: &Kind,
    args: &ApplyArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let draft = Draft::read(slice::from_ref(&args.file), standard_input)
        .map_err(|invalid| unreadable(kind, invalid))?;
    let changes = plan(kind, args, draft.document()).map_err(|problem| {
        CliError::Failed(draft.locate(vec![problem]).to_string().trim_end().to_owned())
    })?;
    let mut responses = Vec::new();
    for change in &changes {
        match put(kind, change, client).await {
            Ok(response) => responses.push(response),
            Err(error) => {
                if changes.len() > 1 {
                    let saved = &changes[..responses.len()];
                    saved.iter().for_each(|change| note(saved_line(kind, change).trim_end()));
                    note(&printable(&format!("Stopped at the {} {}.", kind.noun, change.name)));
                }
                return Err(locate(error, change, &draft));
            }
        }
    }
    // The shape of the JSON follows that of the file, so that it does not depend on the number of groups.
    let json = match &changes[..] {
        [only] if only.pointer.is_empty() => responses.remove(0),
        _ => Value::Array(responses),
    };
    show_saved(kind, &changes, &json, output)
}

/// Saves one object, and returns the node's response.
pub(super) async fn put(kind: &Kind, change: &Change, client: &Client) -> Result<Value, CliError> {
    let query = query_of([("if_version", change.if_version.clone())]);
    let (path, rest) = (kind.path(), [change.name.as_str()]);
    let response = client.apply(Method::PUT, (&path, &rest), &query, &change.body).await?.body;
    note_problems(&response);
    Ok(response)
}

/// Prints the result of saving `changes`.
pub(super) fn show_saved(
    kind: &Kind,
    changes: &[Change],
    json: &Value,
    output: &Output,
) -> Result<Verdict, CliError> {
    let lines: String = changes.iter().map(|change| saved_line(kind, change)).collect();
    output.show(json, |_| names(changes, |change| &change.name), |_| lines)?;
    Ok(Verdict::Good)
}

fn saved_line(kind: &Kind, change: &Change) -> String {
    format!("Saved the {} {}.\n", kind.noun, printable(&change.name))
}

/// Returns the requests that a file stands for.
pub(super) fn plan(
    kind: &Kind,
    args: &ApplyArgs,
    document: &Value,
) -> Result<Vec<Change>, Problem> {
    let Some(groups) = document.get("groups").filter(|_| kind.has_groups()) else {
        return Ok(vec![change_of(kind, args, document, "")?]);
    };
    let groups = groups.as_array().filter(|groups| !groups.is_empty());
    let groups =
        groups.ok_or_else(|| problem("/groups", "expected a list of at least one group"))?;
    // Here NAME selects a group instead of renaming it.
    let unnamed = ApplyArgs { name: None, ..args.clone() };
    let mut seen = BTreeSet::new();
    let mut changes = Vec::new();
    for (index, group) in groups.iter().enumerate() {
        let pointer = format!("/groups/{index}");
        let change = change_of(kind, &unnamed, group, &pointer)?;
        if !seen.insert(change.name.clone()) {
            return Err(problem(&pointer, "has the same name as an earlier group"));
        }
        if args.name.as_ref().is_none_or(|name| *name == change.name) {
            changes.push(change);
        }
    }
    if let Some(name) = args.name.as_ref().filter(|_| changes.is_empty()) {
        return Err(problem("/groups", &format!("has no group named {name:?}")));
    }
    if changes.len() > 1 && args.if_version.as_ref().is_some_and(|version| version != ABSENT) {
        let detail = "has several groups, but --if-version is the version of one; give its NAME";
        return Err(problem("/groups", detail));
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
    // These keys describe the object in the output of `get`, and are not among its settings.
    let [own_name, name, version, _, _] =
        [kind.name_key, "name", "version", "managed_by", "declared_in"]
            .map(|key| body.remove(key).and_then(scalar_text));
    let written = own_name.or(name);
    let Some(name) = args.name.clone().or_else(|| written.clone()) else {
        let or_argument = if pointer.is_empty() { ", or give NAME as an argument" } else { "" };
        let detail = format!("`{}` is missing; add it{or_argument}", kind.name_key);
        return Err(problem(pointer, &detail));
    };
    // A copy under another name does not have the version of its original.
    let version = version.filter(|_| written.as_ref().is_none_or(|written| *written == name));
    let if_version = args.if_version.clone().or(version);
    Ok(Change { name, body: Value::Object(body), if_version, pointer: pointer.to_owned() })
}

fn scalar_text(value: Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

fn problem(pointer: &str, detail: &str) -> Problem {
    Problem { pointer: pointer.to_owned(), detail: detail.to_owned() }
}

fn unreadable(kind: &Kind, mut invalid: InvalidConfig) -> CliError {
    // The reader's advice for an empty file is about resources.
    for problem in invalid.problems.iter_mut().filter(|one| one.detail.starts_with("is empty;")) {
        problem.detail = format!("is empty; expected the keys of one {}", kind.noun);
    }
    CliError::Failed(invalid.to_string().trim_end().to_owned())
}

/// Maps the JSON pointers of a rejected body to the file's lines. A pointer with `?` is a query parameter.
fn locate(error: CliError, change: &Change, draft: &Draft) -> CliError {
    match error {
        CliError::Api(rejection)
            if rejection.field_errors.iter().any(|fault| !fault.pointer.starts_with('?')) =>
        {
            let mut problems = rejection.field_errors;
            problems.iter_mut().for_each(|fault| fault.pointer.insert_str(0, &change.pointer));
            let text = format!("{} was not saved:\n{}", change.name, draft.locate(problems));
            CliError::Failed(text.trim_end().to_owned())
        }
        other => other,
    }
}
