//! Formats the details of a check: facts, replication topology, notes and tables.

use api_types::resources::details::{
    DetailsTableView, DetailsView, ReplicationPeerView, ReplicationView,
};
use model::WallTime;
use serde_json::Value;

use crate::{
    output::Output,
    quantity::Unit,
    rows::{Resource, dash, format_scalar},
    table::TableView,
    text::{age, ellipsize, printable},
};

/// On a terminal, the texts before the last column are cut to this share of its width, to leave room for a statement.
const INNER_TEXT_SHARE: usize = 4;
const INDENT: &str = "  ";

/// Formats all sections; empty if the check has no details.
pub(super) fn page(output: &Output, details: &DetailsView, now: WallTime) -> String {
    let facts = details.facts.iter().map(|fact| (printable(&fact.title), dash(&fact.value)));
    let mut lines: Vec<_> = facts.collect();
    if let Some(replication) = &details.replication {
        // The topology is stored, so the role is known even without facts.
        if lines.iter().all(|(title, _)| title != "Role") {
            lines.push(("Role".to_owned(), dash(&replication.role)));
        }
        lines.extend(neighbours(output, replication));
    }
    lines.extend(details.notes.iter().map(|note| ("Note".to_owned(), dash(note))));
    if lines.is_empty() && details.tables.is_empty() {
        return String::new();
    }
    let width = lines.iter().map(|(title, _)| title.chars().count()).max().unwrap_or(0);
    let lines = lines.iter().map(|(title, value)| format!("{INDENT}{title:width$}  {value}\n"));
    let tables = details.tables.iter().map(|one| table(output, one));
    std::iter::once(heading(details, now)).chain(lines).chain(tables).collect()
}

/// Explains a suppression that the topology causes, because no `depends_on` shows it.
pub(super) fn suppression(resource: &Resource, details: &DetailsView) -> Option<String> {
    let upstream = &details.replication.as_ref()?.upstream.as_ref()?.resource_id;
    let is_cause = resource.suppressed_by.as_ref()?.resource_id == **upstream;
    is_cause.then(|| format!("no alert of its own, because it replicates from {}", dash(upstream)))
}

fn heading(details: &DetailsView, now: WallTime) -> String {
    let title = if details.is_outdated { "Last known details" } else { "Details" };
    let collected = details.collected_at.map(|at| format!(", collected {} ago", age(at, now)));
    format!("\n{title}{}\n", collected.unwrap_or_default())
}

fn neighbours(output: &Output, replication: &ReplicationView) -> Vec<(String, String)> {
    let line = |title: &str, peer: &ReplicationPeerView| {
        let status = output.status(&peer.health_status, 0);
        let lag = peer.lag_seconds.map(|lag| format!(", lag {}", number(lag, "s")));
        (
            title.to_owned(),
            format!("{} {status}{}", dash(&peer.resource_id), lag.unwrap_or_default()),
        )
    };
    let upstream = replication.upstream.iter().map(|peer| line("Upstream", peer));
    upstream.chain(replication.replicas.iter().map(|peer| line("Replica", peer))).collect()
}

fn table(output: &Output, table: &DetailsTableView) -> String {
    // The column `metric` only links a row to its encoded metric name.
    let columns: Vec<_> =
        table.columns.iter().enumerate().filter(|(_, column)| column.name != "metric").collect();
    let last = columns.last().map(|(n, _)| *n);
    let width = output.width.map(|width| width.saturating_sub(INDENT.len()));
    let inner_width = width.map_or(usize::MAX, |width| width / INNER_TEXT_SHARE);
    let headings = columns.iter().map(|(_, column)| column.name.replace('_', " ").to_uppercase());
    let mut view = TableView::with_headings(headings);
    for row in &table.rows {
        view.push(columns.iter().map(|&(n, column)| {
            let cell = row.get(n).unwrap_or(&Value::Null);
            match cell.as_f64() {
                Some(value) => number(value, &column.unit),
                None if Some(n) == last => format_scalar(cell),
                None => ellipsize(&format_scalar(cell), inner_width),
            }
        }));
    }
    let max_width = width.unwrap_or(usize::MAX);
    let rendered = view.render(false, width);
    let lines = rendered.lines().map(|line| format!("{INDENT}{}\n", ellipsize(line, max_width)));
    format!("\n{}\n{}", printable(&table.title), lines.collect::<String>())
}

