//! One metric of a component: its normal range, and its deviation from it.

use super::LEAD;
use crate::{HOUR, NotEnoughData, Point, stats::quantile};

/// Minimum number of normal samples.
const MIN_SAMPLES: usize = 12;
/// The 95th percentile of a normal distribution, in standard deviations.
const Z_95: f64 = 1.645;
/// Minimum spread as a share of the median, so that a constant series does not turn rounding into evidence.
const MIN_SPREAD: f64 = 0.003;
/// Maximum deviation. It also applies to a series that was always zero, which has no spread.
const MAX_DEVIATION: f64 = 1_000.0;
/// Deviation from which a sample counts as unusual.
const UNUSUAL: f64 = 2.0;
/// Minimum deviation and relative change of a metric that is unrelated to the symptom's. There are many of those, so
/// some are always unusual by chance.
const EXCEPTIONAL: (f64, f64) = (4.0, 0.1);
/// Metrics that show how much of a finite resource is used. An item may follow, as in `disk_usage_percent:/var`.
const FILL_LEVELS: [&str; 5] = [
    "connections_percent",
    "disk_usage_percent",
    "inodes_usage_percent",
    "memory_usage_percent",
    "storage_percent",
];
/// Percentage from which such a resource counts as exhausted.
const FULL: f64 = 95.0;
/// A step reaches half of its height within this time, which a daily swing does not.
const MAX_RISE_TIME: i64 = 2 * LEAD;
/// Number of consecutive usual samples that separate a step from earlier deviations.
const CALM_SAMPLES: usize = 3;
/// Weight of a step from over an hour before the period, which is more likely a coincidence.
const OLD_STEP: f64 = 2.0 / 3.0;

/// A metric's normal range, and its samples in the period of interest.
#[derive(Debug, Clone)]
pub struct Metric {
    name: String,
    median: f64,
    /// Standard deviations below and above the median. They differ, because latencies have a long upper tail.
    spread: (f64, f64),
    range: (f64, f64),
    /// True for a counter, an age or a countdown, whose values are always new.
    is_monotonic: bool,
    recent: Vec<Point>,
    /// Factor for the strength of its evidence.
    pub(super) weight: f64,
}

/// An unusual value of a metric.
#[derive(Debug, Clone, PartialEq)]
pub struct Deviation {
    /// Name of the metric.
    pub metric: String,
    /// The median of the normal samples.
    pub usual: f64,
    /// The most extreme value.
    pub value: f64,
    /// Start of the run of unusual samples that contains `value`.
    pub since: i64,
    /// Size of the deviation, in standard deviations.
    pub size: f64,
}

/// The time course of the symptom: how far each sample moved in its direction.
#[derive(Debug)]
pub(super) struct Course {
    /// 1 if the symptom rose, and -1 if it fell.
    direction: f64,
    weights: Vec<Point>,
}

impl Course {
    /// Returns the weight of the sample that is nearest to `time`.
    fn weight(&self, time: i64) -> f64 {
        let next = self.weights.partition_point(|(at, _)| *at < time);
        let around = self.weights.iter().skip(next.saturating_sub(1)).take(2);
        around.min_by_key(|(at, _)| at.abs_diff(time)).map_or(0.0, |(_, weight)| *weight)
    }
}

impl Metric {
    /// Summarizes the `normal` values, which are in time order. Values that are not finite are ignored.
    ///
    /// # Errors
    ///
    /// There are fewer than 12 normal values.
    pub fn new(name: &str, normal: &[f64], mut recent: Vec<Point>) -> Result<Self, NotEnoughData> {
        // The bound excludes NaN, and keeps differences finite.
        let is_usable = |value: &f64| value.abs() < 1e150;
        let mut values: Vec<f64> = normal.iter().copied().filter(is_usable).collect();
        if values.len() < MIN_SAMPLES {
            return Err(NotEnoughData {
                found: values.len(),
                needed: MIN_SAMPLES,
                unit: "samples",
            });
        }
        recent.retain(|(_, value)| is_usable(value));
        recent.sort_by_key(|(time, _)| *time);
        let is_monotonic = is_monotonic(&values);
        let [min, low, median, high, max] =
            [0.0, 0.05, 0.5, 0.95, 1.0].map(|share| quantile(&mut values, share).unwrap_or(0.0));
        let floor = (median.abs() * MIN_SPREAD).max(f64::MIN_POSITIVE);
        let spread = (((median - low) / Z_95).max(floor), ((high - median) / Z_95).max(floor));
        Ok(Self {
            name: name.to_owned(),
            median,
            spread,
            range: (min, max),
            is_monotonic,
            recent,
            weight: 1.0,
        })
    }

