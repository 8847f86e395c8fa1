//! `bellwether finding report`.

use api_types::evidence::EvidenceReport;
use clap::Args;
use model::{Millis, cost::Day};

use crate::{
    client::{Client, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    table::TableView,
    text::{printable, printable_lines},
};

const REPORT: [&str; 4] = ["api", "v1", "findings", "report"];

/// `bellwether finding report`.
#[derive(Debug, Args)]
pub struct ReportArgs {
    /// Length of the period, at most 400d [default: 30d]
    #[arg(long, value_name = "SPAN", group = "period")]
    since: Option<Millis>,
    /// Report on this calendar month (UTC) instead
    #[arg(long, value_name = "YYYY-MM", group = "period")]
    month: Option<String>,
    /// Report on this calendar year instead
    #[arg(long, value_name = "YYYY", group = "period")]
    year: Option<u16>,
    /// First day of another period, such as 2027-01-01
    #[arg(long, value_name = "DAY", group = "period")]
    from: Option<Day>,
    /// Its last day [default: today]
    #[arg(long, value_name = "DAY", requires = "from")]
    to: Option<Day>,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR")]
    selector: Option<String>,
    /// Print the complete report in this format, instead of a summary
    #[arg(long, visible_alias = "format", value_name = "FORMAT", value_parser = ["html", "csv"])]
    report: Option<String>,
}

pub(super) async fn run(
    args: ReportArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let midnight = |day: Day| format!("{day}T00:00:00Z");
    let query = query_of([
        ("since", args.since.map(|since| since.to_string())),
        ("month", args.month),
        ("year", args.year.map(|year| year.to_string())),
        ("from", args.from.map(midnight)),
        ("to", args.to.map(|last| midnight(last.plus(1)))),
        ("selector", args.selector),
        ("format", Some(args.report.as_deref().unwrap_or("json").to_owned())),
    ]);
    if args.report.is_some() {
        let text = client.text(&REPORT, &query).await?;
        return output.print(&printable_lines(&text.replace('\r', ""))).map(|()| Verdict::Good);
    }
    let json = client.get(&REPORT, &[], &query).await?.body;
    let report: EvidenceReport = decode(&json)?;
    let evidence: Vec<_> = report.topics.into_iter().flat_map(|topic| topic.evidence).collect();
    let mut table = TableView::new(&["EVIDENCE", "RESULT", "DETAIL"]);
    for one in &evidence {
        table.row([&one.id, one.result.as_str(), &one.detail]);
    }
    output.show_table(&json, names(&evidence, |one| &one.id), &table)?;
    if let Some(period) = report.notes.first() {
        note(&printable(&format!(
            "{period} For the control numbers, add --report html or --report csv."
        )));
    }
    Ok(Verdict::Good)
}
