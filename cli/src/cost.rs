//! `bellwether report cost`: cloud cost and waste.

mod statement;

use std::collections::BTreeMap;

use api_types::cost::{AmountView, BillView, CostView, WasteListView};
use clap::Args;
use model::{
    Millis,
    cost::{Day, format_money},
};

use crate::{
    args::Format,
    client::{Client, Query, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode, names},
    table::TableView,
    text::now,
};

const COST: [&str; 3] = ["api", "v1", "cost"];
const NO_BILL: &str = "no source reads billing data; set `cost` on a cloud source";
/// The width of the longest bar, in characters.
const MAX_BAR_WIDTH: f64 = 24.0;

/// `bellwether report cost`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether report cost                                this month, by owner\n  bellwether report cost --by day --owner shop          the daily cost of one owner\n  bellwether report cost --by resource --untagged       resources without an owner\n  bellwether report cost --by service --month 2026-11   an earlier month\n  bellwether report cost --waste                        idle, unattached and oversized resources\n  bellwether report cost --statement --report csv       the bill by owner and Kubernetes namespace\n  bellwether get budgets                                the status of budgets\n\nAmounts are effective cost: prepayments and discounts are amortised over the usage that they cover."
)]
pub struct CostArgs {
    /// Group the cost by this dimension
    #[arg(long, default_value = "owner", value_parser = ["owner", "resource", "day", "service", "account"])]
    by: String,
    /// Month to show, such as 2026-11 [default: this month]
    #[arg(long, value_parser = Day::parse_month, conflicts_with_all = ["from", "to"])]
    month: Option<Day>,
    /// Show the days within this duration, such as 7d
    #[arg(long, value_name = "DURATION", conflicts_with_all = ["month", "from", "to", "waste"])]
    since: Option<Millis>,
    /// First day, such as 2026-12-01
    #[arg(long, value_name = "DAY")]
    from: Option<Day>,
    /// Last day
    #[arg(long, value_name = "DAY")]
    to: Option<Day>,
    /// Only the cost of this owner
    #[arg(long)]
    owner: Option<String>,
    /// Only cost without an owner
    #[arg(long, conflicts_with = "owner")]
    untagged: bool,
    /// Only the cost of this resource
    #[arg(long, value_name = "ID")]
    resource: Option<String>,
    /// List idle, unattached and oversized resources
    #[arg(long, conflicts_with_all = ["by", "month", "from", "to", "owner", "untagged", "resource"])]
    waste: bool,
    /// Show the month's statement, which splits the cost of Kubernetes nodes among namespaces
    #[arg(long, conflicts_with_all = ["by", "since", "from", "to", "owner", "untagged", "resource", "waste", "limit"])]
    statement: bool,
    /// Print the statement in this format
    #[arg(long, value_name = "FORMAT", value_parser = ["csv"], requires = "statement")]
    report: Option<String>,
    /// Maximum number of rows
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    limit: u16,
}

impl CostArgs {
    fn query(&self) -> Query {
        let recent = self.since.map(|span| Day::of(now().minus(span)));
        let today = self.since.map(|_| Day::of(now()));
        query_of([
            ("from", self.month.or(self.from).or(recent).map(|day| day.to_string())),
            (
                "to",
                self.month.map(Day::last_of_month).or(self.to).or(today).map(|day| day.to_string()),
            ),
            ("by", (!self.waste).then(|| self.by.clone())),
            ("owner", self.owner.clone().or_else(|| self.untagged.then(String::new))),
            ("resource", self.resource.clone()),
            ("limit", Some(self.limit.to_string())),
            ("partial", Some("allow".to_owned())),
        ])
    }
}

/// Prints the cost report. Exits 1 if the data of a source is missing.
pub async fn run(args: &CostArgs, client: &Client, output: &Output) -> Result<Verdict, CliError> {
    if args.statement {
        Box::pin(statement::run(args.month, args.report.as_deref(), client, output)).await?;
        return Ok(Verdict::Good);
    }
    let path: &[&str] = if args.waste { &["waste"] } else { &[] };
    let json = client.get(&COST, path, &args.query()).await?.body;
    let report =
        if args.waste { Report::of_waste(decode(&json)?) } else { Report::of_cost(decode(&json)?) };
    let is_table = output.format == Format::Table;
    if !(is_table && report.is_empty) {
        output.show_table(&json, report.names, &report.table)?;
    }
    if is_table {
        report.remark.iter().for_each(|remark| note(remark));
        if report.truncated {
            note("there are more rows; see --limit");
        }
    }
    for source in &report.sources {
        let Some(error) = &source.error else { continue };
        let how = if source.missing { "is not included" } else { "may be out of date" };
        note(&format!("warning: {} {how}: {error}", source.name));
    }
    Ok(if report.sources.iter().any(|source| source.missing) {
        Verdict::Bad
    } else {
        Verdict::Good
    })
}

