//! Reads and writes the settings of one object, through the API of its kind.
//!
//! Invariant: a write with a version does not replace another version. Maintenance windows and silences have no
//! conditional write, so their version is compared just before it.

use reqwest::{Method, StatusCode, header::ETAG};
use serde_json::{Value, json};

use super::{
    Kind, RECEIVER, note_problems,
    settings::{Assignment, restore_text},
};
use crate::{
    alerting::{notify::warn_if_nothing_matches, texts},
    client::{Client, Query, query_of},
    error::CliError,
    get::fetch_resource,
    output::note,
    rows::text,
    short_names,
    text::printable,
};

/// The version of an object that must not exist.
pub(crate) const ABSENT: &str = "none";
/// The keys of a read that describe an object, and are not among its settings.
pub(super) const METADATA: [&str; 4] = ["version", "managed_by", "declared_in", "warnings"];
const WINDOW_KEYS: [&str; 9] = [
    "selector",
    "resource_ids",
    "starts_at",
    "ends_at",
    "schedule",
    "time_zone",
    "duration",
    "repeat_until",
    "reason",
];
/// The keys of a window that the node keeps if a write leaves them out.
const REACH_KEYS: [&str; 3] = ["machine", "rules", "scrape_targets"];
const SILENCE_KEYS: [&str; 5] = ["matchers", "startsAt", "endsAt", "createdBy", "comment"];

/// The APIs that store objects.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Api {
    Object,
    Resource,
    Window,
    Silence,
}

/// An object as it was read.
pub(crate) struct Stored {
    /// Its name in routes, which for a resource is the id.
    pub(crate) name: String,
    /// A mapping that can be written back.
    pub(crate) settings: Value,
    pub(crate) version: Option<String>,
    /// The file or source that owns it; `None` for the API.
    pub(super) owner: Option<String>,
}

/// One write.
#[derive(Debug, PartialEq)]
pub(crate) struct Change {
    pub(crate) name: String,
    pub(crate) body: Value,
    pub(crate) if_version: Option<String>,
    /// The object's JSON pointer in its file; empty if the file is the object, or if there is no file.
    pub(super) pointer: String,
    /// The resource whose hidden values a new one takes.
    pub(crate) clone_of: Option<String>,
}

impl Change {
    pub(crate) fn new(name: &str, body: Value, if_version: Option<&str>) -> Self {
        let if_version = if_version.map(str::to_owned);
        Self { name: name.to_owned(), body, if_version, pointer: String::new(), clone_of: None }
    }
}

/// Reads an object. A resource can also be given by its short name or display name.
pub(crate) async fn read(kind: &Kind, name: &str, client: &Client) -> Result<Stored, CliError> {
    if kind.api == Api::Resource {
        return read_resource(kind, name, client).await;
    }
    let json = client.get(kind.path, &[name], &Query::new()).await?.body;
    let settings = retain(&json, |key| match kind.api {
        // A recurring window reports the end of one occurrence, which cannot be set.
        Api::Window if key == "ends_at" => json["schedule"].is_null(),
        Api::Window if REACH_KEYS.contains(&key) => true,
        Api::Window => WINDOW_KEYS.contains(&key) && !json[key].is_null() && json[key] != "",
        Api::Silence => SILENCE_KEYS.contains(&key),
        Api::Object | Api::Resource => key != "name" && !METADATA.contains(&key),
    });
    let version_key = if kind.api == Api::Silence { "updatedAt" } else { "version" };
    let version = scalar_text(json[version_key].clone());
    Ok(Stored { name: name.to_owned(), settings, version, owner: owner(&json) })
}

async fn read_resource(kind: &Kind, name: &str, client: &Client) -> Result<Stored, CliError> {
    let id = short_names::id_for_change(name, client).await?;
    let resource = fetch_resource(&id, client).await?;
    let response = client.get(kind.path, &[id.as_str(), "declaration"], &Query::new()).await?;
    let tag = response.headers.get(ETAG).and_then(|tag| tag.to_str().ok());
    // Only the generation in a tag such as "g3.r17" changes with the declaration.
    let generation = tag.and_then(|tag| tag.split_once('g')?.1.split_once('.'));
    Ok(Stored {
        name: id.to_string(),
        settings: retain(&response.body["declaration"], |key| key != "id"),
        version: generation.map(|(generation, _)| generation.to_owned()),
        owner: owner(&resource),
    })
}

