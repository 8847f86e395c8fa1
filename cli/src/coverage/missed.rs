//! `bellwether report coverage --missed`: resources with missed checks, and the reasons.

use std::collections::BTreeMap;

use api_types::coverage::MissedView;

use crate::{
    args::CoverageArgs,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{decode, names},
    table::TableView,
    text::{grouped, percent, printable},
};

const PATH: [&str; 4] = ["api", "v1", "coverage", "missed"];
/// The maximum number of resources to request.
const MAX_RESOURCES: usize = 1_000;

pub(super) async fn list(
    args: &CoverageArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let mut query: Query =
        vec![("since", args.since.to_string()), ("limit", MAX_RESOURCES.to_string())];
    query.extend(args.selector.clone().map(|selector| ("labels", selector)));
    let json = client.get(&PATH, &[], &query).await?.body;
    let missed: Vec<MissedView> = decode(&json)?;
    output.show(
        &json,
        |_| names(&missed, |row| &row.resource_id),
        |output| match &missed[..] {
            [] => String::new(),
            rows => output.table(&table(rows)),
        },
    )?;
    match missed.len() {
        0 => note(&format!("no checks were missed in the last {}", args.since)),
        MAX_RESOURCES => note(&format!(
            "showing the {MAX_RESOURCES} resources with the most missed checks; narrow the selection with -l"
        )),
        _ => {}
    }
    Ok(Verdict::Good)
}

fn table(rows: &[MissedView]) -> TableView {
    let mut table = TableView::new(&["RESOURCE", "MISSED", "OF", "COVERED", "REASONS"]);
    for row in rows {
        let (missed, expected) = (row.count, row.expected);
        let covered = percent(expected.saturating_sub(missed), expected);
        let id = &row.resource_id;
        let reasons = reasons(&row.missed);
        table.row([id, &grouped(missed), &grouped(expected), &covered, &reasons]);
    }
    table
}

/// Formats the reasons by descending count, such as `overload 12, restart 3`.
fn reasons(missed: &BTreeMap<String, u64>) -> String {
    let mut counts: Vec<_> = missed.iter().map(|(reason, count)| (reason, *count)).collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let parts = counts.iter().map(|(reason, n)| format!("{} {}", printable(reason), grouped(*n)));
    parts.collect::<Vec<_>>().join(", ")
}
