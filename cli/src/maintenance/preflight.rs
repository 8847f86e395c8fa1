//! Checks which resources a maintenance window would cover before it is created.

use model::ResourceId;
use reqwest::StatusCode;

use crate::{
    args::AddArgs,
    client::{Client, RESOURCES},
    error::CliError,
    get::fetch_resource,
};

/// The maximum number of ids to look up individually. The node's response counts the rest.
const MAX_LOOKUPS: usize = 100;

/// Returns a warning about unknown ids and about a selector that matches nothing. Returns `None` if there are none, or
/// if the node rejects the lookups.
pub(super) async fn find_unmatched(
    args: &AddArgs,
    client: &Client,
) -> Result<Option<String>, CliError> {
    let mut warnings = Vec::new();
    for id in args.resources.iter().take(MAX_LOOKUPS) {
        warnings.extend(unknown(id, client).await?);
    }
    if let Some(selector) = &args.selector {
        let query = vec![("labels", selector.clone()), ("limit", "1".to_owned())];
        match client.get(&RESOURCES, &[], &query).await {
            Ok(response) if response.body.as_array().is_some_and(Vec::is_empty) => {
                warnings.push(format!("no resource has the labels `{selector}`"));
            }
            // If the node rejects the lookup, creating the window will report the same error.
            Ok(_) | Err(CliError::Api(_)) => {}
            Err(error) => return Err(error),
        }
    }
    Ok((!warnings.is_empty()).then(|| warnings.join("; ")))
}

async fn unknown(id: &ResourceId, client: &Client) -> Result<Option<String>, CliError> {
    match fetch_resource(id, client).await {
        Err(CliError::Api(rejection)) if rejection.status == StatusCode::NOT_FOUND => {
            Ok(Some(rejection.detail.trim_end_matches('?').to_owned()))
        }
        Ok(_) | Err(CliError::Api(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
