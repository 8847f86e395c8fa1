//! Resolves short names to resource ids: `shop` stands for `endpoint:shop` or `deployment:prod:web:shop`.
//!
//! An argument with a colon is an id and causes no request. A name that matches nothing stays unchanged, because it may
//! be the id of a resource that was removed or is not declared yet. The node lists only the caller's scope.

use model::ResourceId;
use reqwest::StatusCode;

use crate::{
    client::{Client, Query, RESOURCES},
    error::CliError,
    output::note,
    rows::text,
};

/// The maximum number of ids to search.
const MAX_IDS: usize = 250_000;
/// The maximum number of matches that an error lists.
const MAX_LISTED: usize = 10;

/// Replaces each short name with the only id whose last segment it is. An exact id takes precedence.
///
/// # Errors
///
/// A name matches several ids, or the node cannot list its resources.
pub async fn resolve(ids: &mut [ResourceId], client: &Client) -> Result<(), CliError> {
    let names: Vec<&mut ResourceId> =
        ids.iter_mut().filter(|id| !id.as_str().contains(':')).collect();
    if names.is_empty() || (names.len() == 1 && !is_missing(names[0].as_str(), client).await) {
        return Ok(());
    }
    let query: Query = vec![("fields", "resource_id".to_owned()), ("limit", "5000".to_owned())];
    let rows = match client.list(&RESOURCES, &[], &query, MAX_IDS + 1).await {
        Ok(rows) => rows,
        // The caller may not list resources, or the node is too old for `fields`.
        Err(CliError::Api(rejection)) if matches!(rejection.status.as_u16(), 400 | 403) => {
            return Ok(());
        }
        Err(error) => return Err(error),
    };
    if rows.len() > MAX_IDS {
        note("there are too many resources to search for a short name; use the full id");
        return Ok(());
    }
    let known: Vec<&str> = rows.iter().map(|row| text(row, "resource_id")).collect();
    for name in names {
        if let Some(id) = unique_match(name.as_str(), &known)? {
            *name = id;
        }
    }
    Ok(())
}

/// Returns true if the node responds with 404. Other errors are left for the command's own request to report.
async fn is_missing(id: &str, client: &Client) -> bool {
    let response = client.get(&RESOURCES, &[id], &Query::new()).await;
    matches!(response, Err(CliError::Api(rejection)) if rejection.status == StatusCode::NOT_FOUND)
}

fn unique_match(name: &str, known: &[&str]) -> Result<Option<ResourceId>, CliError> {
    if known.contains(&name) {
        return Ok(None);
    }
    let suffix = format!(":{name}");
    let matching = known.iter().filter(|id| id.ends_with(&suffix));
    let mut found: Vec<ResourceId> = matching.filter_map(|id| id.parse().ok()).collect();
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
    fn short_name_is_the_last_segment_of_one_id() {
        let known = ["db", "database:db", "endpoint:workshop", "deployment:prod:web:shop"];
        let found = |name: &str| unique_match(name, &known).unwrap().map(|id| id.to_string());
        assert_eq!(found("shop").as_deref(), Some("deployment:prod:web:shop"));
        assert_eq!(found("db"), None, "the exact id takes precedence");
        assert_eq!(found("web"), None);
    }
}
