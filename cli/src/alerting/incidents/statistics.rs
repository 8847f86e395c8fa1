//! `bellwether incident stats`.

use std::collections::BTreeMap;

use api_types::incident_statistics::{NoisyAlertView, NoisyKind, StatisticsView};
use clap::Args;
use model::{Millis, WallTime};

use super::PATH;
use crate::{
    client::{Client, query_of},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode, or_dash},
    short_names::display,
    table::TableView,
    text::shell_word,
    time,
};

/// `bellwether incident stats`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Examples:\n  bellwether incident stats --since 7d\n  bellwether incident stats --month 2027-01 --time-zone Europe/Berlin"
)]
pub(crate) struct StatisticsArgs {
    /// Month in which the incidents started [default: this month]
    #[arg(long, value_name = "YYYY-MM")]
    month: Option<String>,
    /// Length of a period that ends now, such as 7d
    #[arg(long, value_name = "SPAN", conflicts_with_all = ["month", "from"])]
    since: Option<Millis>,
    /// Start of a custom period, in local time or RFC 3339
    #[arg(long, value_name = "TIME", value_parser = time::parse, conflicts_with = "month")]
    from: Option<WallTime>,
    /// End of that period [default: now]
    #[arg(long, value_name = "TIME", value_parser = time::parse, requires = "from")]
    to: Option<WallTime>,
    /// Label by which to group the incidents [default: team]
    #[arg(long, value_name = "LABEL")]
    by: Option<String>,
    /// Time zone of the month and of the nights, from 22:00 to 07:00 [default: UTC]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
}

pub(crate) async fn run(
    args: &StatisticsArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let query = query_of([
        ("month", args.month.clone()),
        ("since", args.since.map(|since| since.to_string())),
        ("from", args.from.map(|from| from.to_string())),
        ("to", args.to.map(|to| to.to_string())),
        ("by", args.by.clone()),
        ("time_zone", args.time_zone.clone()),
    ]);
    let json = client.get(&PATH, &["statistics"], &query).await?.body;
    let statistics: StatisticsView = decode(&json)?;
    if !statistics.is_complete {
        note("Some incidents of this period are no longer retained, and are not counted.");
    }
    let teams: Vec<String> =
        statistics.items.iter().map(|item| team(item.team.as_deref())).collect();
    output.show(
        &json,
        |_| teams,
        |output| {
            if statistics.items.is_empty() {
                note("No incidents started in this period.");
                return String::new();
            }
            let mut tables = vec![output.table(&totals(&statistics))];
            if statistics.items.iter().any(|item| !item.noisiest_alerts.is_empty()) {
                tables.push(output.table(&noisiest(&statistics)));
            }
            tables.join("\n")
        },
    )?;
    Ok(Verdict::Good)
}

fn team(value: Option<&str>) -> String {
    dash(value.unwrap_or_default())
}

fn team_heading(statistics: &StatisticsView) -> &'static str {
    if statistics.by == "team" { "TEAM" } else { "VALUE" }
}

fn totals(statistics: &StatisticsView) -> TableView {
    let mut table = TableView::new(&[
        team_heading(statistics),
        "INCIDENTS",
        "ACKNOWLEDGED",
        "MEDIAN TO ACK",
        "MEDIAN TO RESOLVE",
        "PAGES",
        "AT NIGHT",
    ]);
    let duration = |seconds: Option<u64>| or_dash(seconds.map(Millis::from_secs));
    for item in &statistics.items {
        table.push([
            team(item.team.as_deref()),
            item.incidents.to_string(),
            item.acknowledged.to_string(),
            duration(item.median_seconds_to_acknowledge),
            duration(item.median_seconds_to_resolve),
            item.pages.to_string(),
            item.pages_at_night.to_string(),
        ]);
    }
    table
}

fn noisiest(statistics: &StatisticsView) -> TableView {
    let headings = [team_heading(statistics), "NOISIEST", "PAGES", "INCIDENTS", "TO CHANGE IT"];
    let mut table = TableView::new(&headings);
    for item in &statistics.items {
        for noisy in &item.noisiest_alerts {
            table.push([
                team(item.team.as_deref()),
                describe(noisy, &statistics.names),
                noisy.pages.to_string(),
                noisy.incidents.to_string(),
                or_dash(command_to_change(noisy)),
            ]);
        }
    }
    table
}

fn describe(noisy: &NoisyAlertView, names: &BTreeMap<String, String>) -> String {
    let resource = display(names, noisy.resource_id.as_deref().unwrap_or_default());
    match (noisy.kind, &noisy.subject) {
        (NoisyKind::Fault, Some(subject)) => format!("{resource}: {} of {subject}", noisy.name),
        (NoisyKind::Fault, None) => format!("{resource}: {}", noisy.name),
        (NoisyKind::Rule, _) => format!("rule {}", noisy.name),
        (NoisyKind::Resource, _) => resource.to_owned(),
        (NoisyKind::Alert, _) => noisy.name.clone(),
    }
}

/// Returns the command that edits a rule, or one that makes a fault page only once it has lasted.
fn command_to_change(noisy: &NoisyAlertView) -> Option<String> {
    match noisy.kind {
        NoisyKind::Fault => {
            let subject =
                noisy.subject.as_deref().map(|one| format!(" --subject {}", shell_word(one)));
            Some(format!(
                "bellwether adjust {} {}{} --for 5m",
                shell_word(noisy.resource_id.as_deref()?),
                shell_word(&noisy.name),
                subject.unwrap_or_default()
            ))
        }
        NoisyKind::Rule => {
            Some(format!("bellwether rule edit {}", shell_word(noisy.rule_group.as_deref()?)))
        }
        NoisyKind::Resource | NoisyKind::Alert => None,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_fault_and_rule_has_the_command_that_changes_it() {
        let names = BTreeMap::from([("host:db1".to_owned(), "db1".to_owned())]);
        for (mut noisy, text, command) in [
            (
                json!({"kind": "fault", "name": "inodes", "resource_id": "host:db1", "subject": "/Ann's data"}),
                "db1: inodes of /Ann's data",
                Some(r"bellwether adjust host:db1 inodes --subject '/Ann'\''s data' --for 5m"),
            ),
            (
                json!({"kind": "rule", "name": "Slow", "rule_group": "shop"}),
                "rule Slow",
                Some("bellwether rule edit shop"),
            ),
            (json!({"kind": "rule", "name": "Shared"}), "rule Shared", None),
        ] {
            noisy["incidents"] = json!(1);
            noisy["pages"] = json!(2);
            let noisy: NoisyAlertView = serde_json::from_value(noisy).unwrap();
            assert_eq!(describe(&noisy, &names), text);
            assert_eq!(command_to_change(&noisy).as_deref(), command);
        }
    }
}
