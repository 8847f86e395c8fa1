//! `bellwether cluster voters`.

use api_types::cluster::{VotersRequest, VotersView};
use serde_json::json;

use super::CLUSTER;
use crate::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode},
};

/// Sets the number of voters if one is given, and prints it.
pub(super) async fn run(
    wanted: Option<usize>,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let response = match wanted {
        Some(voters) => {
            let body = json!(VotersRequest { voters });
            client.write(&CLUSTER, "voters", Some(&body)).await?
        }
        None => client.get(&CLUSTER, &["voters"], &Query::new()).await?,
    };
    let VotersView { voters, warning } = decode(&response.body)?;
    output.show(&response.body, |_| vec![voters.to_string()], |_| format!("{voters}\n"))?;
    if let Some(warning) = warning {
        note(&dash(&warning));
    } else if wanted.is_some() {
        note("the shards change one after another; to follow them: bellwether cluster status -w");
    }
    Ok(Verdict::Good)
}
