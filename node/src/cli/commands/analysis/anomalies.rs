//! `bellwether report anomalies`.

use analyzer::view::{AnomaliesView, AnomalyView};
use clap::Args;
use cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::Output,
    rows::decode,
    short_names,
    table::TableView,
    text::{age, now},
};
use model::{Millis, ResourceId, WallTime, selector::Selector};

use super::series::{amounts, note_limit, note_progress, subject};

/// `bellwether report anomalies`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  bellwether report anomalies\n  bellwether report anomalies endpoint:shop --since 7d\n  bellwether report anomalies -l team=shop -o json"
)]
pub(crate) struct AnomaliesArgs {
    /// Resource ID, or a unique short name
    #[arg(value_name = "ID")]
    id: Option<ResourceId>,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR")]
    selector: Option<Selector>,
    /// How far to look back; anomalies are retained for 7 days
    #[arg(long, value_name = "DURATION", default_value = "1d")]
    since: Millis,
    /// Maximum number of rows
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    limit: u16,
}

pub(super) async fn run(
    mut args: AnomaliesArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(args.id.as_mut_slice(), client).await?;
    let from = now().minus(args.since).max(WallTime(0));
    let mut query: Query = vec![("from", from.to_string()), ("limit", args.limit.to_string())];
    query.extend(args.id.map(|id| ("resource_id", id.to_string())));
    query.extend(args.selector.map(|selector| ("labels", selector.to_string())));
    let json = client.get(&["api", "v1", "analysis", "anomalies"], &[], &query).await?.body;
    let view: AnomaliesView = decode(&json)?;
    let names = |_: &_| view.anomalies.iter().map(|one| subject(&one.series)).collect();
    output.show(&json, names, |output| match &view.anomalies[..] {
        [] => {
            format!("No anomalies in the last {}. A series needs some history first.\n", args.since)
        }
        all => output.table(&table(all, now())),
    })?;
    note_limit(view.anomalies.len(), view.total);
    note_progress(&view.progress);
    Ok(Verdict::Good)
}

fn table(anomalies: &[AnomalyView], now: WallTime) -> TableView {
    let mut table = TableView::new(&["AGE", "RESOURCE", "METRIC", "KIND", "VALUE", "USUAL"]);
    for AnomalyView { series, kind, started_at, value, lower, upper, .. } in anomalies {
        let [value, lower, upper] = amounts(series, [*value, *lower, *upper]);
        let usual = if lower == upper { lower } else { format!("{lower} to {upper}") };
        table.row([&age(*started_at, now), &subject(series), &series.metric, kind, &value, &usual]);
    }
    table
}
