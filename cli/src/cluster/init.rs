//! `bellwether cluster init`: bootstraps a cluster and optionally creates the first token.

use std::time::{Duration, Instant};

use api_types::{access::TokenView, cluster::BootstrappedCluster};
use clap::Args;
use reqwest::StatusCode;
use serde_json::json;
use tokio::time::sleep;

use super::{CLUSTER, fetch_cluster};
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode},
    token::TOKENS,
};

/// The time that a node may take after bootstrap to start serving the API.
const STARTUP_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// `bellwether cluster init`.
#[derive(Debug, Clone, Args)]
pub struct InitArgs {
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
    let (created, mut admin): (BootstrappedCluster, _) = (decode(&json)?, None);
    if let Some(name) = &args.admin {
        let token = first_token(name, client).await?;
        json["token"] = json!(token);
        admin = Some((name.as_str(), token));
    } else if let Err(error) = once_started(|| fetch_cluster(client)).await {
        // The cluster exists, so a script must not repeat the command.
        note(&format!("warning: the node does not serve requests yet: {error}"));
    }
    output.show(&json, |_| vec![created.name.clone()], |_| format_result(&created, admin))?;
    note("the other nodes will join automatically; see `bellwether cluster status`");
    Ok(Verdict::Good)
}

fn format_result(created: &BootstrappedCluster, admin: Option<(&str, String)>) -> String {
    let (name, node, shards) = (dash(&created.name), dash(&created.node), created.shards);
    let mut text =
        format!("cluster {name} is created with {shards} shards; {node} is its first node\n");
    if let Some((admin, token)) = admin {
        let token = dash(&token);
        text += &format!(
            "admin token for {admin} (copy it now: it cannot be displayed again):\n{token}\n"
        );
    }
    text
}

async fn first_token(name: &str, client: &Client) -> Result<String, CliError> {
    let body = json!({"name": name, "role": "admin"});
    let made = once_started(|| client.create(&TOKENS, &body)).await.map_err(|error| {
        CliError::Failed(format!(
            "the cluster was created, but the token was not: {error}\ncreate it with `bellwether token create --role admin NAME`"
        ))
    })?;
    Ok(decode::<TokenView>(&made.body)?.token.unwrap_or_default())
}

/// Retries a request until the node has finished starting.
async fn once_started<T, F>(request: impl Fn() -> F) -> Result<T, CliError>
where
    F: Future<Output = Result<T, CliError>>,
{
    let began = Instant::now();
    loop {
        let error = match request().await {
            Ok(response) => return Ok(response),
            Err(error) => error,
        };
        let is_early = match &error {
            CliError::Api(rejection) => rejection.status == StatusCode::SERVICE_UNAVAILABLE,
            other => matches!(other, CliError::Unreachable(_)),
        };
        if !is_early || began.elapsed() > STARTUP_TIMEOUT {
            return Err(error);
        }
        sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rows::fixture;

    #[test]
    fn output_names_the_cluster_and_the_optional_token() {
        let created = fixture(&json!({"name": "home", "node": "n1", "shards": 16}));
        let text = format_result(&created, None);
        assert_eq!(text, "cluster home is created with 16 shards; n1 is its first node\n");
        assert!(
            format_result(&created, Some(("ann", "bw_a_b".to_owned()))).ends_with(":\nbw_a_b\n")
        );
    }
}
