//! `bellwether incident stats`.

use api_types::alerting::StatisticsView;
use clap::Args;
use model::Millis;

use super::PATH;
use crate::{
    alerting::print_list,
    client::Client,
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode, or_dash},
    short_names::display,
    table::TableView,
};

/// `bellwether incident stats`.
#[derive(Debug, Clone, Args)]
#[command(
    after_help = "Example:\n  bellwether incident stats --month 2027-01 --time-zone Europe/Berlin"
)]
pub(crate) struct StatisticsArgs {
    /// Month in which the incidents started [default: this month]
    #[arg(long, value_name = "YYYY-MM")]
    month: Option<String>,
    /// Label by which to group the incidents [default: team]
    #[arg(long, value_name = "LABEL")]
    by: Option<String>,
    /// Time zone of the month and of its nights, from 22:00 to 07:00 [default: UTC]
    #[arg(long, value_name = "ZONE")]
    time_zone: Option<String>,
}

pub(crate) async fn run(
    args: &StatisticsArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let given = [("month", &args.month), ("by", &args.by), ("time_zone", &args.time_zone)];
    let query: Vec<_> =
        given.into_iter().filter_map(|(name, value)| Some((name, value.clone()?))).collect();
    let json = client.get(&PATH, &["statistics"], &query).await?.body;
    let statistics: StatisticsView = decode(&json)?;
    let mut table = TableView::new(&[
        if statistics.by == "team" { "TEAM" } else { "VALUE" },
        "INCIDENTS",
        "ACKNOWLEDGED",
        "MEDIAN TO ACK",
        "MEDIAN TO RESOLVE",
        "PAGES",
        "AT NIGHT",
        "NOISIEST (PAGES)",
    ]);
    let duration = |seconds: Option<u64>| or_dash(seconds.map(Millis::from_secs));
    let mut teams = Vec::new();
    for item in &statistics.items {
        let team = dash(item.team.as_deref().unwrap_or_default());
        let noisiest: Vec<_> = item
            .noisiest
            .iter()
            .map(|one| format!("{} ({})", display(&statistics.names, &one.cause), one.pages))
            .collect();
        table.push([
            team.clone(),
            item.incidents.to_string(),
            item.acknowledged.to_string(),
            duration(item.median_seconds_to_acknowledge),
            duration(item.median_seconds_to_resolve),
            item.pages.to_string(),
            item.pages_at_night.to_string(),
            noisiest.join(", "),
        ]);
        teams.push(team);
    }
    if !statistics.is_complete {
        note("Some incidents of this month are no longer retained, and are not counted.");
    }
    print_list(&json, teams, (&table, "No incidents started in this month."), output)
}
