//! `bellwether action run`.
//!
//! Invariant: all attempts of the request have the same idempotency key, so a retry starts no second run.

use std::time::{Duration, Instant};

use api_types::actions::{ActionRunListView, ActionRunView};
use serde_json::{Value, json};
use tokio::time::sleep;

use super::{ACTIONS, RUNS, args::StartArgs, format};
use crate::{
    client::{Client, JsonResponse, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::decode,
};

const MIN_POLL_INTERVAL: Duration = Duration::from_millis(50);
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The time for which a failed read is retried, which covers a failover or a restart of the node.
const READ_RETRY_TIMEOUT: Duration = Duration::from_secs(60);
/// The same for the request. It covers an election, and still reports a wrong address soon.
const START_RETRY_TIMEOUT: Duration = Duration::from_secs(5);
const AWAITING_APPROVAL: &str = "awaiting_approval";

pub(super) async fn run(
    args: &StartArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let mut json = request(args, client).await?;
    if !args.no_wait {
        for run in json.get_mut("items").and_then(Value::as_array_mut).into_iter().flatten() {
            wait(run, client).await.inspect_err(|_| {
                note("the request was accepted, so do not repeat it; see `bellwether action history`");
            })?;
        }
    }
    let ActionRunListView { items } = decode(&json)?;
    output.show(&json, |_| format::ids(&items), |_| format::details(&items))?;
    let pending = format::ids(items.iter().filter(|run| run.state == AWAITING_APPROVAL));
    if !pending.is_empty() {
        note(&format!("another person must run `bellwether action approve {}`", pending.join(" ")));
    }
    if !args.dry_run && items.iter().any(|run| run.state == "dry_run") {
        note("nothing was changed; to allow changes, set the action's `mode` to approve or auto");
    }
    let has_failed =
        |run: &ActionRunView| run.finished && !matches!(&*run.state, "succeeded" | "dry_run");
    Ok(if items.iter().any(has_failed) { Verdict::Bad } else { Verdict::Good })
}

async fn request(args: &StartArgs, client: &Client) -> Result<Value, CliError> {
    let mut body = args.author.body();
    body["resources"] = json!(args.resources);
    body["dry_run"] = json!(args.dry_run);
    if let Some(selector) = &args.selector {
        body["selector"] = json!(selector);
    }
    let path = [&ACTIONS[..], &[&args.name, "runs"]].concat();
    let key = uuid::Uuid::new_v4().to_string();
    let response =
        retry(START_RETRY_TIMEOUT, async || client.create_once(&path, &body, &key).await).await;
    if response.as_ref().is_err_and(is_transient) {
        note("check `bellwether action history` before you retry, in case the request arrived");
    }
    response
}

/// Updates a run until it has finished or awaits approval. Reports the states of a slow run on standard error.
async fn wait(json: &mut Value, client: &Client) -> Result<(), CliError> {
    let (mut interval, mut reported) = (Duration::ZERO, String::new());
    loop {
        let run: ActionRunView = decode(json)?;
        if run.finished || run.state == AWAITING_APPROVAL {
            return Ok(());
        }
        if interval == MAX_POLL_INTERVAL && run.state != reported {
            note(&format::headline(&run));
            reported = run.state;
        }
        sleep(interval).await;
        interval = (interval * 2).clamp(MIN_POLL_INTERVAL, MAX_POLL_INTERVAL);
        let id = run.id.to_string();
        *json = retry(READ_RETRY_TIMEOUT, async || client.get(&RUNS, &[&id], &Query::new()).await)
            .await?;
    }
}

/// Retries a request after transient errors, for up to `timeout`.
pub(crate) async fn retry(
    timeout: Duration,
    send: impl AsyncFn() -> Result<JsonResponse, CliError>,
) -> Result<Value, CliError> {
    let started = Instant::now();
    loop {
        match send().await {
            Err(error) if is_transient(&error) && started.elapsed() < timeout => {
                sleep(MAX_POLL_INTERVAL).await;
            }
            response => return Ok(response?.body),
        }
    }
}

fn is_transient(error: &CliError) -> bool {
    match error {
        CliError::Api(response) => matches!(response.status.as_u16(), 429 | 502..=504),
        other => matches!(other, CliError::Unreachable(_)),
    }
}
