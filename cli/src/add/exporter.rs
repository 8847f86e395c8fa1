//! `bellwether add` for an exporter: saves the scrape job that the node proposes, alone or as a [`pair`] with a check.

use api_types::resources::editor::RecognizedExporter;
use reqwest::StatusCode;
use serde_json::Value;

use super::{AddArgs, added_line, explain_rejection, note_first_result, pair, post};
use crate::{
    client::Client,
    error::{CliError, Verdict},
    objects::{
        kind::SCRAPE_JOB,
        store::{self, ABSENT, Change},
    },
    output::{Output, note},
    rows::text,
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
    declaration: &Value,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let name = &found.name;
    let job = Change::new(name, found.job.clone(), Some(ABSENT));
    if args.dry_run {
        output.show(&found.job, |_| vec![name.clone()], |_| printable_lines(&found.yaml))?;
        if args.checks_exporter {
            note("an HTTP check would be added too; --no-scrape prints it, and --scrape omits it");
        }
    } else if !args.checks_exporter {
        create_job(&job, client, output).await?;
    } else if found.error.is_none()
        && let Some(reason) = check_failure(declaration, client).await
    {
        // The exporter is slow, or needs the headers of a scrape, so its check would page falsely.
        create_job(&job, client, output).await?;
        note(&printable(&format!(
            "warning: no check was added, because only scrapes succeed: {reason}"
        )));
    } else {
        create_pair(job, declaration, client, output).await?;
    }
    note(&printable(&summary(&found)));
    Ok(if args.dry_run && found.error.is_some() { Verdict::Bad } else { Verdict::Good })
}

/// Runs the check once, and returns the reason if it is CRITICAL.
async fn check_failure(declaration: &Value, client: &Client) -> Option<String> {
    let result = post(client, "test", declaration).await.ok()?;
    (result["health_status"] == "CRITICAL").then(|| text(&result, "reason").to_owned())
}

async fn create_job(job: &Change, client: &Client, output: &Output) -> Result<(), CliError> {
    let saved = store::put(&SCRAPE_JOB, job, client).await?;
    output.show(&saved, |_| vec![job.name.clone()], |_| added_job_line(job))
}

fn added_job_line(job: &Change) -> String {
    printable(&format!("added scrape job {}", job.name)) + "\n"
}

/// Creates the check and the job. If the node rejects only one, the other is still added.
async fn create_pair(
    mut job: Change,
    declaration: &Value,
    client: &Client,
    output: &Output,
) -> Result<(), CliError> {
    let id = store::propose_id(declaration, client).await.map_err(explain_rejection)?;
    let existing = pair::read(SCRAPE_JOB.path, &[&job.name], client).await?;
    if existing["managed_by"] == "api" && pair::check_id(&existing) != Some(id.as_str()) {
        return Err(CliError::Failed(format!(
            "the scrape job {} already exists; choose another name with --name",
            job.name
        )));
    }
    pair::set_check(&mut job.body, &id);
    let check = match client.create_resource(&id, declaration, None).await {
        Err(error) if is_rejection(&error) => {
            create_job(&job, client, output).await?;
            let reason = match error {
                CliError::Api(response) if response.status == StatusCode::PRECONDITION_FAILED => {
                    format!("{id} already exists")
                }
                other => other.to_string(),
            };
            note(&printable(&format!("warning: no check was added: {reason}")));
            return Ok(());
        }
        response => response?.body,
    };
    pair::set_paired(&mut job.body, &check);
    match store::put(&SCRAPE_JOB, &job, client).await {
        Ok(saved) => {
            let fields = [&check, &saved].into_iter().filter_map(Value::as_object).cloned();
            let both = Value::Object(fields.flatten().collect());
            let lines = added_line(&check) + added_job_line(&job).as_str();
            output.show(&both, |_| vec![job.name.clone()], |_| lines)?;
        }
        Err(error) if is_rejection(&error) => {
            output.show(&check, |_| vec![id], |_| added_line(&check))?;
            note(&printable(&format!("warning: no scrape job was added: {error}")));
        }
        Err(error) => {
            note(&printable(&format!("{id} is saved; repeat the command to add its scrape job")));
            return Err(error);
        }
    }
    note_first_result(&check, declaration, client).await;
    Ok(())
}

/// Returns true if a retry would fail too, unlike after a rate limit or a timeout.
fn is_rejection(error: &CliError) -> bool {
    matches!(error, CliError::Api(response) if matches!(response.status.as_u16(), 400 | 403 | 409 | 412 | 422))
}

fn summary(RecognizedExporter { products, metrics, error, .. }: &RecognizedExporter) -> String {
    match error {
        Some(reason) => {
            format!("the product is not recognized yet, because the scrape failed: {reason}")
        }
        None if products.is_empty() => {
            format!(
                "no profile recognizes its {metrics} metrics, so only a `probe_success` or `*_up` gives it health"
            )
        }
        None => format!("recognized {}", products.join(" and ")),
    }
}
