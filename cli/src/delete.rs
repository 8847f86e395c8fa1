//! `bellwether delete`: removes resources that were declared over the API.

use clap::Args;
use model::ResourceId;
use serde_json::json;

use crate::{
    client::{Client, Query, RESOURCES},
    error::{CliError, Verdict},
    output::Output,
    rows::text,
    short_names,
};

/// `bellwether delete`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Example:\n  bellwether delete endpoint:shop")]
pub struct DeleteArgs {
    /// Resource ID, or a unique short name such as shop
    #[arg(value_name = "ID", required = true)]
    ids: Vec<ResourceId>,
}

/// Deletes the resources.
pub async fn run(
    DeleteArgs { mut ids }: DeleteArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(&mut ids, client).await?;
    ids.sort();
    ids.dedup();
    // A mistake in any argument must be found before the first deletion.
    for id in &ids {
        check_owner(id.as_str(), client).await?;
    }
    for id in ids.iter().map(ResourceId::as_str) {
        client.delete(&RESOURCES, &[id]).await?;
        output.show_one(&json!({"deleted": id}), id, |_| format!("deleted {id}\n"))?;
    }
    Ok(Verdict::Good)
}

async fn check_owner(id: &str, client: &Client) -> Result<(), CliError> {
    let resource = client.get(&RESOURCES, &[id], &Query::new()).await?.body;
    Err(CliError::Failed(match text(&resource, "managed_by") {
        "api" => return Ok(()),
        "config" => format!(
            "{id} is declared in the configuration; remove it there, then run `bellwether reload` or `bellwether \
             config apply FILE`"
        ),
        source => format!("{id} is managed by {source}, which removes it when it no longer exists"),
    }))
}
