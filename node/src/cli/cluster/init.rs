//! `bellwether cluster init`: founds a cluster, and makes the first token, if it is asked to.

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

/// How long a node may take from the founding until it answers for the cluster.
const PATIENCE: Duration = Duration::from_secs(60);
const LOOK: Duration = Duration::from_millis(200);

/// `bellwether cluster init`.
#[derive(Debug, Clone, Args)]
pub(crate) struct InitArgs {
    /// Found it although configured peers do not answer, which may know of another cluster
    #[arg(long)]
    alone: bool,
    /// Make a token with all rights for this person, too, and print it: the first one, where the nodes have `auth:`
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
    note("the other nodes join by themselves; see `bellwether cluster status`");
    Ok(Verdict::Good)
}

fn described(founded: &Founded, admin: Option<(&str, String)>) -> String {
    let (name, node, shards) = (dash(&founded.name), dash(&founded.node), founded.shards);
    let mut text =
        format!("cluster {name} is founded with {shards} shards; {node} is its first node\n");
    if let Some((admin, token)) = admin {
        let token = dash(&token);
        text += &format!("the token of {admin}, an admin, which is shown this once:\n{token}\n");
    }
    text
}

/// The node has to begin its work first.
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
                "the cluster is founded, but there is no token yet: {error}\n\
                 make it with `bellwether token create --role admin NAME`"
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
        assert_eq!(text, "cluster home is founded with 16 shards; n1 is its first node\n");
        assert!(described(&founded, Some(("ann", "bw_a_b".to_owned()))).ends_with(":\nbw_a_b\n"));
    }
}
