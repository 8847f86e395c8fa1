//! Saves several objects together, and previews changes.
//!
//! Invariant: the pointers in the errors of these requests are those of the changes' file.

use std::time::Duration;

use api_types::config::{PlanAction, PlanStep, PlanView};
use reqwest::{Method, StatusCode};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{
    Kind, RECEIVER, listed, note_problems,
    store::{ABSENT, Api, Change, read_unchanged},
};
use crate::{
    alerting::{notify::warn_if_nothing_matches, texts},
    args::Format,
    client::{Client, Query, RESOURCES, query_of},
    error::{CliError, ErrorResponse, Verdict},
    output::Output,
    plan,
    rows::{items, text},
};

const PATH: [&str; 4] = ["api", "v1", "config", "objects"];
/// The node's limits for one request. It may close the connection before it has read a larger body.
const MAX_OBJECTS: usize = 1_000;
const MAX_BODY_BYTES: usize = 4 << 20;
/// A node takes one bulk write of a caller at a time, but scripts run commands in parallel.
const MAX_RETRIES: usize = 20;
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Returns true if the node is too old for the request, or the request is too large.
pub(super) fn is_unsupported(error: &CliError) -> bool {
    let statuses =
        [StatusCode::NOT_FOUND, StatusCode::METHOD_NOT_ALLOWED, StatusCode::PAYLOAD_TOO_LARGE];
    matches!(error, CliError::Api(response) if statuses.contains(&response.status))
}

/// Validates changes, and returns their plan.
pub(crate) async fn preview(
    kind: &Kind,
    changes: &[Change],
    client: &Client,
) -> Result<Value, CliError> {
    match kind.api {
        Api::Object => save_objects(kind, changes, true, client).await,
        Api::Resource => preview_resources(kind, changes, client).await,
        Api::Window | Api::Silence => {
            Err(CliError::Usage(format!("a {} has no --dry-run", kind.noun)))
        }
    }
}

/// Returns the plan of deleting an object.
pub(super) async fn preview_deletion(
    kind: &Kind,
    name: &str,
    client: &Client,
) -> Result<Value, CliError> {
    let body = json!({"kind": kind.path.last(), "items": [{"name": name, "delete": true}]});
    send(Method::POST, &PATH, &body, true, client).await
}

/// Prints the response to a dry run.
pub(crate) fn show_preview(response: &Value, output: &Output) -> Result<Verdict, CliError> {
    plan::show(response, output)?;
    note_problems(response);
    Ok(Verdict::Good)
}

/// Saves all objects or none, and returns what the node would have responded to each. That is only read for the formats
/// that print it.
pub(super) async fn save_all(
    kind: &Kind,
    changes: &[Change],
    client: &Client,
    output: &Output,
) -> Result<Vec<Value>, CliError> {
    let response = save_objects(kind, changes, false, client).await?;
    note_problems(&response);
    if !matches!(output.format, Format::Json | Format::Yaml) {
        return Ok(Vec::new());
    }
    let unreadable =
        |error| CliError::Failed(format!("all were saved, but cannot be read again: {error}"));
    let mut saved = read_saved(kind, changes, client).await.map_err(unreadable)?;
    for key in ["nodes", "warnings"].into_iter().filter(|key| !items(&response[*key]).is_empty()) {
        for object in saved.iter_mut().filter_map(Value::as_object_mut) {
            object.insert(key.to_owned(), response[key].clone());
        }
    }
    Ok(saved)
}

async fn read_saved(
    kind: &Kind,
    changes: &[Change],
    client: &Client,
) -> Result<Vec<Value>, CliError> {
    // The response to saving a receiver is its state, which only the list has.
    if kind.is(&RECEIVER) {
        let all = client.get(kind.path, &[], &Query::new()).await?.body;
        let find = |change: &Change| {
            let found = listed(&all).iter().find(|one| text(one, "name") == change.name);
            found.cloned().unwrap_or_default()
        };
        return Ok(changes.iter().map(find).collect());
    }
    let mut saved = Vec::new();
    for change in changes {
        saved.push(client.get(kind.path, &[&change.name], &Query::new()).await?.body);
    }
    Ok(saved)
}

