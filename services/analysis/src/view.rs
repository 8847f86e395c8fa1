//! The results of the analysis, as the API returns them.

use std::collections::BTreeMap;

use history::ITEM;
use model::WallTime;
use serde::{Deserialize, Serialize};
use series::{Labels, NAME};
use utoipa::ToSchema;

use crate::{
    anomalies::Anomaly,
    capacity::Forecast,
    models::{metric_of, resource_of},
};

const DAYS_PER_MONTH: f64 = 30.0;

/// The state of the background analysis.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = AnalysisProgress)]
pub struct ProgressView {
    /// Start of the latest run; null until the first one has finished.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub computed_at: Option<WallTime>,
    /// Number of analysed series.
    pub series: usize,
    /// Number of series whose history is still being read. They have no results yet, or no long-term trend.
    pub pending: usize,
    /// Number of series that do not fit into `analysis.memory`.
    pub skipped: usize,
    /// Problems, such as a query that failed.
    pub warnings: Vec<String>,
}

/// An analysed series.
#[derive(Debug, Clone, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = AnalysedSeries)]
pub struct SeriesView {
    /// The resource; null for a PromQL series.
    #[schema(required)]
    pub resource_id: Option<String>,
    /// The resource's metric, such as `disk_usage_percent:_var`, or the name of the PromQL series.
    pub metric: String,
    /// The labels of a PromQL series; empty for a resource.
    pub labels: BTreeMap<String, String>,
}

impl From<&Labels> for SeriesView {
    fn from(labels: &Labels) -> Self {
        let mut view = Self { metric: metric_of(labels).to_owned(), ..Self::default() };
        view.resource_id = resource_of(labels).map(str::to_owned);
        if view.resource_id.is_none() {
            let others = labels.iter().filter(|(name, _)| *name != NAME);
            view.labels = others.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
        } else if !labels.get(ITEM).is_empty() {
            view.metric = format!("{}:{}", view.metric, labels.get(ITEM));
        }
        view
    }
}

/// The capacity forecasts, the most urgent first.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Forecasts)]
pub struct ForecastsView {
    /// The state of the analysis.
    pub progress: ProgressView,
    /// The assumed increase of the load, which all amounts and times include; 0 without a scenario.
    #[serde(default)]
    #[schema(required)]
    pub growth_percent: u16,
    /// Number of matching forecasts, including those beyond `limit`.
    pub total: usize,
    /// The forecasts.
    pub forecasts: Vec<ForecastView>,
    /// The usage of each cluster without its largest node or zone. Empty for a filtered request.
    pub headroom: Vec<HeadroomView>,
}

/// The forecast of one capacity. Amounts are in the unit of the metric.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = CapacityForecast)]
pub struct ForecastView {
    /// The series.
    pub series: SeriesView,
    /// `disk`, `volume`, `inodes`, `memory`, `connections`, `size`, `ports`, `quota`, `requests` or `other`.
    pub kind: String,
    /// The result as text, such as `full in 9 days (80 %: 6 to 17)` or `not enough data: 2 of 5 days`.
    pub summary: String,
    /// The latest usage.
    #[schema(required)]
    pub current: Option<f64>,
    /// The capacity; null if it is unknown.
    #[schema(required)]
    pub limit: Option<f64>,
    /// The growth of the daily peak in 30 days; null without a trend.
    #[schema(required)]
    pub growth_per_month: Option<f64>,
    /// The expected time of exhaustion; null if there is none within a year.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub reaches_at: Option<WallTime>,
    /// The start of its 80 % interval.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub earliest: Option<WallTime>,
    /// The end of that interval; null if the capacity may never be exhausted.
    #[schema(value_type = Option<String>, format = DateTime, required)]
    pub latest: Option<WallTime>,
    /// The model that made the forecast; null without enough data.
    #[schema(required)]
    pub method: Option<String>,
    /// Number of days of history that it used.
    pub days: usize,
}

impl From<&Forecast> for ForecastView {
    fn from(forecast: &Forecast) -> Self {
        let outlook = forecast.outlook.ok();
        let exhaustion = outlook.and_then(|outlook| outlook.exhaustion);
        Self {
            series: (&forecast.labels).into(),
            kind: forecast.kind.to_owned(),
            summary: forecast
                .outlook
                .map_or_else(|missing| missing.to_string(), |one| one.summary()),
            current: forecast.current,
            limit: forecast.limit,
            growth_per_month: outlook.and_then(|one| Some(one.growth_per_day? * DAYS_PER_MONTH)),
            reaches_at: exhaustion.map(|one| WallTime(one.reaches_at)),
            earliest: exhaustion.map(|one| WallTime(one.earliest)),
            latest: exhaustion.and_then(|one| one.latest).map(WallTime),
            method: outlook.map(|one| one.method.to_owned()),
            days: outlook.map_or(0, |one| one.days),
        }
    }
}

