//! Checks which resources a maintenance window would cover before it is created.

use model::ResourceId;
use reqwest::StatusCode;

use super::super::{
    args::AddArgs,
    client::{Client, RESOURCES},
    error::CliError,
    get::one,
};

/// The maximum number of ids to look up individually. The node's response counts the rest.
const LOOKED_FOR: usize = 100;

/// Returns a warning about unknown ids and about a selector that matches nothing. Returns `None` if there are none, or
/// if the node rejects the lookups.
pub(super) async fn doubt(args: &AddArgs, client: &Client) -> Result<Option<String>, CliError> {
    let mut doubts = Vec::new();
    for id in args.resources.iter().take(LOOKED_FOR) {
        doubts.extend(unknown(id, client).await?);
    }
    if let Some(selector) = &args.selector {
        let query = vec![("labels", selector.clone()), ("limit", "1".to_owned())];
        match client.get(&RESOURCES, &[], &query).await {
            Ok(answer) if answer.body.as_array().is_some_and(Vec::is_empty) => {
                doubts.push(format!("no resource has the labels `{selector}`"));
            }
            // If the node rejects the lookup, creating the window will report the same error.
            Ok(_) | Err(CliError::Refused(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok((!doubts.is_empty()).then(|| doubts.join("; ")))
}

async fn unknown(id: &ResourceId, client: &Client) -> Result<Option<String>, CliError> {
    match one(id, client).await {
        Err(CliError::Refused(refusal)) if refusal.status == StatusCode::NOT_FOUND => {
            Ok(Some(refusal.detail.trim_end_matches('?').to_owned()))
        }
        Ok(_) | Err(CliError::Refused(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
