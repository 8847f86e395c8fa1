//! `bellwether report cost --statement`.

use std::collections::BTreeMap;

use api_types::{cost::Statement, schema::name_of};
use model::cost::{Day, format_money};

use crate::{
    client::{Client, query_of},
    error::CliError,
    output::{Output, note},
    rows::{dash, decode, names},
    table::TableView,
    text::{printable, printable_lines},
};

const STATEMENT: [&str; 4] = ["api", "v1", "cost", "statement"];

pub(super) async fn run(
    month: Option<Day>,
    format: Option<&str>,
    client: &Client,
    output: &Output,
) -> Result<(), CliError> {
    let month = month.map(|first| format!("{:.7}", first.to_string()));
    let query = query_of([("month", month), ("format", format.map(str::to_owned))]);
    if format.is_some() {
        let csv = client.text(&STATEMENT, &query).await?;
        return output.print(&printable_lines(&csv.replace('\r', "")));
    }
    let json = client.get(&STATEMENT, &[], &query).await?.body;
    let statement: Statement = decode(&json)?;
    let mut table = TableView::new(&["SOURCE", "KIND", "OWNER", "CLUSTER", "NAME", "COST"]);
    let mut totals = BTreeMap::<&str, f64>::new();
    let cost = |amount: f64, currency: &str| format!("{:>12} {currency}", format_money(amount));
    for row in &statement.rows {
        *totals.entry(&row.currency).or_default() += row.effective_cost;
        table.row([
            &row.source,
            &name_of(row.kind),
            &dash(&row.owner),
            &dash(&row.cluster),
            &dash(if row.namespace.is_empty() { &row.service } else { &row.namespace }),
            &cost(row.effective_cost, &row.currency),
        ]);
    }
    for (currency, total) in totals {
        table.row(["total", "", "", "", "", &cost(total, currency)]);
    }
    output.show_table(&json, names(&statement.rows, |row| &row.owner), &table)?;
    statement.notes.iter().for_each(|text| note(&printable(text)));
    Ok(())
}
