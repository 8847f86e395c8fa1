//! Stores results as time series, for charts and rules.

use std::{collections::HashMap, time::Duration};

use series::{Batch, Labels, NAME, STALE};
use tracing::warn;

use crate::{
    Shared,
    anomalies::ACTIVE_FOR,
    capacity::Forecast,
    models::{Model, metric_of},
};

/// Forecasts beyond this many seconds get no series, because most series would have one.
const MAX_EXHAUSTION_SECONDS: f64 = 90.0 * 86_400.0;
const RETRY_FOR: Duration = Duration::from_secs(2);
/// Minimum time between two samples of the same value. It is well within PromQL's lookback.
const REPEAT_AFTER: i64 = 30_000;

/// The series of the last write.
#[derive(Default)]
pub(crate) struct Output {
    previous: HashMap<Labels, f64>,
    written_at: i64,
    error: Option<String>,
}

impl Output {
    /// Writes the current results, and ends the series that no longer have one.
    pub(crate) fn write<'a>(
        &mut self,
        shared: &Shared,
        (forecasts, models): (&[Forecast], impl Iterator<Item = &'a Model>),
        now: i64,
    ) {
        let current = results(shared, forecasts, models, now);
        let is_same = current.len() == self.previous.len()
            && current.keys().all(|one| self.previous.contains_key(one));
        if is_same && (current.is_empty() || (0..REPEAT_AFTER).contains(&(now - self.written_at))) {
            return;
        }
        let mut batch = Batch::default();
        current.iter().for_each(|(labels, value)| batch.push_float(labels, now, *value));
        let ended = self.previous.keys().filter(|labels| !current.contains_key(*labels));
        ended.for_each(|labels| batch.push_float(labels, now, STALE));
        let history = shared.history.clone();
        let written = shared.on_runtime(async move { history.record(batch, RETRY_FOR).await });
        let error = written.and_then(|written| {
            written
                .map_or_else(|error| Some(error.to_string()), |stored| stored.rejection_message())
        });
        if let Some(reason) = error.as_ref().filter(|_| self.error.is_none()) {
            warn!(reason, "results of the analysis were not stored as series");
        }
        *self = Self { previous: current, written_at: now, error };
    }

    /// Returns the reason why the last write failed.
    pub(crate) fn error(&self) -> Option<&str> {
        self.error.as_deref()
    }
}

fn results<'a>(
    shared: &Shared,
    forecasts: &[Forecast],
    models: impl Iterator<Item = &'a Model>,
    now: i64,
) -> HashMap<Labels, f64> {
    let mut all = HashMap::new();
    for forecast in forecasts {
        let Some(exhaustion) = forecast.outlook.ok().and_then(|outlook| outlook.exhaustion) else {
            continue;
        };
        let seconds = |time: i64| (time - now).max(0) as f64 / 1_000.0;
        if seconds(exhaustion.reaches_at) <= MAX_EXHAUSTION_SECONDS {
            let values = [
                ("bellwether_forecast_exhaustion_seconds", seconds(exhaustion.reaches_at)),
                ("bellwether_forecast_exhaustion_earliest_seconds", seconds(exhaustion.earliest)),
                (
                    "bellwether_forecast_exhaustion_latest_seconds",
                    exhaustion.latest.map_or(f64::INFINITY, seconds),
                ),
            ];
            let labels = forecast.origin.as_ref().map_or(&forecast.labels, |origin| &origin.common);
            all.extend(values.map(|(name, value)| (named(labels, name), value)));
        }
    }
    for model in models.filter(|model| model.is_current(now)) {
        let Some(band) = model.baseline().map(|baseline| baseline.band(now)) else { continue };
        let values = [
            ("bellwether_baseline_expected", band.expected),
            ("bellwether_baseline_lower", band.lower),
            ("bellwether_baseline_upper", band.upper),
        ];
        all.extend(values.map(|(name, value)| (named(&model.labels, name), value)));
    }
    let log = shared.anomalies.lock();
    let active = log.iter().filter(|anomaly| now - anomaly.last_seen < ACTIVE_FOR);
    all.extend(active.map(|one| (named(&one.labels, "bellwether_anomaly_score"), one.score)));
    all
}

/// Returns the labels of a result: those of the analysed series, and `metric`.
fn named(labels: &Labels, name: &str) -> Labels {
    let own = labels.get("metric");
    let renamed = [(NAME, name), ("metric", metric_of(labels)), ("exported_metric", own)];
    let others = labels.iter().filter(|(label, _)| renamed.iter().all(|(new, _)| new != label));
    Labels::of(others.chain(renamed))
}
