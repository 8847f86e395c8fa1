//! Batches metric queries and converts their results.

use std::{
    borrow::Cow,
    collections::{BTreeMap, HashMap},
    sync::Arc,
};

use model::{Millis, ResourceId, WallTime, cost::rounded};

use super::{CostEstimate, names};
use crate::{
    CallError, Kind,
    services::{ManagedService, ServiceSeries},
    source::Cloud,
};

const MINUTES_5: Millis = Millis::from_secs(300);
const HOUR: Millis = Millis::from_secs(3_600);
/// Data points younger than this may still change.
const SETTLE_TIME: Millis = Millis::from_secs(120);
/// Minimum number of hourly data points for a meaningful peak.
const MIN_PEAK_HOURS: usize = 72;

/// Defines how a Bellwether metric is derived from a provider's time series.
#[derive(Debug, Clone, Copy)]
pub struct MetricMapping {
    /// The [`MetricTarget`] classes that have this metric.
    pub classes: &'static [&'static str],
    /// One of [`names`].
    pub metric: &'static str,
    /// The series to sum.
    pub series: &'static [Series],
    /// Computes the metric from that sum and [`MetricTarget::capacity`].
    pub value: fn(f64, Option<f64>) -> Option<f64>,
}

/// A provider's time series.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Series {
    /// The provider's metric name.
    pub name: &'static str,
    /// True if a data point is a sum over its step, to be converted to a rate; otherwise it is an average.
    pub is_sum: bool,
}

/// Identifies a resource in metric queries.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct MetricTarget {
    /// Selects the [`MetricMapping`] entries that apply.
    pub class: &'static str,
    /// The resource's id in the provider's metrics API.
    pub handle: String,
    /// Only resources in the same group can be queried together.
    pub group: String,
    /// The total that a percentage refers to, such as a database's storage in bytes.
    pub capacity: Option<f64>,
    /// True for instances, whose peak CPU usage is tracked.
    pub has_peak: bool,
}

/// One batch: each of the series for each of the resources.
#[derive(Debug, Clone)]
pub struct MetricQuery {
    /// The resources, all of one class and group.
    pub meters: Vec<MetricTarget>,
    /// Number of further resources of this class that are not monitored.
    pub unwatched: usize,
    /// The series.
    pub series: Vec<Series>,
    /// If set, this is read in place of the one series of the one resource, which only determine the cost.
    pub custom: Option<ServiceSeries>,
    /// Start of the first data point.
    pub from: WallTime,
    /// End of the last data point.
    pub to: WallTime,
    /// Duration of a data point: five minutes or one hour.
    pub step: Millis,
}

/// Data points by the resource index and series index in an [`MetricQuery`].
pub type Points = HashMap<(usize, usize), Vec<f64>>;

/// Data points, and the error if the provider reports that some are missing.
pub type PartialPoints = (Points, Option<CallError>);

/// The statistic that a round collects.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Round {
    /// Averages since the last round.
    Means,
    /// [`names::CPU_PEAK`].
    Peaks,
}

impl Round {
    /// Returns the round that reads a metric.
    pub(crate) fn of(metric: &str) -> Self {
        if metric == names::CPU_PEAK { Self::Peaks } else { Self::Means }
    }
}

/// The resources of a listing that have metrics.
#[derive(Debug, Default)]
pub(crate) struct MetricTargets {
    watched: BTreeMap<(&'static str, String), Vec<(ResourceId, MetricTarget)>>,
    unwatched: BTreeMap<&'static str, usize>,
    pub(crate) service: Option<Arc<ManagedService>>,
    /// Estimated cost of one round of each kind.
    pub(crate) means: CostEstimate,
    pub(crate) peaks: CostEstimate,
}

/// A query and the data needed to interpret its result.
pub(super) struct Batch {
    pub(super) query: MetricQuery,
    ids: Vec<ResourceId>,
    gauges: Vec<&'static MetricMapping>,
    round: Round,
}

impl MetricMapping {
    /// Creates a metric that is the plain sum of its series.
    #[must_use]
    pub const fn new(
        classes: &'static [&'static str],
        metric: &'static str,
        series: &'static [Series],
    ) -> Self {
        Self { classes, metric, series, value: |sum, _| Some(sum) }
    }

    /// Sets the conversion that is applied to the sum.
    #[must_use]
    pub const fn converted(self, value: fn(f64, Option<f64>) -> Option<f64>) -> Self {
        Self { value, ..self }
    }
}

impl Series {
    /// A series whose average is used.
    #[must_use]
    pub const fn mean(name: &'static str) -> Self {
        Self { name, is_sum: false }
    }

    /// A series of sums, which is converted to a rate per second.
    #[must_use]
    pub const fn sum(name: &'static str) -> Self {
        Self { name, is_sum: true }
    }
}

impl MetricTargets {
    /// Adds a resource, with its id if it is monitored.
    pub(crate) fn add(&mut self, metric_target: Option<MetricTarget>, id: Option<&ResourceId>) {
        match (metric_target, id) {
            (Some(metric_target), Some(id)) => self
                .watched
                .entry((metric_target.class, metric_target.group.clone()))
                .or_default()
                .push((id.clone(), metric_target)),
            (Some(metric_target), None) => {
                *self.unwatched.entry(metric_target.class).or_default() += 1;
            }
            (None, _) => {}
        }
    }

    /// Fills in the estimated cost of each kind of round.
    pub(crate) fn with_estimates(self, cloud: &Cloud) -> Self {
        let cost_estimate = |round| {
            self.batches(cloud, round, Millis(0))
                .iter()
                .map(|batch| cloud.provider.estimate_cost(&batch.query))
                .sum()
        };
        Self { means: cost_estimate(Round::Means), peaks: cost_estimate(Round::Peaks), ..self }
    }

