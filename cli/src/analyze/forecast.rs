//! `bellwether analyze forecast`: continues a file's series, or predicts when it reaches a limit.

use analysis::{
    Point,
    capacity::{Outlook, Tracker},
    csv::TimeStyle,
    forecast::{self, MAX_HORIZON, Prediction},
};
use model::{Millis, WallTime};
use serde_json::{Value, json};

use super::input::SeriesArgs;
use crate::{error::CliError, output::Output};

/// The arguments of `bellwether analyze forecast`.
#[derive(Debug, clap::Args)]
pub struct ForecastArgs {
    #[command(flatten)]
    series: SeriesArgs,
    /// Time to forecast after the last row, from 1h to 366d
    #[arg(long, value_name = "DURATION", default_value = "24h", value_parser = parse_horizon)]
    horizon: i64,
    /// Predict when the series reaches this value, such as 100 or 500GiB, within a year. With 0, the values are free space
    #[arg(long, value_name = "N", allow_negative_numbers = true, value_parser = parse_limit)]
    limit: Option<f64>,
}

pub(super) fn run(args: &ForecastArgs, output: &Output) -> Result<(), CliError> {
    let (table, mut points) = args.series.read()?;
    points.retain(|point| point.1.is_finite());
    // Some tools export the newest row first.
    points.sort_by_key(|point| point.0);
    match args.limit {
        Some(limit) => show_exhaustion(&points, limit, output),
        None => show_forecast(&points, table.style, args, output),
    }
}

fn show_forecast(
    points: &[Point],
    style: TimeStyle,
    args: &ForecastArgs,
    output: &Output,
) -> Result<(), CliError> {
    let zone = &args.series.time_zone;
    let forecast = forecast::forecast(points, args.horizon, zone)
        .map_err(|error| CliError::Failed(format!("{error}; export a longer time range")))?;
    let steps = || forecast.steps.iter().map(|step| (style.format(step.time, zone), *step));
    let to_json = |(time, Prediction { value, lower, upper, .. }): (String, Prediction)| json!({ "timestamp": time, "value": value, "lower": lower, "upper": upper });
    let to_csv =
        |text: String, (time, Prediction { value, lower, upper, .. }): (String, Prediction)| {
            text + &format!("{time},{},{},{}\n", rounded(value), rounded(lower), rounded(upper))
        };
    output.show(
        &json!({ "method": forecast.method, "steps": steps().map(to_json).collect::<Value>() }),
        |_| steps().map(|step| step.0).collect(),
        |_| steps().fold("timestamp,value,lower,upper\n".to_owned(), to_csv),
    )
}

fn show_exhaustion(points: &[Point], limit: f64, output: &Output) -> Result<(), CliError> {
    // Free space runs out by falling to 0.
    let is_free = limit == 0.0 && points.first().is_some_and(|point| point.1 > 0.0);
    let (mut tracker, sign) = (Tracker::default(), if is_free { -1.0 } else { 1.0 });
    points.iter().for_each(|&(time, value)| tracker.observe(time, sign * value));
    let outlook = tracker.outlook(Some(limit));
    let summary = outlook.as_ref().map_or_else(ToString::to_string, Outlook::summary);
    let outlook = outlook.ok();
    let exhaustion = outlook.and_then(|outlook| outlook.exhaustion);
    let text = |time: Option<i64>| time.map(|time| WallTime(time).to_string());
    let reaches_at = text(exhaustion.map(|it| it.reaches_at));
    let value = json!({
        "reaches_at": reaches_at,
        "earliest": text(exhaustion.map(|it| it.earliest)),
        "latest": text(exhaustion.and_then(|it| it.latest)),
        "reason": summary,
        "growth_per_day": outlook.and_then(|it| Some(sign * it.growth_per_day?)),
        "method": outlook.map(|it| it.method),
    });
    output.show(&value, |_| Vec::from_iter(reaches_at), |_| format!("{summary}\n"))
}

/// Keeps 12 significant digits, which hides the errors of binary arithmetic.
fn rounded(value: f64) -> f64 {
    format!("{value:.11e}").parse().unwrap_or(value)
}

fn parse_horizon(text: &str) -> Result<i64, &'static str> {
    let millis = text.parse::<Millis>().ok().and_then(|horizon| i64::try_from(horizon.0).ok());
    let horizon = millis.filter(|millis| (analysis::HOUR..=MAX_HORIZON).contains(millis));
    horizon.ok_or("expected a duration from 1h to 366d, such as 24h or 7d")
}

fn parse_limit(text: &str) -> Result<f64, &'static str> {
    let number = text.trim_end_matches('%').parse().ok().filter(|limit: &f64| limit.is_finite());
    let limit = number.or_else(|| model::size::parse(text).map(|bytes| bytes as f64));
    limit.ok_or("expected a number in the unit of the values, such as 100, 2.5e9 or 500GiB")
}
