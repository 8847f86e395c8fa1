//! `bellwether incident logs` and `bellwether resource logs`.

use api_types::logs::{LogResultView, LogsView};
use clap::Args;
use model::{Millis, WallTime};

use crate::{
    client::{Client, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::decode,
    text::{now, printable},
    time::{self, local},
};

/// The lines to show.
#[derive(Debug, Clone, Args)]
pub struct LogsArgs {
    /// Search this duration up to now, at most 30d
    #[arg(long, conflicts_with_all = ["from", "to"], value_name = "SPAN")]
    since: Option<Millis>,
    /// Start of the time range, in local time or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    from: Option<WallTime>,
    /// End of the time range
    #[arg(long, value_name = "TIME", value_parser = time::parse)]
    to: Option<WallTime>,
    /// Show this many of the newest lines from each store
    #[arg(long, default_value_t = 100, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=1_000))]
    limit: u16,
}

/// Prints the lines of the object `id` in a collection, oldest first.
pub(crate) async fn run(
    collection: &[&str],
    id: &str,
    args: &LogsArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let now = now();
    let from = args.from.or(args.since.map(|span| now.minus(span)));
    let to = args.to.or(args.since.map(|_| now));
    let query = query_of([
        ("from", from.map(|time| time.to_string())),
        ("to", to.map(|time| time.to_string())),
        ("limit", Some(args.limit.to_string())),
    ]);
    let json = client.get(collection, &[id, "logs"], &query).await?.body;
    let logs: LogsView = decode(&json)?;
    let mut lines: Vec<_> = logs.results.iter().flat_map(|result| &result.lines).rev().collect();
    lines.sort_by_key(|line| &line.at);
    let rows = lines.iter().map(|line| {
        printable(format!("{}  {}  {}", local(&line.at), line.text, line.fields).trim_end()) + "\n"
    });
    output.show(
        &json,
        |_| lines.iter().map(|line| line.text.clone()).collect(),
        |_| rows.collect(),
    )?;
    if logs.results.is_empty() {
        note("No log store has a query for it; see `bellwether explain history.log_stores.lines`.");
        return Ok(Verdict::Bad);
    }
    for text in logs.results.iter().filter_map(|result| remark(result, &logs)) {
        note(&printable(&text));
    }
    let is_complete = logs.results.iter().all(|result| result.error.is_none());
    Ok(if is_complete { Verdict::Good } else { Verdict::Bad })
}

fn remark(result: &LogResultView, logs: &LogsView) -> Option<String> {
    let LogResultView { store, query, .. } = result;
    if let Some(error) = &result.error {
        return Some(format!("Cannot read the log store {store}: {error}"));
    }
    if result.lines.is_empty() {
        let scope = result.scope.as_ref().map(|scope| format!(" with {scope}")).unwrap_or_default();
        let period = format!("from {} to {}", local(&logs.from), local(&logs.to));
        return Some(format!(
            "In the log store {store}, no line{scope} matches `{query}` {period}."
        ));
    }
    let advice = format!("The log store {store} has earlier lines; raise --limit, or set --to.");
    result.has_more.then_some(advice)
}
