//! The models of the analysed series.
//!
//! Invariant: a model sees each 5-minute step once and in order, so replaying the history gives the same results.

use std::collections::HashMap;

use analysis::{
    DAY, MINUTE, NotEnoughData, Point,
    anomaly::Detector,
    baseline::{self, Baseline},
    capacity::{Outlook, Tracker},
};
use history::{ITEM, PREFIX};
use jiff::tz::TimeZone;
use series::{Labels, Samples};
use xxhash_rust::xxh3::xxh3_64;

use crate::{anomalies::Anomaly, capacity::backfill::Backfill};

/// The resolution of the models.
pub(crate) const STEP: i64 = 5 * MINUTE;
/// The history from which a model is built.
pub(crate) const WINDOW: i64 = 28 * DAY;
/// A series without a sample for this long loses its model.
pub(crate) const INACTIVE_AFTER: i64 = 60 * MINUTE;
/// Time for which a baseline is used before it is fitted again.
const REFIT_AFTER: i64 = 6 * 60 * MINUTE;
/// Weight of a step in the recent level, which then covers about half an hour.
const LEVEL_WEIGHT: f64 = 1.0 / 6.0;
/// Memory of a baseline with a band for each hour of the week.
const BASELINE_BYTES: usize = 4_200;

/// Identifies an analysed series.
pub(crate) type Key = u64;

/// Returns the key of a series. That of a resource's metric does not depend on the resource's labels.
pub(crate) fn key_of(labels: &Labels) -> Key {
    match resource_of(labels) {
        Some(id) => resource_key(id, labels.name(), labels.get(ITEM)),
        None => xxh3_64(labels.to_string().as_bytes()),
    }
}

pub(crate) fn resource_key(id: &str, series_name: &str, item: &str) -> Key {
    xxh3_64([id, series_name, item].join("\0").as_bytes())
}

/// Returns the id of the resource, if the series is one of its metrics.
pub(crate) fn resource_of(labels: &Labels) -> Option<&str> {
    labels.name().starts_with(PREFIX).then(|| labels.get("resource_id"))
}

/// Returns the name of a series' metric without its item, such as `disk_usage_percent`.
pub(crate) fn metric_of(labels: &Labels) -> &str {
    labels.name().strip_prefix(PREFIX).unwrap_or(labels.name())
}

/// The state of one series.
pub(crate) struct Model {
    pub(crate) labels: Labels,
    /// The start of the first step that the model has not seen.
    pub(crate) next: i64,
    /// The time of the series' first sample. An earlier one means that history was imported.
    pub(crate) first: i64,
    /// The time of its latest sample.
    pub(crate) last: i64,
    /// The mean of about the last half hour; NaN without data.
    pub(crate) level: f32,
    /// The number of steps in which the detector could raise an alarm.
    pub(crate) scored_steps: u32,
    detector: Option<Box<Detector>>,
    pub(crate) capacity: Option<Box<Capacity>>,
    /// The baseline, if one could be fitted, and the time of that attempt.
    baseline: Option<Box<(Option<Baseline>, i64)>>,
}

/// The capacity model of a series.
#[derive(Default)]
pub(crate) struct Capacity {
    pub(crate) tracker: Tracker,
    /// Only for a resource. The models of a query share one.
    pub(crate) backfill: Backfill,
    /// True if the samples are the free amount, negated, which is exhausted at 0.
    pub(crate) is_negated_free: bool,
    current: Option<f64>,
    limit: Option<f64>,
    cached: Option<Result<Outlook, NotEnoughData>>,
}

impl Capacity {
    pub(crate) fn observe_earlier(&mut self, samples: &Samples) {
        samples.floats().for_each(|(time, value)| self.tracker.observe_earlier(time, value));
        self.cached = None;
    }

    pub(crate) fn used(&self) -> Option<f64> {
        Some(self.current? + if self.is_negated_free { self.limit? } else { 0.0 })
    }

    pub(crate) fn limit(&self) -> Option<f64> {
        self.limit
    }

    pub(crate) fn set_limit(&mut self, limit: Option<f64>) {
        if self.limit != limit {
            (self.limit, self.cached) = (limit, None);
        }
    }

    pub(crate) fn outlook(&mut self) -> Result<Outlook, NotEnoughData> {
        let limit = if self.is_negated_free { Some(0.0) } else { self.limit };
        *self.cached.get_or_insert_with(|| self.tracker.outlook(limit))
    }
}

/// The models that a series needs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Needs {
    pub(crate) detector: bool,
    pub(crate) capacity: bool,
}

impl Needs {
    fn bytes(self) -> usize {
        // The table is up to half empty, and the lists of a run refer to each series too.
        3 * size_of::<(Key, Model)>()
            + usize::from(self.detector) * size_of::<Detector>()
            + usize::from(self.capacity) * size_of::<Capacity>()
    }
}