/// Formats a number. One without a unit may be an id, such as a process id, so it is neither scaled nor grouped.
fn number(value: f64, unit: &str) -> String {
    match Unit::declared(unit) {
        Some(unit) => unit.show(&[value]).concat(),
        None => ((value * 100.0).round() / 100.0).to_string(),
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{args::Format, rows::fixture};

    fn formatted(details: &Value, width: Option<usize>) -> String {
        let output = Output { format: Format::Table, colour: false, width };
        page(&output, &fixture(details), WallTime(5_000))
    }

    fn primary() -> Value {
        let columns = [("total", "ms"), ("pid", ""), ("database_name", ""), ("statement", "")];
        let statement = "SELECT * FROM orders WHERE customer_id = $1 ORDER BY created_at";
        json!({"collected_at": "1970-01-01T00:00:02Z",
            "facts": [{"title": "Role", "value": "primary"}, {"title": "Connections", "value": "12 of 97"}],
            "replication": {"role": "primary",
                "replicas": [{"resource_id": "db:b", "health_status": "HEALTHY", "lag_seconds": 0.25}]},
            "tables": [{"title": "Top statements",
                "columns": columns.map(|(name, unit)| json!({"name": name, "unit": unit})),
                "rows": [[1_260.0, 123_456, "shop_of_the_northern_region", statement], [0.5, null, "\u{1b}x"]]}],
            "notes": ["a query failed"]})
    }

    #[test]
    fn encoded_metric_names_are_left_out() {
        let columns = ["mount_point", "metric"].map(|name| json!({"name": name, "unit": ""}));
        let rows = [["/srv", "disk_usage_percent:_srv"]];
        let details = json!({"tables": [{"title": "Disks", "columns": columns, "rows": rows}]});
        let page = formatted(&details, None);
        assert!(page.contains("/srv") && !page.contains("_srv"), "{page}");
    }

    #[test]
    fn facts_topology_notes_and_tables_are_shown_with_units() {
        let expected = "
Details, collected 3s ago
  Role         primary
  Connections  12 of 97
  Replica      db:b HEALTHY, lag 250 ms
  Note         a query failed

Top statements
  TOTAL   PID     DATABASE NAME                STATEMENT
  1.3 s   123456  shop_of_the_northern_region  SELECT * FROM orders WHERE customer_id = $1 ORDER BY created_at
  0.5 ms  -        x                           -
";
        assert_eq!(formatted(&primary(), None), expected);
        assert_eq!(formatted(&Value::Null, None), "", "an older node sends no details");
    }

    #[test]
    fn tables_fit_the_terminal() {
        let text = formatted(&primary(), Some(60));
        assert!(
            text.contains("  1.3 s   123456  shop_of_the_n…  SELECT * FROM orders WHER…\n"),
            "{text}"
        );
        let narrow = formatted(&primary(), Some(30));
        let (_, table) = narrow.split_once("Top statements").unwrap();
        assert!(table.lines().all(|line| line.chars().count() <= 30), "{table}");
    }

    #[test]
    fn a_dead_replica_shows_its_last_known_place_and_only_its_upstream_explains_a_suppression() {
        let details = json!({"is_outdated": true, "replication": {"role": "replica",
            "upstream": {"resource_id": "db:a", "health_status": "CRITICAL"}}});
        assert_eq!(
            formatted(&details, None),
            "\nLast known details\n  Role      replica\n  Upstream  db:a CRITICAL\n"
        );
        let explained = |cause: &str| {
            let resource = json!({"suppressed_by": {"resource_id": cause}});
            suppression(&fixture(&resource), &fixture(&details))
        };
        assert!(explained("db:a").unwrap().ends_with("it replicates from db:a"));
        assert_eq!(explained("router"), None);
    }
}