/// The usage of a cluster, now and after a loss.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = Headroom)]
pub struct HeadroomView {
    /// The cluster; empty if its series have no label `cluster`.
    pub cluster: String,
    /// `cpu` or `memory`.
    pub resource: String,
    /// `requests`, `usage`, or `usage of equal nodes` if the sizes of the nodes are unknown.
    pub basis: String,
    /// Number of nodes.
    pub nodes: usize,
    /// The usage with all nodes.
    pub used_percent: f64,
    /// The usage without the largest node; null if there is only one.
    #[schema(required)]
    pub without_node: Option<LossView>,
    /// The usage without the largest zone; null if there is only one.
    #[schema(required)]
    pub without_zone: Option<LossView>,
}

impl HeadroomView {
    /// Returns the usage for a load that is `factor` times as high.
    pub(crate) fn scaled(&self, factor: f64) -> Self {
        let mut scaled = self.clone();
        scaled.used_percent *= factor;
        for loss in scaled.without_node.iter_mut().chain(&mut scaled.without_zone) {
            loss.used_percent *= factor;
        }
        scaled
    }
}

/// The usage of the rest of a cluster.
#[derive(Debug, Clone, Serialize, Deserialize, ToSchema)]
#[schema(as = HeadroomLoss)]
pub struct LossView {
    /// The lost node or zone.
    pub name: String,
    /// Above 100, the load does not fit.
    pub used_percent: f64,
}

/// Anomalies of the last 7 days, the latest first.
#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Anomalies)]
pub struct AnomaliesView {
    /// The state of the analysis.
    pub progress: ProgressView,
    /// Number of matching anomalies, including those beyond `limit`.
    pub total: usize,
    /// The anomalies.
    pub anomalies: Vec<AnomalyView>,
}

/// An unusual value. It changes no health and notifies no one.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Anomaly)]
pub struct AnomalyView {
    /// The series.
    pub series: SeriesView,
    /// The way in which it is unusual, such as `spike`. An `outlier` differs from its replicas.
    pub kind: String,
    /// The end of the 5-minute step in which it was found.
    #[schema(value_type = String, format = DateTime)]
    pub started_at: WallTime,
    /// The last time at which an outlier differed; otherwise `started_at`.
    #[schema(value_type = String, format = DateTime)]
    pub last_seen_at: WallTime,
    /// The strength of the evidence, from 0.5 to 1.
    pub score: f64,
    /// The unusual value.
    pub value: f64,
    /// The lower edge of the usual range.
    pub lower: f64,
    /// The upper edge.
    pub upper: f64,
}

impl From<&Anomaly> for AnomalyView {
    fn from(anomaly: &Anomaly) -> Self {
        Self {
            series: (&anomaly.labels).into(),
            kind: anomaly.kind.to_owned(),
            started_at: WallTime(anomaly.started),
            last_seen_at: WallTime(anomaly.last_seen),
            score: anomaly.score,
            value: anomaly.value,
            lower: anomaly.usual.0,
            upper: anomaly.usual.1,
        }
    }
}

/// The accuracy of the analysis on this installation.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Scorecard)]
pub struct ScorecardView {
    /// The state of the analysis.
    pub progress: ProgressView,
    /// Past forecasts that have fallen due, by kind of capacity.
    pub forecasts: Vec<ForecastScoreView>,
    /// Recent anomalies, compared with incidents.
    pub anomalies: AnomalyScoreView,
}

/// The accuracy of past forecasts of daily peaks.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = ForecastScore)]
pub struct ForecastScoreView {
    /// The kind of capacity.
    pub kind: String,
    /// Number of series.
    pub series: usize,
    /// Number of them whose trend was replaced by the naive model, which repeats the last peak.
    pub naive: usize,
    /// Number of forecasts that have fallen due.
    pub judged: u32,
    /// Their error relative to that of the naive model; below 1 is better.
    #[schema(required)]
    pub mase: Option<f64>,
    /// The share of them whose 80 % interval held the actual value, from 0 to 1.
    #[schema(required)]
    pub coverage: Option<f64>,
    /// Their mean error relative to the size of errors; positive if they were too high.
    #[schema(required)]
    pub bias: Option<f64>,
}

/// Anomalies compared with the incidents of the same resources.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = AnomalyScore)]
pub struct AnomalyScoreView {
    /// The start of the period.
    #[schema(value_type = String, format = DateTime)]
    pub since: WallTime,
    /// Number of anomalies, without outliers.
    pub anomalies: usize,
    /// The same per series and week; null until a series has enough history.
    #[schema(required)]
    pub per_series_week: Option<f64>,
    /// Number of anomalies from an hour before an incident to 15 minutes after its start.
    pub with_incident: usize,
    /// Number of incidents of resources.
    pub incidents: usize,
    /// Number of them without such an anomaly.
    pub incidents_missed: usize,
    /// The median time by which an anomaly preceded its incident; negative if it came later.
    #[schema(required)]
    pub median_lead_seconds: Option<f64>,
}
