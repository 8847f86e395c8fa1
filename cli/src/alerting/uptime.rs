//! `bellwether report uptime`.

use api_types::uptime::{SummaryView, TimelineView, UptimeView};
use clap::Args;
use model::{Millis, ResourceId, uptime::MIN_OBJECTIVE_COVERAGE};

use crate::{
    args::Spelling,
    client::{Client, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    table::TableView,
    text::{printable, printable_lines},
    time::local,
};

/// The number of columns of the CSV report in version 0.3.0. None of them can contain a comma.
const FORMER_COLUMNS: usize = 9;

/// `bellwether report uptime`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether report uptime                              30 days by resource type, with error budgets\n  bellwether report uptime database:orders --since 7d   the health timeline of one resource\n  bellwether report uptime --month 2027-01 --time-zone Europe/Berlin --report html > january.html"
)]
pub struct UptimeArgs {
    /// Show the timeline of this resource
    #[arg(value_name = "ID", conflicts_with_all = ["selector", "report"])]
    pub id: Option<ResourceId>,
    /// Length of the period, at most 400d [default: 30d]
    #[arg(long, value_name = "SPAN", conflicts_with = "month")]
    since: Option<Millis>,
    /// Report on this calendar month instead
    #[arg(long, value_name = "YYYY-MM")]
    month: Option<String>,
    /// Report on this calendar year instead
    #[arg(long, value_name = "YYYY", conflicts_with_all = ["since", "month"])]
    year: Option<u16>,
    /// Time zone of the month or year [default: UTC]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR")]
    selector: Option<String>,
    /// Percentage of the time in WARNING that counts as downtime [default: 0]
    #[arg(long, value_name = "PERCENT")]
    warning_percent: Option<u8>,
    /// Print a per-resource report in this format
    #[arg(long, value_name = "FORMAT", value_parser = ["html", "csv"])]
    report: Option<String>,
}

/// Prints the uptime of all resources, or the timeline of one.
pub async fn run(
    args: &UptimeArgs,
    spelling: Spelling,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let query = query_of([
        ("since", args.since.map(|since| since.to_string())),
        ("month", args.month.clone()),
        ("year", args.year.map(|year| year.to_string())),
        ("time_zone", args.time_zone.clone()),
        ("labels", args.selector.clone()),
        ("warning_percent", args.warning_percent.map(|percent| percent.to_string())),
        ("format", args.report.clone()),
    ]);
    if args.report.is_some() {
        let mut report = client.text(&["api", "v1", "uptime", "report"], &query).await?;
        if spelling == Spelling::Former && args.report.as_deref() == Some("csv") {
            report = report.lines().map(former_columns).collect();
        }
        return output.print(&printable_lines(&report.replace('\r', ""))).map(|()| Verdict::Good);
    }
    let rest = args.id.as_ref().map_or(vec!["summary"], |id| vec![id.as_str(), "timeline"]);
    let response = client.get(&["api", "v1", "uptime"], &rest, &query).await?.body;
    if let Some(warning) = response["warning"].as_str() {
        note(&printable(&format!("warning: {warning}")));
    }
    let (tables, incidents) = if args.id.is_some() {
        let timeline: TimelineView = decode(&response)?;
        (timeline_tables(&timeline), timeline.incidents)
    } else {
        let summary: SummaryView = decode(&response)?;
        (summary_tables(&summary), summary.incidents)
    };
    let displayed = |output: &Output| {
        tables.iter().map(|table| output.table(table)).collect::<Vec<_>>().join("\n")
    };
    output.show(&response, |_| names(&incidents, |span| &span.resource_id), displayed)?;
    Ok(Verdict::Good)
}

/// Truncates a row here, because nodes up to version 0.4.0 reject the parameter `columns`.
fn former_columns(row: &str) -> String {
    row.split(',').take(FORMER_COLUMNS).collect::<Vec<_>>().join(",") + "\n"
}

fn span(seconds: f64) -> String {
    format!(
        "{}{}",
        if seconds < 0.0 { "-" } else { "" },
        Millis::from_secs(seconds.abs().round() as u64)
    )
}

/// Rounds down, so that a resource with any downtime never shows 100 %.
fn percent(value: Option<f64>) -> String {
    value.map_or_else(
        || "-".to_owned(),
        |percent| format!("{:.3} %", (percent * 1e3 + 1e-6).floor() / 1e3),
    )
}

fn totals_table<'a>(
    first: &'static str,
    rows: impl Iterator<Item = (&'a str, &'a UptimeView)>,
) -> TableView {
    let mut table = TableView::new(&[
        first,
        "UPTIME",
        "COVERAGE",
        "CRITICAL",
        "WARNING",
        "UNKNOWN",
        "MAINTENANCE",
    ]);
    for (name, row) in rows {
        let [down, degraded, unknown, maintenance] =
            ["CRITICAL", "WARNING", "UNKNOWN", "MAINTENANCE"]
                .map(|status| span(row.seconds.get(status).copied().unwrap_or_default()));
        table.row([
            name,
            &percent(row.uptime_percent),
            &percent(row.coverage_percent),
            &down,
            &degraded,
            &unknown,
            &maintenance,
        ]);
    }
    table
}

fn timeline_tables(response: &TimelineView) -> Vec<TableView> {
    let mut table = TableView::new(&["FROM", "LASTED", "STATUS", "REASON"]);
    for row in &response.timeline {
        table.row([
            &local(&row.from),
            &span(row.duration_seconds),
            &row.health_status,
            &row.reason,
        ]);
    }
    let TimelineView { uptime_percent, coverage_percent, .. } = *response;
    let total = UptimeView { uptime_percent, coverage_percent, seconds: response.seconds.clone() };
    vec![table, totals_table("RESOURCE", [(&*response.resource_id, &total)].into_iter())]
}

fn summary_tables(response: &SummaryView) -> Vec<TableView> {
    let types = response.by_type.iter().map(|(name, row)| (&**name, row));
    let mut objectives =
        TableView::new(&["OBJECTIVE", "TARGET", "UPTIME", "BUDGET", "LEFT", "COVERAGE"]);
    for row in &response.objectives {
        let [target, uptime] = [Some(row.target_percent), row.uptime.uptime_percent].map(percent);
        let [budget, left] = [row.budget_seconds, row.budget_left_seconds].map(|seconds| {
            if row.uptime.uptime_percent.is_some() { span(seconds) } else { "unknown".to_owned() }
        });
        let coverage = percent(row.uptime.coverage_percent);
        objectives.row([&row.name, &target, &uptime, &budget, &left, &coverage]);
        if let Some(error) = &row.error {
            note(&printable(&format!("warning: cannot measure {}: {error}", row.name)));
        } else if row.is_ratio
            && row
                .uptime
                .coverage_percent
                .is_some_and(|known| known < 100.0 * MIN_OBJECTIVE_COVERAGE)
        {
            note(&printable(&format!(
                "warning: {} has data for only {coverage} of the period",
                row.name
            )));
        }
    }
    let platform = &response.by_infrastructure_type;
    let infrastructures = (!platform.is_empty())
        .then(|| totals_table("INFRASTRUCTURE", platform.iter().map(|(name, row)| (&**name, row))));
    let objectives = (!response.objectives.is_empty()).then_some(objectives);
    [totals_table("TYPE", types.chain([("all", &response.overall)]))]
        .into_iter()
        .chain(infrastructures)
        .chain(objectives)
        .collect()
}
