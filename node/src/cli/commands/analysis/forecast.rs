//! `bellwether report forecast`: what runs out first, or the expected values of one series.

use analyzer::{
    bands::BaselineView,
    view::{ForecastView, ForecastsView, HeadroomView, LossView, SeriesView},
};
use clap::Args;
use cli::{
    client::{Client, Query},
    error::{CliError, Verdict},
    output::{Output, note},
    rows::{dash, decode},
    short_names,
    table::TableView,
    text::printable,
};
use model::{Millis, ResourceId, WallTime, selector::Selector};

use super::series::{amounts, note_limit, note_progress, subject};

/// `bellwether report forecast`.
#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  bellwether report forecast                                     everything, the earliest first\n  bellwether report forecast --within 30d --kind disk            disks that fill within a month\n  bellwether report forecast --growth 30%                        with 30 % more load\n  bellwether report forecast host:n1                             one resource\n  bellwether report forecast host:n1 --metric cpu_usage_percent  its next 24 hours\n  bellwether report forecast --query 'sum(rate(orders_total[5m]))' --horizon 7d"
)]
pub(crate) struct ForecastArgs {
    /// Resource ID, or a unique short name
    #[arg(value_name = "ID")]
    id: Option<ResourceId>,
    /// Only resources with these labels
    #[arg(short = 'l', long, value_name = "SELECTOR", conflicts_with = "series")]
    selector: Option<Selector>,
    /// Only this kind: disk, volume, inodes, memory, connections, size, ports, quota, requests or other
    #[arg(long, conflicts_with = "series")]
    kind: Option<String>,
    /// Only what runs out within this time
    #[arg(long, value_name = "DURATION", conflicts_with = "series")]
    within: Option<Millis>,
    /// Assume that usage and its growth are higher by this percentage, such as 30%
    #[arg(long, value_name = "PERCENT", conflicts_with = "series", value_parser = analyzer::parse_growth)]
    growth: Option<u16>,
    /// Maximum number of rows
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    limit: u16,
    /// Forecast the values of this metric of the resource
    #[arg(long, value_name = "NAME", requires = "id", group = "series")]
    metric: Option<String>,
    /// Forecast the values of a PromQL expression whose result is one series
    #[arg(long, value_name = "PROMQL", conflicts_with = "id", group = "series")]
    query: Option<String>,
    /// How far to forecast those values; the default is 24h
    #[arg(long, value_name = "DURATION", requires = "series")]
    horizon: Option<Millis>,
}

pub(super) async fn run(
    mut args: ForecastArgs,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    short_names::resolve(args.id.as_mut_slice(), client).await?;
    let mut query: Query =
        Vec::from_iter(args.id.as_ref().map(|id| ("resource_id", id.to_string())));
    if args.metric.is_some() || args.query.is_some() {
        return values(args, query, client, output).await;
    }
    query.push(("limit", args.limit.to_string()));
    query.extend(args.selector.map(|selector| ("labels", selector.to_string())));
    query.extend(args.growth.map(|percent| ("growth", percent.to_string())));
    query.extend(args.kind.map(|kind| ("kind", kind)));
    query.extend(args.within.map(|time| ("within", time.to_string())));
    let json = client.get(&["api", "v1", "analysis", "forecasts"], &[], &query).await?.body;
    let view: ForecastsView = decode(&json)?;
    let names = |_: &_| view.forecasts.iter().map(|one| subject(&one.series)).collect();
    output.show(&json, names, |output| match (&view.forecasts[..], args.within) {
        ([], Some(time)) => format!("Nothing is forecast to run out within {time}.\n"),
        ([], None) => "No disk, memory or other capacity is measured here.\n".to_owned(),
        (all, _) => output.table(&table(all)) + &headroom(&view.headroom, output),
    })?;
    if view.growth_percent > 0 {
        note(&format!("scenario: all values include {} % more load", view.growth_percent));
    }
    note_limit(view.forecasts.len(), view.total);
    note_progress(&view.progress);
    Ok(Verdict::Good)
}

fn table(forecasts: &[ForecastView]) -> TableView {
    let mut table = TableView::new(&["RESOURCE", "METRIC", "USED", "PER MONTH", "FORECAST"]);
    for ForecastView { series, current, limit, growth_per_month, summary, .. } in forecasts {
        let used = match (*current, *limit) {
            (Some(used), Some(all)) if !model::threshold::is_percentage(&series.metric) => {
                amounts(series, [used, all]).join(" of ")
            }
            (Some(used), _) => amounts(series, [used]).concat(),
            (None, _) => String::new(),
        };
        let signed = |growth: f64| {
            format!("{}{}", if growth > 0.0 { "+" } else { "" }, amounts(series, [growth]).concat())
        };
        let growth = growth_per_month.map(signed).unwrap_or_default();
        table.row([&subject(series), &series.metric, &dash(&used), &dash(&growth), summary]);
    }
    table
}

fn headroom(clusters: &[HeadroomView], output: &Output) -> String {
    let mut table = TableView::new(&[
        "CLUSTER",
        "RESOURCE",
        "NODES",
        "USED",
        "WITHOUT A NODE",
        "WITHOUT A ZONE",
    ]);
    let loss = |loss: &Option<LossView>| match loss {
        Some(LossView { name, used_percent }) if *used_percent > 100.0 => {
            format!("{used_percent:.0} %, does not fit ({name})")
        }
        Some(LossView { name, used_percent }) => format!("{used_percent:.0} % ({name})"),
        None => "-".to_owned(),
    };
    for one in clusters {
        let (what, used) =
            (format!("{} {}", one.resource, one.basis), format!("{:.0} %", one.used_percent));
        let [node, zone] = [&one.without_node, &one.without_zone].map(loss);
        table.row([&dash(&one.cluster), &what, &one.nodes.to_string(), &used, &node, &zone]);
    }
    if clusters.is_empty() { String::new() } else { format!("\n{}", output.table(&table)) }
}

async fn values(
    args: ForecastArgs,
    mut query: Query,
    client: &Client,
    output: &Output,
) -> Result<Verdict, CliError> {
    let series =
        SeriesView { metric: args.metric.clone().unwrap_or_default(), ..SeriesView::default() };
    query.extend(args.metric.map(|metric| ("metric", metric)));
    query.extend(args.query.map(|expr| ("query", expr)));
    query.push(("horizon", args.horizon.map_or_else(|| "24h".to_owned(), |time| time.to_string())));
    let json = client.get(&["api", "v1", "analysis", "baseline"], &[], &query).await?.body;
    let view: BaselineView = decode(&json)?;
    let mut table = TableView::new(&["TIME", "EXPECTED", "80 % INTERVAL"]);
    for step in &view.forecast {
        let [expected, lower, upper] = amounts(&series, [step.expected, step.lower, step.upper]);
        let time = WallTime(step.time.saturating_mul(1_000));
        table.row([&cli::time::local(time), &expected, &format!("{lower} to {upper}")]);
    }
    output.show(
        &json,
        |_| Vec::new(),
        |output| match &view.reason {
            Some(reason) if view.forecast.is_empty() => {
                format!("No forecast: {}.\n", printable(reason))
            }
            _ => output.table(&table),
        },
    )?;
    if let (Some(method), Some(mase)) = (&view.method, view.mase) {
        note(&format!(
            "method: {}; its past error is {mase:.2} of the naive model's",
            printable(method)
        ));
    }
    Ok(Verdict::Good)
}
