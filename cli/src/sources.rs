//! `bellwether source list`: lists discovery sources and their state.

use api_types::sources::SourceView;
use model::cost::format_money;
use serde_json::Value;

use crate::{
    args::Format,
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode, names, or_dash},
    table::TableView,
    text::{age, grouped, now},
};

const SOURCES: [&str; 4] = ["api", "v1", "infrastructure", "sources"];

/// Lists the sources. Exits 1 if one is failing.
pub async fn run(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let sources = client.get(&SOURCES, &[], &Query::new()).await?.body;
    show(&sources, output)
}

/// Prints a list of sources in the format of the API. Exits 1 if one is failing.
pub fn show(json: &Value, output: &Output) -> Result<Verdict, CliError> {
    let sources: Vec<SourceView> = decode(json)?;
    if sources.is_empty() && output.format == Format::Table {
        note("there are no sources; declare them under `sources:` in the configuration");
        return Ok(Verdict::Good);
    }
    output.show_table(json, names(&sources, |one| &one.name), &table(&sources))?;
    let is_failing = |one: &SourceView| matches!(&*one.health_status, "CRITICAL" | "UNKNOWN");
    Ok(if sources.iter().any(is_failing) { Verdict::Bad } else { Verdict::Good })
}

fn table(sources: &[SourceView]) -> TableView {
    let now = now();
    let daily = |source: &SourceView, name: &str| source.metrics.extra.get(name).copied();
    let mut table = TableView::new(&[
        "NAME",
        "KIND",
        "STATUS",
        "UPDATED",
        "RESOURCES",
        "NOT HEALTHY",
        "CALLS/DAY",
        "USD/DAY",
        "REASON",
    ]);
    for source in sources {
        let unhealthy =
            source.resources.iter().filter(|(status, count)| *status != "HEALTHY" && **count > 0);
        let unhealthy: Vec<String> =
            unhealthy.map(|(status, count)| format!("{} {status}", grouped(*count))).collect();
        table.row([
            &source.name,
            &source.kind,
            &source.health_status,
            &age(source.last_updated, now),
            &grouped(source.resources.values().sum()),
            &dash(&unhealthy.join(", ")),
            &or_dash(
                daily(source, "calls_per_day").map(|calls| format_money(calls).replace(".00", "")),
            ),
            &or_dash(daily(source, "usd_per_day").map(format_money)),
            &source.reason,
        ]);
    }
    if sources.iter().all(|source| daily(source, "calls_per_day").is_none()) {
        table.remove_column("CALLS/DAY");
        table.remove_column("USD/DAY");
    }
    table
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::rows::fixture;

    #[test]
    fn source_row_shows_its_resource_counts() {
        let sources = json!([{"name": "prod", "kind": "kubernetes", "health_status": "WARNING",
            "last_updated": "9999-01-01T00:00:00Z", "reason": "may not list jobs",
            "resources": {"CRITICAL": 3, "HEALTHY": 1200, "UNKNOWN": 0, "WARNING": 1}}]);
        let text = table(&fixture::<Vec<_>>(&sources)).render(false, None);
        let line = text.lines().nth(1).unwrap().split_whitespace().collect::<Vec<_>>().join(" ");
        let expected = "prod kubernetes WARNING 0s 1,204 3 CRITICAL, 1 WARNING may not list jobs";
        assert_eq!(line, expected);
    }
}
