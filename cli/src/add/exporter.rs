//! `bellwether add` for an exporter: saves the scrape job that the node proposes.

use api_types::resources::editor::RecognizedExporter;
use serde_json::Value;

use super::{AddArgs, explain_rejection};
use crate::{
    client::Client,
    error::{CliError, Verdict},
    objects::{
        kind::SCRAPE_JOB,
        store::{self, ABSENT, Change},
    },
    output::{Output, note},
    text::{printable, printable_lines},
};

/// Returns `None` if the URL should get a check instead, because it has no metrics or the caller cannot save a job.
pub(super) async fn recognize(
    args: &AddArgs,
    declaration: &Value,
    client: &Client,
) -> Result<Option<RecognizedExporter>, CliError> {
    match client.create(&["api", "v1", "checks", "exporter"], declaration).await {
        Ok(response) => serde_json::from_value(response.body)
            .map_err(|error| CliError::Failed(format!("cannot read the node's response: {error}"))),
        // Not a rate limit or a timeout: what is added must not depend on the moment.
        Err(CliError::Api(error)) if !args.scrape && matches!(error.status.as_u16(), 403 | 422) => {
            let reason = CliError::Api(error);
            note(&printable(&format!("using an HTTP check instead of a scrape job: {reason}")));
            Ok(None)
        }
        Err(error) => Err(explain_rejection(error)),
    }
}

pub(super) async fn create(
    args: &AddArgs,
    found: RecognizedExporter,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let name = &found.name;
    if args.dry_run {
        output.show(&found.job, |_| vec![name.clone()], |_| printable_lines(&found.yaml))?;
    } else {
        let change = Change::new(name, found.job.clone(), Some(ABSENT));
        let saved = store::put(&SCRAPE_JOB, &change, client).await?;
        let line = printable(&format!("added scrape job {name}")) + "\n";
        output.show(&saved, |_| vec![name.clone()], |_| line)?;
    }
    note(&printable(&summary(&found)));
    Ok(if args.dry_run && found.error.is_some() { Verdict::Bad } else { Verdict::Good })
}

fn summary(RecognizedExporter { products, metrics, error, .. }: &RecognizedExporter) -> String {
    match error {
        Some(reason) => {
            format!("the product is not recognized yet, because the scrape failed: {reason}")
        }
        None if products.is_empty() => {
            format!("no profile recognizes its {metrics} metrics, so they have no health rules")
        }
        None => format!("recognized {}", products.join(" and ")),
    }
}