    /// Returns the batches for a round that runs once per `period`.
    pub(super) fn batches(&self, cloud: &Cloud, round: Round, period: Millis) -> Vec<Batch> {
        if let Some(service) = self.service.as_ref().filter(|_| round == Round::Means) {
            return service
                .series()
                .map(|series| Batch::of_service(cloud, series, period))
                .collect();
        }
        let (from, to, step) = window(cloud.clock.now(), round, period);
        let mut batches = Vec::new();
        for ((class, _), all) in &self.watched {
            let gauges = gauges(cloud, class, round);
            let series: Vec<Series> =
                gauges.iter().flat_map(|metric_mapping| metric_mapping.series).copied().collect();
            let wanted: Vec<_> = all
                .iter()
                .filter(|(_, metric_target)| round == Round::Means || metric_target.has_peak)
                .collect();
            let unwatched = self.unwatched.get(class).copied().unwrap_or_default();
            for some in wanted
                .chunks(cloud.provider.batch_size(series.len().max(1)).max(1))
                .filter(|_| !series.is_empty())
            {
                let (ids, metric_targets) = some.iter().copied().cloned().unzip();
                let query = MetricQuery {
                    meters: metric_targets,
                    unwatched,
                    series: series.clone(),
                    custom: None,
                    from,
                    to,
                    step,
                };
                batches.push(Batch { query, ids, gauges: gauges.clone(), round });
            }
        }
        batches
    }
}

fn gauges(cloud: &Cloud, class: &str, round: Round) -> Vec<&'static MetricMapping> {
    let is_wanted = |metric| cloud.settings.metrics.wants(metric);
    let of_class = cloud
        .provider
        .metric_mappings()
        .iter()
        .filter(|metric_mapping| metric_mapping.classes.contains(&class));
    match round {
        Round::Means => {
            of_class.filter(|metric_mapping| is_wanted(metric_mapping.metric)).collect()
        }
        Round::Peaks => of_class
            .filter(|metric_mapping| {
                metric_mapping.metric == names::CPU && is_wanted(names::CPU_PEAK)
            })
            .collect(),
    }
}

/// Returns a window of completed steps that covers the period. Providers charge per series, so extra data points are
/// free.
fn window(now: WallTime, round: Round, period: Millis) -> (WallTime, WallTime, Millis) {
    let (span, step) = match round {
        Round::Peaks => (HOUR.times(7 * 24), HOUR),
        Round::Means if period > HOUR => (period, HOUR),
        // The last step may not have arrived yet.
        Round::Means => (period.max(MINUTES_5.times(2)), MINUTES_5),
    };
    let settled = now.minus(SETTLE_TIME);
    let to = settled.minus(Millis(settled.0.unsigned_abs() % step.0));
    (to.minus(step.times(span.0.div_ceil(step.0))), to, step)
}

impl Batch {
    /// Creates a batch for one metric, so that a misspelt one does not fail the others.
    fn of_service(cloud: &Cloud, series: ServiceSeries, period: Millis) -> Self {
        let span = series.service.window.map_or(period, |window| window.max(period));
        let (from, to, step) = window(cloud.clock.now(), Round::Means, span);
        let id = Kind::Service.id(&cloud.settings.source, &series.service.name);
        let query = MetricQuery {
            meters: vec![MetricTarget::default()],
            unwatched: 0,
            series: vec![Series::mean("")],
            custom: Some(series),
            from,
            to,
            step,
        };
        Self { query, ids: vec![id], gauges: Vec::new(), round: Round::Means }
    }

    /// Returns each metric of each resource; `None` if one of its series has no data points.
    pub(super) fn readings(
        &self,
        points: &Points,
    ) -> Vec<(&ResourceId, Cow<'static, str>, Option<f64>)> {
        if let Some(series) = &self.query.custom {
            let points = points.get(&(0, 0)).map_or(&[][..], Vec::as_slice);
            let value = series.metric.reduce(points, self.query.to.since(self.query.from));
            let name = Cow::Owned(series.reported_as.clone());
            return vec![(&self.ids[0], name, value.filter(|value| value.is_finite()))];
        }
        let mut readings = Vec::new();
        for (index, (id, metric_target)) in self.ids.iter().zip(&self.query.meters).enumerate() {
            let mut first = 0;
            for metric_mapping in &self.gauges {
                let each = (first..first + metric_mapping.series.len())
                    .map(|series| self.reduce(points.get(&(index, series))?, series));
                let value = each
                    .sum::<Option<f64>>()
                    .and_then(|sum| (metric_mapping.value)(sum, metric_target.capacity));
                let name = if self.round == Round::Peaks {
                    names::CPU_PEAK
                } else {
                    metric_mapping.metric
                };
                readings.push((
                    id,
                    Cow::Borrowed(name),
                    value.map(rounded).filter(|value| value.is_finite()),
                ));
                first += metric_mapping.series.len();
            }
        }
        readings
    }

    #[expect(clippy::cast_precision_loss, reason = "a window has few points")]
    fn reduce(&self, points: &[f64], series: usize) -> Option<f64> {
        if self.round == Round::Peaks {
            return points
                .iter()
                .copied()
                .max_by(f64::total_cmp)
                .filter(|_| points.len() >= MIN_PEAK_HOURS);
        }
        let seconds = if self.query.series[series].is_sum {
            self.query.step.as_duration().as_secs_f64()
        } else {
            1.0
        };
        (!points.is_empty()).then(|| points.iter().sum::<f64>() / points.len() as f64 / seconds)
    }
}
