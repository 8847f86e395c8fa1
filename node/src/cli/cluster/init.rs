//! `bellwether cluster init`: bootstraps a cluster and optionally creates the first token.

use std::time::{Duration, Instant};

use api::{Founded, response::TokenView};
use clap::Args;
use reqwest::StatusCode;
use serde_json::json;
use tokio::time::sleep;

use super::CLUSTER;
use crate::cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode},
    token::TOKENS,
};

/// The time that a node may take after bootstrap to start serving the API.
const PATIENCE: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_millis(200);

/// `bellwether cluster init`.
#[derive(Debug, Clone, Args)]
pub(crate) struct InitArgs {
    /// Create the cluster even if configured peers are unreachable; they may already belong to another cluster
    #[arg(long)]
    alone: bool,
    /// Also create and print an admin token with this name; use it to get the first token when `auth:` is set
    #[arg(long, value_name = "NAME")]
    admin: Option<String>,
}

pub(super) async fn run(
    args: &InitArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let query: Query = if args.alone { vec![("alone", "true".to_owned())] } else { Query::new() };
    let mut json = client.post(&CLUSTER, &["init"], &query).await?.body;
    let (founded, mut admin): (Founded, _) = (decode(&json)?, None);
    if let Some(name) = &args.admin {
        let token = first_token(name, client).await?;
        json["token"] = json!(token);
        admin = Some((name.as_str(), token));
    }
    output.show(&json, |_| vec![founded.name.clone()], |_| described(&founded, admin))?;
    note("the other nodes will join automatically; see `bellwether cluster status`");
    Ok(Verdict::Good)
}

fn described(founded: &Founded, admin: Option<(&str, String)>) -> String {
    let (name, node, shards) = (dash(&founded.name), dash(&founded.node), founded.shards);
    let mut text =
        format!("cluster {name} is created with {shards} shards; {node} is its first node\n");
    if let Some((admin, token)) = admin {
        let token = dash(&token);
        text += &format!("admin token for {admin} (copy it now: it cannot be displayed again):\n{token}\n");
    }
    text
}

/// Creates the admin token, retrying until the node has finished starting.
async fn first_token(name: &str, client: &Client) -> Result<String, CliError> {
    let (began, body) = (Instant::now(), json!({"name": name, "role": "admin"}));
    loop {
        let error = match client.create(&TOKENS, &body).await {
            Ok(made) => return Ok(decode::<TokenView>(&made.body)?.token.unwrap_or_default()),
            Err(error) => error,
        };
        let is_early = match &error {
            CliError::Refused(refusal) => refusal.status == StatusCode::SERVICE_UNAVAILABLE,
            other => matches!(other, CliError::Unreachable(_)),
        };
        if !is_early || began.elapsed() > PATIENCE {
            return Err(CliError::Failed(format!(
                "the cluster was created, but the token was not: {error}\ncreate it with `bellwether token create --role admin NAME`"
            )));
        }
        sleep(LOOK).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::rows::fixture;

    #[test]
    fn people_read_what_was_founded_and_the_token_if_there_is_one() {
        let founded = fixture(&json!({"name": "home", "node": "n1", "shards": 16}));
        let text = described(&founded, None);
        assert_eq!(text, "cluster home is created with 16 shards; n1 is its first node\n");
        assert!(described(&founded, Some(("ann", "bw_a_b".to_owned()))).ends_with(":\nbw_a_b\n"));
    }
}
