//! Formats a resource's open faults, and those that ended recently.

use api_types::resources::faults::{EndedFaultView, FaultView};
use model::{WallTime, metrics::without_subject};

use crate::{
    adjust::hint,
    output::Output,
    quantity::Unit,
    rows::{Resource, or_dash},
    table::TableView,
    text::{age_of, printable},
};

const INDENT: &str = "  ";

/// Formats both sections; empty if there are no faults, or if the node is too old to report them.
pub(super) fn page(output: &Output, resource: &Resource, now: WallTime) -> String {
    let open = resource.faults.as_deref().unwrap_or_default();
    let mut page = String::new();
    if !open.is_empty() {
        page.push_str("\nFaults\n");
        page.push_str(&indented(output, &open_table(open, now)));
        page.push_str(&hint::section(&[resource], INDENT));
    }
    if open.iter().any(|fault| !fault.measured) {
        let id = printable(&resource.resource_id);
        page.push_str(&format!(
            "{INDENT}A fault that is not measured ends within a day, unless the resource is down or not being checked.\n\
             {INDENT}To end it now, run `bellwether resource dismiss {id}`.\n"
        ));
    }
    if !resource.ended_faults.is_empty() {
        page.push_str("\nRecently ended faults\n");
        page.push_str(&indented(output, &ended_table(&resource.ended_faults, now)));
    }
    page
}

fn open_table(faults: &[FaultView], now: WallTime) -> TableView {
    let mut table = TableView::new(&["STATUS", "CODE", "SUBJECT", "FOR", "VALUE", "TEXT"]);
    for fault in faults {
        table.row([
            &fault.severity.to_uppercase(),
            without_subject(&fault.code, fault.subject.as_deref()),
            &or_dash(fault.subject.as_ref()),
            &age_of(&fault.since, now),
            &value(fault),
            &fault.text,
        ]);
    }
    table
}

fn ended_table(faults: &[EndedFaultView], now: WallTime) -> TableView {
    let mut table = TableView::new(&["ENDED", "HOW", "CODE", "SUBJECT", "TEXT"]);
    for fault in faults {
        table.row([
            &format!("{} ago", age_of(&fault.ended_at, now)),
            &fault.ending.replace('_', " "),
            without_subject(&fault.code, fault.subject.as_deref()),
            &or_dash(fault.subject.as_ref()),
            &fault.text,
        ]);
    }
    table
}

/// Formats the current value. A threshold's code is its metric, whose name gives the unit.
fn value(fault: &FaultView) -> String {
    if !fault.measured {
        return "not measured".to_owned();
    }
    let Some(value) = fault.value else { return "-".to_owned() };
    match Unit::of_name(&fault.code) {
        // Formatted with the limit, so that it is not rounded to that.
        Some(unit) => unit.show(&[value, fault.limit.unwrap_or(value)]).swap_remove(0),
        None => ((value * 100.0).round() / 100.0).to_string(),
    }
}

fn indented(output: &Output, table: &TableView) -> String {
    let width = output.width.map(|width| width.saturating_sub(INDENT.len()));
    let rendered = table.render(output.colour, width);
    rendered.lines().map(|line| format!("{INDENT}{line}\n")).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;
    use crate::{args::Format, rows::fixture};

    fn formatted(resource: &Value) -> String {
        let output = Output { format: Format::Table, colour: false, width: None };
        page(&output, &fixture(resource), WallTime(1_800_000))
    }

    #[test]
    fn open_and_ended_faults_are_listed_with_their_subjects() {
        let since = "1970-01-01T00:00:00Z";
        let resource = json!({"resource_id": "host:db1", "metrics": {"disk_usage_percent": 95.2},
            "faults": [
                {"code": "disk_usage_percent", "subject": "/srv", "severity": "critical", "since": since,
                    "value": 95.2, "limit": 95.0, "text": "/srv is full", "measured": true},
                {"code": "raid", "severity": "warning", "since": since, "text": "degraded", "measured": false}],
            "ended_faults": [
                {"code": "queue", "text": "too long", "ending": "no_data", "ended_at": "1970-01-01T00:10:00Z"}]});
        let expected = "
Faults
  STATUS    CODE                SUBJECT  FOR  VALUE         TEXT
  CRITICAL  disk_usage_percent  /srv     30m  95.2 %        /srv is full
  WARNING   raid                -        30m  not measured  degraded
  If this is normal, change the limit or turn the fault off:
    bellwether adjust host:db1 disk_usage_percent --subject /srv --critical N
    bellwether adjust host:db1 raid --off
  A fault that is not measured ends within a day, unless the resource is down or not being checked.
  To end it now, run `bellwether resource dismiss host:db1`.

Recently ended faults
  ENDED    HOW      CODE   SUBJECT  TEXT
  20m ago  no data  queue  -        too long
";
        assert_eq!(formatted(&resource), expected);
    }

    #[test]
    fn nothing_is_shown_without_faults_or_for_an_older_node() {
        assert_eq!(formatted(&json!({"health_status": "HEALTHY", "faults": []})), "");
        assert_eq!(formatted(&json!({"health_status": "CRITICAL", "reason": "refused"})), "");
    }
}