async fn save_objects(
    kind: &Kind,
    changes: &[Change],
    dry_run: bool,
    client: &Client,
) -> Result<Value, CliError> {
    if changes.len() > MAX_OBJECTS {
        return Err(too_large());
    }
    let item = |change: &Change| {
        let mut item = json!({"name": change.name, "settings": change.body});
        if let Some(version) = &change.if_version {
            item["if_version"] = json!(version);
        }
        item
    };
    let all: Vec<_> = changes.iter().map(item).collect();
    let body = json!({"kind": kind.path.last(), "items": all});
    let response = send(Method::POST, &PATH, &body, dry_run, client).await;
    let response = response.map_err(|error| relocate(error, changes))?;
    for change in changes.iter().filter(|_| kind.is(&RECEIVER)) {
        warn_if_nothing_matches(&texts(&change.body["matchers"], ""), client).await;
    }
    Ok(response)
}

/// The route for many resources has no preconditions, so they are compared here.
async fn preview_resources(
    kind: &Kind,
    changes: &[Change],
    client: &Client,
) -> Result<Value, CliError> {
    let declaration = |change: &Change| {
        let mut body = change.body.clone();
        body["id"] = json!(change.name);
        body
    };
    let body: Value = changes.iter().map(declaration).collect();
    let response = send(Method::PUT, &RESOURCES, &body, true, client).await;
    let response = response.map_err(|error| relocate(error, changes))?;
    let mut steps = Vec::new();
    for (change, result) in changes.iter().zip(items(&response["resources"])) {
        let action = match text(result, "change") {
            "created" => Some(PlanAction::Added),
            "unchanged" => None,
            _ => Some(PlanAction::Changed),
        };
        match change.if_version.as_deref() {
            Some(ABSENT) if action != Some(PlanAction::Added) => {
                return Err(CliError::Failed(format!("{} already exists", change.name)));
            }
            None | Some(ABSENT) => {}
            Some(_) => drop(Box::pin(read_unchanged(kind, change, client)).await?),
        }
        steps.extend(action.map(|action| PlanStep::new(action, kind.noun, &change.name)));
    }
    let plan = PlanView { steps, ..PlanView::default() };
    Ok(json!({"dry_run": true, "plan": plan, "warnings": items(&response["warnings"])}))
}

async fn send(
    method: Method,
    path: &[&str],
    body: &Value,
    dry_run: bool,
    client: &Client,
) -> Result<Value, CliError> {
    if body.to_string().len() > MAX_BODY_BYTES {
        return Err(too_large());
    }
    let query = query_of([("dry_run", dry_run.then(|| "true".to_owned()))]);
    let mut retries = 0;
    loop {
        match Box::pin(client.apply(method.clone(), (path, &[]), &query, body)).await {
            Err(CliError::Api(error))
                if error.status == StatusCode::TOO_MANY_REQUESTS && retries < MAX_RETRIES => {}
            result => return Ok(result?.body),
        }
        retries += 1;
        sleep(RETRY_DELAY).await;
    }
}

fn too_large() -> CliError {
    CliError::Api(ErrorResponse {
        status: StatusCode::PAYLOAD_TOO_LARGE,
        detail: "the file is too large for one request; split it".to_owned(),
        field_errors: Vec::new(),
        code: None,
        summary: None,
        changed_nothing: false,
    })
}

fn relocate(error: CliError, changes: &[Change]) -> CliError {
    let CliError::Api(mut rejection) = error else { return error };
    for problem in &mut rejection.field_errors {
        if let Some(pointer) = pointer_in_file(&problem.pointer, changes) {
            rejection.detail = rejection.detail.replacen(&problem.pointer, &pointer, 1);
            problem.pointer = pointer;
        }
    }
    CliError::Api(rejection)
}

/// Maps `/items/1/settings/KEY` of objects, and `/1/KEY` of resources.
pub(super) fn pointer_in_file(pointer: &str, changes: &[Change]) -> Option<String> {
    let of_object = pointer.strip_prefix("/items/");
    let item = of_object.or(pointer.strip_prefix('/'))?;
    let (index, rest) = item.split_at(item.find('/').unwrap_or(item.len()));
    let change = changes.get(index.parse::<usize>().ok()?)?;
    let key = if of_object.is_some() { rest.strip_prefix("/settings").unwrap_or("") } else { rest };
    Some(format!("{}{key}", change.pointer))
}
