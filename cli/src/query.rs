//! `bellwether query`: runs a PromQL query and prints a table or a chart.

mod chart;

use clap::Args;
use model::{Millis, WallTime};
use serde_json::Value;

use crate::{
    args::Format,
    client::{Client, Query},
    error::{CliError, Verdict},
    metric_names,
    output::{Output, note},
    rows::{format_scalar, items},
    table::TableView,
    text::{now, printable},
};
use chart::Chart;

/// `bellwether query`.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:\n  \
    bellwether query 'count by (health_status) (bellwether_resource_health)'\n  \
    bellwether query bellwether_resource_cpu_usage_percent --since 6h\n  \
    bellwether query 'sum by (job) (rate(http_requests_total[5m]))' --since 7d -o json\n  \
    bellwether query 'up == 0' --at 2026-12-24T18:00:00Z\n\n\
    `bellwether series top` shows which metrics there are.")]
pub struct QueryArgs {
    /// PromQL expression
    #[arg(value_name = "EXPR", allow_hyphen_values = true)]
    expr: String,
    /// Run a range query over this duration, such as 30m or 7d, and draw a chart
    #[arg(long = "since", alias = "range", value_name = "SPAN")]
    range: Option<Millis>,
    /// Step of the range query [default: chosen to fill the terminal width]
    #[arg(long, value_name = "SPAN", requires = "range")]
    step: Option<Millis>,
    /// Evaluation time, or end of the range, in local time ("2027-01-31 22:00") or RFC 3339 [default: now]
    #[arg(long, value_name = "TIME", value_parser = crate::time::parse)]
    at: Option<WallTime>,
}

/// Runs a PromQL query and prints its result.
pub async fn run(args: &QueryArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let (end, width) = (args.at.unwrap_or_else(now), output.width.unwrap_or(100));
    let mut query: Query = vec![("query", args.expr.clone()), ("timeout", "25s".to_owned())];
    match args.range {
        None => query.extend(args.at.map(|at| ("time", at.to_string()))),
        Some(range) => {
            let step = args.step.unwrap_or(Millis((range.0 / chart::points(width)).max(1)));
            // Align the start so that the last point falls on `end`.
            let start = end.minus(step.times(range.0 / step.0.max(1)));
            query.extend([
                ("start", start.to_string()),
                ("end", end.to_string()),
                ("step", step.to_string()),
            ]);
        }
    }
    let response = client
        .get(
            &["api", "v1", if args.range.is_some() { "query_range" } else { "query" }],
            &[],
            &query,
        )
        .await?
        .body;
    let (data, all) = (&response["data"], items(&response["data"]["result"]));
    output.show(
        data,
        |_| all.iter().map(name).collect(),
        |output| match data["resultType"].as_str() {
            _ if all.is_empty() => String::new(),
            Some("matrix") => {
                Chart::of(all, args.range.map(|range| (end.minus(range), end))).draw(output, width)
            }
            Some("vector") => output.table(&table(all)),
            _ => printable(&format_scalar(&data["result"][1])) + "\n",
        },
    )?;
    if args.at.is_some() && output.format == Format::Table {
        note(&format!("evaluated at {}", crate::time::local(end)));
    }
    if all.is_empty() {
        let hint = metric_names::suggest(args.expr.trim(), client).await;
        let hint =
            hint.as_deref().unwrap_or("; `bellwether series top` shows which metrics there are");
        note(&format!("no series matches{}", printable(hint)));
    }
    for (key, word) in [("warnings", "warning"), ("infos", "note")] {
        items(&response[key]).iter().for_each(|text| {
            note(&format!(
                "{word}: {}",
                format_scalar(text)
                    .trim_start_matches("PromQL warning: ")
                    .trim_start_matches("PromQL info: ")
            ));
        });
    }
    Ok(Verdict::Good)
}

/// Formats the selected labels of a series as a selector.
fn selector(series: &Value, wanted: impl Fn(&str, &Value) -> bool) -> String {
    let labels = || {
        series["metric"]
            .as_object()
            .into_iter()
            .flatten()
            .filter(|(name, value)| wanted(name, value))
    };
    let metric: String = labels()
        .filter(|(name, _)| *name == "__name__")
        .map(|(_, value)| format_scalar(value))
        .collect();
    let others: Vec<String> = labels()
        .filter(|(name, _)| *name != "__name__")
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    if others.is_empty() && !metric.is_empty() {
        metric
    } else {
        format!("{metric}{{{}}}", others.join(", "))
    }
}

fn name(series: &Value) -> String {
    selector(series, |_, _| true)
}

fn table(all: &[Value]) -> TableView {
    let mut table = TableView::new(&["VALUE", "SERIES"]);
    for series in all {
        let value = match &series["histogram"][1] {
            Value::Null => format_scalar(&series["value"][1]),
            histogram => {
                format!(
                    "count {}, sum {}",
                    format_scalar(&histogram["count"]),
                    format_scalar(&histogram["sum"])
                )
            }
        };
        table.row([&value, &name(series)]);
    }
    table
}