impl Model {
    pub(crate) fn new(labels: Labels, needs: Needs, next: i64) -> Self {
        Self {
            labels,
            next,
            first: next,
            last: next,
            level: f32::NAN,
            scored_steps: 0,
            detector: needs.detector.then(Box::default),
            capacity: needs.capacity.then(Box::default),
            baseline: None,
        }
    }

    pub(crate) fn needs(&self) -> Needs {
        Needs { detector: self.detector.is_some(), capacity: self.capacity.is_some() }
    }

    fn bytes(&self) -> usize {
        let weeks = self.capacity.as_ref().map_or(0, |capacity| capacity.tracker.heap_bytes());
        self.needs().bytes() + weeks + usize::from(self.baseline.is_some()) * BASELINE_BYTES
    }

    /// True if the model is recent enough for its results to describe the present.
    pub(crate) fn is_current(&self, now: i64) -> bool {
        now - self.next < INACTIVE_AFTER
    }

    /// True if earlier peaks are still to be read. Short-lived series, which get no forecast, need none.
    pub(crate) fn is_backfilling(&self) -> bool {
        let capacity = self.capacity.as_ref();
        capacity.is_some_and(|one| !one.backfill.is_done() && one.tracker.has_enough_data())
    }

    /// Applies samples, which must be sorted and cover complete steps. Adds the alarms to `found`.
    /// For a percentage, `sizes` may give the capacity that it is a share of.
    pub(crate) fn observe(&mut self, points: &[Point], sizes: &[Point], found: &mut Vec<Anomaly>) {
        let step_of = |point: &Point| point.0.div_euclid(STEP);
        for step in points.chunk_by(|one, next| step_of(one) == step_of(next)) {
            let values = step.iter().map(|(_, value)| *value).filter(|value| value.is_finite());
            let fold = |(count, sum, max): (f64, f64, f64), value| {
                (count + 1.0, sum + value, max.max(value))
            };
            let (count, sum, max) = values.fold((0.0, 0.0, f64::MIN), fold);
            if count > 0.0 {
                self.observe_step((step_of(&step[0]) + 1) * STEP, (sum / count, max), sizes, found);
            }
        }
    }

    fn observe_step(
        &mut self,
        end: i64,
        (mean, max): (f64, f64),
        sizes: &[Point],
        found: &mut Vec<Anomaly>,
    ) {
        let level = Some(f64::from(self.level)).filter(|level| level.is_finite()).unwrap_or(mean);
        self.level = (level + LEVEL_WEIGHT * (mean - level)) as f32;
        if let Some(capacity) = &mut self.capacity {
            capacity.tracker.observe_share(end, max, sizes);
            (capacity.current, capacity.cached) = (Some(max), None);
        }
        if let Some(detector) = &mut self.detector {
            self.scored_steps = self.scored_steps.saturating_add(detector.is_ready().into());
            let score = detector.observe(end, mean);
            found.extend(Anomaly::detected(&self.labels, end, &score));
        }
    }

    pub(crate) fn baseline(&self) -> Option<&Baseline> {
        self.baseline.as_ref()?.0.as_ref()
    }

    /// True if the baseline is missing or old.
    pub(crate) fn needs_fit(&self, now: i64) -> bool {
        self.baseline.as_ref().is_none_or(|fitted| !(0..REFIT_AFTER).contains(&(now - fitted.1)))
    }

    /// Fits the baseline to 5-minute means.
    pub(crate) fn fit(&mut self, means: &[Point], zone: &TimeZone, now: i64) {
        self.baseline = Some(Box::new((baseline::fit(means, zone).ok(), now)));
    }
}

/// A set of models by key.
pub(crate) type Models = HashMap<Key, Model>;

/// The memory that is left for models in one run, and the number of series that did not fit.
pub(crate) struct Allowance {
    pub(crate) used: usize,
    pub(crate) skipped: usize,
    limit: usize,
}

impl Allowance {
    pub(crate) fn new<'a>(limit: usize, models: impl Iterator<Item = &'a Model>) -> Self {
        Self { used: models.map(Model::bytes).sum(), skipped: 0, limit }
    }

    /// Reserves the memory of a new model. Anomaly detection leaves a tenth for forecasts and thresholds.
    pub(crate) fn admit(&mut self, needs: Needs, has_priority: bool) -> bool {
        let limit = if has_priority || needs.capacity { self.limit } else { self.limit / 10 * 9 };
        self.reserve(needs.bytes(), limit)
    }

    /// Reserves the memory of a model's baseline.
    pub(crate) fn admit_baseline(&mut self, model: &Model) -> bool {
        model.baseline.is_some() || self.reserve(BASELINE_BYTES, self.limit)
    }

    fn reserve(&mut self, bytes: usize, limit: usize) -> bool {
        let fits = self.used + bytes <= limit;
        self.used += if fits { bytes } else { 0 };
        self.skipped += usize::from(!fits);
        fits
    }
}