    /// Takes the points before `onset` as normal. They are in time order.
    ///
    /// # Errors
    ///
    /// There are fewer than 12 normal values.
    pub fn split(name: &str, points: &[Point], onset: i64) -> Result<Self, NotEnoughData> {
        let (normal, recent) = points.split_at(points.partition_point(|(time, _)| *time < onset));
        let normal: Vec<f64> = normal.iter().map(|(_, value)| *value).collect();
        Self::new(name, &normal, recent.to_vec())
    }

    /// Splits the points before a step that precedes `onset` and lasts beyond it, so that the new level does not count
    /// as normal. Returns `None` if there is no such step in the last two thirds of the points before `onset`.
    #[must_use]
    pub fn split_at_earlier_step(name: &str, points: &[Point], onset: i64) -> Option<Self> {
        let (oldest_end, _) = *points.get(points.partition_point(|(time, _)| *time < onset) / 3)?;
        let start = Self::split(name, points, oldest_end).ok()?.step_before(onset)?;
        let metric = Self::split(name, points, start.saturating_sub(LEAD).max(oldest_end)).ok()?;
        let weight = if onset.saturating_sub(start) > HOUR { OLD_STEP } else { 1.0 };
        Some(Self { weight, ..metric })
    }

    /// Returns the start of the step to the level that the metric has from `onset` on.
    fn step_before(&self, onset: i64) -> Option<i64> {
        let (before, after) =
            self.recent.split_at(self.recent.partition_point(|(time, _)| *time < onset));
        let mut values: Vec<f64> = after.iter().map(|(_, value)| *value).collect();
        let level = quantile(&mut values, 0.5)?;
        let height = level - self.median;
        let is_shifted = |value: f64| self.score(value) * height.signum() >= EXCEPTIONAL.0;
        if !is_shifted(level) || height.abs() < EXCEPTIONAL.1 * self.median.abs() {
            return None;
        }
        let is_calm = |run: &[Point]| run.iter().all(|(_, value)| !is_shifted(*value));
        let step = &before[before.windows(CALM_SAMPLES).rposition(is_calm)? + CALM_SAMPLES..];
        let (start, _) = *step.first()?;
        let mut rise =
            step.iter().take_while(|(time, _)| time.saturating_sub(start) <= MAX_RISE_TIME);
        rise.any(|(_, value)| (value - self.median) / height >= 0.5).then_some(start)
    }

    /// Treats it as one of an exporter's many series, of which some are always unusual by chance. It then counts only if
    /// two consecutive samples are twice the normal maximum or half the minimum, and it weighs half as much.
    #[must_use]
    pub fn among_many(self) -> Option<Self> {
        let (min, max) = self.range;
        let plausible = min - min.abs() / 2.0..=max + max.abs();
        let is_outside = |two: &[Point]| two.iter().all(|(_, value)| !plausible.contains(value));
        let counts = self.recent.windows(2).any(is_outside);
        counts.then_some(Self { weight: self.weight / 2.0, ..self })
    }

    /// Returns the metric's name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns true if two consecutive samples are unusual.
    #[must_use]
    pub fn is_unusual(&self) -> bool {
        self.sustained_score().is_some_and(|score| score.abs() >= UNUSUAL)
    }

    /// Returns the signed distance of a value from the median, in standard deviations.
    fn score(&self, value: f64) -> f64 {
        let spread = if value < self.median { self.spread.0 } else { self.spread.1 };
        ((value - self.median) / spread).clamp(-MAX_DEVIATION, MAX_DEVIATION)
    }

    /// Returns the course of this metric as a symptom, or `None` if it did not move.
    pub(super) fn course(&self) -> Option<Course> {
        // The level may have drifted since the normal period, and the first sample may already be affected.
        let before = self.median.midpoint(self.recent.first()?.1);
        let moves = self.recent.iter().map(|(time, value)| (*time, value - before));
        let largest = moves.clone().map(|(_, by)| by).max_by(|a, b| a.abs().total_cmp(&b.abs()))?;
        let weights = moves.map(|(time, by)| (time, (by / largest).max(0.0)));
        (largest != 0.0).then(|| Course { direction: largest.signum(), weights: weights.collect() })
    }

