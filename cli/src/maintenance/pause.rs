//! `bellwether resource pause` and `bellwether resource resume`.

use model::pause::window_name;
use reqwest::StatusCode;
use serde_json::json;

use crate::{
    client::{Client, MAINTENANCE},
    error::{CliError, Verdict},
    output::note,
    resource::Selected,
};

/// The end of a pause, as the node formats it.
pub(super) const NEVER: &str = "9999-01-01T00:00:00.000Z";

/// Pauses the resources.
pub(crate) async fn start(resources: &[Selected], client: &Client) -> Result<Verdict, CliError> {
    for Selected { id, title, .. } in resources {
        let window = json!({"resource_ids": [id], "ends_at": NEVER, "reason": "Paused"});
        client.write(&MAINTENANCE, &window_name(id), Some(&window)).await?;
        note(&format!("{title} is paused until you run `bellwether resource resume {id}`"));
    }
    Ok(Verdict::Good)
}

/// Resumes the resources. One that is not paused is no error.
pub(crate) async fn end(resources: &[Selected], client: &Client) -> Result<Verdict, CliError> {
    for Selected { id, title, .. } in resources {
        match client.write(&MAINTENANCE, &window_name(id), None).await {
            Ok(_) => note(&format!("{title} is resumed")),
            Err(CliError::Api(error)) if error.status == StatusCode::NOT_FOUND => {
                note(&format!("{title} is not paused"));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(Verdict::Good)
}