/// Like [`read`], but fails unless the API owns the object.
pub(crate) async fn read_for_update(
    kind: &Kind,
    name: &str,
    client: &Client,
) -> Result<Stored, CliError> {
    let stored = read(kind, name, client).await?;
    match &stored.owner {
        Some(owner) => {
            let mut detail =
                format!("the {} {name} is declared in {owner}; change it there", kind.noun);
            if kind.api == Api::Resource {
                detail += &format!(
                    "\nto change one of its limits, run `bellwether adjust {} FAULT --warning N`",
                    stored.name
                );
            }
            Err(CliError::Failed(detail))
        }
        None => Ok(stored),
    }
}

fn owner(json: &Value) -> Option<String> {
    let manager = json["managed_by"].as_str().filter(|manager| *manager != "api")?;
    Some(json["declared_in"].as_str().unwrap_or(manager).to_owned())
}

fn retain(json: &Value, is_wanted: impl Fn(&str) -> bool) -> Value {
    let mut keys = json.as_object().cloned().unwrap_or_default();
    keys.retain(|key, _| is_wanted(key));
    Value::Object(keys)
}

pub(super) fn scalar_text(value: Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text),
        Value::Number(number) => Some(number.to_string()),
        _ => None,
    }
}

/// Saves one object, prints the warnings about it, and returns the node's response.
pub(crate) async fn put(kind: &Kind, change: &Change, client: &Client) -> Result<Value, CliError> {
    let name = change.name.as_str();
    let mut body = change.body.clone();
    let response = match kind.api {
        Api::Object => {
            let query = query_of([("if_version", change.if_version.clone())]);
            client.apply(Method::PUT, (kind.path, &[name]), &query, &body).await?
        }
        Api::Resource => match change.if_version.as_deref() {
            None => client.write(kind.path, name, Some(&body)).await?,
            Some(ABSENT) => match client
                .create_resource(name, &body, change.clone_of.as_deref())
                .await
            {
                Err(CliError::Api(error)) if error.status == StatusCode::PRECONDITION_FAILED => {
                    return Err(CliError::Failed(format!("{name} already exists")));
                }
                created => created?,
            },
            Some(generation) => client.replace_resource(name, generation, &body).await?,
        },
        Api::Window => {
            let current = read_unchanged(kind, change, client).await?;
            // The start that was read is an occurrence of the old schedule, and would delay the new one.
            let is_rescheduled =
                ["schedule", "time_zone"].iter().any(|key| body[key] != current[key]);
            if is_rescheduled && body["starts_at"] == current["starts_at"] {
                body["starts_at"] = Value::Null;
            }
            // `null` gives a key that the user has removed its default.
            if let Value::Object(keys) = &mut body {
                for key in REACH_KEYS.into_iter().filter(|key| !current[key].is_null()) {
                    keys.entry(key).or_insert(Value::Null);
                }
            }
            client.write(kind.path, name, Some(&body)).await?
        }
        Api::Silence => {
            read_unchanged(kind, change, client).await?;
            body["id"] = json!(name);
            client.create(&["api", "v2", "silences"], &body).await?
        }
    };
    note_problems(&response.body);
    for problem in texts(&response.body["problems"], "detail") {
        note(&printable(&format!("warning: {problem}")));
    }
    if kind.is(&RECEIVER) {
        warn_if_nothing_matches(&texts(&body["matchers"], ""), client).await;
    }
    Ok(response.body)
}

/// Returns the current settings, or fails if the object does not have the version that the change expects.
pub(super) async fn read_unchanged(
    kind: &Kind,
    change: &Change,
    client: &Client,
) -> Result<Value, CliError> {
    let current = read(kind, &change.name, client).await?;
    if change.if_version.is_some() && change.if_version != current.version {
        return Err(CliError::Failed(format!(
            "the {} {} was changed since it was read; edit it again",
            kind.noun, change.name
        )));
    }
    Ok(current.settings)
}

/// Validates a declaration, and corrects the types of the values that were assigned to it.
pub(crate) async fn validate(
    declaration: &mut Value,
    assignments: &[Assignment],
    client: &Client,
) -> Result<Value, CliError> {
    loop {
        match client.create(&["api", "v1", "checks", "validate"], &*declaration).await {
            Err(error) if restore_text(declaration, assignments, &error) => {}
            result => return Ok(result?.body),
        }
    }
}

/// Returns the id that the node proposes for a declaration.
pub(crate) async fn propose_id(declaration: &Value, client: &Client) -> Result<String, CliError> {
    let valid = validate(&mut declaration.clone(), &[], client).await?;
    Ok(text(&valid, "id").to_owned())
}