    /// Returns the deviation if this metric moved with the symptom: in its direction, and at the same time.
    pub(super) fn follows(&self, course: &Course) -> Option<Deviation> {
        let score = self.score_during(course)?;
        (score * course.direction >= UNUSUAL).then(|| self.deviation(score))?
    }

    /// Returns the deviation if this metric left its normal range by far, in either direction.
    pub(super) fn exceptional(&self, course: Option<&Course>) -> Option<Deviation> {
        let score = course.map_or_else(|| self.sustained_score(), |of| self.score_during(of))?;
        let found = self.deviation(score)?;
        let is_new = !self.is_monotonic && !(self.range.0..=self.range.1).contains(&found.value);
        let is_large = (found.value - self.median).abs() >= EXCEPTIONAL.1 * self.median.abs();
        (is_new && is_large && found.size >= EXCEPTIONAL.0).then_some(found)
    }

    /// Returns the deviation if this is a fill level near its limit. A slow leak never leaves its normal range by far.
    pub(super) fn exhausted(&self) -> Option<Deviation> {
        let (since, _) = *self.recent.iter().find(|(_, value)| *value >= FULL)?;
        let value = self.recent.iter().map(|(_, value)| *value).fold(FULL, f64::max);
        let (metric, usual) = (self.name.clone(), self.median);
        is_fill_level(&metric).then_some(Deviation { metric, usual, value, since, size: UNUSUAL })
    }

    /// Returns the mean score, weighted by the symptom.
    fn score_during(&self, course: &Course) -> Option<f64> {
        let (mut sum, mut total) = (0.0, 0.0);
        for (time, value) in &self.recent {
            let weight = course.weight(*time);
            (sum, total) = (sum + weight * self.score(*value), total + weight);
        }
        (total > 0.0).then(|| sum / total)
    }

    /// Returns the largest score that two consecutive samples reach, so that a single outlier does not count.
    fn sustained_score(&self) -> Option<f64> {
        let pairs = self.recent.windows(2).map(|two| (self.score(two[0].1), self.score(two[1].1)));
        let lesser = pairs.map(|(a, b)| a.min(b).max(0.0) + a.max(b).min(0.0));
        lesser.max_by(|a, b| a.abs().total_cmp(&b.abs()))
    }

    fn deviation(&self, score: f64) -> Option<Deviation> {
        let sign = score.signum();
        let by_value = |a: &usize, b: &usize| {
            (self.recent[*a].1 * sign).total_cmp(&(self.recent[*b].1 * sign))
        };
        let peak = (0..self.recent.len()).max_by(by_value)?;
        let is_unusual = |(_, value): &&Point| self.score(*value) * sign >= UNUSUAL;
        let (since, _) = *self.recent[..=peak].iter().rev().take_while(is_unusual).last()?;
        let (metric, value) = (self.name.clone(), self.recent[peak].1);
        Some(Deviation { metric, usual: self.median, value, since, size: score.abs() })
    }
}

fn is_fill_level(metric: &str) -> bool {
    metric.split(':').next().is_some_and(|name| FILL_LEVELS.contains(&name))
}

/// Returns true if the values move in one direction only, and in at least a tenth of the steps.
fn is_monotonic(values: &[f64]) -> bool {
    let rises = values.windows(2).filter(|two| two[1] > two[0]).count();
    let falls = values.windows(2).filter(|two| two[1] < two[0]).count();
    rises.min(falls) == 0 && rises.max(falls) * 10 >= values.len()
}

impl std::fmt::Display for Deviation {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let (metric, usual, value) = (&self.metric, rounded(self.usual), rounded(self.value));
        let verb = if self.value > self.usual { "rose" } else { "fell" };
        match (usual == value, is_fill_level(metric) && self.value >= FULL) {
            (true, true) => write!(f, "{metric} is at {value}, at or near its limit"),
            (false, true) => {
                write!(f, "{metric} {verb} from {usual} to {value}, at or near its limit")
            }
            (_, false) => write!(f, "{metric} {verb} from {usual} to {value}"),
        }
    }
}

/// Rounds to four significant digits, with an SI prefix from a million on.
fn rounded(value: f64) -> String {
    let units = [(1e12, "T"), (1e9, "G"), (1e6, "M")];
    let (unit, prefix) =
        units.into_iter().find(|(unit, _)| value.abs() >= *unit).unwrap_or((1.0, ""));
    format!("{}{prefix}", format!("{:.3e}", value / unit).parse().unwrap_or(value / unit))
}
