//! `bellwether report scorecard`.

use analyzer::view::{AnomalyScoreView, ForecastScoreView, ScorecardView};
use cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::Output,
    rows::{decode, or_dash},
    table::TableView,
};

use super::series::note_progress;

pub(super) async fn run(client: &Client, output: &Output) -> Result<Verdict, CliError> {
    let json = client.get(&["api", "v1", "analysis", "scorecard"], &[], &Query::new()).await?.body;
    let view: ScorecardView = decode(&json)?;
    let names = |_: &_| view.forecasts.iter().map(|one| one.kind.clone()).collect();
    output.show(&json, names, |output| {
        let forecasts = output.table(&table(&view.forecasts));
        let legend =
            "An ERROR below 1 is better than the naive model. IN INTERVAL should be near 80 %.";
        format!("Forecasts\n{forecasts}{legend}\n\n{}", anomalies(&view.anomalies))
    })?;
    note_progress(&view.progress);
    Ok(Verdict::Good)
}

fn table(kinds: &[ForecastScoreView]) -> TableView {
    let mut table =
        TableView::new(&["KIND", "SERIES", "NOW NAIVE", "JUDGED", "ERROR", "IN INTERVAL", "BIAS"]);
    for ForecastScoreView { kind, series, naive, judged, mase, coverage, bias } in kinds {
        table.push([
            kind.clone(),
            series.to_string(),
            naive.to_string(),
            judged.to_string(),
            or_dash(mase.map(|mase| format!("{mase:.2}"))),
            or_dash(coverage.map(|share| format!("{:.0} %", 100.0 * share))),
            or_dash(bias.map(|bias| format!("{bias:+.2}"))),
        ]);
    }
    table
}

fn anomalies(score: &AnomalyScoreView) -> String {
    let lead = score.median_lead_seconds.map(|seconds| format!("{:.0} min", seconds / 60.0));
    let lines = [
        ("found", score.anomalies.to_string()),
        ("per series and week", or_dash(score.per_series_week.map(|rate| format!("{rate:.2}")))),
        ("with an incident", score.with_incident.to_string()),
        ("incidents without one", format!("{} of {}", score.incidents_missed, score.incidents)),
        ("median lead time", or_dash(lead)),
    ];
    let lines = lines.map(|(name, value)| format!("  {name:23}{value}\n"));
    format!("Anomalies since {}\n{}", score.since, lines.concat())
}
