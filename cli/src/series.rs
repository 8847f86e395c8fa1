//! `bellwether series`: series cardinality.

use clap::Subcommand;
use model::Millis;
use serde_json::Value;

use crate::{
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    quantity::size,
    rows::{format_scalar, items, names, text},
    table::TableView,
    text::{grouped, now, percent, printable},
};

/// `bellwether series`.
#[derive(Debug, Clone, Subcommand)]
pub enum SeriesCommand {
    /// Show the metrics, jobs and labels with the most time series
    #[command(
        after_help = "Examples:\n  bellwether series top\n  bellwether series top http_requests_total         find the high-cardinality labels of this metric\n  bellwether series top '{job=\"shop\"}' --since 7d   include series that have ended"
    )]
    Top {
        /// Only series that match this selector
        #[arg(value_name = "SELECTOR")]
        selector: Option<String>,
        /// Count series that had a sample within this duration
        #[arg(long, default_value = "1h", value_name = "SPAN")]
        since: Millis,
        /// Maximum number of rows per table
        #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=10_000))]
        limit: u16,
    },
}

/// Shows the metrics and labels with the most time series.
pub async fn run(
    command: &SeriesCommand,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let SeriesCommand::Top { selector, since, limit } = command;
    let mut query = vec![("start", now().minus(*since).to_string()), ("limit", limit.to_string())];
    query.extend(selector.clone().map(|selector| ("match[]", selector)));
    let mut response = client.get(&["api", "v1", "status", "tsdb"], &[], &query).await?.body;
    for warning in items(&response["warnings"]) {
        note(&format!("warning: {}", printable(&format_scalar(warning))));
    }
    let data = response["data"].take();
    let metrics = names(items(&data["seriesCountByMetricName"]), |row| text(row, "name"));
    output.show(&data, |_| metrics, |output| format_cardinality(&data, *since, output))?;
    Ok(Verdict::Good)
}

fn format_cardinality(data: &Value, since: Millis, output: &Output) -> String {
    let number = |value: &Value| value.as_u64().unwrap_or_default();
    let (all, storage) = (number(&data["headStats"]["numSeries"]), &data["storage"]);
    let [series, samples] = ["series", "samples"].map(|key| grouped(number(&storage[key])));
    let [disk, memory] = ["diskBytes", "memoryBytes"].map(|key| size(number(&storage[key])));
    // A caller with a selector does not get the node's totals.
    let totals = if storage.is_null() {
        String::new()
    } else {
        format!(
            " The node stores {series} series and {samples} samples, using {disk} of disk and {memory} of memory."
        )
    };
    let mut out = format!("{} series within {since}.{totals}\n", grouped(all));
    for (key, headings) in [
        ("seriesCountByMetricName", ["SERIES", "SHARE", "METRIC"]),
        ("seriesCountByJob", ["SERIES", "SHARE", "JOB"]),
        ("labelValueCountByLabelName", ["VALUES", "SHARE", "LABEL"]),
    ] {
        let mut table = TableView::new(&headings);
        for row in items(&data[key]) {
            table.row([
                &grouped(number(&row["value"])),
                &percent(number(&row["value"]), all),
                text(row, "name"),
            ]);
        }
        if headings[0] == "VALUES" {
            table.remove_column("SHARE");
        }
        if !items(&data[key]).is_empty() {
            out = format!("{out}\n{}", output.table(&table));
        }
    }
    out
}