/// The output for either kind of response.
struct Report {
    names: Vec<String>,
    table: TableView,
    remark: Option<String>,
    is_empty: bool,
    truncated: bool,
    sources: Vec<BillView>,
}

impl Report {
    fn of_cost(cost: CostView) -> Self {
        Self {
            names: cost.rows.iter().filter_map(|row| row.key.as_deref().map(dash)).collect(),
            table: cost_table(&cost),
            remark: remark(&cost),
            is_empty: cost.rows.is_empty(),
            truncated: cost.truncated,
            sources: cost.sources,
        }
    }

    fn of_waste(list: WasteListView) -> Self {
        let is_empty = list.resources.is_empty();
        let note = match is_empty {
            true => Some("no idle, unattached or oversized resources were found"),
            false => list.sources.is_empty().then_some(NO_BILL),
        };
        Self {
            names: names(&list.resources, |one| &one.resource_id),
            table: waste(&list),
            remark: note.map(str::to_owned),
            is_empty,
            truncated: list.truncated,
            sources: list.sources,
        }
    }
}

fn cost_table(response: &CostView) -> TableView {
    let (heading, nameless) = match response.by.as_str() {
        "owner" => ("OWNER", "(untagged)"),
        "resource" => ("RESOURCE", "(no resource)"),
        "day" => ("DAY", ""),
        "service" => ("SERVICE", "(no service)"),
        _ => ("ACCOUNT", "(no account)"),
    };
    let (rows, totals) = (&response.rows, &response.totals);
    let cost = |row: &AmountView| row.effective_cost;
    let width = rows
        .iter()
        .chain(totals)
        .map(|row| format_money(cost(row)).len())
        .max()
        .unwrap_or_default();
    let mut table = TableView::new(&[heading, "COST", ""]);
    let mut add = |name: &str, row: &AmountView, bar: &str| {
        table.row([name, &format!("{:>width$} {}", format_money(cost(row)), row.currency), bar]);
    };
    for total in totals {
        let own = || rows.iter().filter(|row| row.currency == total.currency);
        let largest = own().map(cost).fold(0.0, f64::max);
        own().for_each(|row| {
            add(row.key.as_deref().unwrap_or(nameless), row, &bar(cost(row) / largest));
        });
        add("total", total, "");
    }
    table
}

/// Draws a share from 0 to 1 as a bar, with a resolution of an eighth of a character.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "it is clamped, and NaN becomes 0"
)]
fn bar(share: f64) -> String {
    let eighths = (share.clamp(0.0, 1.0) * MAX_BAR_WIDTH * 8.0).round() as usize;
    "█".repeat(eighths / 8) + ["", "▏", "▎", "▍", "▌", "▋", "▊", "▉"][eighths % 8]
}

fn waste(response: &WasteListView) -> TableView {
    let mut table = TableView::new(&["ID", "NAME", "FINDING", "COST/DAY", "REASON"]);
    for one in &response.resources {
        table.row([
            &one.resource_id,
            &one.name,
            &one.finding,
            &amounts(&one.cost_per_day),
            &one.reason,
        ]);
    }
    table.row(["total", "", "", &amounts(&response.cost_per_day), ""]);
    table
}

fn amounts(by_currency: &BTreeMap<String, f64>) -> String {
    let each = by_currency
        .iter()
        .map(|(currency, amount)| format!("{} {currency}", format_money(*amount)));
    dash(&each.collect::<Vec<_>>().join(", "))
}

fn remark(cost: &CostView) -> Option<String> {
    let days = format!("{} to {}", cost.from, cost.to);
    let ends = cost
        .sources
        .iter()
        .filter_map(|source| Some(format!("{} up to {}", source.name, source.last_day?)));
    let ends = ends.collect::<Vec<_>>().join(", ");
    if cost.sources.is_empty() {
        Some(NO_BILL.to_owned())
    } else if ends.is_empty() {
        None
    } else if cost.rows.is_empty() {
        Some(format!("no charges from {days}; the exports have {ends}"))
    } else if cost.provisional {
        Some(format!("{days}, provisional until it is invoiced; the exports have {ends}"))
    } else {
        Some(days)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    #[test]
    fn untagged_cost_is_labelled_and_each_currency_has_its_own_total_and_scale() {
        let row = |key: Option<&str>, currency: &str, cost: f64| json!({"key": key, "currency": currency, "effective_cost": cost});
        let rows = [
            row(Some("shop"), "EUR", 1_200.0),
            row(None, "EUR", 75.0),
            row(Some("shop"), "USD", -3.0),
        ];
        let response = json!({"by": "owner", "rows": rows, "totals": [row(None, "EUR", 1_275.0), row(None, "USD", -3.0)]});
        let expected = "OWNER       COST\n\
            shop        1,200.00 EUR  ████████████████████████\n\
            (untagged)     75.00 EUR  █▌\n\
            total       1,275.00 EUR\n\
            shop           -3.00 USD\n\
            total          -3.00 USD\n";
        assert_eq!(cost_table(&fixture(&response)).render(false, None), expected);
    }
}
