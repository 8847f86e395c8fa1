//! Resolves short names and display names to resource ids: `shop` stands for `endpoint:shop` or
//! `deployment:prod:web:shop`.
//!
//! An argument that starts with a type and a colon is an id and causes no request. A name that matches nothing stays
//! unchanged, because it may be the id of a resource that was removed or is not declared yet.
//! The node lists only the caller's scope.

use std::collections::BTreeMap;

use model::{ResourceId, ResourceType};
use reqwest::StatusCode;
use serde_json::Value;

use crate::{
    client::{Client, Query, RESOURCES},
    error::CliError,
    output::note,
    rows::text,
    text::printable,
};

/// The maximum number of ids to search.
const MAX_IDS: usize = 250_000;
/// The maximum number of matches that an error lists.
const MAX_LISTED: usize = 10;

/// The treatment of a word that is the last segment of one resource's id, and the display name of another. That happens
/// because a renamed resource keeps its id.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum OnClash {
    /// As in version 0.3.0, but with a warning.
    PreferId,
    Reject,
}

/// Replaces each name with the id that it stands for. An exact id takes precedence, then an id's last segment, and then a
/// display name.
///
/// # Errors
///
/// A name matches several ids, or the node cannot list its resources.
pub async fn resolve(ids: &mut [ResourceId], client: &Client) -> Result<(), CliError> {
    resolve_with(ids, OnClash::PreferId, client).await
}

/// Like [`resolve`], but fails instead of choosing between an id's last segment and another resource's display name.
pub(crate) async fn resolve_for_change(
    ids: &mut [ResourceId],
    client: &Client,
) -> Result<(), CliError> {
    resolve_with(ids, OnClash::Reject, client).await
}

async fn resolve_with(
    ids: &mut [ResourceId],
    on_clash: OnClash,
    client: &Client,
) -> Result<(), CliError> {
    let mut names: Vec<&mut ResourceId> = Vec::new();
    for id in ids {
        // A display name such as `db.example:5432` has the form of an id.
        let is_name = match id.as_str().split_once(':') {
            Some((prefix, _)) => {
                prefix.parse::<ResourceType>().is_err() && is_missing(id.as_str(), client).await
            }
            None => true,
        };
        if is_name {
            names.push(id);
        }
    }
    if names.is_empty() || (names.len() == 1 && !is_missing(names[0].as_str(), client).await) {
        return Ok(());
    }
    let known = list(client).await?;
    for name in names {
        if let Some(id) = unique_match(name.as_str(), &known, on_clash)? {
            *name = id;
        }
    }
    Ok(())
}

/// Like [`resolve`], for text that need not have the form of an id, such as `Büro Köln`.
///
/// # Errors
///
/// Also a usage error if such text is the name of no resource.
pub async fn id_of(name: &str, client: &Client) -> Result<ResourceId, CliError> {
    id_with(name, OnClash::PreferId, client).await
}

/// Like [`id_of`], but as strict as [`resolve_for_change`].
pub(crate) async fn id_for_change(name: &str, client: &Client) -> Result<ResourceId, CliError> {
    id_with(name, OnClash::Reject, client).await
}

async fn id_with(name: &str, on_clash: OnClash, client: &Client) -> Result<ResourceId, CliError> {
    match ResourceId::new(name) {
        Ok(mut id) => {
            resolve_with(std::slice::from_mut(&mut id), on_clash, client).await?;
            Ok(id)
        }
        Err(invalid) => unique_match(name, &list(client).await?, on_clash)?.ok_or_else(|| {
            CliError::Usage(format!(
                "no resource is named {name:?}, and it is not an id: {invalid}"
            ))
        }),
    }
}

/// Returns the display name for an id from the `names` of a response, which older nodes do not send.
pub(crate) fn display<'a>(names: &'a BTreeMap<String, String>, id: &'a str) -> &'a str {
    names.get(id).map_or(id, String::as_str)
}

/// Returns true if a display name is the end of the id, so that printing both would add nothing.
pub(crate) fn is_in_id(name: &str, id: &str) -> bool {
    id.ends_with(name)
}

