//! Re-evaluates stored transitions and shows those with a different result.

use std::path::Path;

use config::load_thresholds;
use futures_util::{StreamExt, stream};
use serde_json::Value;

use super::{
    ReplayArgs,
    compare::{Outcome, Rules, Thresholds},
    report::{ReplaySummary, mismatch_error, table},
    select,
};
use crate::{
    args::Format,
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{Resource, format_scalar, items},
    text::grouped,
};

/// The number of resources fetched concurrently.
const MAX_CONCURRENT_REQUESTS: usize = 8;
/// Progress is reported after each batch of this many resources.
const PROGRESS_EVERY: usize = 1_000;

pub(super) async fn run(
    args: &ReplayArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    // Validate the file before sending any request.
    let candidate = args.thresholds.as_deref().map(load).transpose()?;
    let rows = select::resources(args, client).await?;
    let (summary, differing) = reevaluate_all(args, &rows, candidate.as_ref(), client).await?;
    let first = differing.first().cloned();
    show(differing, output)?;
    note(&summary.line());
    match first.filter(|_| candidate.is_none()) {
        None => Ok(Verdict::Good),
        Some(first) => {
            note(&mismatch_error(&first));
            Ok(Verdict::Bad)
        }
    }
}

fn load(file: &Path) -> Result<Thresholds, CliError> {
    load_thresholds(file).map_err(|invalid| {
        let text = format!("{} is not valid:\n{invalid}", file.display());
        CliError::Failed(text.trim_end().to_owned())
    })
}

async fn reevaluate_all(
    args: &ReplayArgs,
    rows: &[Resource],
    candidate: Option<&Thresholds>,
    client: &Client,
) -> Result<(ReplaySummary, Vec<Value>), CliError> {
    let since = args.since.map(super::Since::moment);
    let requests = rows.iter().map(|row| select::history(row, args.limit, since, client));
    // Preserve the order of the resources, so that the output is deterministic.
    let mut histories = stream::iter(requests).buffered(MAX_CONCURRENT_REQUESTS);
    let (mut summary, mut differing, mut processed) = (ReplaySummary::default(), Vec::new(), 0);
    while let Some(history) = histories.next().await {
        processed += 1;
        if processed % PROGRESS_EVERY == 0 {
            let (done, all) = (grouped(processed as u64), grouped(rows.len() as u64));
            note(&format!("{done} of {all} resources are done"));
        }
        let Some((events, policy)) = history? else { continue };
        summary.resources += 1;
        let rules = Rules::of(&policy, candidate);
        for event in &events {
            let outcome =
                rules.as_ref().map_or(Outcome::Unreadable, |rules| rules.reevaluate(event));
            summary.count(&outcome);
            if let Outcome::Differs(difference) = outcome {
                differing.push(difference);
            }
        }
    }
    Ok((summary, differing))
}

fn show(differing: Vec<Value>, output: &Output) -> Result<(), CliError> {
    if differing.is_empty() && output.format == Format::Table {
        return Ok(());
    }
    let names =
        |found: &Value| items(found).iter().map(|one| format_scalar(&one["event_id"])).collect();
    let found = Value::Array(differing);
    output.show(&found, names, |output| output.table(&table(&found, output.width.is_some())))
}