/// Formats a resource for a message, as `endpoint:shop` or `Web shop (endpoint:shop)`.
pub(crate) fn titled(resource: &Value) -> String {
    let id = text(resource, "resource_id");
    let name = text(resource, "name");
    printable(&if is_in_id(name, id) { id.to_owned() } else { format!("{name} ({id})") })
}

/// Returns these fields of the resources that a selector matches.
pub(crate) async fn select(
    selector: Option<&str>,
    fields: &str,
    client: &Client,
) -> Result<Vec<Value>, CliError> {
    let mut query: Query = vec![("fields", fields.to_owned()), ("limit", "5000".to_owned())];
    query.extend(selector.map(|selector| ("labels", selector.to_owned())));
    let rows = client.list(&RESOURCES, &[], &query, MAX_IDS + 1).await?;
    if rows.len() > MAX_IDS {
        return Err(CliError::Failed(format!(
            "there are more than {MAX_IDS} resources to search; use full ids or a narrower selector"
        )));
    }
    Ok(rows)
}

async fn list(client: &Client) -> Result<Vec<Value>, CliError> {
    match select(None, "resource_id,name", client).await {
        // The caller may not list resources, or the node is too old for `fields`.
        Err(CliError::Api(rejection)) if matches!(rejection.status.as_u16(), 400 | 403) => {
            Ok(Vec::new())
        }
        // The argument may still be an exact id, or the name of something else.
        Err(CliError::Failed(reason)) => {
            note(&reason);
            Ok(Vec::new())
        }
        result => result,
    }
}

/// Returns true if the node responds with 404. Other errors are left for the command's own request to report.
async fn is_missing(id: &str, client: &Client) -> bool {
    let response = client.get(&RESOURCES, &[id], &Query::new()).await;
    matches!(response, Err(CliError::Api(rejection)) if rejection.status == StatusCode::NOT_FOUND)
}

fn unique_match(
    name: &str,
    known: &[Value],
    on_clash: OnClash,
) -> Result<Option<ResourceId>, CliError> {
    if known.iter().any(|row| row["resource_id"] == name) {
        return Ok(None);
    }
    let suffix = format!(":{name}");
    let id = |row: &Value| text(row, "resource_id").parse().ok();
    let is_last_segment =
        |row: &&Value| !name.contains(':') && text(row, "resource_id").ends_with(&suffix);
    let mut matching: Vec<&Value> = known.iter().filter(is_last_segment).collect();
    let prefers_id = matching.len() == 1 && on_clash == OnClash::PreferId;
    if matching.iter().all(|row| row["name"] != name) {
        matching.extend(known.iter().filter(|row| row["name"] == name));
    }
    let mut found: Vec<ResourceId> = matching.into_iter().filter_map(id).collect();
    if prefers_id && let [chosen, other, ..] = &found[..] {
        note(&format!("warning: using {chosen}, although `{name}` is also the name of {other}"));
        return Ok(Some(chosen.clone()));
    }
    if found.len() <= 1 {
        return Ok(found.pop());
    }
    let listed: Vec<&str> = found.iter().take(MAX_LISTED).map(ResourceId::as_str).collect();
    let more = if found.len() > MAX_LISTED { ", …" } else { "" };
    Err(CliError::Failed(format!(
        "`{name}` matches {} resources; use one of their ids: {}{more}",
        found.len(),
        listed.join(", ")
    )))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_the_last_segment_of_one_id_or_else_a_display_name() {
        let known = ["db", "database:db", "endpoint:workshop", "deployment:prod:web:shop"];
        let mut known = known.map(|id| serde_json::json!({"resource_id": id, "name": "shop"}));
        known[2]["name"] = "Büro Köln".into();
        let found = |name: &str| {
            unique_match(name, &known, OnClash::Reject).unwrap().map(|id| id.to_string())
        };
        assert_eq!(found("shop").as_deref(), Some("deployment:prod:web:shop"));
        assert_eq!(found("db"), None, "the exact id takes precedence");
        assert_eq!(found("Büro Köln").as_deref(), Some("endpoint:workshop"));
        assert_eq!(found("web"), None);
    }
}
